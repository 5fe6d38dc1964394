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
// That phase also finds the folders that refer to the login, and connect to another address.
//
// The search uses only values that the caller may read. If it could not read some secret, or
// reaches a limit on time or memory, it reports that copies may have been missed.
import { secretNameIn } from "../../base/arn.ts";
import { jsonFields, plainValue } from "../../base/json-object.ts";
import {
  enclosingFolders,
  endpointsOfAliases,
  findLogins,
  findReachedEnvironments,
  referencesIn,
  storedAccount,
  type FolderLogin,
  type Outline,
} from "../environments/api.ts";
import { connectionIn } from "../../contract/login-grammar.ts";
import { folderOf, nameOf } from "../../contract/references.ts";
import { currentLabel, previousLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import {
  currentValues,
  namedValues,
  type CurrentValue,
} from "../../core/services/exposure/current-values.ts";
import { mayRead, valueOf, type OpenedValue } from "../../core/services/exposure/stored-parts.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import {
  denialFinding,
  fixedUserFinding,
  gapFinding,
  judgeOccurrence,
  matchAccount,
  withoutCloneSuffix,
  type AccountMatch,
  type Occurrence,
  type RotatedSecret,
} from "./copy-findings.ts";
import { findMismatches } from "./other-addresses.ts";
import { outlineFolder, startTimer, type JudgedFinding, type Subject } from "./subject.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { utf8 } from "../../base/bytes.ts";

/** The fields that the built-in rotation functions replace with a new credential. */
const rotatedFields = ["password", "refresh_token", "access_token"];
/** A variable such as DB_USER=postgres is not a copy, even if the password is `postgres` too. */
const harmlessName = /(?:^|[/_])(?:USER|USERNAME|NAME|HOST|DB|DATABASE|ENGINE|DRIVER|TYPE)$/i;
/** Keep this limit in step with docs/reference/limits.md. */
const maxEntriesInMemory = 20_000;

/**
 * `candidates` replaces the two scans. It must name every secret that they would react to, as the
 * scheduler's survey does (copy-candidates.ts).
 */
export async function findRemainingCopies(
  subject: Subject,
  functionArn: string | undefined,
  candidates?: Iterable<string>,
): Promise<readonly JudgedFinding[]> {
  const { call, login } = subject;
  const rotated = describeRotated(call, login, functionArn);
  if (rotated === undefined) {
    const isUnread = valueOf(call.deps, login, login.labels.get(currentLabel)) === undefined;
    return isUnread ? [gapFinding("the secret's own value could not be decrypted")] : [];
  }
  // Without this check, a caller could store a guess of the password and see it reported as a copy.
  if (!mayRead(call, login)) return [denialFinding("you may not read the secret")];
  return new CopySearch(subject, rotated).run(candidates);
}

/** Returns undefined if the secret has no credential to search for. It checks no permission. */
export function describeRotated(
  { deps }: OperationCall,
  secret: SecretRecord,
  functionArn: string | undefined,
): RotatedSecret | undefined {
  const currentText = valueOf(deps, secret, secret.labels.get(currentLabel))?.text;
  const previousText = valueOf(deps, secret, secret.labels.get(previousLabel))?.text;
  const current = credentialsIn(currentText);
  if (currentText === undefined || current.length === 0) return undefined;
  const fields = jsonFields(currentText);
  const isSingleUser = functionArn !== undefined && /single-?user/i.test(functionArn);
  return {
    secret,
    current,
    previous: credentialsIn(previousText),
    host: fieldOrEmpty(fields, "host"),
    port: Number(fieldOrEmpty(fields, "port")) || undefined,
    aliases: endpointsOfAliases(currentText),
    isGenerated: secret.rotation?.rotatedAt !== undefined,
    user: withoutCloneSuffix(fieldOrEmpty(fields, "username")),
    alternates: fieldOrEmpty(fields, "masterarn") !== "" && !isSingleUser,
  };
}

/** Returns the parts of a value that could be a credential, with the JSON key of each. */
export function listComparedParts({ text, parts }: OpenedValue): readonly ComparedPart[] {
  // A connection string may have escapes in its password.
  const decoded = text && /[=@]/.test(text) ? connectionIn(text)?.password : undefined;
  return decoded === undefined ? parts : [...parts, decoded];
}

interface ComparedPart {
  readonly value: string;
  readonly field?: string | undefined;
}

/** Returns the folders into which a value refers, and the folders around those. */
export function listReferredFolders(text: string | undefined): readonly string[] {
  if (text?.includes("{{") !== true) return [];
  const names = referencesIn(text).map(({ secretId }) => secretNameIn(secretId));
  return names.flatMap((name) => [folderOf(name), ...enclosingFolders(name)]);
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
  readonly #subject: Subject;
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
  /** The findings about folders that use the login at another address. */
  readonly #mismatches: JudgedFinding[] = [];
  /** The reasons why the search may have missed a copy. */
  readonly #gaps = new Set<string>();
  readonly #denials = new Set<string>();

  constructor(subject: Subject, rotated: RotatedSecret) {
    this.#subject = subject;
    this.#rotated = rotated;
    this.#rotatedFolder = folderOf(rotated.secret.name);
  }

  async run(candidates: Iterable<string> | undefined): Promise<JudgedFinding[]> {
    const { call } = this.#subject;
    if (!call.deps.group.view.isIndexComplete()) this.#gaps.add("the index is being rebuilt");
    const isDatabaseLogin = this.#rotated.host !== "";
    if (candidates === undefined) {
      const folder = this.#rotatedFolder;
      await this.#scan(currentValues(call, { folder }), "the folder is too large");
    } else if (!isDatabaseLogin) {
      const inFolder = [...candidates].filter((name) => this.#isInSameFolder(name));
      await this.#scan(namedValues(call, inFolder), "the folder is too large");
    }
    if (isDatabaseLogin) {
      const region = candidates ? namedValues(call, candidates) : currentValues(call, {});
      await this.#scan(region, "only a part of this large region was searched");
      await this.#resolveLogins();
    }
    return this.#report();
  }

  #report(): JudgedFinding[] {
    const findings = Array.from(this.#occurrences, ([location, occurrence]) => {
      const matches = this.#matches.get(location) ?? this.#matches.get(occurrence.secretName);
      return judgeOccurrence(location, occurrence, matches ?? new Set(), this.#rotated);
    });
    for (const location of this.#fixedUsers) {
      findings.push(fixedUserFinding(location, this.#rotated));
    }
    findings.sort((one, other) => this.#sortKey(one).localeCompare(this.#sortKey(other)));
    const gaps = [
      ...Array.from(this.#gaps, gapFinding),
      ...Array.from(this.#denials, denialFinding),
    ];
    return [...this.#mismatches, ...findings, ...gaps];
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
  #sortKey({ verdict, copy = "" }: JudgedFinding): string {
    if (!this.#isInSameFolder(copy)) return `${verdict} 1`;
    return copy === this.#rotated.secret.name ? `${verdict} 2` : `${verdict} 3`;
  }

  #isInSameFolder(location: string): boolean {
    return folderOf(location) === this.#rotatedFolder;
  }

  async #scan(values: AsyncIterable<CurrentValue>, gapAtLimit: string): Promise<void> {
    const isLate = startTimer(this.#subject.call);
    for await (const { name, secret, value } of values) {
      if (isLate() || this.#occurrences.size + this.#foldersToResolve.size > maxEntriesInMemory) {
        this.#gaps.add(gapAtLimit);
        return;
      }
      if (secret.deletion !== undefined) continue;
      if (typeof value !== "string") {
        this.#inspectSecret(secret, value);
      } else {
        const where = this.#isInSameFolder(name) ? "folder" : "region";
        this.#denials.add(`you may not read every secret of the ${where}`);
      }
    }
  }

  /** Records the credential's occurrences in one secret. A binary value counts as empty `text`. */
  #inspectSecret({ name }: SecretRecord, opened: OpenedValue): void {
    const { text = "" } = opened;
    const { current, previous, host, user } = this.#rotated;
    const folder = folderOf(name);
    // A login with a fixed user or another address has only a reference to the password.
    if (listReferredFolders(text).includes(this.#rotatedFolder)) this.#foldersToResolve.add(folder);
    // A value may have thousands of fields, so it is parsed once.
    let fields: ReadonlyMap<string, string> | undefined;
    const wholeValueOf = (field: string | undefined): string =>
      field === undefined ? text : fieldOrEmpty((fields ??= jsonFields(text)), field);
    for (const { value, field } of listComparedParts(opened)) {
      const isCurrent = current.includes(value);
      if (!isCurrent && !previous.includes(value)) continue;
      if (isOriginal(this.#rotated.secret, name, field)) continue;
      if (isHarmless(field ?? name, wholeValueOf(field), value)) continue;
      const rest = text.replace(value, "");
      const location = nameOf({ secretId: name, key: field });
      this.#occurrences.set(location, {
        secretName: name,
        isCurrent,
        isInSameFolder: folder === this.#rotatedFolder,
        mentionsHost: rest.includes(host),
        mentionsUser: rest.includes(user),
      });
      this.#foldersToResolve.add(folder);
      // Another login's secret says itself which account it is for.
      const stored = field === "password" ? storedAccount(text) : undefined;
      if (stored) this.#noteMatch(location, matchAccount([stored], stored.user, this.#rotated));
    }
  }

  /** Inspects the logins of the folders that the scans found, and of environments that use them. */
  async #resolveLogins(): Promise<void> {
    const { call } = this.#subject;
    const isLate = startTimer(call);
    const folders = new Set([this.#rotatedFolder, ...this.#foldersToResolve]);
    // An environment that uses a secret with a reference counts too, because that reference may
    // lead to the password.
    const leads = new Set([this.#rotated.secret.name]);
    for (const { secretName } of this.#occurrences.values()) leads.add(secretName);
    for (const folder of folders) {
      const outline = await this.#inspectFolder(folder, isLate);
      for (const { name, refersTo } of outline?.links.values() ?? []) {
        if (refersTo.size > 0) leads.add(name);
      }
    }
    if (!call.deps.group.view.isIndexComplete()) return;
    for (const folder of await findReachedEnvironments(call, [...leads])) {
      if (!folders.has(folder)) await this.#inspectFolder(folder, isLate);
    }
  }

  async #inspectFolder(folder: string, isLate: () => boolean): Promise<Outline | undefined> {
    const outline = isLate() ? undefined : await outlineFolder(this.#subject, folder);
    if (outline === "denied") {
      this.#denials.add("you may not read every environment that could use it");
      return undefined;
    }
    const logins = outline && findLogins(outline);
    if (logins === undefined) this.#gaps.add("some folders have too many variables to resolve");
    for (const login of logins ?? []) this.#inspectLogin(login);
    if (outline) this.#mismatches.push(...findMismatches(this.#subject, outline));
    return outline;
  }

  #noteMatch(location: string, match: AccountMatch): void {
    this.#matches.set(location, (this.#matches.get(location) ?? new Set()).add(match));
  }

  #inspectLogin(login: FolderLogin): void {
    const { current, previous, alternates } = this.#rotated;
    if (login.password === undefined) return;
    if (![...current, ...previous].includes(login.password.value)) return;
    const match = matchAccount(login.endpoints ?? [], login.user?.value, this.#rotated);
    for (const location of login.sources.password) this.#noteMatch(location, match);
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
    if (this.#subject.waitsForAll) return false;
    // A login that waits only for the objections of 0.7.0 keeps that release's verdict. It assumes
    // that a user or a password in the rotated secret's folder will follow rotations, even if it is
    // still literal text.
    const passwordWillFollow = sources.password.some((location) => this.#isInSameFolder(location));
    const userWillFollow = sources.user.some((location) => {
      const holdsOnlyPassword = this.#occurrences.get(location)?.mentionsUser === false;
      return this.#isInSameFolder(location) && !holdsOnlyPassword;
    });
    return match === "same" && passwordWillFollow && !userWillFollow;
  }
}

/** The original is not a copy, but another field of the rotated secret, such as `url`, can be. */
function isOriginal(rotated: SecretRecord, name: string, field: string | undefined): boolean {
  return name === rotated.name && (field === undefined || rotatedFields.includes(field));
}

/** The name excuses only a value that is the password itself. A URL in SHOP_DB is a copy. */
function isHarmless(name: string, value: string, password: string): boolean {
  return harmlessName.test(name) && isSameSecret(utf8(value.trim()), utf8(password));
}
