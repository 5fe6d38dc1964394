// `holdfast cluster make-administrator`: a temporary administrator, from a node or as a file.
import type { Command } from "commander";
import { renderEnvFile } from "../../base/env-file.ts";
import { printErr } from "../../base/terminal.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import type { IssuedAdministrator } from "../../contract/local/node-order.ts";
import { command } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { isStructured, type Output } from "../core/output.ts";
import { callNode, nodeOptions, requireNode, type NodeOptions } from "../local/operator-socket.ts";
import { runOffline } from "../local/subprocess.ts";

interface Options extends NodeOptions {
  readonly account?: string;
}

export const makeAdministratorCommand = command(
  "cluster make-administrator",
  "get an administrator's token for an hour, on a node's machine",
  "--data-dir /var/lib/holdfast",
  "admin.json --account 123456789012",
)
  .argument("[file]", "instead of asking a running node, write this administratorFile")
  .addOptions(nodeOptions)
  .option("--account <digits>", "with a file: the region's 12-digit account ID")
  .details(
    "Run it as the node's user when every administrator credential is lost. It prints variables\n" +
      'for your shell, so put it inside eval "$(...)". The token cannot read values.',
  )
  .run(async (file: string | undefined, options: Options, self: Command) => {
    if (file === undefined) return requestToken(options, self);
    await writeAdministratorFile(file, options, self);
    return undefined;
  });

function writeAdministratorFile(file: string, options: Options, self: Command): Promise<void> {
  const { account, dataDir, config, node } = options;
  // HOLDFAST_SOCKET may be set for other commands.
  const hasSocketFlag = self.getOptionValueSource("socket") === "cli";
  if (hasSocketFlag || (dataDir ?? config ?? node) !== undefined) {
    throw new UsageError("Name either a running node or a file to write, not both");
  }
  if (account === undefined) throw new UsageError("Writing a file needs --account");
  return runOffline(self, { kind: "make_administrator", file, account });
}

async function requestToken(options: Options, self: Command): Promise<Output> {
  if (options.account !== undefined) throw new UsageError("--account needs a file to write");
  const issued = await callNode(requireNode(options), { kind: "make_administrator" });
  const { token, principal, expiresAt, region, endpoint, caFile, identityRegion } = issued;
  if (!isStructured(self)) printErr(describeToken(issued));
  return {
    json: {
      Token: token,
      Principal: principal,
      ExpiresAt: expiresAt,
      Region: region,
      Endpoint: endpoint,
      ...(caFile !== undefined && { CaFile: caFile }),
      IdentityRegion: identityRegion,
    },
    text: renderEnvFile({
      HOLDFAST_TOKEN: token,
      HOLDFAST_ENDPOINT: endpoint,
      HOLDFAST_REGION: region,
      // Any other region would reject the token.
      HOLDFAST_OTHER_REGIONS: "",
      ...(caFile !== undefined && { HOLDFAST_CA_FILE: caFile }),
    }),
  };
}

function describeToken(issued: IssuedAdministrator): string {
  const { expiresAt, endpoint, caFile } = issued;
  const trust =
    caFile === undefined
      ? "Set HOLDFAST_CA_FILE yourself, unless this machine trusts the node's certificate.\n"
      : "";
  return (
    `This token administers the region until ${expiresAt}, and cannot read values.\n` +
    `Only the node at ${endpoint} accepts it, and a restart of that node ends it.\n` +
    `${trust}${describeNextStep(issued)}\n`
  );
}

function describeNextStep({ region, identityRegion }: IssuedAdministrator): string {
  if (identityRegion !== region) {
    return (
      `${region} follows the identities of ${identityRegion}, so no user or token can be changed here.\n` +
      `Run this command on a node of ${identityRegion}: a token that you create there works here too.\n` +
      `If ${identityRegion} is down, use this token to fail over first: ${commandLine("region failover")}`
    );
  }
  return (
    `Now create a lasting token, such as: ${commandLine("access token create", "user/admin")}\n` +
    `If ${quotedCommand("access list")} shows no administrator that is enabled and has its policies,\n` +
    "docs/operate/lost-administrator.md shows how to create one."
  );
}
