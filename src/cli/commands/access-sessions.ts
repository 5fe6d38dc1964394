// The commands on sessions: to act as a role for a while, to say who may, and to end it for all.
import type { Command } from "commander";
import { collectTag, wholeNumber } from "../argument-values.ts";
import { readGivenText } from "../given-file.ts";
import { warnOfPolicy } from "../given-policy.ts";
import { runCommand } from "../run-command.ts";

const policyBytes = 8_192;

export function addAssumeRole(access: Command): void {
  access
    .command("assume-role")
    .description("act as a role for a while: prints what to sign in with, for a shell to evaluate")
    .argument("<role>", "its name or ARN")
    .option("--session-name <name>", "by which the audit trail tells it from others", "holdfast")
    .option("--duration <seconds>", "900 to 43200; 3600 unless given", wholeNumber)
    .option("--policy <file>", "the session may nothing that this policy does not allow")
    .option("--external-id <text>", "what the role's owner gave you, if they did")
    .option("--tag <key=value>", "a tag for the session; may be repeated", collectTag)
    .addHelpText("after", '\nExample:\n  eval "$(holdfast access assume-role deployer)"')
    .action(async (name: string, options: AssumeOptions, command: Command) => {
      const { sessionName, duration: durationSeconds, externalId, tag: tags = [] } = options;
      const policy = options.policy === undefined ? undefined : await readPolicy(options.policy);
      const role = roleId(name);
      const request = { role, sessionName, durationSeconds, externalId, tags, policy };
      await runCommand(command, async (client) => {
        const message = await client.access("AssumeRole", request);
        await warnOfPolicy(client, "session", policy);
        return {
          kind: "message",
          name: "AssumeRoleResponse",
          message,
          text: linesOf(message),
        };
      });
    });
}

interface AssumeOptions {
  readonly sessionName: string;
  readonly duration?: number;
  readonly policy?: string;
  readonly externalId?: string;
  readonly tag?: readonly { readonly key?: string; readonly value?: string }[];
}

/** For any POSIX shell: none of these texts has a quote in it. */
function linesOf(given: {
  readonly accessKeyId?: string;
  readonly secretAccessKey?: string;
  readonly sessionToken?: string;
  readonly token?: string;
}): string {
  const variables = {
    AWS_ACCESS_KEY_ID: given.accessKeyId,
    AWS_SECRET_ACCESS_KEY: given.secretAccessKey,
    AWS_SESSION_TOKEN: given.sessionToken,
    HOLDFAST_TOKEN: given.token,
  };
  return Object.entries(variables)
    .map(([name, value = ""]) => `export ${name}='${value}'\n`)
    .join("");
}

/** Besides what users have too. */
export function addRoleCommands(role: Command): void {
  role
    .command("trust")
    .description("say who may act as the role; it counts at once")
    .argument("<name>", "its name")
    .requiredOption("--file <file>", "a trust policy: JSON in the policy language of AWS")
    .action(async (name: string, { file }: { readonly file: string }, command: Command) => {
      const trustPolicy = await readPolicy(file);
      const request = { principal: roleId(name), trustPolicy, tags: [], removeTags: [] };
      await runCommand(command, async (client) => {
        const message = await client.access("UpdatePrincipal", request);
        await warnOfPolicy(client, "trust", trustPolicy);
        const text = `Who may act as ${roleId(name)} is as the policy says.\n`;
        return { kind: "message", name: "UpdatePrincipalResponse", message, text };
      });
    });
}

/** Of roles and of users. */
export function addEndSessions(parent: Command, id: (name: string) => string): void {
  parent
    .command("end-sessions")
    .description("end the sessions there are now, on every node; new ones can begin")
    .argument("<name>", "its name")
    .action((name: string, _options: object, command: Command) =>
      runCommand(command, async (client) => ({
        kind: "message",
        name: "EndSessionsResponse",
        message: await client.access("EndSessions", { principal: id(name) }),
        text: `The sessions of ${id(name)} are over.\n`,
      })),
    );
}

function roleId(name: string): string {
  return name.includes("/") ? name : `role/${name}`;
}

async function readPolicy(file: string): Promise<string> {
  const limits = { what: "the policy", limitBytes: policyBytes };
  return await readGivenText(file, limits);
}
