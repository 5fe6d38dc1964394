// What the rotation of a credential would leave behind: its copies in the secret's folder and, for
// a database's login, in the whole region. If users alternate, a fixed user name is one too.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { parseDefinition, type Definition } from "../../contract/environment-definition.ts";
import {
  engineAt,
  canonicalHost,
  minDistinctLength,
  loginsOf,
  type FolderLogin,
  Outline,
  reachedAmong,
} from "../environments/api.ts";
import { connectionIn } from "../../contract/login-grammar.ts";
import { folderOf, nameOf } from "../../contract/references.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { currentLabel, previousLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { currentValues, type CurrentValue } from "../../core/services/exposure/current-values.ts";
import { mayRead, valueOf, type OpenedValue } from "../../core/services/exposure/stored-parts.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { Finding } from "./functions/rotation-function.ts";

export interface CopyFinding extends Finding {
  /** The secret that has the copy. */
  readonly copy?: string;
  /** Or the region that may have taken the secret over. */
  readonly region?: string;
}

/** The fields that the built-in functions change. */
const rotatedFields = ["password", "refresh_token", "access_token"];
/** A password such as `postgres` is also the name of a user or a database. */
const harmlessName = /(?:^|[/_])(?:USER|USERNAME|NAME|HOST|DB|DATABASE|ENGINE|DRIVER|TYPE)$/i;
/** Listed in docs/reference/limits.md. */
const limits = { named: 50, held: 20_000, ms: 20_000 };

function credentialsIn(text: string | undefined): readonly string[] {
  const fields = jsonFields(text ?? "");
  if (fields === undefined) return text ? [text.replace(/[\r\n]+$/, "")] : [];
  return rotatedFields.map((key) => plainValue(fields.get(key) ?? '""')).filter(Boolean);
}

export async function remainingCopies(
  call: OperationCall,
  secret: SecretRecord,
  functionArn: string | undefined,
): Promise<readonly CopyFinding[]> {
  const [text = "", earlier] = [currentLabel, previousLabel].map(
    (label) => valueOf(call.deps, secret, secret.labels.get(label))?.text,
  );
  const [current, previous] = [credentialsIn(text), credentialsIn(earlier)];
  if (current.length === 0) return [];
  if (!mayRead(call, secret)) return [notSearched("you may not read the secret")];
  const field = (key: string): string => plainValue(jsonFields(text)?.get(key) ?? '""');
  return new Search(call, {
    secret,
    current,
    previous,
    host: field("host"),
    port: Number(field("port")) || undefined,
    user: baseUser(field("username")),
    alternates: field("masterarn") !== "" && !/single-?user/i.test(functionArn ?? ""),
  }).run();
}

interface Rotated {
  readonly secret: SecretRecord;
  readonly current: readonly string[];
  readonly previous: readonly string[];
  /** Empty unless the secret is a database's login. */
  readonly host: string;
  readonly port: number | undefined;
  readonly user: string;
  readonly alternates: boolean;
}

/** Whose password a login has: the rotated user's, or that of another server or user. */
type Use = "same" | "other" | "unknown";

/** A secret, or a field of one, in which the credential is written out. */
interface Holder {
  readonly name: string;
  readonly isCurrent: boolean;
  readonly isNear: boolean;
  /** Whether the rest of its text has them, possibly in a form that the grammar cannot read. */
  readonly hasHost: boolean;
  readonly hasUser: boolean;
}

class Search {
  readonly #call: OperationCall;
  readonly #rotated: Rotated;
  readonly #home: string;
  /** By `NAME` or `NAME#KEY`, like `#uses` and `#fixedUsers`. */
  readonly #holders = new Map<string, Holder>();
  readonly #uses = new Map<string, Set<Use>>();
  readonly #fixedUsers = new Set<string>();
  /** Those that hold the credential, or may refer to it. */
  readonly #folders = new Set<string>();
  readonly #definitions = new Map<string, Definition>();
  readonly #gaps = new Set<string>();

  constructor(call: OperationCall, rotated: Rotated) {
    this.#call = call;
    this.#rotated = rotated;
    this.#home = folderOf(rotated.secret.name);
  }

  async run(): Promise<CopyFinding[]> {
    const [call, rotated] = [this.#call, this.#rotated];
    if (!call.deps.group.view.isIndexComplete()) this.#gaps.add("the index is being rebuilt");
    await this.#scan(currentValues(call, { folder: this.#home }), "the folder is too large");
    if (rotated.host !== "") {
      await this.#scan(currentValues(call, {}), "only a part of this large region was searched");
      await this.#readLogins();
    }
    const held = Array.from(this.#holders, ([place, holder]) =>
      findingOf(place, holder, this.#uses.get(place) ?? this.#uses.get(holder.name), rotated),
    );
    // Failures first, and of those the ones in other folders, which a set-up does not convert.
    const rank = ({ verdict, copy = "" }: CopyFinding): string =>
      [verdict, folderOf(copy) === this.#home, copy !== rotated.secret.name].join();
    const findings = [
      ...held,
      ...Array.from(this.#fixedUsers, (each) => fixedUser(each, rotated)),
    ].sort((one, other) => rank(one).localeCompare(rank(other)));
    return [...findings.slice(0, limits.named), ...Array.from(this.#gaps, notSearched)];
  }

  /** Each phase may take half of the caller's remaining time, so that there is a response. */
  #timer(): () => boolean {
    const { clock } = this.#call.deps;
    const now = clock.monotonicMs();
    const endMs = now + Math.min(limits.ms, (this.#call.caller.deadlineMs - now) / 2);
    return () => clock.monotonicMs() > endMs;
  }

  async #scan(values: AsyncIterable<CurrentValue>, ifCutOff: string): Promise<void> {
    const isLate = this.#timer();
    for await (const { name, secret, value } of values) {
      if (
        isLate() ||
        this.#holders.size + this.#folders.size + this.#definitions.size > limits.held
      ) {
        this.#gaps.add(ifCutOff);
        return;
      }
      if (secret.deletion !== undefined) continue;
      if (typeof value !== "string") this.#inspect(secret, value);
      else if (folderOf(name) === this.#home) {
        this.#gaps.add("you may not read every secret of the folder");
      }
    }
  }

  #inspect(secret: SecretRecord, { text = "", parts }: OpenedValue): void {
    const { name } = secret;
    const { current, previous, host, user, alternates } = this.#rotated;
    const folder = folderOf(name);
    const isNear = folder === this.#home;
    const definition = definesEnvironment(secret) && parseDefinition(folder, text);
    if (typeof definition === "object") this.#definitions.set(folder, definition);
    if (alternates && text.includes("{{") && (isNear || text.includes(this.#home))) {
      this.#folders.add(folder);
    }
    for (const { value, field } of [...parts, ...passwordIn(text)]) {
      const isCurrent = current.includes(value);
      if (
        !(isCurrent || previous.includes(value)) ||
        !mayBeCopy(this.#rotated.secret, name, field)
      ) {
        continue;
      }
      const rest = text.replace(value, "");
      const holder = {
        name,
        isCurrent,
        isNear,
        hasHost: rest.includes(host),
        hasUser: rest.includes(user),
      };
      this.#holders.set(nameOf({ secretId: name, key: field }), holder);
      this.#folders.add(folder);
    }
  }

  async #readLogins(): Promise<void> {
    const isLate = this.#timer();
    // Any secret of these folders may refer to a holder.
    const used = [...this.#definitions.values()]
      .flatMap(({ uses }) => uses)
      .filter((name) => this.#folders.has(folderOf(name)));
    const heirs = await reachedAmong(this.#definitions, [...this.#folders, ...used]);
    for (const folder of new Set([...this.#folders, ...heirs])) {
      const target = this.#definitions.has(folder) ? folder : [folder];
      const outline = isLate() ? undefined : await Outline.ofStored(this.#call, target);
      const logins = outline && loginsOf(outline);
      if (logins === undefined) this.#gaps.add("some folders have too many variables to resolve");
      for (const login of logins ?? []) this.#judge(login);
    }
  }

  #judge(login: FolderLogin): void {
    const { secret, current, previous, alternates } = this.#rotated;
    const { user, password } = login.sources;
    if (![...current, ...previous].includes(login.password?.value ?? "")) return;
    const use = useOf(login, this.#rotated);
    for (const place of password) this.#uses.set(place, new Set(this.#uses.get(place)).add(use));
    // A set-up checks before it makes the variables of its own folder refer to the login.
    const isNear = (place: string): boolean => folderOf(place) === this.#home;
    const givesUser = (place: string): boolean =>
      isNear(place) && this.#holders.get(place)?.hasUser !== false;
    const isHalf = password.includes(`${secret.name}#password`)
      ? !user.includes(`${secret.name}#username`)
      : use === "same" && password.some(isNear) && !user.some(givesUser);
    if (alternates && isHalf && user[0] !== undefined) this.#fixedUsers.add(user[0]);
  }
}

/** As a driver reads it, without its escapes. */
function passwordIn(text: string): { value: string; field?: string }[] {
  const { password } = (/[=@]/.test(text) ? connectionIn(text) : undefined) ?? {};
  return password === undefined ? [] : [password];
}

function baseUser(name: string): string {
  return name.replace(/_clone$/i, "");
}

function useOf({ endpoints = [], user }: FolderLogin, rotated: Rotated): Use {
  if (endpoints.length === 0) return "unknown";
  const isSameServer = endpoints.some(({ host, port }) => {
    const isDefault = !(port && rotated.port) && engineAt(port ?? rotated.port) !== undefined;
    return (
      canonicalHost(host) === canonicalHost(rotated.host) && (port === rotated.port || isDefault)
    );
  });
  return isSameServer && ["", rotated.user].includes(baseUser(user?.value ?? ""))
    ? "same"
    : "other";
}

function mayBeCopy(rotated: SecretRecord, name: string, field: string | undefined): boolean {
  const isOwn = name === rotated.name && (field === undefined || rotatedFields.includes(field));
  return !isOwn && !harmlessName.test(field ?? name);
}

function findingOf(
  place: string,
  holder: Holder,
  uses: ReadonlySet<Use> = new Set(),
  rotated: Rotated,
): CopyFinding {
  const { name, isCurrent, isNear, hasHost, hasUser } = holder;
  if (uses.has("other") && !uses.has("same")) {
    // The other server may be a connection pooler or a replica.
    const sentence = `${place} has the same password for another server or user, and will keep it.`;
    return isCurrent
      ? { verdict: "untried", copy: name, sentence }
      : { verdict: "works", sentence };
  }
  if (!(uses.has("same") || isNear || (hasHost && hasUser))) {
    const sentence = `${place} has the same password, for an unknown server. If it is this one, replace it with ${references(rotated)}.`;
    const isRisk = isCurrent && rotated.current.some(({ length }) => length >= minDistinctLength);
    return { verdict: "untried", sentence, ...(isRisk && { copy: name, risk: name }) };
  }
  const what = isCurrent
    ? "a copy of the credential, which stops working after a rotation"
    : "the credential from before the last rotation";
  const sentence = `${place} holds ${what}. Replace it with ${references(rotated)}.`;
  return { verdict: "fails", copy: name, sentence };
}

function references({ secret: { name }, alternates }: Rotated): string {
  const user = alternates ? `, and its user with {{holdfast:${name}#username}}` : "";
  return `a reference, such as {{holdfast:${name}#password}} (in a URL, {{holdfast:${name}#password|url}})${user}`;
}

function fixedUser(place: string, { secret }: Rotated): CopyFinding {
  return {
    verdict: "fails",
    copy: place.replace(/#[^]*/, ""),
    sentence: `${place} has a fixed user, but each rotation changes the user too. Replace the user with {{holdfast:${secret.name}#username}}.`,
  };
}

function notSearched(why: string): CopyFinding {
  return { verdict: "untried", sentence: `Copies of the credential may be missed: ${why}.` };
}
