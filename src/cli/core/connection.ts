// How a command reaches a region. The client, and grpc-js with it, loads on first use.
import type { Command } from "commander";
import { textIfRegular } from "../../base/followed-file.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { maxFileBytes } from "../../base/text-file.ts";
import type { AnswerNote, ClientOptions, HoldfastClient } from "../../client/client.ts";
import { optionsFromEnvironment, readSetting, SettingsError } from "../../client/environment.ts";
import { withRegionCas } from "../../client/region-cas.ts";
import { projectServer, serverIn } from "./found-file.ts";
import { isSettingsError } from "./errors.ts";
import { holdNotices, printWarning, showProgress } from "./output.ts";
import {
  hasEndpoints,
  hasProfileFlag,
  namedProfile,
  noProfile,
  profileAt,
  readProfiles,
  regionCasPath,
  requireProfile,
  type Profile,
} from "./profiles.ts";
import { pagesOf } from "../../contract/pages.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { describeTokenExpiry } from "../../client/token-expiry.ts";
import {
  accessOfJob,
  findTokenService,
  isJobWithoutCredential,
  isUnfetched,
  isWorkloadToken,
  withoutJobToken,
} from "./job-access.ts";

/** Connection settings by the names of their variables. */
export type Settings = Readonly<Record<string, string | undefined>>;

const unaffectedByHold = [
  "Status",
  "CheckHealth",
  "ListMembers",
  "InviteMember",
  "ResumeCluster",
  "InviteRegion",
  "JoinRegion",
  "FollowIdentities",
  "DismissFollowUp",
];

/** The options of a workload lack its environment, and may lack its token, until they are used. */
interface Access extends ClientOptions {
  /** This is set if the command authenticates as a workload. */
  readonly workload?: Command | undefined;
}

/** `folder` is the environment that the client is for. By default, that is the command's. */
export async function connect(options: Access, folder?: string): Promise<HoldfastClient> {
  const client = await import("../../client/client.ts");
  return new client.HoldfastClient(await completeAccess(options, folder));
}

/** For a command that needs its token before it connects. Rejects with `SettingsError`. */
export async function completeAccess(access: Access, folder?: string): Promise<ClientOptions> {
  if (access.workload === undefined) return access;
  const { workload, ...options } = access;
  const service = isUnfetched(options.token) ? findTokenService() : undefined;
  return (await import("./workload.ts")).completeWorkload(options, workload, { folder, service });
}

/** Spreading this object over `process.env` unsets each variable that a profile replaces. */
const replacedByProfile: Settings = Object.fromEntries(
  Object.keys(settingsOf({ endpoint: "" })).map((name) => [name, undefined]),
);

/**
 * The variables of this process that apply to the command. `--profile` replaces those for the
 * connection as a whole, so that one server's token or CA is never combined with another server.
 */
export function shellSettings(command: Command): Settings {
  return hasProfileFlag(command) ? { ...process.env, ...replacedByProfile } : process.env;
}

/** Each setting from its global option, else from `environment`, else from the profile. */
export function clientOptionsOf(
  command: Command,
  environment: NodeJS.ProcessEnv = shellSettings(command),
): ClientOptions {
  const warnOfHold = holdWarning(command);
  const onAnswer = (note: AnswerNote): void => {
    warnOfHold(note);
    warnOfTokenExpiry(note, command);
  };
  const access = peeked.get(command) ?? accessOf(command, environment);
  peeked.delete(command);
  return { ...access, onAnswer };
}

const peeked = new WeakMap<Command, ClientOptions>();

/**
 * Returns the options for a look-up that precedes the command's action. The next call of
 * `clientOptionsOf` gets the same credentials, because a token in a pipe can be read only once.
 */
export function peekClientOptions(command: Command): ClientOptions {
  const access = peeked.get(command) ?? accessOf(command, shellSettings(command));
  peeked.set(command, access);
  return access;
}

/** A command can open several clients, and warns only once. */
const warnedOfToken = new WeakSet<Command>();

function warnOfTokenExpiry({ tokenExpiresAt }: AnswerNote, command: Command): void {
  if (tokenExpiresAt === undefined || warnedOfToken.has(command)) return;
  warnedOfToken.add(command);
  printWarning(describeTokenExpiry(tokenExpiresAt), command);
}

/** Warns once. The commands that manage a cluster show its hold themselves. */
function holdWarning(command: Command): (response: AnswerNote) => void {
  let hasWarnedOfListing = false;
  let hasWarnedOfStandby = false;
  return ({ method, endpoint, onHold, unconfirmed, isOtherRegion }) => {
    if (
      ["ListSecrets", "GetEnvironment"].includes(method) &&
      isOtherRegion === true &&
      !hasWarnedOfListing
    ) {
      hasWarnedOfListing = true;
      printWarning(
        `The list of secrets comes from another region, at ${endpoint}. It lacks those that have no replica there.`,
        command,
      );
    }
    if (unconfirmed === true && !hasWarnedOfStandby) {
      hasWarnedOfStandby = true;
      printWarning(
        `The region at ${endpoint} has had no contact with its standby since it was down. If the standby has taken over, values and permissions here are out of date. ${quotedCommand("region status")} shows why there is no contact.`,
        command,
      );
    }
    if (onHold !== true || holdNotices.has(command) || unaffectedByHold.includes(method)) return;
    const notice = `The region at ${endpoint} is on hold after a recovery, or has not caught up with its other regions since. What it returns may be out of date. ${quotedCommand("doctor")} names the next step.`;
    holdNotices.set(command, notice);
    printWarning(notice, command);
  };
}

function accessOf(command: Command, environment: NodeJS.ProcessEnv): Access {
  const options = chooseAccess(command, environment);
  for (const region of [options, ...(options.otherRegions ?? [])]) {
    const isWorkload = isUnfetched(region.token) || isWorkloadToken(region.token);
    // A copy of the object would lose the `readToken` of another region, which is not enumerable.
    if (isWorkload) Object.assign(region, { workload: command });
  }
  return options;
}

function chooseAccess(command: Command, environment: NodeJS.ProcessEnv): ClientOptions {
  const given = givenSettings(command, environment);
  const named = namedProfile(command, environment);
  // Complete settings never depend on a file that the caller did not name.
  if (named === undefined && isComplete(given)) return optionsFromEnvironment(given);
  if (named === undefined && isWithoutProfile(command, environment)) {
    const why = `a program under ${quotedCommand("run")} or the agent does not inherit the credentials`;
    return explained(given, `${why}, so set them or add --profile`);
  }
  if (named === undefined && isJobWithoutCredential(given)) return accessOfJob(given);
  return fromProfile(command, environment, { given, named });
}

function isWithoutProfile(command: Command, environment: NodeJS.ProcessEnv): boolean {
  return (command.optsWithGlobals()["profile"] ?? environment["HOLDFAST_PROFILE"]) === noProfile;
}

/**
 * The variables to set or remove for a child process, which gets no token. A nested command then
 * acts as the same principal in the same region, or fails. `token` is that of `clientOptionsOf`.
 */
export function profileOfChildren(
  command: Command,
  token: string,
  environment: NodeJS.ProcessEnv = shellSettings(command),
): Settings {
  if (isUnfetched(token)) return withoutJobToken;
  const { endpoint, tokenFile } = command.optsWithGlobals<Partial<Record<string, string>>>();
  const isOverridden = (endpoint ?? tokenFile ?? environment["HOLDFAST_TOKEN"] ?? "") !== "";
  const name = isOverridden
    ? noProfile
    : (namedProfile(command, environment) ?? projectLogin(command, environment)?.name);
  if (name === undefined) return {};
  return { ...(hasProfileFlag(command) && replacedByProfile), HOLDFAST_PROFILE: name };
}

/** Reads `token` again where it came from: the file of `--token-file`, or a profile. */
export function tokenReader(command: Command, token: string): ClientOptions["readToken"] {
  const { tokenFile } = command.optsWithGlobals<{ tokenFile?: string }>();
  if (tokenFile !== undefined) {
    // A descriptor is closed, and its number may then be another file's.
    return /^\/(dev|proc)\//.test(tokenFile) ? undefined : () => textIfRegular(tokenFile)?.trim();
  }
  const isOwn = (text = ""): boolean => isSameSecret(Buffer.from(text.trim()), Buffer.from(token));
  if (isOwn(shellSettings(command)["HOLDFAST_TOKEN"])) return undefined;
  const [name = "", first] = [...readProfiles().byName].find(([, each]) => isOwn(each.token)) ?? [];
  return () => {
    const profile = readProfiles().byName.get(name);
    // A token for another region must not be sent to this one.
    return profile?.endpoint === first?.endpoint ? profile?.token : undefined;
  };
}

function hasOwnAccess(command: Command, environment: NodeJS.ProcessEnv): boolean {
  const { endpoint, tokenFile } = command.optsWithGlobals<Partial<Record<string, string>>>();
  const { HOLDFAST_ENDPOINT, HOLDFAST_TOKEN } = environment;
  return (
    [endpoint, tokenFile, HOLDFAST_ENDPOINT, HOLDFAST_TOKEN].some(Boolean) ||
    isWithoutProfile(command, environment)
  );
}

/**
 * The project's `server`, and the profile for it. The file only selects among whole profiles, so it
 * has no say if a token or an endpoint comes from anywhere else.
 */
export function projectLogin(
  command: Command,
  environment: NodeJS.ProcessEnv = shellSettings(command),
): { readonly server: string; readonly name: string | undefined } | undefined {
  const server = hasOwnAccess(command, environment) ? undefined : projectServer(command);
  return server === undefined ? undefined : { server, name: profileAt(readProfiles(), server) };
}

const warnedOfProject = new WeakSet<Command>();

function defaultProfile(
  command: Command,
  environment: NodeJS.ProcessEnv,
  current: string | undefined,
): string | undefined {
  const { server, name } = projectLogin(command, environment) ?? {};
  if (server === undefined) return current;
  if (name === undefined) {
    const other =
      current === undefined
        ? "or choose a login with --profile"
        : `or add --profile ${current} to use your present login, as after a failover`;
    throw new SettingsError(
      `The project file names ${server}, where you are not logged in: run ${quotedCommand("login")}, ${other}`,
    );
  }
  if (name !== current && !warnedOfProject.has(command)) {
    warnedOfProject.add(command);
    printWarning(`Using the profile "${name}", because the project file names ${server}.`, command);
  }
  return name;
}

/** The address at which the command's profile logged in, if it uses one. */
export function loginAddress(command: Command): string | undefined {
  if (hasOwnAccess(command, shellSettings(command))) return undefined;
  const { current = "", byName } = readProfiles();
  const profile = byName.get(namedProfile(command) ?? projectLogin(command)?.name ?? current);
  return serverIn(`server: ${profile?.server ?? profile?.console}`);
}

function fromProfile(
  command: Command,
  environment: NodeJS.ProcessEnv,
  { given, named }: { readonly given: Settings; readonly named: string | undefined },
): ClientOptions {
  const endpoint = given["HOLDFAST_ENDPOINT"];
  const profiles = readProfiles();
  const name = named ?? defaultProfile(command, environment, profiles.current);
  if (name === undefined) return explained(given, adviseWithoutLogin(given, environment));
  const profile = requireProfile(profiles, name);
  if (endpoint === undefined || hasEndpoints(profile, endpoint)) {
    warnOfOtherToken(command, environment, { name, profile });
    return withProfile(given, name, profile);
  }
  if (named === undefined) {
    throw new SettingsError(
      `HOLDFAST_TOKEN is not set, and the profile "${name}" is for ${profile.endpoint}: add --profile ${name} to send its token to ${endpoint}`,
    );
  }
  if (command.optsWithGlobals()["endpoint"] === undefined) {
    printWarning(`HOLDFAST_ENDPOINT (${endpoint}) overrides the profile "${name}".`, command);
  }
  return withProfile(given, name, profile);
}

function adviseWithoutLogin(given: Settings, environment: NodeJS.ProcessEnv): string {
  return environment["GITLAB_CI"] === "true" && !("HOLDFAST_TOKEN" in given)
    ? 'to use the job\'s own token, add "id_tokens: { HOLDFAST_TOKEN: { aud: holdfast } }" to the job'
    : `or run ${quotedCommand("login")}`;
}

/** HOLDFAST_TOKEN wins, but a user who sets HOLDFAST_PROFILE expects to act as its principal. */
function warnOfOtherToken(
  command: Command,
  environment: NodeJS.ProcessEnv,
  { name, profile }: { readonly name: string; readonly profile: Profile },
): void {
  const token = environment["HOLDFAST_TOKEN"] ?? "";
  if (namedProfile(command, environment) === undefined) return;
  if (token === "" || command.optsWithGlobals()["tokenFile"] !== undefined) return;
  if (isSameSecret(Buffer.from(token), Buffer.from(profile.token ?? ""))) return;
  const warning = `HOLDFAST_TOKEN overrides the token of the profile "${name}". Unset it to use the profile.`;
  printWarning(warning, command);
}

function isComplete(settings: Settings): boolean {
  return "HOLDFAST_ENDPOINT" in settings && "HOLDFAST_TOKEN" in settings;
}

function withProfile(given: Settings, name: string, profile: Profile): ClientOptions {
  // An explicit endpoint means that region only.
  const own = "HOLDFAST_ENDPOINT" in given ? { ...profile, otherRegions: undefined } : profile;
  const settings = { ...settingsOf(own), ...given };
  if (settings["HOLDFAST_TOKEN"] !== undefined) {
    return withProfileCas(explained(settings, `check the profile "${name}" too`), profile);
  }
  throw new SettingsError(
    `The profile "${name}" is logged out: run ${quotedCommand("login", { profile: name })}`,
  );
}

/** The profile alone, whatever the options and variables say. */
export function optionsOfProfile(profile: Profile): ClientOptions {
  return withProfileCas(optionsFromEnvironment(settingsOf(profile)), profile);
}

/** Adds the CAs that the profile has learned, unless its endpoint or CA file is overridden. */
function withProfileCas(options: ClientOptions, profile: Profile): ClientOptions {
  const { ca, caFile = "", endpoints } = options;
  const isOwn = caFile === profile.caFile && hasEndpoints(profile, endpoints.join());
  if (ca === undefined || !isOwn) return options;
  const regionCasFile = regionCasPath(profile.endpoint, caFile);
  return { ...options, ca: withRegionCas(ca, regionCasFile), regionCasFile };
}

function explained(settings: Settings, advice: string): ClientOptions {
  try {
    return optionsFromEnvironment(settings);
  } catch (error) {
    if (!isSettingsError(error)) throw error;
    throw new SettingsError(`${error.message}; ${advice}`, { cause: error });
  }
}

/** The settings of the global options and `environment`. An empty one counts as absent. */
export function givenSettings(command: Command, environment = shellSettings(command)): Settings {
  const { endpoint, tokenFile, caFile } =
    command.optsWithGlobals<Partial<Record<string, string>>>();
  const token =
    tokenFile === undefined
      ? undefined
      : readSetting("--token-file", tokenFile, maxFileBytes.token);
  // An option that is empty by mistake must not fall back to another region or identity.
  if (endpoint === "") throw new SettingsError("--endpoint is empty: expected host:port");
  if (token?.length === 0) throw new SettingsError("The file of --token-file is empty");
  const settings: Settings = {
    ...environment,
    // An explicit endpoint means that region only.
    ...(endpoint !== undefined && { HOLDFAST_ENDPOINT: endpoint, HOLDFAST_OTHER_REGIONS: "" }),
    ...(token !== undefined && { HOLDFAST_TOKEN: token }),
    ...(caFile !== undefined && { HOLDFAST_CA_FILE: caFile }),
  };
  return Object.fromEntries(Object.entries(settings).filter(([, value = ""]) => value !== ""));
}

export function settingsOf(profile: Profile): Settings {
  return {
    HOLDFAST_ENDPOINT: profile.endpoint,
    HOLDFAST_TOKEN: profile.token,
    HOLDFAST_CA_FILE: profile.caFile,
    HOLDFAST_REGION: profile.region,
    HOLDFAST_OTHER_REGIONS: profile.otherRegions,
  };
}

type Page<Items extends string> = Readonly<
  Record<Items, readonly unknown[]> & Partial<Record<TokenField, string>>
>;
type TokenField = "next" | "nextMarker" | "nextToken";

/** One response with the `items` of all pages. `next` is the field with the next page's token. */
export async function allPages<Items extends string, Response extends Page<Items>>(
  items: Items,
  fetchPage: (token: string | undefined) => Promise<Response>,
  next: TokenField = "nextToken",
): Promise<Response> {
  const all: unknown[] = [];
  using progress = showProgress("Listing");
  let last: Response | undefined;
  for await (last of pagesOf(fetchPage, next)) {
    all.push(...last[items]);
    progress.update(all.length);
  }
  return { ...last, [items]: all } as Response;
}
