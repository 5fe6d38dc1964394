// `holdfast access`: users, roles and groups. Policies and credentials have their own files.
import type { HoldfastClient } from "../../client/client.ts";
import {
  collectTag,
  command,
  group,
  type CliCommand,
  type KeyValue,
  collect,
} from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { readText, warnOfPolicy } from "../core/input.ts";
import { reply, type Output } from "../core/output.ts";
import { credentialCommands, idOf, inlinePolicy } from "./access-credentials.ts";
import { managedPolicyCommands, pathOption, untagOption } from "./access-managed-policies.ts";
import { policyCommands, principalArgument } from "./access-policies.ts";
import { grantCommands } from "./access-grants.ts";
import { printEscaped } from "../../base/terminal.ts";
import { seconds } from "../core/time.ts";
import { peopleCommands } from "./access-people.ts";
import { incidentCommands } from "./incidents.ts";

const overview = `Examples:
  holdfast access grant group/developers write shop/dev/
  holdfast access request read shop/prod/ --for 1h --reason "Checkout fails"
  holdfast access user create alice --tag team=payments
  holdfast access policy put read-payments --file policy.json
  holdfast access policy attach read-payments user/alice
  holdfast access token create user/alice --valid 86400
  holdfast access can user/alice secretsmanager:GetSecretValue payments/db

A new principal has no permissions. None of these commands reads a secret, and a caller
cannot grant permissions that it does not have.`;

const groupArgument = ["<name>", "the group's name"] as const;

export const commands = [
  group("access", "manage grants, access requests, principals, policies and credentials").details(
    overview,
  ),

  command("access whoami", "show the principal that you are authenticated as", "").call(
    async (client) => reply("WhoAmIResponse", await client.whoAmI({})),
  ),

  ...peopleCommands,
  ...grantCommands,
  ...incidentCommands,

  group("access user", "manage users, the principals for people"),
  ...principalCommands("user", "alice"),

  group("access role", "manage roles, the principals for applications"),
  ...principalCommands("role", "shop"),

  command(
    "access role trust",
    "set the trust policy: who may assume the role",
    "shop --file trust.json",
  )
    .argument("<name>", "the role's name")
    .requiredOption("--file <file>", "the trust policy, in AWS's JSON policy language")
    .call(async (client, name: string, { file }: { file: string }) => {
      const [principal, trustPolicy] = [idOf("role", name), await readText(file, inlinePolicy)];
      const request = { principal, trustPolicy, tags: [], removeTags: [] };
      const message = await client.updatePrincipal(request);
      await warnOfPolicy(client, "trust", trustPolicy);
      const text = `Set the trust policy of ${principal}. Its current sessions go on; "holdfast access role end-sessions ${name}" ends them.`;
      return reply("UpdatePrincipalResponse", message, text);
    }),

  group("access group", "manage groups of principals that share policies"),

  command("access group create", "create a group", "payments")
    .argument(...groupArgument)
    .option(...pathOption)
    .call(async (client, name: string, { path }: { path?: string }) => {
      const id = idOf("group", name);
      const message = await client.createGroup({ group: id, path });
      return reply("CreateGroupResponse", message, `Created ${id}.`);
    }),

  command("access group show", "show a group and its members", "payments")
    .argument(...groupArgument)
    .call(async (client, name: string) => {
      const describe = (nextToken?: string) =>
        client.describeGroup({ group: idOf("group", name), nextToken });
      const { group: found } = await describe();
      return reply("DescribeGroupResponse", {
        ...(await allPages("members", describe)),
        group: found,
      });
    }),

  command("access group delete", "delete an empty group", "payments")
    .argument(...groupArgument)
    .call(async (client, name: string) => {
      const id = idOf("group", name);
      return reply(
        "DeleteGroupResponse",
        await client.deleteGroup({ group: id }),
        `Deleted ${id}.`,
      );
    }),

  command("access group list", "list the groups", "").call(async (client) => {
    const message = await allPages("groups", (nextToken) => client.listGroups({ nextToken }));
    return reply("ListGroupsResponse", message, {
      columns: ["Groups", "Group", "MemberCount", "AttachedPolicies", "OwnPolicies"],
    });
  }),

  ...(
    [
      ["add", "AddToGroup", "add a principal to a group", "is in"],
      ["remove", "RemoveFromGroup", "remove a principal from a group", "is no longer in"],
    ] as const
  ).map(([verb, method, description, state]) =>
    command(`access group ${verb}`, description, "payments user/alice")
      .argument("<group>", "the group's name")
      .argument(...principalArgument)
      .call(async (client, name: string, principal: string) => {
        const id = idOf("group", name);
        const message = await client.access(method, { group: id, principal });
        return reply(`${method}Response`, message, `${principal} ${state} ${id}.`);
      }),
  ),

  ...policyCommands,
  ...managedPolicyCommands,
  ...credentialCommands,
];

interface Settings {
  readonly tag?: KeyValue[];
  readonly boundary?: string;
  readonly description?: string;
  readonly maxSession?: number;
}

function settingCommands(kind: "user" | "role", example: string): CliCommand[] {
  const withSettings = (declared: CliCommand): CliCommand => {
    const common = declared
      .option("--tag <key=value>", "a tag for policy conditions; repeatable", collectTag)
      .option("--boundary <policy>", "a shared policy to use as the permissions boundary")
      .option("--description <text>", "a description");
    if (kind === "user") return common;
    return common.option("--max-session <seconds>", "the longest session: 3600 to 43200", seconds);
  };
  const requestOf = (name: string, { tag = [], boundary, description, maxSession }: Settings) => ({
    principal: idOf(kind, name),
    tags: tag,
    permissionsBoundary: boundary,
    description,
    maxSessionSeconds: maxSession,
  });
  return [
    withSettings(command(`access ${kind} create`, `create a ${kind} with no permissions`, example))
      .argument("<name>", "1 to 128 letters, digits and any of +=,.@-_")
      .option(...pathOption)
      .option("--policy <name>", "a managed policy to attach, such as auditor; repeatable", collect)
      .call(
        async (client, name: string, options: Settings & { path?: string; policy?: string[] }) => {
          const request = { ...requestOf(name, options), path: options.path };
          const { principal } = request;
          let message = await client.createPrincipal(request);
          if (options.policy === undefined) {
            const text = `Created ${principal}. Give it permissions with "holdfast access grant" or "holdfast access policy attach".`;
            return reply("CreatePrincipalResponse", message, text);
          }
          await printEscaped("stderr", `Created ${principal}.\n`);
          for (const policyName of options.policy) {
            await client.attachPolicy({ holder: principal, policyName });
          }
          message = await client.describePrincipal({ principal });
          return reply(
            "CreatePrincipalResponse",
            message,
            `Attached ${options.policy.join(", ")}.`,
          );
        },
      ),
    withSettings(
      command(
        `access ${kind} update`,
        `change a ${kind}'s settings`,
        `${example} --tag team=payments`,
      ),
    )
      .details("An empty --boundary or --description removes it.")
      .argument("<name>", `the ${kind}'s name`)
      .option(...untagOption)
      .call(async (client, name: string, options: Settings & { untag?: string[] }) => {
        const request = { ...requestOf(name, options), removeTags: options.untag ?? [] };
        const message = await client.updatePrincipal(request);
        return reply("UpdatePrincipalResponse", message, `Updated ${request.principal}.`);
      }),
  ];
}

function principalCommands(kind: "user" | "role", example: string): CliCommand[] {
  const named = (verb: string, description: string): CliCommand =>
    command(`access ${kind} ${verb}`, description, example).argument(
      "<name>",
      `the ${kind}'s name`,
    );
  return [
    ...settingCommands(kind, example),
    command(`access ${kind} list`, "list all users and roles", "").call(listPrincipals),
    named("show", `show a ${kind}`).call(async (client, name: string) => {
      const message = await client.describePrincipal({ principal: idOf(kind, name) });
      return reply("DescribePrincipalResponse", message);
    }),
    ...Object.entries({ disable: "; its credentials stop working", enable: "" }).map(
      ([verb, effect]) =>
        named(verb, `${verb} a ${kind}${effect}`).call(async (client, name: string) => {
          const principal = idOf(kind, name);
          const request = { principal, disabled: verb === "disable", tags: [], removeTags: [] };
          const message = await client.updatePrincipal(request);
          return reply("UpdatePrincipalResponse", message, `${principal} is ${verb}d.`);
        }),
    ),
    named("end-sessions", `revoke a ${kind}'s current sessions`).call(
      async (client, name: string) => {
        const message = await client.endSessions({ principal: idOf(kind, name) });
        return reply(
          "EndSessionsResponse",
          message,
          `Revoked the sessions of ${idOf(kind, name)}.`,
        );
      },
    ),
    named("delete", `delete a ${kind} and its credentials`).call(async (client, name: string) => {
      const message = await client.deletePrincipal({ principal: idOf(kind, name) });
      return reply("DeletePrincipalResponse", message, `Deleted ${idOf(kind, name)}.`);
    }),
  ];
}

async function listPrincipals(client: HoldfastClient): Promise<Output> {
  const message = await allPages("principals", (nextToken) => client.listPrincipals({ nextToken }));
  return reply("ListPrincipalsResponse", message, {
    columns: ["Principals", "Principal", "Disabled", "Groups", "AttachedPolicies", "OwnPolicies"],
  });
}
