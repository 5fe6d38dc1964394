// Named connection settings, which `holdfast login` stores in one JSON file of mode 0600.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, realpathSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, isAbsolute, join, resolve } from "node:path";
import type { Command } from "commander";
import { shellWord } from "../../base/env-file.ts";
import { privateFileFault } from "../../base/private-file.ts";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { SettingsError } from "../../client/environment.ts";
import { isObject } from "../../base/json-object.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { UnknownFormatError } from "../../base/text.ts";

export interface Profile {
  readonly endpoint: string;
  /** Absent after `logout`. */
  readonly token?: string | undefined;
  /** An absolute path, so that a renewed CA bundle takes effect. */
  readonly caFile?: string | undefined;
  readonly region?: string | undefined;
  readonly otherRegions?: string | undefined;
  /** The console through which `login --sso` last signed in. */
  readonly console?: string | undefined;
  /** The origin that `login` was given, by which a project file selects the profile. */
  readonly server?: string | undefined;
  /** The ARN that the token authenticated as at login. */
  readonly principal?: string | undefined;
}

export interface Profiles {
  /** The profile that applies when none is named. */
  current: string | undefined;
  readonly byName: Map<string, Profile>;
}

/** As HOLDFAST_PROFILE, it turns off the current profile. No profile can have this name. */
export const noProfile = "-";
const formatVersion = 1;
const namePattern = /^[A-Za-z0-9][\w.@-]{0,63}$/;

export function profilesPath(): string {
  const configured = process.env["XDG_CONFIG_HOME"] ?? "";
  const folder = isAbsolute(configured) ? configured : join(homeFolder(), ".config");
  return join(folder, "holdfast", "profiles.json");
}

/** Where the CAs are kept that were learned at `endpoint`, by trusting `caFile`. */
export function regionCasPath(endpoint: string, caFile: string): string {
  const name = createHash("sha256")
    .update(`${endpoint} ${resolve(caFile)}`)
    .digest("hex");
  return join(dirname(profilesPath()), "ca", `${name.slice(0, 16)}.json`);
}

/** A container's user may have neither HOME nor an entry in /etc/passwd. */
function homeFolder(): string {
  try {
    return homedir() || "/";
  } catch {
    return "/";
  }
}

export function hasProfileFlag(command: Command): boolean {
  return (command.optsWithGlobals()["profile"] ?? noProfile) !== noProfile;
}

/** The name in `--profile` or HOLDFAST_PROFILE. Throws `SettingsError`. */
export function namedProfile(command: Command, environment = process.env): string | undefined {
  const { profile = environment["HOLDFAST_PROFILE"] ?? "" } = command.optsWithGlobals<{
    profile?: string;
  }>();
  // An option that is empty by mistake must not fall back to another region or identity.
  if ((profile === "" && !hasProfileFlag(command)) || profile === noProfile) return undefined;
  if (namePattern.test(profile)) return profile;
  throw new SettingsError("Invalid profile name: expected 1 to 64 characters of A-Z a-z 0-9 _.@-");
}

/** Throws `SettingsError`. */
export function requireProfile({ byName }: Profiles, name: string): Profile {
  const profile = byName.get(name);
  if (profile !== undefined) return profile;
  const known = byName.size === 0 ? "" : `use one of ${[...byName.keys()].join(", ")}, or `;
  throw new SettingsError(
    `There is no profile "${name}": ${known}create it with ${quotedCommand("login", { profile: name })}`,
  );
}

/**
 * The name of a login at this origin: the current one if it fits, and otherwise one with a token.
 * A login that was made without an address fits by its endpoint's host.
 */
export function profileAt({ current, byName }: Profiles, origin: string): string | undefined {
  const host = `${new URL(origin).hostname}:`;
  const fitting = [...byName].filter(
    ([, { server, console, endpoint }]) =>
      [server, console].includes(origin) ||
      (server === undefined && endpoint.split(",").some((each) => each.trim().startsWith(host))),
  );
  if (fitting.some(([name]) => name === current)) return current;
  return (fitting.find(([, { token }]) => token !== undefined) ?? fitting[0])?.[0];
}

export function hasEndpoints(profile: Profile, endpoints: string): boolean {
  const listOf = (text: string): string[] => text.split(",").map((each) => each.trim());
  return listOf(endpoints).every((each) => listOf(profile.endpoint).includes(each));
}

/** Empty if there is no file. Throws `SettingsError`. */
export function readProfiles(): Profiles {
  const path = profilesPath();
  if (!existsSync(path)) return { current: undefined, byName: new Map() };
  const unusable = (reason: string, cause?: Error): Error =>
    new SettingsError(`Cannot use the profiles in "${path}": ${reason}`, { cause });
  const stats = statSync(path);
  const fault = stats.isFile() ? privateFileFault(stats) : undefined;
  if (fault === "owner") throw unusable("the file belongs to another user");
  if (fault === "mode") {
    throw unusable(`other users have access to the file; run: chmod 600 ${shellWord(path)}`);
  }
  let content: unknown;
  try {
    content = JSON.parse(readTextFile(path, maxFileBytes.settings));
  } catch (error) {
    // The parser's message would quote the file.
    if (!(error instanceof SyntaxError)) throw unusable(readFailure(error));
  }
  if (isProfilesFile(content)) {
    return { current: content.current, byName: new Map(Object.entries(content.profiles)) };
  }
  const isLater = isObject(content) && Number(content["version"]) > formatVersion;
  throw unusable(
    "the file is damaged or from a newer release; fix it, or delete it and log in",
    isLater ? new UnknownFormatError() : undefined,
  );
}

interface ProfilesFile {
  readonly version: number;
  readonly current?: string | undefined;
  readonly profiles: Readonly<Record<string, Profile>>;
}

function isProfilesFile(content: unknown): content is ProfilesFile {
  if (!isObject(content) || content["version"] !== formatVersion) return false;
  const { current = "", profiles } = content;
  const isProfile = (profile: unknown): boolean =>
    isObject(profile) &&
    "endpoint" in profile &&
    Object.values(profile).every((setting) => typeof setting === "string");
  return (
    typeof current === "string" && isObject(profiles) && Object.values(profiles).every(isProfile)
  );
}

/** Reads, changes and replaces the file under a lock. Throws `SettingsError`. */
export async function changeProfiles<Result>(
  change: (profiles: Profiles) => Result,
): Promise<Result> {
  const { lock } = await import("proper-lockfile");
  const named = profilesPath();
  try {
    mkdirSync(dirname(named), { recursive: true, mode: 0o700 });
    // A symbolic link stays one.
    const path = existsSync(named) ? realpathSync(named) : named;
    // Waits for longer than the 10 s after which a killed process's lock is stale.
    const retries = { retries: 120, factor: 1, minTimeout: 100 };
    const unlock = await lock(path, { realpath: false, retries });
    try {
      const profiles = readProfiles();
      const result = change(profiles);
      writeDurableFile(path, fileText(profiles), "owner");
      return result;
    } finally {
      await unlock();
    }
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error;
    throw new SettingsError(`Cannot write the profiles to "${named}": ${readFailure(error)}`);
  }
}

function fileText({ current, byName }: Profiles): string {
  const file = { version: formatVersion, current, profiles: Object.fromEntries(byName) };
  const text = `${JSON.stringify(file satisfies ProfilesFile, undefined, 2)}\n`;
  if (Buffer.byteLength(text) <= maxFileBytes.settings) return text;
  throw new SettingsError(
    `The profiles would exceed 1 MiB: run ${quotedCommand("profile delete")} first`,
  );
}

/** Whether a profile can name the file. A later command could not read a pipe again. */
export function isLastingFile(file: string): boolean {
  const isRegular = statSync(file, { throwIfNoEntry: false })?.isFile() === true;
  return isRegular && !/^\/(dev\/(fd|stdin)|proc)\b/.test(file);
}
