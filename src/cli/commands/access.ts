// The commands on who may do what: principals, groups, policies, and what people sign in with. Each
// is one operation of the Access service.
import { Argument, Option, type Command } from "commander";
import type { LintPolicyOrder } from "../../contract/local/offline-order.ts";
import { maxFileBytes } from "../../base/text-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { PrincipalTag } from "../../generated/public-contract.ts";
import { allPages } from "../all-pages.ts";
import { collectTag, wholeNumber } from "../argument-values.ts";
import { readGivenText } from "../given-file.ts";
import { printWarnings } from "../given-policy.ts";
import { runCommand, type Output } from "../run-command.ts";
import { runOffline } from "../run-offline.ts";
import { addDecisionCommands } from "./access-decisions.ts";
import { addProviderCommands } from "./access-identities.ts";
import { addAssumeRole, addEndSessions, addRoleCommands } from "./access-sessions.ts";

const examples = `
Examples:
  holdfast access user create alice --tag team=payments
  holdfast access policy put read-payments --file policy.json
  holdfast access policy attach read-payments user/alice
  holdfast access token create user/alice --valid 86400
  holdfast access can user/alice secretsmanager:GetSecretValue payments/db

Somebody new can do nothing. None of these commands lets anybody read a secret, and nobody can
give away more than they have.`;

export function addAccessCommands(access: Command): void {
  access.addHelpText("after", examples);
  addWhoAmI(access);
  addPrincipals(access.command("user").description("people"), "user");
  const role = access.command("role").description("programs");
  addPrincipals(role, "role");
  addRoleCommands(role);
  addAssumeRole(access);
  addGroups(access.command("group").description("principals that share policies"));
  addPolicies(access.command("policy").description("what principals and groups may do"));
  addKeys(access.command("key").description("access keys for the AWS endpoint"));
  addTokens(access.command("token").description("tokens for gRPC and this command line"));
  addProviderCommands(access.command("provider").description("who vouches for callers elsewhere"));
  addDecisionCommands(access);
}

/** Runs one operation; `text` is what a person reads in place of a table. */
async function run(
  command: Command,
  action: (client: HoldfastClient) => Promise<object>,
  {
    reply,
    text,
    columns,
  }: Pick<Output & { kind: "message" }, "text" | "columns"> & {
    readonly reply: string;
  },
): Promise<void> {
  await runCommand(command, async (client) => ({
    kind: "message",
    name: reply,
    message: await action(client),
    ...(text === undefined ? {} : { text: `${text}\n` }),
    ...(columns === undefined ? {} : { columns }),
  }));
}

function addWhoAmI(access: Command): void {
  access
    .command("whoami")
    .description("show whom the region takes you for")
    .action((_options: object, command: Command) =>
      run(command, (client) => client.access("WhoAmI", {}), { reply: "WhoAmIResponse" }),
    );
}

interface PrincipalOptions {
  readonly tag?: readonly PrincipalTag[];
  readonly boundary?: string;
}

function addPrincipals(parent: Command, kind: "user" | "role"): void {
  const id = (name: string): string => (name.includes("/") ? name : `${kind}/${name}`);
  parent
    .command("create")
    .description(`make a ${kind}, who can do nothing yet`)
    .argument("<name>", "1 to 128 letters, digits and any of +=,.@-_")
    .option("--tag <key=value>", "a tag that policies can ask for; may be repeated", collectTag)
    .option("--boundary <policy>", "a shared policy that limits all others")
    .action((name: string, { tag, boundary }: PrincipalOptions, command: Command) => {
      const request = { principal: id(name), tags: tag ?? [], permissionsBoundary: boundary };
      const text = `${id(name)} is there. "holdfast access policy attach" says what it may do.`;
      return run(command, (client) => client.access("CreatePrincipal", request), {
        reply: "CreatePrincipalResponse",
        text,
      });
    });
  parent
    .command("list")
    .description("list everybody, people and programs")
    .action((_options: object, command: Command) =>
      run(
        command,
        (client) =>
          allPages({ items: "principals", next: "nextToken" }, (nextToken) =>
            client.access("ListPrincipals", { nextToken }),
          ),
        {
          reply: "ListPrincipalsResponse",
          columns: {
            list: "Principals",
            members: ["Principal", "Disabled", "Groups", "AttachedPolicies", "OwnPolicies"],
          },
        },
      ),
    );
  parent
    .command("show")
    .description("show what is known of one")
    .argument("<name>", "its name")
    .action((name: string, _options: object, command: Command) =>
      run(command, (client) => client.access("DescribePrincipal", { principal: id(name) }), {
        reply: "DescribePrincipalResponse",
      }),
    );
  for (const [verb, disabled] of Object.entries({ disable: true, enable: false })) {
    parent
      .command(verb)
      .description(disabled ? "take nothing it signs in with any more" : "take it again")
      .argument("<name>", "its name")
      .action((name: string, _options: object, command: Command) => {
        const request = { principal: id(name), disabled, tags: [], removeTags: [] };
        return run(command, (client) => client.access("UpdatePrincipal", request), {
          reply: "UpdatePrincipalResponse",
          text: `${id(name)} is ${verb}d.`,
        });
      });
  }
  addEndSessions(parent, id);
  parent
    .command("delete")
    .description("remove it, with its keys and tokens")
    .argument("<name>", "its name")
    .action((name: string, _options: object, command: Command) =>
      run(command, (client) => client.access("DeletePrincipal", { principal: id(name) }), {
        reply: "DeletePrincipalResponse",
        text: `${id(name)} is gone.`,
      }),
    );
}

function groupId(name: string): string {
  return name.includes("/") ? name : `group/${name}`;
}

function addGroups(parent: Command): void {
  const actions = {
    create: { method: "CreateGroup", says: "is there", about: "make a group" },
    delete: { method: "DeleteGroup", says: "is gone", about: "remove a group nobody is in" },
  } as const;
  for (const [verb, { method, says, about }] of Object.entries(actions)) {
    parent
      .command(verb)
      .description(about)
      .argument("<name>", "its name")
      .action((name: string, _options: object, command: Command) =>
        run(command, (client) => client.access(method, { group: groupId(name) }), {
          reply: `${method}Response`,
          text: `${groupId(name)} ${says}.`,
        }),
      );
  }
  parent
    .command("list")
    .description("list the groups")
    .action((_options: object, command: Command) =>
      run(
        command,
        (client) =>
          allPages({ items: "groups", next: "nextToken" }, (nextToken) =>
            client.access("ListGroups", { nextToken }),
          ),
        {
          reply: "ListGroupsResponse",
          columns: {
            list: "Groups",
            members: ["Group", "MemberCount", "AttachedPolicies", "OwnPolicies"],
          },
        },
      ),
    );
  for (const [verb, method] of [
    ["add", "AddToGroup"],
    ["remove", "RemoveFromGroup"],
  ] as const) {
    parent
      .command(verb)
      .description(verb === "add" ? "put a principal into a group" : "take one out of a group")
      .argument("<group>", "the group")
      .argument("<principal>", "user/<name> or role/<name>")
      .action((name: string, principal: string, _options: object, command: Command) => {
        const request = { group: groupId(name), principal };
        const says = verb === "add" ? "in" : "not in";
        return run(command, (client) => client.access(method, request), {
          reply: `${method}Response`,
          text: `${principal} is ${says} ${groupId(name)}.`,
        });
      });
  }
}

const holder = new Argument("<holder>", "user/<name>, role/<name> or group/<name>");

function addLint(parent: Command): void {
  const kind = new Option("--kind <kind>", "what the policy is for; inferred unless given");
  parent
    .command("lint")
    .description("find mistakes in policy files, without a region; exits with 1 if there are any")
    .argument("<file...>", "policies in JSON; - is standard input")
    .addOption(kind.choices(["identity", "resource", "session", "trust"]))
    .action(
      (files: string[], options: { kind?: LintPolicyOrder["policyKind"] }, command: Command) =>
        runOffline(command, { kind: "lint_policy", files, policyKind: options.kind }),
    );
}

function addPut(parent: Command): void {
  parent
    .command("put")
    .description("write a policy; it counts at once")
    .argument("<name>", "its name")
    .requiredOption("--file <file>", "its text: JSON in the policy language of AWS")
    .option("--of <holder>", "the own policy of this principal or group, shared with nobody")
    .action(async (name: string, options: { file: string; of?: string }, command: Command) => {
      const limits = { what: "the policy", limitBytes: maxFileBytes.policy };
      const policyDocument = await readGivenText(options.file, limits);
      const request = { policyName: name, policyDocument, holder: options.of };
      const put = async (client: HoldfastClient): Promise<object> => {
        const response = await client.access("PutPolicy", request);
        printWarnings(response);
        return response;
      };
      await run(command, put, {
        reply: "PutPolicyResponse",
        text: `The policy ${name} counts.`,
      });
    });
}

function addPolicies(parent: Command): void {
  addPut(parent);
  addLint(parent);
  parent
    .command("list")
    .description("list the policies that may be shared")
    .action((_options: object, command: Command) =>
      run(
        command,
        (client) =>
          allPages({ items: "policies", next: "nextToken" }, (nextToken) =>
            client.access("ListPolicies", { nextToken }),
          ),
        {
          reply: "ListPoliciesResponse",
          columns: { list: "Policies", members: ["PolicyName", "UseCount", "ChangedDate"] },
        },
      ),
    );
  for (const [verb, method] of [
    ["show", "DescribePolicy"],
    ["delete", "DeletePolicy"],
  ] as const) {
    parent
      .command(verb)
      .description(verb === "show" ? "show a policy with its text" : "remove a policy")
      .argument("<name>", "its name")
      .option("--of <holder>", "the own policy of this principal or group")
      .action((name: string, { of }: { of?: string }, command: Command) =>
        run(command, (client) => client.access(method, { policyName: name, holder: of }), {
          reply: `${method}Response`,
        }),
      );
  }
  for (const [verb, method] of [
    ["attach", "AttachPolicy"],
    ["detach", "DetachPolicy"],
  ] as const) {
    parent
      .command(verb)
      .description(verb === "attach" ? "give a shared policy to somebody" : "take it again")
      .argument("<name>", "the policy")
      .addArgument(holder)
      .action((name: string, of: string, _options: object, command: Command) => {
        const says = verb === "attach" ? "has" : "does not have";
        return run(command, (client) => client.access(method, { policyName: name, holder: of }), {
          reply: `${method}Response`,
          text: `${of} ${says} the policy ${name}.`,
        });
      });
  }
}

const principal = new Argument("<principal>", "user/<name> or role/<name>");

function addKeys(parent: Command): void {
  addCredentialList(parent);
  parent
    .command("create")
    .description("make an access key and show its secret, this once")
    .addArgument(principal)
    .action((of: string, _options: object, command: Command) =>
      run(command, (client) => client.access("CreateAccessKey", { principal: of }), {
        reply: "CreateAccessKeyResponse",
      }),
    );
  addSwitches(parent, (client, { principal: of, id, active }) =>
    active === undefined
      ? client.access("DeleteAccessKey", { principal: of, accessKeyId: id })
      : client.access("UpdateAccessKey", { principal: of, accessKeyId: id, active }),
  );
}

function addTokens(parent: Command): void {
  addCredentialList(parent);
  parent
    .command("create")
    .description("make a token and show it, this once")
    .addArgument(principal)
    .option(
      "--valid <seconds>",
      "how long it is good; until it is removed unless given",
      wholeNumber,
    )
    .option("--description <text>", "what it is for")
    .action((of: string, options: { valid?: number; description?: string }, command: Command) => {
      const { valid: lifetimeSeconds, description } = options;
      const request = { principal: of, lifetimeSeconds, description };
      return run(command, (client) => client.access("CreateToken", request), {
        reply: "CreateTokenResponse",
      });
    });
  addSwitches(parent, (client, { principal: of, id, active }) =>
    active === undefined
      ? client.access("DeleteToken", { principal: of, tokenId: id })
      : client.access("UpdateToken", { principal: of, tokenId: id, active }),
  );
}

function addCredentialList(parent: Command): void {
  parent
    .command("list")
    .description("list the keys and tokens of one, without their secrets")
    .addArgument(principal)
    .action((of: string, _options: object, command: Command) =>
      run(command, (client) => client.access("ListCredentials", { principal: of }), {
        reply: "ListCredentialsResponse",
        columns: {
          list: "Credentials",
          members: [
            ...["Kind", "Id", "Active", "CreatedDate", "LastUsedDate", "ExpiresDate"],
            "Description",
          ],
        },
      }),
    );
}

interface Switch {
  readonly principal: string;
  readonly id: string;
  /** Absent: it is removed. */
  readonly active: boolean | undefined;
}

function addSwitches(
  parent: Command,
  carryOut: (client: HoldfastClient, change: Switch) => Promise<object>,
): void {
  const verbs = { off: false, on: true, delete: undefined } as const;
  const abouts = { off: "take it no more", on: "take it again", delete: "remove it for good" };
  for (const [verb, active] of Object.entries(verbs)) {
    parent
      .command(verb)
      .description(abouts[verb as keyof typeof abouts])
      .addArgument(principal)
      .argument("<id>", 'its id, as "list" shows it')
      .action((of: string, id: string, _options: object, command: Command) =>
        run(command, (client) => carryOut(client, { principal: of, id, active }), {
          reply: "DeleteTokenResponse",
          text: `${id} is ${active === undefined ? "gone" : verb}.`,
        }),
      );
  }
}
