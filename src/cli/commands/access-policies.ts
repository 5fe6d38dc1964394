// `holdfast access`: identity policies, and the decisions that they lead to.
import { Option, type Command } from "commander";
import { uncapitalize } from "../../base/text.ts";
import { isServiceTokenUser } from "../../base/service-token-names.ts";
import { oneLine } from "../../base/terminal.ts";
import { maxFileBytes } from "../../base/text-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { collectTag, command, group, type KeyValue } from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { unlessDenied, UsageError } from "../core/errors.ts";
import { inFile, printWarnings, readText } from "../core/input.ts";
import { printWarning, reply } from "../core/output.ts";
import { lintCommand } from "./access-policy-lint.ts";
import { parseYaml } from "../../base/yaml-text.ts";

export const principalArgument = ["<principal>", "user/<name> or role/<name>"] as const;
const policyArgument = ["<policy>", "the policy's name"] as const;
const ofOption = new Option("--of <holder>", "an inline policy of this user, role or group");
const testFormat = `The file is a list in YAML or JSON:
  - principal: user/alice
    action: secretsmanager:GetSecretValue
    resource: payments/db
    with: { aws:SourceIp: 10.0.0.1 }
    expect: allow`;

interface PutOptions {
  readonly file: string;
  readonly of?: string;
}

function warnIfServiceToken(holder: string | undefined, self: Command): void {
  if (holder === undefined || !isServiceTokenUser(holder)) return;
  printWarning(
    "A policy cannot give a service token or a sync more access, so only a Deny applies.",
    self,
  );
}

export const policyCommands = [
  group("access policy", "manage identity policies"),

  command(
    "access policy put",
    "create or replace a policy, effective immediately",
    "read-payments --file policy.json",
  )
    .argument("<name>", "the policy's name")
    .requiredOption("--file <file>", "the policy, in AWS's JSON policy language")
    .addOption(ofOption)
    .call(
      async (
        client,
        policyName: string,
        ...[{ file, of: holder }, self]: [PutOptions, Command]
      ) => {
        const input = { what: "the policy", limitBytes: maxFileBytes.policy };
        const policyDocument = await readText(file, input);
        const message = await client.putPolicy({ policyName, policyDocument, holder });
        printWarnings(message);
        warnIfServiceToken(holder, self);
        return reply("PutPolicyResponse", message, `Saved the policy ${policyName}.`);
      },
    ),

  lintCommand,

  command("access policy list", "list the shared policies", "").call(async (client) => {
    const message = await allPages("policies", (nextToken) => client.listPolicies({ nextToken }));
    return reply("ListPoliciesResponse", message, {
      columns: ["Policies", "PolicyName", "UseCount", "ChangedDate"],
    });
  }),

  ...(
    [
      ["show", "DescribePolicy"],
      ["delete", "DeletePolicy"],
    ] as const
  ).map(([verb, method]) =>
    command(`access policy ${verb}`, `${verb} a policy`, "read-payments")
      .argument(...policyArgument)
      .addOption(ofOption)
      .call(async (client, policyName: string, { of: holder }: { of?: string }, self: Command) => {
        const request = { policyName, holder, ...(verb === "delete" && { reportRemaining: true }) };
        return reply(
          `${method}Response`,
          withWarnings(await client[uncapitalize(method)](request), self),
        );
      }),
  ),

  ...(
    [
      ["attach", "AttachPolicy", "to", "has"],
      ["detach", "DetachPolicy", "from", "does not have"],
    ] as const
  ).map(([verb, method, preposition, state]) =>
    command(
      `access policy ${verb}`,
      `${verb} a shared policy ${preposition} a user, role or group`,
      "read-payments user/alice",
    )
      .argument(...policyArgument)
      .argument("<holder>", "user/<name>, role/<name> or group/<name>")
      .call(async (client, policyName: string, holder: string, ...[, self]: [object, Command]) => {
        if (verb === "detach") await unlessDenied(client.describePolicy({ policyName }));
        const request = { policyName, holder, ...(verb === "detach" && { reportRemaining: true }) };
        const message = withWarnings(await client[uncapitalize(method)](request), self);
        if (verb === "attach") warnIfServiceToken(holder, self);
        return reply(`${method}Response`, message, `${holder} ${state} the policy ${policyName}.`);
      }),
  ),

  command("access explain", "explain why a request was denied", "us-east-1-n2/4f9c2a61b7d0e358")
    .argument("<decision>", "the decision ID in the error message")
    .call(async (client, decisionId: string) => {
      const message = await client.explainDecision({ decisionId });
      return reply("ExplainDecisionResponse", message, message.reasons.map(oneLine).join("\n"));
    }),

  command(
    "access can",
    "say whether someone has access, and why",
    "dana@example.com read shop/prod/",
    "user/alice secretsmanager:GetSecretValue prod/db",
  )
    .argument(
      "<who>",
      "an address or a name; in full, user/NAME, role/NAME, group/NAME or PROVIDER:group/NAME",
    )
    .argument(
      "<action>",
      "a level such as read, or an action such as secretsmanager:GetSecretValue",
    )
    .argument(
      "[resource]",
      "for a level, a folder or an environment; otherwise a secret's name or an ARN",
    )
    .option(
      "--with <key=value>",
      "a condition key, such as aws:SourceIp=10.0.0.1; repeatable",
      collectTag,
    )
    .option("--request <json>", 'more of the request, such as {"group":"group/ops"}')
    .call(
      async (
        client,
        ...args: [string, string, string | undefined, { with?: KeyValue[]; request?: string }]
      ) => {
        const [principal, action, named, { with: context = [], request }] = args;
        const { environmentOf } = await import("../run/project.ts");
        const isEnvironment = !action.includes(":") && !/[/*]/.test(named ?? "");
        const resource = isEnvironment ? (await environmentOf(named)).folders.at(-1) : named;
        const message = await client.testAccess({ principal, action, resource, context, request });
        return reply("TestAccessResponse", message, message.reasons.map(oneLine).join("\n"));
      },
    ),

  command(
    "access test",
    "check decisions against a file; exits with 1 if any differs",
    "access.yaml",
  )
    .details(testFormat)
    .argument("<file>", "the expected decisions")
    .call(async (client, file: string) => {
      const input = { what: "the expectations", limitBytes: 1_048_576 };
      const text = await readText(file, input);
      const expectations = parseExpectations(
        file,
        inFile(file, input, () => parseYaml(text).content),
      );
      const failures: string[] = [];
      for (const expectation of expectations) {
        const failure = await mismatchOf(client, expectation);
        if (failure !== undefined) failures.push(failure);
      }
      const total = `${expectations.length - failures.length} of ${expectations.length} are as expected.`;
      const json = { Total: expectations.length, Failures: failures };
      return { json, text: [...failures, total].join("\n"), isFailure: failures.length > 0 };
    }),
];

type ContextValue = string | number | boolean;

interface Expectation {
  readonly principal: string;
  readonly action: string;
  readonly resource?: string;
  readonly with?: Readonly<Record<string, ContextValue | readonly ContextValue[]>>;
  /** `allow` or `deny`, in any letter case. */
  readonly expect: string;
}

async function mismatchOf(
  client: HoldfastClient,
  { principal, action, resource, with: given = {}, expect }: Expectation,
): Promise<string | undefined> {
  const context = Object.entries(given).flatMap(([key, values]) =>
    [values].flat().map((value) => ({ key, value: String(value) })),
  );
  const request = { principal, action, resource, context };
  const { allowed, reasons } = await client.testAccess(request);
  if (allowed === (expect.toLowerCase() === "allow")) return undefined;
  return `Expected to ${expect}: ${reasons.map(oneLine).join("\n  ")}`;
}

/** Throws a `UsageError` that names the first invalid entry. */
function parseExpectations(file: string, content: unknown): readonly Expectation[] {
  if (!Array.isArray(content)) throw new UsageError(`Cannot read "${file}": expected a list`);
  const wrong = content.findIndex((entry) => !isExpectation(entry));
  if (wrong === -1) return content as readonly Expectation[];
  throw new UsageError(
    `Cannot read "${file}": entry ${wrong + 1} needs principal, action, and expect: allow or deny`,
  );
}

function isExpectation(entry: unknown): entry is Expectation {
  if (typeof entry !== "object" || entry === null) return false;
  const { principal, action, resource = "", expect } = entry as Record<string, unknown>;
  return (
    [principal, action, resource].every((text) => typeof text === "string") &&
    typeof expect === "string" &&
    /^(?:allow|deny)$/i.test(expect)
  );
}

/** Prints them. */
export function withWarnings<Message extends object>(message: Message, self: Command): Message {
  const { warnings = [] } = message as { readonly warnings?: readonly string[] };
  for (const warning of warnings) printWarning(warning, self);
  return message;
}
