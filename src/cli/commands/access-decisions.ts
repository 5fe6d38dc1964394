// Why somebody may do something or may not: of a request that was denied, of one that nobody makes,
// and of a whole table of expectations.
import type { Command } from "commander";
import { oneLine, printable } from "../../base/terminal.ts";
import { parseYaml } from "../../base/structured-text.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { AnsweredNo } from "../answered-no.ts";
import { collectTag } from "../argument-values.ts";
import { inFile, readGivenText } from "../given-file.ts";
import { runCommand, runOnNode } from "../run-command.ts";
import { UsageError } from "../usage-error.ts";

export function addDecisionCommands(access: Command): void {
  addExplain(access);
  addCan(access);
  addTest(access);
}

function addExplain(access: Command): void {
  access
    .command("explain")
    .description("tell why a request was denied")
    .argument("<decision>", "the id that the refusal names, such as us-east-1-n2/4f9c2a61b7d0e358")
    .action(async (decisionId: string, _options: object, command: Command) => {
      const [nodeId = ""] = decisionId.split("/");
      await runOnNode(command, nodeId, async (client) => {
        const message = await client.access("ExplainDecision", { decisionId });
        return {
          kind: "message",
          name: "ExplainDecisionResponse",
          message,
          text: `${message.reasons.map(oneLine).join("\n")}\n`,
        };
      });
    });
}

interface Given {
  readonly with?: readonly { readonly key?: string; readonly value?: string }[];
}

function addCan(access: Command): void {
  access
    .command("can")
    .description("tell whether somebody may do something, and why; nothing is done")
    .argument("<principal>", "user/<name> or role/<name>")
    .argument("<action>", "such as secretsmanager:GetSecretValue")
    .argument("[resource]", "the name or ARN of a secret, or another ARN")
    .option(
      "--with <key=value>",
      "what the request would have for a condition key, such as aws:SourceIp=10.0.0.1; may be repeated",
      collectTag,
    )
    .action(
      async (
        principal: string,
        action: string,
        ...[resource, given, command]: readonly [string | undefined, Given, Command]
      ) => {
        const context = (given.with ?? []).map(({ key = "", value }) => ({ key, value }));
        const request = { principal, action, resource, context };
        await runCommand(command, async (client) => {
          const message = await client.access("TestAccess", request);
          return {
            kind: "message",
            name: "TestAccessResponse",
            message,
            text: `${message.reasons.map(oneLine).join("\n")}\n`,
          };
        });
      },
    );
}

type GivenValue = string | number | boolean;

interface Expectation {
  readonly principal: string;
  readonly action: string;
  readonly resource?: string;
  readonly with?: Readonly<Record<string, GivenValue | readonly GivenValue[]>>;
  /** `allow` or `deny`, in any letter case. */
  readonly expect: string;
}

const tableBytes = 1_048_576;
const format = `
The file is a list in YAML or JSON:
  - principal: user/alice
    action: secretsmanager:GetSecretValue
    resource: payments/db
    with: { aws:SourceIp: 10.0.0.1 }
    expect: allow

Exit code 1 when any decision is another than expected.`;

function addTest(access: Command): void {
  access
    .command("test")
    .description("compare the decisions of now with a table of expectations")
    .argument("<file>", "the table")
    .addHelpText("after", format)
    .action(async (file: string, _options: object, command: Command) => {
      const limits = { what: "the expectations", limitBytes: tableBytes };
      const text = await readGivenText(file, limits);
      const expectations = parseExpectations(
        file,
        inFile(file, limits, () => parseYaml(text)),
      );
      let failures = 0;
      await runCommand(command, async (client) => {
        const lines: string[] = [];
        for (const expectation of expectations) {
          const surprise = await surpriseOf(client, expectation);
          if (surprise === undefined) continue;
          failures += 1;
          lines.push(surprise);
        }
        lines.push(`${expectations.length - failures} of ${expectations.length} are as expected.`);
        return { kind: "raw", bytes: printable(`${lines.join("\n")}\n`) };
      });
      if (failures > 0) throw new AnsweredNo();
    });
}

async function surpriseOf(
  client: HoldfastClient,
  { principal, action, resource, with: given = {}, expect }: Expectation,
): Promise<string | undefined> {
  const context = Object.entries(given).flatMap(([key, values]) =>
    [values].flat().map((value) => ({ key, value: String(value) })),
  );
  const request = { principal, action, resource, context };
  const { allowed, reasons } = await client.access("TestAccess", request);
  if (allowed === (expect.toLowerCase() === "allow")) return undefined;
  return `Expected to ${expect}: ${reasons.map(oneLine).join("\n  ")}`;
}

/** Throws a `UsageError` that names the first entry that is none. */
function parseExpectations(file: string, content: unknown): readonly Expectation[] {
  if (!Array.isArray(content)) throw new UsageError(`Cannot read "${file}": it is no list`);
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
