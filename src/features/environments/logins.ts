// The database logins among an environment's variables, as far as the caller may read them.
import { jsonFields, jsonIfAny } from "../../base/json-object.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { portOf } from "./shared/engines.ts";
import { endpointsIn, type Endpoint } from "../../contract/login-grammar.ts";
import { canonicalHost, storedAccount, splitEntry } from "./shared/login-account.ts";
import { unknownText } from "./shared/what-if.ts";
import { loginsIn, type Login } from "./shared/login-variables.ts";
import { nameOf } from "../../contract/references.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { Outline } from "./outline.ts";
import type { Link } from "./resolution.ts";

export interface FolderLogin extends Login {
  /** What the variable of each is built from, itself first, as `NAME` or `NAME#KEY`. */
  readonly sources: Readonly<Record<"user" | "password", readonly string[]>>;
}

/** The most characters of resolved values that are parsed. */
const maxCharacters = 2 * 1024 * 1024;

/** `unknown` stands for each value that was not read in full. Returns undefined at the limit. */
export function loginsOf(outline: Outline, unknown = ""): readonly FolderLogin[] | undefined {
  const values = new Map(
    Array.from(outline.variables.keys(), (name) => [name, outline.textOf(name) ?? unknown]),
  );
  const characters = [...values.values()].reduce((sum, { length }) => sum + length, 0);
  if (characters > maxCharacters) return undefined;
  return Array.from(loginsIn(values).values(), (login) => {
    const [user = [], password = []] = [login.user, login.password].map((part) =>
      Array.from(outline.chainOf(part?.variable ?? "").values(), ({ name, reference: { key } }) =>
        nameOf({ secretId: name, key }),
      ),
    );
    return { ...login, sources: { user, password } };
  });
}

export interface Move {
  /** The message names the variable and the login. It quotes no value, and has no full stop. */
  readonly sentence: string;
  /** The values that lead from the variable to the login. */
  readonly quoted: readonly Link[];
}

/** The variables that take their password from one of `secrets`, and name none of its addresses. */
export function movesIn(outline: Outline, secrets: readonly SecretRecord[]): readonly Move[] {
  // An unreadable port must not pass for the default one.
  const logins = secrets.length > 0 ? (loginsOf(outline, unknownText) ?? []) : [];
  return logins.flatMap(({ variable, password, endpoints = [] }) => {
    const quoted = [...outline.chainOf(password?.variable ?? "").values()];
    const followed = quoted
      .filter(({ reference }) => reference.key === "password" && reference.versionId === undefined)
      .map(({ name }) => name);
    const secret = secrets.find(({ name }) => followed.includes(name));
    if (!secret || !isElsewhere(endpoints, String(outline.storedValue(secret)))) return [];
    const setUp = quotedCommand("rotation setup", variable, { environment: outline.home });
    const sentence = `${variable} takes its password from ${secret.name}, but connects to another address, where a rotation may lock it out. If the database has moved there, run ${setUp}; if the variable is out of date, correct it. For a pooler or a replica, repeat the set-up with --same-server ${variable}`;
    return { sentence, quoted };
  });
}

function isElsewhere(endpoints: readonly Endpoint[], login: string): boolean {
  const account = storedAccount(login);
  if (account === undefined || endpoints.length === 0) return false;
  const stored = [jsonIfAny(jsonFields(login)?.get("sameServer") ?? "[]")]
    .flat()
    .flatMap((each) => endpointsIn(splitEntry(each).address, undefined) ?? []);
  const keyOf = ({ host, port = portOf(account.engine) }: Endpoint): string =>
    `${canonicalHost(host)} ${port}`;
  const known = new Set([account, ...stored].map(keyOf));
  return !endpoints.some((each) => known.has(keyOf(each)));
}
