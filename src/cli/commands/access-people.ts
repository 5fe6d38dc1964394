// `holdfast access people` and `access reassign`.
import type { Command } from "commander";
import type { PersonDescription } from "../../generated/public-contract.ts";
import { command } from "../core/command.ts";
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
  )
    .details(
      "An address belongs to the first account that signed in with it. Grants to that person stay with them.",
    )
    .argument("<person>", "the address, or PROVIDER:person/ADDRESS")
    .argument("<subject>", 'the new owner\'s sub claim, from "access people" or "audit search"')
    .call(async (client, ...[who, subject, , self]: [string, string, object, Command]) => {
      const message = await client.reassignAddress({ who, subject });
      for (const warning of message.warnings) printWarning(warning, self);
      return reply("ReassignAddressResponse", message, `${who} now names the subject ${subject}.`);
    }),
];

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
