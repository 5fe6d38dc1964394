// Works out which variables the secrets of an environment set. The server, the command line and the
// console all use this file, so they agree on the names. docs/reference/formats.md has the rule.
//
//   secret in shop/dev/   value                            variables
//   PORT                  3000                             PORT
//   http_proxy            {"http_proxy": "localhost"}      http_proxy
//   api-key               k3y                              API_KEY
//   db                    {"host": "h", "password": "p"}   DB_HOST, DB_PASSWORD
//
// The secret or JSON key that sets a variable is called its origin. If a variable has several
// origins, a later folder wins over an earlier one. Within a folder, the secret that has the
// variable's exact name wins: `DB_HOST` wins over `db#host`. If neither rule decides, as between
// `db-host` and `db#host`, the origins are rivals and the variable does not resolve.
import { assert } from "../../../base/assert.ts";
import { jsonFields, plainValue } from "../../../base/json-object.ts";
import type {
  EnvironmentSecretDetails,
  SecretListEntry,
} from "../../../generated/public-contract.ts";
import { folderOf, withAbsoluteReferences } from "../../../contract/references.ts";
import { autoMark, markIn, sensitivityOf } from "../../../contract/sensitive.ts";
import { isLeased } from "../../../contract/skip-leased.ts";
import { labelsOf } from "../../../contract/version-labels.ts";
import type { Definition } from "../../../contract/environment-definition.ts";
import { markFor, wrappedValue } from "../../../contract/value-marks.ts";

/** A value is a string if it is valid UTF-8, and bytes otherwise. */
export type Content = string | Uint8Array;

export interface FolderSecret {
  readonly name: string;
  /** This is the ID of the current version. It is absent if the secret has no value. */
  readonly versionId?: string | undefined;
  /** The value is absent until the caller has read the secret. */
  readonly value?: Content | undefined;
  /**
   * The mark is the value of the tag `holdfast:plain`. It declares that the secret, or some of its
   * JSON keys, are settings: values that are not sensitive, such as a port.
   */
  readonly mark: string | undefined;
  readonly kmsKeyId?: string | undefined;
  /** Only a replicated secret has a primary region. */
  readonly primaryRegion?: string | undefined;
  readonly isDeleted?: boolean;
  readonly isRotated?: boolean;
  readonly isLeased?: boolean;
  readonly details?: EnvironmentSecretDetails;
}

/** An environment is a list of folders: first the included folders, and last its own. */
export interface Folder {
  /** The prefix ends with a slash, as in `shop/dev/`. */
  readonly prefix: string;
  readonly secrets: readonly FolderSecret[];
  /** An environment counts as having a definition only if its last folder has one. */
  readonly definition?: Definition | undefined;
  /** Names the declared outside secrets if the folder's definition is ignored or hidden. */
  readonly uses?: readonly string[];
}

/**
 * Describes one origin of the variable `name`: a secret in the folder `prefix`, or one of its keys.
 */
export interface VariableOrigin {
  readonly name: string;
  readonly prefix: string;
  readonly secret: FolderSecret;
  /** This JSON key holds the variable. It is absent if the whole secret is the variable. */
  readonly key?: string;
  /**
   * This is true if the secret has exactly the variable's name, as `shop/dev/PORT` has for PORT.
   */
  readonly isOwn: boolean;
  /** References in this value are not resolved. The value is undefined if the secret is unread. */
  readonly value: Content | undefined;
}

/** Describes a variable by the origin that wins, and lists the origins that lose. */
export interface Variable extends VariableOrigin {
  /** These are the variable's other origins, from the highest precedence to the lowest. */
  readonly covered: readonly VariableOrigin[];
  /**
   * Lists the origins in `covered` that have the same precedence as the chosen origin, as `db-host`
   * and `db#host` do. The variable resolves only if this list is empty.
   */
  readonly rivals: readonly VariableOrigin[];
}

/**
 * Selects how variables are named. With `environment`, the key `host` of the secret `db` sets
 * DB_HOST. With `keys`, it sets `host`. The flags `--from` and `--from-prefix` use `keys`, and so
 * do project files of version 1.
 */
export type Naming = "environment" | "keys";

export const maxSecretsInFolder = 1_000;
/**
 * `variable` is Linux's limit for one variable. `all` is half of its usual limit for their total.
 */
export const maxEnvironmentBytes = { variable: 128 * 1024 - 1, all: 1024 * 1024 };

/** Returns the folder to which an environment's writes go. An empty list gives an empty folder. */
export function lastFolder(folders: readonly Folder[]): Folder {
  return folders.at(-1) ?? { prefix: "", secrets: [] };
}

/** Returns the variables of an environment, sorted by name. */
export function variablesOf(folders: readonly Folder[]): ReadonlyMap<string, Variable> {
  const variables = new Map<string, Variable>();
  const home = lastFolder(folders);
  for (const { prefix, secrets } of folders) {
    const origins = secrets.filter(hasVariables).flatMap((secret) => originsIn(prefix, secret));
    // The last origin wins, so a secret that has its variable's exact name must come last.
    origins.sort((one, other) => Number(one.isOwn) - Number(other.isOwn));
    for (const origin of origins) {
      const { name, secret, isOwn, key } = origin;
      const previous = variables.get(name);
      const covered = previous === undefined ? [] : [previous, ...previous.covered];
      const rivals = isOwn ? [] : covered.filter((each) => each.prefix === prefix);
      const value = home.definition ? origin.value : valueSeenFrom(home.prefix, origin);
      const variable = { name, prefix, secret, isOwn, value, covered, rivals };
      variables.set(name, key === undefined ? variable : { ...variable, key });
    }
  }
  return new Map([...variables].sort(([one], [other]) => (one < other ? -1 : 1)));
}

/**
 * Rewrites an inherited value so that its references keep their meaning in `home`, the
 * environment's own folder. In an environment without a definition, `./HOST` in `shared/URL` always
 * means `shared/HOST`, so this function replaces the reference with that full name.
 */
function valueSeenFrom(home: string, { secret, value }: VariableOrigin): Content | undefined {
  const folder = folderOf(secret.name);
  if (typeof value !== "string" || folder === home) return value;
  return withAbsoluteReferences(value, folder);
}

/**
 * Returns whether a secret sets any variables. A leased secret sets none, because reading it would
 * create a database user.
 */
export function hasVariables({ versionId, isDeleted, isLeased }: FolderSecret): boolean {
  return versionId !== undefined && isDeleted !== true && isLeased !== true;
}

/**
 * Returns whether a reference can lead to the secret. Unlike `hasVariables`, this includes a leased
 * secret.
 */
export function isLive(secret: FolderSecret): boolean {
  return hasVariables(secret) || (secret.isLeased === true && secret.isDeleted !== true);
}

/**
 * Returns whether a caller must read the secret to learn the names of its variables. `DB_HOST`
 * always sets DB_HOST, whereas the variables of `db` depend on the keys in its value.
 */
export function isNamedByValue(prefix: string, { name }: Pick<FolderSecret, "name">): boolean {
  return !hasCapital(name.slice(prefix.length));
}

/** Returns whether the names of the secret's variables are unknown because it has not been read. */
export function hasUnreadVariables(prefix: string, secret: FolderSecret): boolean {
  return hasVariables(secret) && secret.value === undefined && isNamedByValue(prefix, secret);
}

/**
 * Returns an origin for each variable that a secret of the folder `prefix` sets. The list is empty
 * if the names depend on a value that has not been read.
 */
export function originsIn(
  prefix: string,
  secret: FolderSecret,
  naming: Naming = "environment",
): VariableOrigin[] {
  const { name: secretName, value } = secret;
  const word = nameWithin(secretName, prefix, naming);
  if (naming === "environment") {
    const wrapped = typeof value === "string" ? wrappedValue(secretName, value) : undefined;
    if (wrapped !== undefined || hasCapital(word)) {
      const name = word.replace(/[^\w.-]/g, "_");
      return [{ prefix, secret, name, isOwn: name === word, value: wrapped ?? value }];
    }
  }
  if (value === undefined || word === "") return [];
  const fields = typeof value === "string" ? jsonFields(value) : undefined;
  if (fields === undefined) {
    const name = identifier(hasCapital(word) ? word : word.toUpperCase());
    return [{ prefix, secret, isOwn: false, name, value }];
  }
  return Array.from(fields, ([key, json]) => {
    const name = naming === "keys" ? identifier(key) : nameOfKey(word, key);
    return { prefix, secret, isOwn: false, name, key, value: plainValue(json) };
  });
}

/** Returns the part of a secret's name from which the names of its variables are made. */
function nameWithin(name: string, prefix: string, naming: Naming): string {
  const rest = name.slice(prefix.length);
  if (naming === "environment") return rest;
  // With the naming `keys`, the prefix need not end in a slash. Drop a separator that follows the
  // prefix, so that `shop-token` with the prefix `shop` gives `token`. If the prefix is empty, or
  // nothing of the name remains, use the part of the name after its last slash.
  const word = prefix === "" ? "" : rest.replace(/^[/._-]/, "");
  return word || name.slice(folderOf(name).length) || "_";
}

function nameOfKey(word: string, key: string): string {
  return hasCapital(key)
    ? key.replace(/[^\w.-]/gu, "_")
    : identifier(`${word}_${key}`.toUpperCase());
}

/** Turns a word into a name that a shell accepts: `2fa-key` becomes `_2fa_key`. */
export function identifier(word: string): string {
  return word.replace(/\W/gu, "_").replace(/^(?=\d|$)/, "_");
}

function hasCapital(word: string): boolean {
  return /[A-Z]/.test(word);
}

/** Formats an origin as a reference, such as `shop/dev/PORT` or `shop/dev/db#password`. */
export function formatOrigin({ secret, key }: VariableOrigin): string {
  return key === undefined ? secret.name : `${secret.name}#${key}`;
}

/**
 * Returns whether a variable is a setting, and so not sensitive. The mark `auto` makes a secret a
 * setting only while its value looks like one. If a secret with that mark has not been read, there
 * is no value to check, and this function assumes that it is a setting.
 */
export function isSetting({ secret, key, value }: VariableOrigin): boolean {
  if (secret.value === undefined && secret.mark === autoMark) return true;
  const text = typeof value === "string" ? value : undefined;
  const classify = sensitivityOf(markFor(secret));
  return classify(key, text) !== "sensitive";
}

/**
 * Parses a folder's name as a person types it. `shop/dev`, `shop/dev/` and `shop/dev/*` all give
 * `shop/dev/`. Returns undefined if the name is not valid.
 */
export function folderNamed(text: string): string | undefined {
  const [, name] = /^(\/?[\w+=.@-][\w/+=.@!-]{0,500}?)(?:\/\*?)?$/.exec(text) ?? [];
  return name === undefined ? undefined : `${name}/`;
}

/** Converts an entry of a ListSecrets response. */
export function folderSecret(entry: SecretListEntry): FolderSecret {
  assert(entry.name !== undefined, "a listed secret has a name");
  return {
    name: entry.name,
    versionId: labelsOf(entry.secretVersionsToStages).get("AWSCURRENT"),
    mark: markIn(entry.tags),
    kmsKeyId: entry.kmsKeyId,
    primaryRegion: entry.primaryRegion,
    isDeleted: entry.deletedDate !== undefined,
    isRotated: entry.rotationEnabled === true,
    isLeased: isLeased(entry),
  };
}
