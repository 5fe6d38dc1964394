// `holdfast access`: users, roles and groups.
import type { Command } from "commander";
import { printEscaped } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { requireHolder } from "../core/bare-names.ts";
import {
  collect,
  collectTag,
  command,
  group,
  untagOption,
  type CliCommand,
  type KeyValue,
} from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { unlessDenied, UsageError } from "../core/errors.ts";
import { readText, warnOfPolicy } from "../core/input.ts";
import { reply, type Output } from "../core/output.ts";
import { seconds } from "../core/time.ts";
import { endPersonSessions, idOf, inlinePolicy } from "./access-credentials.ts";
import { pathOption } from "./access-managed-policies.ts";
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

type Kind = "user" | "role" | "group";
type Action = (
  client: HoldfastClient,
  id: string,
  settings: Settings,
  self: Command,
) => Promise<Output>;

interface Verb {
  readonly description: string;
  readonly example: string;
  readonly argument: readonly [string, string];
  /** Those for which `holdfast access KIND VERB NAME` is an earlier spelling. */
  readonly kinds: readonly Kind[];
  readonly options?: (declared: CliCommand) => CliCommand;
  readonly action: Action;
}

const holderArgument = ["<holder>", "user/NAME, role/NAME or group/NAME"] as const;

const verbs: Readonly<Record<string, Verb>> = {
  create: {
    description: "create a user, a role or a group, with no permissions",
    example: "role/shop --trust trust.json",
    argument: ["<name>", "user/NAME for a person, role/NAME for an application, or group/NAME"],
    kinds: ["user", "role", "group"],
    options: (declared) =>
      withSettings(declared)
        .option(...pathOption)
        .option("--policy <policy>", "a policy to attach, such as auditor; repeatable", collect),
    action: create,
  },
  show: {
    description: "show a user, a role, or a group and its members",
    example: "user/alice",
    argument: holderArgument,
    kinds: ["user", "role", "group"],
    action: show,
  },
  update: {
    description: "change the settings of a user or role, such as who may assume a role",
    example: "role/shop --trust trust.json",
    argument: principalArgument,
    kinds: ["user", "role"],
    options: (declared) =>
      withSettings(declared)
        .option(...untagOption)
        .details("An empty --boundary or --description removes it."),
    action: update,
  },
  disable: {
    description: "disable a user or role; its credentials stop working",
    example: "user/alice",
    argument: principalArgument,
    kinds: ["user", "role"],
    action: setState("disabled"),
  },
  enable: {
    description: "enable a user or role again",
    example: "user/alice",
    argument: principalArgument,
    kinds: ["user", "role"],
    action: setState("enabled"),
  },
  "end-sessions": {
    description: "revoke the current sessions of a person, a user or a role",
    example: "dana@example.com",
    argument: ["<person>", "an address, user/NAME, role/NAME or PROVIDER:person/SUBJECT"],
    kinds: ["user", "role"],
    action: endSessions,
  },
  delete: {
    description: "delete a user or role with its credentials, or an empty group",
    example: "user/alice",
    argument: holderArgument,
    kinds: ["user", "role", "group"],
    action: remove,
  },
};

export const principalCommands = [
  command("access list", "list the users, roles and groups", "").call(async (client) => {
    const sections = [await listPrincipals(client), await listGroups(client)];
    return { json: { Groups: [], ...sections[0]?.json, ...sections[1]?.json }, sections };
  }),

  ...Object.entries(verbs).flatMap(([name, verb]) => {
    const { description, example, argument, kinds, options = (same) => same, action } = verb;
    const declared = (path: string, ...line: [string]) =>
      options(command(path, description, ...line));
    return [
      declared(`access ${name}`, example)
        .argument(...argument)
        .call(action),
      ...kinds.map((kind) =>
        declared(`access ${kind} ${name}`, "NAME")
          .replacedBy(`holdfast access ${name} ${kind}/NAME`)
          .argument(name === "create" ? "<name>" : `<${kind}>`, `the ${kind}'s name`)
          .call((client, id: string, settings: Settings, self: Command) =>
            action(client, idOf(kind, id), settings, self),
          ),
      ),
    ];
  }),

  group("access user", "manage users, the principals for people"),
  group("access role", "manage roles, the principals for applications"),
  group("access group", "add and remove the members of groups"),

  ...(["user", "role", "group"] as const).map((kind) =>
    command(`access ${kind} list`, `list ${kind === "group" ? "groups" : "users and roles"}`, "")
      .replacedBy(commandLine("access list"))
      .call(kind === "group" ? listGroups : listPrincipals),
  ),

  command("access role trust", "set who may assume the role", "shop --file trust.json")
    .replacedBy(commandLine("access update", "role/NAME", { trust: "FILE" }))
    .argument("<role>", "the role's name")
    .requiredOption("--file <file>", "the trust policy, in AWS's JSON policy language")
    .call((client, name: string, { file }: { file: string }) =>
      update(client, idOf("role", name), { trust: file }),
    ),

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
        const message = withWarnings(await client.access(method, request), self);
        return reply(`${method}Response`, message, `${principal} ${state} ${id}.`);
      }),
  ),
];

function withSettings(declared: CliCommand): CliCommand {
  return declared
    .option("--trust <file>", "a role's trust policy: who may assume it")
    .option("--max-session <duration>", "a role's longest session: 1h to 12h", seconds)
    .option("--tag <key=value>", "a tag for policy conditions; repeatable", collectTag)
    .option("--boundary <policy>", "a shared policy to use as the permissions boundary")
    .option("--description <text>", "a description");
}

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

function setState(state: "enabled" | "disabled"): Action {
  return async (client, principal) => {
    const request = { principal, disabled: state === "disabled", tags: [], removeTags: [] };
    const message = await client.updatePrincipal(request);
    return reply("UpdatePrincipalResponse", message, `${principal} is ${state}.`);
  };
}

async function endSessions(...[client, id, , self]: Parameters<Action>): Promise<Output> {
  const [, provider, subject = ""] = /^([^:/]+):person\/(.+)/s.exec(id) ?? [];
  if (provider !== undefined) return endPersonSessions(client, provider, subject, self);
  const message = await client.endSessions({ principal: id });
  return reply("EndSessionsResponse", message, `Revoked the sessions of ${id}.`);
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
