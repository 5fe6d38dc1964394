// Searches for copies of a credential, which would stop working when the original is rotated.
//
// The search has three phases. The last two run only if the credential is a database login.
//
// 1. It scans the rotated secret's folder for the current and the previous credential.
// 2. It scans the whole region in the same way.
// 3. It resolves the environments around each occurrence, to learn where the password is used.
//    For example, `job/DB_PASSWORD` is a copy if `job/DB_HOST` names the rotated login's server.
//
// Some rotations alternate between two database users, such as `app` and `app_clone`. For those,
// the third phase also finds logins with a fixed user. Such a login gets its password by reference,
// but has `app` as literal text, so the next rotation would give it the password of `app_clone`.
//
// The search uses only values that the caller may read. If it reaches a limit on time or memory,
// it reports that copies may have been missed.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { parseDefinition, type Definition } from "../../contract/environment-definition.ts";
import { findLogins, type FolderLogin, Outline, reachedAmong } from "../environments/api.ts";
import { connectionIn } from "../../contract/login-grammar.ts";
import { folderOf, nameOf } from "../../contract/references.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { currentLabel, previousLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { currentValues, type CurrentValue } from "../../core/services/exposure/current-values.ts";
import { mayRead, valueOf, type OpenedValue } from "../../core/services/exposure/stored-parts.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import {
  fixedUserFinding,
  gapFinding,
  judgeOccurrence,
  matchAccount,
  withoutCloneSuffix,
  type AccountMatch,
  type CopyFinding,
  type Occurrence,
  type RotatedSecret,
} from "./copy-findings.ts";

/** The fields that the built-in rotation functions replace with a new credential. */
const rotatedFields = ["password", "refresh_token", "access_token"];
/** A variable such as DB_USER=postgres is not a copy, even if the password is `postgres` too. */
const harmlessName = /(?:^|[/_])(?:USER|USERNAME|NAME|HOST|DB|DATABASE|ENGINE|DRIVER|TYPE)$/i;
/** Keep these limits in step with docs/reference/limits.md. */
const limits = { findings: 50, entriesInMemory: 20_000, phaseMs: 20_000 };

export async function findRemainingCopies(
  call: OperationCall,
  secret: SecretRecord,
  functionArn: string | undefined,
): Promise<readonly CopyFinding[]> {
  const currentText = valueOf(call.deps, secret, secret.labels.get(currentLabel))?.text;
  const previousText = valueOf(call.deps, secret, secret.labels.get(previousLabel))?.text;
  const current = credentialsIn(currentText);
  if (currentText === undefined || current.length === 0) return [];
  // Without this check, a caller could store a guess of the password and see it reported as a copy.
  if (!mayRead(call, secret)) return [gapFinding("you may not read the secret")];
  const fields = jsonFields(currentText);
  const isSingleUser = functionArn !== undefined && /single-?user/i.test(functionArn);
  return new CopySearch(call, {
    secret,
    current,
    previous: credentialsIn(previousText),
    host: fieldOrEmpty(fields, "host"),
    port: Number(fieldOrEmpty(fields, "port")) || undefined,
    user: withoutCloneSuffix(fieldOrEmpty(fields, "username")),
    alternates: fieldOrEmpty(fields, "masterarn") !== "" && !isSingleUser,
  }).run();
}

/** Returns the passwords and tokens in a JSON object. Any other text is itself the credential. */
function credentialsIn(text: string | undefined): readonly string[] {
  if (!text) return [];
  const fields = jsonFields(text);
  if (fields === undefined) return [text.replace(/[\r\n]+$/, "")];
  return rotatedFields.map((key) => fieldOrEmpty(fields, key)).filter(Boolean);
}

function fieldOrEmpty(fields: ReadonlyMap<string, string> | undefined, key: string): string {
  const json = fields?.get(key);
  return json === undefined ? "" : plainValue(json);
}

/** In this class, a location is a secret such as `job/URL`, or a field such as `job/config#url`. */
class CopySearch {
  readonly #call: OperationCall;
  readonly #rotated: RotatedSecret;
  readonly #rotatedFolder: string;
  /** The occurrences of the credential, keyed by location. */
  readonly #occurrences = new Map<string, Occurrence>();
  /**
   * Maps a location to what the third phase learned about each login that takes its password from
   * there: whether the login is for the same database account as the rotated secret.
   */
  readonly #matches = new Map<string, Set<AccountMatch>>();
  /** The locations of user names that would not follow a rotation. */
  readonly #fixedUsers = new Set<string>();
  /** The folders that contain the credential, or may contain a reference to it. */
  readonly #foldersToResolve = new Set<string>();
  /** The definitions of the environments that the scans have seen, keyed by folder. */
  readonly #definitions = new Map<string, Definition>();
  /** The reasons why the search may have missed a copy. */
  readonly #gaps = new Set<string>();

  constructor(call: OperationCall, rotated: RotatedSecret) {
    this.#call = call;
    this.#rotated = rotated;
    this.#rotatedFolder = folderOf(rotated.secret.name);
  }

  async run(): Promise<CopyFinding[]> {
    const call = this.#call;
    if (!call.deps.group.view.isIndexComplete()) this.#gaps.add("the index is being rebuilt");
    const folder = this.#rotatedFolder;
    await this.#scan(currentValues(call, { folder }), "the folder is too large");
    const isDatabaseLogin = this.#rotated.host !== "";
    if (isDatabaseLogin) {
      await this.#scan(currentValues(call, {}), "only a part of this large region was searched");
      await this.#resolveLogins();
    }
    return this.#report();
  }

  #report(): CopyFinding[] {
    const findings = Array.from(this.#occurrences, ([location, occurrence]) => {
      const matches = this.#matches.get(location) ?? this.#matches.get(occurrence.secretName);
      return judgeOccurrence(location, occurrence, matches ?? new Set(), this.#rotated);
    });
    for (const location of this.#fixedUsers) {
      findings.push(fixedUserFinding(location, this.#rotated));
    }
    findings.sort((one, other) => this.#sortKey(one).localeCompare(this.#sortKey(other)));
    return [...findings.slice(0, limits.findings), ...Array.from(this.#gaps, gapFinding)];
  }

  /**
   * The report is cut off at a limit, so the most important findings must sort first. The verdicts
   * sort alphabetically: fails, untried, works. Within a verdict, the order is:
   *
   * 1. Copies in other folders, because a rotation set-up does not replace those with references.
   * 2. Copies in the rotated secret's own fields.
   * 3. Copies in the rest of the rotated secret's folder.
   *
   * A finding without `copy` sorts like a copy in a secret whose name has no folder.
   */
  #sortKey({ verdict, copy = "" }: CopyFinding): string {
    if (!this.#isInSameFolder(copy)) return `${verdict} 1`;
    return copy === this.#rotated.secret.name ? `${verdict} 2` : `${verdict} 3`;
  }

  #isInSameFolder(location: string): boolean {
    return folderOf(location) === this.#rotatedFolder;
  }

  /**
   * Returns a function that says whether the phase has run out of time. A phase gets at most half
   * of the time until the caller's deadline, so that the caller still receives a response.
   */
  #startPhaseTimer(): () => boolean {
    const { clock } = this.#call.deps;
    const now = clock.monotonicMs();
    const endMs = now + Math.min(limits.phaseMs, (this.#call.caller.deadlineMs - now) / 2);
    return () => clock.monotonicMs() > endMs;
  }

  async #scan(values: AsyncIterable<CurrentValue>, gapAtLimit: string): Promise<void> {
    const isLate = this.#startPhaseTimer();
    for await (const { name, secret, value } of values) {
      const entries = this.#occurrences.size + this.#foldersToResolve.size + this.#definitions.size;
      if (isLate() || entries > limits.entriesInMemory) {
        this.#gaps.add(gapAtLimit);
        return;
      }
      if (secret.deletion !== undefined) continue;
      const isReadable = typeof value !== "string";
      if (isReadable) {
        this.#inspectSecret(secret, value);
      } else if (this.#isInSameFolder(name)) {
        this.#gaps.add("you may not read every secret of the folder");
      }
    }
  }

  /** Records the credential's occurrences in one secret. A binary value counts as empty `text`. */
  #inspectSecret(secret: SecretRecord, { text = "", parts }: OpenedValue): void {
    const { name } = secret;
    const { current, previous, host, user, alternates } = this.#rotated;
    const folder = folderOf(name);
    const isInSameFolder = folder === this.#rotatedFolder;
    const definition = definesEnvironment(secret) && parseDefinition(folder, text);
    if (typeof definition === "object") this.#definitions.set(folder, definition);
    // A login with a fixed user does not contain the password, but only a reference to it.
    const mayHaveFixedUser =
      alternates && text.includes("{{") && (isInSameFolder || text.includes(this.#rotatedFolder));
    if (mayHaveFixedUser) this.#foldersToResolve.add(folder);
    for (const { value, field } of [...parts, ...decodedPasswordIn(text)]) {
      const isCurrent = current.includes(value);
      if (!isCurrent && !previous.includes(value)) continue;
      if (!mayBeCopy(this.#rotated.secret, name, field)) continue;
      const rest = text.replace(value, "");
      this.#occurrences.set(nameOf({ secretId: name, key: field }), {
        secretName: name,
        isCurrent,
        isInSameFolder,
        mentionsHost: rest.includes(host),
        mentionsUser: rest.includes(user),
      });
      this.#foldersToResolve.add(folder);
    }
  }

  /** Inspects the logins of the folders that the scans found, and of environments that use them. */
  async #resolveLogins(): Promise<void> {
    const isLate = this.#startPhaseTimer();
    const folders = this.#foldersToResolve;
    // An environment that uses any secret of these folders counts, because that secret may refer
    // to the password without containing it.
    const usedSecrets = [...this.#definitions.values()]
      .flatMap(({ uses }) => uses)
      .filter((name) => folders.has(folderOf(name)));
    const dependents = await reachedAmong(this.#definitions, [...folders, ...usedSecrets]);
    for (const folder of new Set([...folders, ...dependents])) {
      const target = this.#definitions.has(folder) ? folder : [folder];
      const outline = isLate() ? undefined : await Outline.buildFromStore(this.#call, target);
      const logins = outline && findLogins(outline);
      if (logins === undefined) this.#gaps.add("some folders have too many variables to resolve");
      for (const login of logins ?? []) this.#inspectLogin(login);
    }
  }

  #inspectLogin(login: FolderLogin): void {
    const { current, previous, alternates } = this.#rotated;
    if (login.password === undefined) return;
    if (![...current, ...previous].includes(login.password.value)) return;
    const match = matchAccount(login, this.#rotated);
    for (const location of login.sources.password) {
      const matches = this.#matches.get(location) ?? new Set();
      this.#matches.set(location, matches.add(match));
    }
    const [userLocation] = login.sources.user;
    if (alternates && userLocation !== undefined && this.#hasFixedUser(login, match)) {
      this.#fixedUsers.add(userLocation);
    }
  }

  /** Whether a rotation would give the login a new password, but not the new user. */
  #hasFixedUser({ sources }: FolderLogin, match: AccountMatch): boolean {
    const { name } = this.#rotated.secret;
    if (sources.password.includes(`${name}#password`)) {
      return !sources.user.includes(`${name}#username`);
    }
    // A rotation set-up replaces the users and passwords in the rotated secret's folder with
    // references to that secret, but it runs this search first. The search therefore assumes that a
    // user or a password from that folder will follow rotations, even if it is still literal text.
    const passwordWillFollow = sources.password.some((location) => this.#isInSameFolder(location));
    const userWillFollow = sources.user.some((location) => {
      const holdsOnlyPassword = this.#occurrences.get(location)?.mentionsUser === false;
      return this.#isInSameFolder(location) && !holdsOnlyPassword;
    });
    return match === "same" && passwordWillFollow && !userWillFollow;
  }
}

/** If the text is a connection string, returns its password with the escapes decoded. */
function decodedPasswordIn(text: string): { value: string; field?: string }[] {
  if (!/[=@]/.test(text)) return [];
  const password = connectionIn(text)?.password;
  return password === undefined ? [] : [password];
}

/** The original is not a copy, but another field of the rotated secret, such as `url`, can be. */
function mayBeCopy(rotated: SecretRecord, name: string, field: string | undefined): boolean {
  const isOriginal =
    name === rotated.name && (field === undefined || rotatedFields.includes(field));
  return !isOriginal && !harmlessName.test(field ?? name);
}
