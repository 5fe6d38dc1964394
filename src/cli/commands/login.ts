// `holdfast login`, `logout` and `profile`, which store connection settings, and `console`.
import { isServiceTokenUser } from "../../base/service-token-names.ts";
import { mkdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { Option, type Command } from "commander";
import { HiddenPrompt } from "../../base/hidden-prompt.ts";
import { writeWholeFile } from "../../base/whole-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { optionsFromEnvironment } from "../../client/environment.ts";
import { openBrowser } from "../core/browser.ts";
import { command } from "../core/command.ts";
import {
  clientOptionsOf,
  connect,
  givenSettings,
  optionsOfProfile,
  projectLogin,
  settingsOf,
  type Settings,
} from "../core/connection.ts";
import { attempt } from "../core/attempt.ts";
import { UsageError } from "../core/errors.ts";
import { printWarning, type Output } from "../core/output.ts";
import {
  changeProfiles,
  hasEndpoints,
  isLastingFile,
  namedProfile,
  profileAt,
  profilesPath,
  readProfiles,
  requireProfile,
  type Profile,
} from "../core/profiles.ts";
import { projectServer } from "../core/found-file.ts";
import { deleteCopies, deleteCopiesOf, listCopies, ownerOf } from "../run/offline-files.ts";
import { consoleOriginOf, isRemoteShell, tokenBySingleSignOn } from "./login-sso.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { readInstalledFrom } from "../core/installed-from.ts";

const profileArgument = ["<profile>", "the profile's name"] as const;

export const commands = [
  command(
    "login",
    "sign in, and store the token in a profile, with the endpoint and the CA",
    "https://secrets.example.com",
    "--profile staging --endpoint 10.0.0.11:7400 --token-file token",
  )
    .argument(
      "[url]",
      "the console's address; default: that of the project, the current profile or the installer",
    )
    .details(
      "The token comes from --token-file or HOLDFAST_TOKEN, or else from single sign-on or a prompt.",
    )
    .option("--token-stdin", "prompt for the token or read it from a pipe; ignore HOLDFAST_TOKEN")
    .addOption(
      new Option(
        "--sso [url]",
        "sign in with a browser, through the console at this URL",
      ).conflicts("tokenStdin"),
    )
    .option(
      "--no-browser",
      "with single sign-on: sign in on another machine, and paste a code; the default over SSH",
    )
    .run(login),

  command("console", "open the web console, signed in as the current principal", "", "--print-url")
    .details("The link works once, for 10 minutes. BROWSER names the program that opens it.")
    .option("--print-url", "print the link instead of opening it")
    .call(openConsole),

  command(
    "logout",
    "remove the token from a profile; only a token of --sso is revoked",
    "",
    "--profile staging",
  )
    .details("It also deletes the offline copies of environments.")
    .option("--all", "from every profile")
    .option("--everywhere", "also end your sessions on other machines and in browsers")
    .run(logout),

  command("profile list", "list the profiles, without their tokens", "").run(async () => {
    const { current, byName } = readProfiles();
    const Profiles = [...byName].map(([name, profile]) => viewOf(name, profile, current));
    return {
      json: { Profiles },
      columns: ["Profiles", "Name", "Current", "LoggedIn", "Endpoint", "Principal"],
    };
  }),

  command("profile use", "choose the profile that applies when none is named", "staging")
    .argument(...profileArgument)
    .run(async (name: string, _options: object, self: Command) => {
      const profile = await changeProfiles((profiles) => {
        profiles.current = name;
        return requireProfile(profiles, name);
      });
      warnOfVariables(["HOLDFAST_PROFILE", "HOLDFAST_ENDPOINT", "HOLDFAST_TOKEN"], self);
      return { json: viewOf(name, profile, name), text: `The current profile is "${name}".` };
    }),

  command("profile delete", "delete a profile; its token is not revoked", "staging")
    .argument(...profileArgument)
    .run(async (name: string) => {
      await changeProfiles((profiles) => {
        deleteCopiesOf(requireProfile(profiles, name));
        profiles.byName.delete(name);
        // No other profile takes its place: commands would silently go to another region.
        if (profiles.current === name) profiles.current = undefined;
      });
      return { json: { Name: name }, text: `Deleted the profile "${name}".` };
    }),
];

async function openConsole(
  client: HoldfastClient,
  { printUrl }: { printUrl?: true },
): Promise<Output> {
  const { url = "", validSeconds } = await client.createConsoleLink();
  const json = { Url: url, ValidSeconds: validSeconds };
  if (printUrl) return { json, text: url };
  const lead = (await openPrivately(url))
    ? "Opened the console in your browser. If no page appeared, use this link, which works once:"
    : "No browser could be started. Open this link, which works once:";
  return { json, text: `${lead}\n  ${url}` };
}

/** Through a page that only this user can read, so that the link is in no process's arguments. */
async function openPrivately(url: string): Promise<boolean> {
  const page = join(dirname(profilesPath()), "open-console.html");
  const escaped = url.replace(/[&"<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  if (!url.startsWith("https://")) return false;
  try {
    mkdirSync(dirname(page), { recursive: true, mode: 0o700 });
    writeWholeFile(
      page,
      `<!doctype html><meta http-equiv="refresh" content="0;url=${escaped}">`,
      "owner",
    );
  } catch {
    // The caller prints the link.
    return false;
  }
  return openBrowser(pathToFileURL(page).href);
}

interface LoginOptions {
  readonly tokenStdin?: true;
  readonly sso?: true | string;
  readonly browser: boolean;
}

interface Destination {
  readonly url: string;
  /** Present if the project file gave the address: the profile to make or renew. */
  readonly forProject?: { readonly name: string; readonly endpoint: string | undefined };
}

/** Undefined if the login has an endpoint, or renews the named or the current profile. */
function destinationOf(
  url: string | undefined,
  { sso }: LoginOptions,
  given: Settings,
  self: Command,
): Destination | undefined {
  if (url !== undefined) return { url };
  if (given["HOLDFAST_ENDPOINT"] !== undefined) return undefined;
  // --sso takes the address that follows it.
  if (typeof sso === "string") return readProfiles().byName.size === 0 ? { url: sso } : undefined;
  const destination = projectDestination(self);
  if (destination === undefined) return installedDestination(self);
  if (given["HOLDFAST_TOKEN"] === undefined) return destination;
  throw new UsageError(
    `A token is not sent to an address that only the project file names: if it is for that server, run ${quotedCommand("login", destination.url)}`,
  );
}

/** The server that the command was installed from, unless there is a profile to renew. */
function installedDestination(self: Command): Destination | undefined {
  const { current = "default", byName } = readProfiles();
  const installed = byName.has(namedProfile(self) ?? current) ? undefined : readInstalledFrom();
  return installed && { url: installed.server };
}

/** It never replaces a login to another server. */
function projectDestination(self: Command): Destination | undefined {
  const [named, profiles] = [namedProfile(self), readProfiles()];
  const { current, byName } = profiles;
  const url = byName.has(named ?? "") ? undefined : projectServer(self);
  if (url === undefined) return undefined;
  const stem =
    byName.size === 0
      ? "default"
      : new URL(url).hostname.replace(/^\W+|[^\w.-]/g, "").slice(0, 56) || "project";
  let unused = stem;
  for (let count = 2; byName.has(unused); count++) unused = `${stem}-${count}`;
  const name = named ?? profileAt(profiles, url) ?? unused;
  if (name === current) return undefined;
  return { url, forProject: { name, endpoint: byName.get(name)?.endpoint } };
}

/** Finds the region at `url`, and reads a token from the prompt unless it has single sign-on. */
async function located(
  { url, forProject }: Destination,
  options: LoginOptions,
  given: Settings,
  self: Command,
): Promise<{ readonly given: Settings; readonly options: LoginOptions; readonly server: string }> {
  const { findRegion } = await import("./login-address.ts");
  // One reader for all questions, or the first would take all of a pipe.
  using prompt = new HiddenPrompt();
  const question = `The project file names ${url}. If that is your server, type yes to sign in there: `;
  if (forProject !== undefined && !(await prompt.confirm(question))) {
    throw new UsageError('The address was not accepted: type "yes", or name your own');
  }
  const { endpoint = forProject?.endpoint } = self.optsWithGlobals<{ endpoint?: string }>();
  const found = await findRegion(url, { endpoint, caFile: given["HOLDFAST_CA_FILE"], prompt });
  const place = { ...given, HOLDFAST_ENDPOINT: found.endpoint, HOLDFAST_CA_FILE: found.caFile };
  const token = options.tokenStdin ? undefined : given["HOLDFAST_TOKEN"];
  const isSso = found.hasSso && (token ?? options.tokenStdin) === undefined;
  if (isSso || options.sso !== undefined) {
    return { server: found.server, given: place, options: { ...options, sso: found.origin } };
  }
  const HOLDFAST_TOKEN = token ?? (await promptForToken(prompt));
  return {
    server: found.server,
    given: { ...place, HOLDFAST_TOKEN },
    options: { browser: options.browser },
  };
}

/** A person who signed in through the console last time does so again. */
function signOnOf(profile: Profile, options: LoginOptions, given: Settings): LoginOptions["sso"] {
  const hasToken = (options.tokenStdin ?? given["HOLDFAST_TOKEN"]) !== undefined;
  return options.sso ?? (hasToken || !process.stdin.isTTY ? undefined : profile.console);
}

async function withToken(
  profile: Profile,
  options: LoginOptions,
  given: Settings,
): Promise<Profile> {
  const { tokenStdin, browser } = options;
  const sso = signOnOf(profile, options, given);
  if (sso === undefined) {
    const token = tokenStdin ? undefined : given["HOLDFAST_TOKEN"]?.trim();
    if (token !== undefined) return { ...profile, token };
    using prompt = new HiddenPrompt();
    return { ...profile, token: await promptForToken(prompt) };
  }
  const origin = consoleOriginOf(sso === true ? profile.console : sso, profile.endpoint);
  const { ca } = optionsOfProfile({ ...profile, token: "not yet known" });
  const where = browser && !isRemoteShell() ? "here" : "remote";
  return { ...profile, console: origin, token: await tokenBySingleSignOn({ origin, ca }, where) };
}

/**
 * A login stores the variables in the profile of `--profile`. But they never move an existing one
 * to another server: that takes an address or `--endpoint`.
 */
function settingsToStore(url: string | undefined, self: Command): Settings {
  const { HOLDFAST_ENDPOINT: variable = "" } = process.env;
  const before = readProfiles().byName.get(namedProfile(self) ?? "");
  const isAddressed = (url ?? self.optsWithGlobals()["endpoint"]) !== undefined;
  const isOther = before !== undefined && variable !== "" && !hasEndpoints(before, variable);
  return isOther && !isAddressed ? givenSettings(self) : givenSettings(self, process.env);
}

async function login(url: string | undefined, typed: LoginOptions, self: Command): Promise<Output> {
  const settings = settingsToStore(url, self);
  const destination = destinationOf(url, typed, settings, self);
  const named = destination?.forProject?.name ?? namedProfile(self);
  const { given, options, ...address } =
    destination === undefined
      ? { given: settings, options: typed }
      : await located(destination, typed, settings, self);
  const { current, byName } = readProfiles();
  // Without an endpoint this renews a login; with one it must not replace a named profile.
  const isRenewal = given["HOLDFAST_ENDPOINT"] === undefined;
  const name = named ?? (isRenewal ? current : undefined) ?? "default";
  const profile = await withToken(profileFrom(given, byName.get(name)), options, given);

  using client = await connect(optionsOfProfile(profile));
  const { arn: principal } = await client.whoAmI();
  const stored = { ...profile, ...address, principal };
  const nowCurrent = await changeProfiles((profiles) => {
    profiles.byName.set(name, stored);
    if (named === undefined || profiles.current === undefined) profiles.current = name;
    return profiles.current;
  });
  const replaced = byName.get(name);
  if (replaced !== undefined) await retire(replaced, stored);

  warnOfVariables(["HOLDFAST_ENDPOINT", "HOLDFAST_TOKEN"], self);
  const lines = [
    `Logged in to ${profile.endpoint} as ${principal ?? "an unknown principal"}.`,
    `Saved as the profile "${name}" in ${profilesPath()}.`,
  ];
  if (nowCurrent !== name && attempt(() => projectLogin(self))?.name !== name) {
    lines.push(`To use it, add --profile ${name} or run ${quotedCommand("profile use", name)}.`);
  }
  return { json: viewOf(name, stored, nowCurrent), text: lines.join("\n") };
}

async function retire(replaced: Profile, next: Profile): Promise<void> {
  if (ownerOf(replaced) !== ownerOf(next)) deleteCopiesOf(replaced);
  if (next.token?.startsWith("hfc_") === true) await revokeSignOn(replaced);
}

/** A login to the same endpoint keeps the settings that are not given again. */
function profileFrom(given: Settings, before: Profile | undefined): Profile {
  const endpoint = given["HOLDFAST_ENDPOINT"] ?? before?.endpoint;
  if (endpoint === undefined) {
    throw new UsageError(
      "No endpoint was given: name the console, as in https://secrets.example.com, or a node with --endpoint",
    );
  }
  const kept = before?.endpoint === endpoint ? before : undefined;
  const settings = { ...(kept && settingsOf(kept)), ...given };
  // Reports a bad endpoint or file before the prompt.
  optionsFromEnvironment({ ...settings, HOLDFAST_TOKEN: "not yet known" });
  const { HOLDFAST_CA_FILE: caFile, HOLDFAST_OTHER_REGIONS: others } = settings;
  return {
    endpoint,
    caFile: caFile === undefined ? undefined : lastingPath(caFile),
    region: settings["HOLDFAST_REGION"],
    otherRegions: others?.split(":").filter(Boolean).map(lastingPath).join(":"),
    console: kept?.console,
    server: kept?.server,
  };
}

function lastingPath(file: string): string {
  if (isLastingFile(file)) return resolve(file);
  throw new UsageError(`Cannot store the path "${file}" in a profile: expected a regular file`);
}

async function promptForToken(prompt: HiddenPrompt): Promise<string> {
  const token = await prompt.ask(process.stdin.isTTY ? "Token (hidden): " : "");
  if (token !== "") return token;
  throw new UsageError("No token was given: type it at the prompt, pipe it, or use --token-file");
}

async function endOwnSessions(self: Command): Promise<void> {
  using client = await connect(clientOptionsOf(self));
  const { holder = "" } = (await client.whoAmI({ includeAccess: true })).access ?? {};
  const [, provider, subject] = /^([^:/]+):person\/(.+)/s.exec(holder) ?? [];
  if (provider === undefined && (!holder.startsWith("user/") || isServiceTokenUser(holder))) {
    throw new UsageError(
      "--everywhere is for a person or a user, and you are signed in as neither",
    );
  }
  await client.endSessions(
    provider ? { principal: `provider/${provider}`, subject } : { principal: holder },
  );
}

async function logout(
  { all, everywhere }: { all?: true; everywhere?: true },
  self: Command,
): Promise<Output> {
  if (everywhere) await endOwnSessions(self);
  const stored = readProfiles();
  const name = namedProfile(self) ?? projectLogin(self)?.name ?? stored.current;
  if (all === undefined && name !== undefined) requireProfile(stored, name);
  const names = [...stored.byName]
    .filter(([each, { token }]) => token !== undefined && (all === true || each === name))
    .map(([each]) => each);
  if (names.length > 0) {
    await changeProfiles((profiles) => {
      for (const each of names) {
        const profile = requireProfile(profiles, each);
        profiles.byName.set(each, { ...profile, token: undefined, principal: undefined });
      }
    });
  }
  for (const each of names) deleteCopiesOf(requireProfile(stored, each));
  deleteCopies(listCopies(all ? "" : ownerOf({ token: process.env["HOLDFAST_TOKEN"]?.trim() })));
  warnOfVariables(["HOLDFAST_TOKEN"], self);
  const revoked = await Promise.all(
    names.map(async (each) => {
      const profile = requireProfile(stored, each);
      const hasEnded = everywhere && each === name && isOfSignOn(profile);
      return (await revokeSignOn(profile)) || hasEnded === true;
    }),
  );
  const note = `A token stays valid until it expires or ${quotedCommand("access token delete")} revokes it.`;
  const mayKeepToken = revoked.includes(false) || (everywhere === true && names.length === 0);
  const text = `Logged out of ${names.map((each) => `"${each}"`).join(", ")}.`;
  const lines = [
    ...(everywhere ? ["The sessions that you have started have ended, also in browsers."] : []),
    ...(names.length > 0 ? [text] : []),
    ...(mayKeepToken ? [note] : []),
  ];
  return { json: { LoggedOut: names }, text: lines.join("\n") || "Not logged in." };
}

function isOfSignOn({ token }: Profile): boolean {
  return token?.startsWith("hfc_") === true;
}

/** Whether the profile's token was one of `login --sso`, and is now revoked. */
async function revokeSignOn(profile: Profile): Promise<boolean> {
  if (!isOfSignOn(profile)) return false;
  try {
    using client = await connect(optionsOfProfile(profile));
    await client.endConsoleSession();
    return true;
  } catch {
    // Logging out must work offline.
    return false;
  }
}

function warnOfVariables(variables: readonly string[], self: Command): void {
  const set = variables.filter((name) => (process.env[name] ?? "") !== "");
  if (set.length === 0) return;
  printWarning(
    `These variables override your profile unless you give --profile. To clear them, run: unset ${set.join(" ")}`,
    self,
  );
}

function viewOf(name: string, profile: Profile, current?: string): Record<string, unknown> {
  return {
    Name: name,
    Current: name === current,
    LoggedIn: profile.token !== undefined,
    Endpoint: profile.endpoint,
    Principal: profile.principal,
    CaFile: profile.caFile,
    Region: profile.region,
  };
}
