// `holdfast access`: the list of its commands, which other files declare.
import assert from "node:assert/strict";
import type { Command } from "commander";
import { commandLine } from "../../contract/commands/remedy.ts";
import type { OwnGrant } from "../../generated/public-contract.ts";
import { command, group } from "../core/command.ts";
import { formatOf, isStructured, reply } from "../core/output.ts";
import { until } from "../environment/grant.ts";
import { credentialCommands } from "./access-credentials.ts";
import { grantCommands } from "./access-grants.ts";
import { managedPolicyCommands } from "./access-managed-policies.ts";
import { peopleCommands } from "./access-people.ts";
import { policyCommands } from "./access-policies.ts";
import { principalCommands } from "./access-principals.ts";
import { incidentCommands } from "./incidents.ts";

const overview = `Examples:
  ${commandLine("access grant", "developers", "write", "shop/dev/")}
  ${commandLine("access request", "read", "shop/prod/", { for: "1h", reason: "Checkout fails" })}
  ${commandLine("access create", "role/shop")}
  ${commandLine("access token create", "role/shop", { for: "30d" })}
  ${commandLine("access who-can", "shop/prod/DATABASE_URL")}

A new principal has no permissions. None of these commands reads a secret, and a caller
cannot grant permissions that it does not have.`;

const whoAmI = command(
  "access whoami",
  "show who you are signed in as, your groups and grants, and when the session ends",
  "",
)
  .option("--verbose", "also show the ARN, the account and the credential")
  .call(async (client, { verbose }: { verbose?: true }, self: Command) => {
    const { access, ...identity } = await client.whoAmI({ includeAccess: true });
    const { json } = reply("WhoAmIResponse", identity);
    assert(access !== undefined, "WhoAmI returns the access that it is asked for");
    const own = reply("OwnAccess", { ...access, holder: undefined }).json;
    const lines = isStructured(self) ? {} : { Grants: access.grants.map(describeGrant) };
    const isBrief = formatOf(self) === "table" && verbose === undefined;
    const who = isBrief ? { Name: access.holder ?? identity.arn } : json;
    return { json: { ...who, ...own, ...lines } };
  });

function describeGrant({ level, prefix, expiresDate, ...origin }: OwnGrant): string {
  const through = origin.sharedWith ? `shared with ${origin.sharedWith}` : origin.group;
  return `${level} ${prefix}${until(expiresDate)}${through ? ` (${through})` : ""}`;
}

const byHeading = {
  "Grant and request access:": grantCommands,
  "Review and end access:": [whoAmI, ...peopleCommands, ...incidentCommands],
  "Users, roles and groups:": principalCommands,
  "Credentials and identity providers:": credentialCommands,
  "Policies:": [...policyCommands, ...managedPolicyCommands],
};

export const commands = [
  group("access", "manage grants, access requests, principals, policies and credentials").details(
    overview,
  ),
  ...Object.entries(byHeading).flatMap(([heading, all]) =>
    all.map((each) => (each.path.split(" ").length === 2 ? each.helpGroup(heading) : each)),
  ),
];
