// Recognizes a failure that means that this command is older than its server or its files, and
// finds the line that installs the server's version.
import type { Command } from "commander";
import { packageVersion } from "../../base/package-folder.ts";
import { UnknownFormatError } from "../../base/text.ts";
import { errorTable } from "../../contract/errors/errors.ts";
import { installLines, installLineWithCaFile } from "../../contract/install-line.ts";
import { attempt } from "../core/attempt.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { isCallError, isSettingsError, type UpdateAdvice } from "../core/errors.ts";
import { readInstalledFrom } from "../core/installed-from.ts";
import { isLastingFile } from "../core/profiles.ts";

/** The client makes these codes itself. */
const clientCodes = ["unreachable", "internal_error", "server_too_old"];

interface Source {
  /** This is undefined if the server has turned its installer off. */
  readonly server: string | undefined;
  readonly caFile: string | undefined;
}

/** Returns undefined for any other failure. */
export async function adviseUpdate(
  error: unknown,
  command: Command,
): Promise<UpdateAdvice | undefined> {
  if (!isUnknownHere(error)) return undefined;
  // The project file's server is never used: a pull request could make us recommend its script.
  const { server, caFile } = (await requestSource(command)) ?? readInstalledFrom() ?? {};
  const older = `This command, version ${packageVersion()}, may be too old.`;
  if (server === undefined) return { advice: `${older} Install your server's version.` };
  const line =
    caFile === undefined ? installLines(server).join("") : installLineWithCaFile(server, caFile);
  return { advice: `${older} To install the server's version, run:`, line };
}

function isUnknownHere(error: unknown): boolean {
  if (isCallError(error)) {
    return !Object.hasOwn(errorTable, error.code) && !clientCodes.includes(error.code);
  }
  return (
    error instanceof UnknownFormatError || (error instanceof Error && isUnknownHere(error.cause))
  );
}

/** Returns undefined if the command has no server, or that does not respond. */
async function requestSource(command: Command): Promise<Source | undefined> {
  const { tokenFile } = command.optsWithGlobals<{ tokenFile?: string }>();
  // A second read of a pipe could wait forever.
  if (tokenFile !== undefined && attempt(() => isLastingFile(tokenFile)) !== true) return undefined;
  try {
    const options = clientOptionsOf(command);
    using client = await connect({ ...options, otherRegions: [], deadlineMs: 2_000 });
    const { installUrl = "" } = await client.status();
    const isUsable = installUrl.startsWith("https://") && URL.canParse(installUrl);
    return { server: isUsable ? installUrl : undefined, caFile: options.caFile };
  } catch (error) {
    if (isCallError(error) || isSettingsError(error)) return undefined;
    throw error;
  }
}
