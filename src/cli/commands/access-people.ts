// `holdfast access people` and `access reassign`.
import type { Command } from "commander";
import type { PersonDescription } from "../../generated/public-contract.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { command } from "../core/command.ts";
import { idOf } from "./access-credentials.ts";
import { UsageError } from "../core/errors.ts";
import { confirm, planOptions, type PlanOptions } from "../core/input.ts";
import { allPages } from "../core/connection.ts";
import { isoDate, printWarning, reply, type Output } from "../core/output.ts";

export const peopleCommands = [
  command(
    "access people",
    "list the people who have signed in, with their groups and access",
    "",
    "dana@example.com",
  )
    .argument("[person]", "an address, or PROVIDER:person/SUBJECT")
    .call(async (client, who: string | undefined, ...[, self]: [object, Command]) => {
      const { people } = await allPages("people", async (nextToken) => {
        const page = await client.listPeople({ who, nextToken });
        if (page.unmatched !== undefined) printWarning(page.unmatched, self);
        return page;
      });
      const sorted = people.toSorted(({ who: one = "" }, { who: other = "" }) =>
        one.localeCompare(other, "en"),
      );
      return {
        ...reply("ListPeopleResponse", { people: sorted }),
        sections: [tableOf(sorted)],
        isFailure: who !== undefined && people.length === 0,
      };
    }),

  command(
    "access reassign",
    "pass an address to another account of its provider",
    "dana@example.com 00u8f3k2",
    "--provider company",
  )
    .details(
      "An address belongs to the first account that signed in with it. Their grants, rules and bindings stay\nwith them, and their sessions end.",
    )
    .argument("[person]", "the address, or PROVIDER:person/ADDRESS")
    .argument("[subject]", 'the new owner\'s sub claim, from "access people" or "audit search"')
    .option("--same-person", "both accounts are one person's, who keeps all that they had")
    .option("--provider <provider>", "do that for everyone to whom it has given a new subject")
    .addOptions(planOptions)
    .call(async (client, ...[who, subject, options, self]: ReassignArguments) => {
      const { provider, samePerson, dryRun } = options;
      if (provider !== undefined && who === undefined) {
        return reassignAll(client, provider, options);
      }
      if (who === undefined || subject === undefined || provider !== undefined || dryRun) {
        throw new UsageError(
          "Expected an address and a subject, or else --provider, which has a plan",
        );
      }
      const message = await client.reassignAddress({ who, subject, samePerson });
      for (const warning of message.warnings) printWarning(warning, self);
      return reply("ReassignAddressResponse", message, `${who} now names the subject ${subject}.`);
    }),
];

type ReassignOptions = PlanOptions & { readonly provider?: string; readonly samePerson?: true };
type ReassignArguments = [string | undefined, string | undefined, ReassignOptions, Command];

async function reassignAll(
  client: HoldfastClient,
  name: string,
  options: PlanOptions,
): Promise<Output> {
  const found = await client.describeIdentityProvider({ provider: idOf("provider", name) });
  const start = `${found.provider?.provider?.replace("provider/", "")}:person/`;
  const { people } = await allPages("people", (nextToken) => client.listPeople({ nextToken }));
  const People = people
    .filter(({ who, formerSubject }) => who?.startsWith(start) && formerSubject !== undefined)
    .map(({ address = "", formerSubject, subject = "" }) => ({
      Address: address,
      FormerSubject: formerSubject,
      Subject: subject,
    }));
  const output = {
    json: { People },
    columns: ["People", "Address", "FormerSubject", "Subject"],
  } as const;
  if (People.length === 0) return { ...output, text: "Nobody has signed in with a new subject." };
  if (options.dryRun === true) return output;
  printErr(
    People.map(({ Address, Subject }) => `${oneLine(`${Address} passes to ${Subject}`)}\n`).join(
      "",
    ),
  );
  await confirm(options, "yes", "Each gets all that the former account had.");
  for (const { Address, Subject: subject } of People) {
    await client.reassignAddress({ who: start + Address, subject, samePerson: true });
  }
  return {
    ...output,
    text: `Reassigned: ${People.length}. They get their access at their next sign-in.`,
  };
}

function tableOf(people: readonly PersonDescription[]): Output {
  const People = people.map(({ who, name, groups, grants, lastSignInDate, ...person }) => ({
    Who: who,
    Name: name,
    Groups: shortened(groups.map((each) => each.slice(each.indexOf("/") + 1))),
    Access: shortened([
      ...(person.principal === undefined || person.isOffboarded ? [] : [`as ${person.principal}`]),
      ...new Set(grants.map(({ level, prefix }) => `${level} ${prefix}`)),
    ]),
    LastSignIn: lastSignInDate && isoDate(lastSignInDate),
    Notes: [
      ...(person.isOffboarded ? ["offboarded"] : []),
      ...((person.addressState ?? "verified") === "verified"
        ? []
        : [`${person.address} is ${person.addressState}`]),
    ],
  }));
  const columns = ["People", "Who", "Name", "Groups", "Access", "LastSignIn", "Notes"] as const;
  return { json: { People }, columns };
}

const maxListed = 10;

function shortened(items: readonly string[]): readonly string[] {
  const more = items.length - maxListed;
  return more > 1 ? [...items.slice(0, maxListed), `and ${more} more`] : items;
}
