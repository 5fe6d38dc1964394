// `holdfast access`: users, roles and groups.
import { Option, type Command } from "commander";
import { uncapitalize } from "../../base/text.ts";
import { printEscaped } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { requireHolder } from "../core/bare-names.ts";
import {
  collect,
  collectTag,
  command,
  group,
  untagOption,
  type KeyValue,
} from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { unlessDenied, UsageError } from "../core/errors.ts";
import { readText, warnOfPolicy } from "../core/input.ts";
import { printWarning, reply, type Output } from "../core/output.ts";
import { seconds } from "../core/time.ts";
import { idOf, inlinePolicy } from "./access-credentials.ts";
import { principalArgument, withWarnings } from "./access-policies.ts";

interface Settings {
  readonly tag?: KeyValue[];
  readonly untag?: string[];
  readonly boundary?: string;
  readonly description?: string;
  readonly maxSession?: number;
  readonly trust?: string;
  readonly path?: string;
  readonly policy?: string[];
}

const holderArgument = ["<holder>", "user/NAME, role/NAME or group/NAME"] as const;

const settingOptions = [
  new Option("--trust <file>", "a role's trust policy: who may assume it"),
  new Option("--max-session <duration>", "a role's longest session: 1h to 12h").argParser(seconds),
  new Option("--tag <key=value>", "a tag for policy conditions; repeatable").argParser(collectTag),
  new Option("--boundary <policy>", "a shared policy to use as the permissions boundary"),
  new Option("--description <text>", "a description"),
];

export const principalCommands = [
  command("access list", "list the users, roles and groups", "").call(async (client) => {
    const sections = [await listPrincipals(client), await listGroups(client)];
    return { json: { Groups: [], ...sections[0]?.json, ...sections[1]?.json }, sections };
  }),

  command(
    "access create",
    "create a user, a role or a group, with no permissions",
    "role/shop --trust trust.json",
  )
    .argument("<kind/name>", "user/NAME for a person, role/NAME for an application, or group/NAME")
    .addOptions(settingOptions)
    .option("--path <path>", "a path in its ARN, such as /ci/; cannot be changed")
    .option("--policy <policy>", "a policy to attach, such as auditor; repeatable", collect)
    .call(create),

  command("access show", "show a user, a role, or a group and its members", "user/alice")
    .argument(...holderArgument)
    .call(show),

  command(
    "access update",
    "change the settings of a user or role, such as who may assume a role",
    "role/shop --trust trust.json",
  )
    .details("An empty --boundary or --description removes it.")
    .argument(...principalArgument)
    .addOptions(settingOptions)
    .option(...untagOption)
    .call(update),

  command("access disable", "disable a user or role; its credentials stop working", "user/alice")
    .argument(...principalArgument)
    .call((client, principal: string) => setState(client, principal, "disabled")),

  command("access enable", "enable a user or role again", "user/alice")
    .argument(...principalArgument)
    .call((client, principal: string) => setState(client, principal, "enabled")),

  command(
    "access end-sessions",
    "revoke the current sessions of a person, a user or a role",
    "dana@example.com",
  )
    .argument("<person>", "an address, user/NAME, role/NAME or PROVIDER:person/SUBJECT")
    .call((client, id: string, _options: object, self: Command) => endSessions(client, id, self)),

  command(
    "access delete",
    "delete a user or role with its credentials, or an empty group",
    "user/alice",
  )
    .argument(...holderArgument)
    .call(remove),

  group("access group", "add and remove the members of groups"),

  ...(
    [
      ["add", "AddToGroup", "add a user or role to a group", "is in"],
      ["remove", "RemoveFromGroup", "remove a user or role from a group", "is no longer in"],
    ] as const
  ).map(([verb, method, description, state]) =>
    command(`access group ${verb}`, description, "payments user/alice")
      .argument("<group>", "the group's name")
      .argument(...principalArgument)
      .call(async (client, name: string, principal: string, ...[, self]: [object, Command]) => {
        const id = idOf("group", name);
        if (verb === "remove") await requireHolder(client, id);
        const request = {
          group: id,
          principal,
          ...(verb === "remove" && { reportRemaining: true }),
        };
        const message = withWarnings(await client[uncapitalize(method)](request), self);
        return reply(`${method}Response`, message, `${principal} ${state} ${id}.`);
      }),
  ),
];

async function requestOf(principal: string, settings: Settings) {
  const { tag: tags = [], boundary, description, maxSession, trust } = settings;
  return {
    principal,
    tags,
    permissionsBoundary: boundary,
    description,
    maxSessionSeconds: maxSession,
    trustPolicy: trust === undefined ? undefined : await readText(trust, inlinePolicy),
  };
}

function isGroup(id: string): boolean {
  return /^(?:arn:[^/]*:)?group\//.test(id);
}

async function create(client: HoldfastClient, id: string, settings: Settings): Promise<Output> {
  const { path, policy: policies = [], ...others } = settings;
  if (!id.includes("/")) {
    throw new UsageError(
      `Write user/${id} for a person, role/${id} for an application, or group/${id}`,
    );
  }
  for (const policyName of policies) await unlessDenied(client.describePolicy({ policyName }));
  const attach = async (): Promise<string> => {
    if (policies.length === 0) {
      return `Created ${id}. Give it access with ${quotedCommand("access grant", id, "read", "FOLDER/")}.`;
    }
    await printEscaped("stderr", `Created ${id}.\n`);
    for (const policyName of policies) await client.attachPolicy({ holder: id, policyName });
    return `Attached ${policies.join(", ")}.`;
  };
  if (isGroup(id)) {
    if (Object.keys(others).length > 0) {
      throw new UsageError("A group takes only --path and --policy");
    }
    const message = await client.createGroup({ group: id, path });
    return reply("CreateGroupResponse", message, await attach());
  }
  const request = await requestOf(id, settings);
  const created = await client.createPrincipal({ ...request, path });
  await warnOfPolicy(client, "trust", request.trustPolicy);
  const text = await attach();
  const message = policies.length > 0 ? await client.describePrincipal({ principal: id }) : created;
  return reply("CreatePrincipalResponse", message, text);
}

async function show(client: HoldfastClient, id: string): Promise<Output> {
  if (!isGroup(id)) {
    return reply("DescribePrincipalResponse", await client.describePrincipal({ principal: id }));
  }
  const describe = (nextToken?: string) => client.describeGroup({ group: id, nextToken });
  const { group: found } = await describe();
  return reply("DescribeGroupResponse", { ...(await allPages("members", describe)), group: found });
}

async function update(client: HoldfastClient, id: string, settings: Settings): Promise<Output> {
  const request = await requestOf(id, settings);
  const message = await client.updatePrincipal({ ...request, removeTags: settings.untag ?? [] });
  await warnOfPolicy(client, "trust", request.trustPolicy);
  const text =
    request.trustPolicy === undefined
      ? `Updated ${id}.`
      : `Set the trust policy of ${id}. Its current sessions go on; ${quotedCommand("access end-sessions", id)} ends them.`;
  return reply("UpdatePrincipalResponse", message, text);
}

async function setState(
  client: HoldfastClient,
  principal: string,
  state: "enabled" | "disabled",
): Promise<Output> {
  const request = { principal, disabled: state === "disabled", tags: [], removeTags: [] };
  const message = await client.updatePrincipal(request);
  return reply("UpdatePrincipalResponse", message, `${principal} is ${state}.`);
}

async function endSessions(client: HoldfastClient, id: string, self: Command): Promise<Output> {
  const [, provider, subject] = /^([^:/]+):person\/(.+)/s.exec(id) ?? [];
  if (provider === undefined) {
    const message = await client.endSessions({ principal: id });
    return reply("EndSessionsResponse", message, `Revoked the sessions of ${id}.`);
  }
  const principal = idOf("provider", provider);
  const message = await client.endSessions({ principal, subject });
  const text = `Revoked any sessions that ${principal} started for ${subject}. New ones may start.`;
  if (message.unmatched !== undefined) printWarning(message.unmatched, self);
  const isFailure = message.unmatched !== undefined;
  return reply("EndSessionsResponse", message, { text, isFailure });
}

async function remove(client: HoldfastClient, id: string): Promise<Output> {
  const text = `Deleted ${id}.`;
  return isGroup(id)
    ? reply("DeleteGroupResponse", await client.deleteGroup({ group: id }), text)
    : reply("DeletePrincipalResponse", await client.deletePrincipal({ principal: id }), text);
}

async function listPrincipals(client: HoldfastClient): Promise<Output> {
  const message = await allPages("principals", (nextToken) => client.listPrincipals({ nextToken }));
  return reply("ListPrincipalsResponse", message, {
    columns: ["Principals", "Principal", "Disabled", "Groups", "AttachedPolicies", "OwnPolicies"],
  });
}

async function listGroups(client: HoldfastClient): Promise<Output> {
  const message = await allPages("groups", (nextToken) => client.listGroups({ nextToken }));
  return reply("ListGroupsResponse", message, {
    columns: ["Groups", "Group", "MemberCount", "AttachedPolicies", "OwnPolicies"],
  });
}
