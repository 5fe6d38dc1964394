// Reads a client's settings from the environment: HOLDFAST_ENDPOINT (comma-separated host:port),
// HOLDFAST_TOKEN, HOLDFAST_CA_FILE, HOLDFAST_REGION and HOLDFAST_ENVIRONMENT.
// HOLDFAST_OTHER_REGIONS is a colon-separated list of files with the same settings for other
// regions.
import type { ClientOptions, RegionAccess } from "./client.ts";
import { parseEndpoints } from "./endpoints.ts";
import { variablesIn } from "../base/env-file.ts";
import { textIfRegular } from "../base/followed-file.ts";
import { withoutCredentials } from "../base/terminal.ts";
import { maxFileBytes, readFailure, readTextFile } from "../base/text-file.ts";
import { isFullFolder } from "../contract/environment-metadata.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** A setting is missing or unreadable. */
export class SettingsError extends Error {
  override readonly name = "SettingsError";
}

/**
 * Reads the client's options from HOLDFAST_ENDPOINT, HOLDFAST_TOKEN, and optionally
 * HOLDFAST_CA_FILE, HOLDFAST_REGION, HOLDFAST_OTHER_REGIONS and HOLDFAST_ENVIRONMENT, which counts
 * only if it is a full folder. Throws a `SettingsError` that names the setting.
 */
export function optionsFromEnvironment(environment: Environment): ClientOptions {
  const files = (environment["HOLDFAST_OTHER_REGIONS"] ?? "").split(":").filter(Boolean);
  const otherRegions = files.map((file) => {
    const variables = variablesIn(readSetting("HOLDFAST_OTHER_REGIONS", file));
    try {
      const value = (): string | undefined =>
        variablesIn(textIfRegular(file) ?? "")["HOLDFAST_TOKEN"]?.match(/\S+/)?.[0];
      // Not enumerable, so that a copy that is given another token does not return to the file's.
      return Object.defineProperty(accessFrom(variables), "readToken", { value });
    } catch (error) {
      if (!(error instanceof SettingsError)) throw error;
      throw new SettingsError(`${error.message} (in "${file}")`, { cause: error });
    }
  });
  const folder = environment["HOLDFAST_ENVIRONMENT"];
  return {
    ...accessFrom(environment),
    ...(otherRegions.length > 0 && { otherRegions }),
    ...(folder !== undefined && isFullFolder(folder) && { environment: folder }),
  };
}

function accessFrom(environment: Environment): RegionAccess {
  const endpoint = environment["HOLDFAST_ENDPOINT"] ?? "";
  const token = (environment["HOLDFAST_TOKEN"] ?? "").trim();
  const caFile = environment["HOLDFAST_CA_FILE"] ?? "";
  const region = environment["HOLDFAST_REGION"] ?? "";
  if (endpoint === "") throw missing("HOLDFAST_ENDPOINT", "host:port of one or more nodes");
  if (token === "") throw missing("HOLDFAST_TOKEN", "an access token, which begins with hft_");
  return {
    endpoints: endpointsIn(endpoint),
    token,
    ...(region !== "" && { region }),
    ...(caFile === ""
      ? {}
      : { ca: readSetting("HOLDFAST_CA_FILE", caFile, maxFileBytes.certificates), caFile }),
  };
}

/** The text of the file that the setting `name` points to. Throws a `SettingsError`. */
export function readSetting(name: string, file: string, maxBytes = maxFileBytes.settings): string {
  try {
    return readTextFile(file, maxBytes);
  } catch (error) {
    // No cause: it would repeat the path, and that may be a token given in the wrong place.
    const what = `the file "${withoutCredentials(file)}" that ${name} names`;
    throw new SettingsError(`Cannot read ${what}: ${readFailure(error)}`);
  }
}

function endpointsIn(text: string): readonly string[] {
  try {
    return parseEndpoints(text);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    throw new SettingsError(`${error.message} (HOLDFAST_ENDPOINT)`, { cause: error });
  }
}

function missing(name: string, expected: string): SettingsError {
  return new SettingsError(`${name} is not set: expected ${expected}`);
}

/**
 * The environment for a child process: without Holdfast's settings other than its locations,
 * without any variable that contains one of `tokens`, and without AWS credentials that are
 * Holdfast's.
 */
export function withoutOwnCredentials(
  environment: Environment,
  tokens: readonly string[],
): Record<string, string> {
  const keyId = environment["AWS_ACCESS_KEY_ID"] ?? "none";
  // A session's token contains its access key ID.
  const sessions = [...tokens, environment["HOLDFAST_TOKEN"] ?? ""];
  const isOwnKey = keyId.startsWith("HFKA") || sessions.some((id) => id.includes(`_${keyId}_`));
  const isCredential = ([name, value = ""]: readonly [string, string | undefined]): boolean =>
    /^HOLDFAST_(?!(?:ENDPOINT|CA_FILE|REGION|PROFILE|HOME|DATA_DIR|SOCKET)$)/.test(name) ||
    (isOwnKey && /^AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)$/.test(name)) ||
    tokens.some((each) => value.includes(each));
  const kept = Object.entries(environment).filter(
    (entry) => entry[1] !== undefined && !isCredential(entry),
  );
  return Object.fromEntries(kept) as Record<string, string>;
}
