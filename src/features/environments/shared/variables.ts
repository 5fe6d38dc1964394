// The variables that the secrets of a folder stand for. docs/reference/formats.md has the rule.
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

/** Text, unless it is not UTF-8. */
export type Content = string | Uint8Array;

export interface FolderSecret {
  readonly name: string;
  /** Its current version. Absent if it has no value. */
  readonly versionId?: string | undefined;
  /** Absent until it has been read. */
  readonly value?: Content | undefined;
  /** The value of its tag `holdfast:plain`. */
  readonly mark?: string | undefined;
  readonly kmsKeyId?: string | undefined;
  /** Absent unless it is replicated. */
  readonly primaryRegion?: string | undefined;
  readonly isDeleted?: boolean;
  readonly isRotated?: boolean;
  readonly isLeased?: boolean;
  readonly details?: EnvironmentSecretDetails;
}

export interface Folder {
  /** With its final slash. */
  readonly prefix: string;
  readonly secrets: readonly FolderSecret[];
  /** A list of folders is an environment with a definition if its last folder has one. */
  readonly definition?: Definition | undefined;
}

/** Where a variable comes from. */
export interface Source {
  readonly name: string;
  readonly prefix: string;
  readonly secret: FolderSecret;
  /** The key of a JSON object that holds it. Absent if the secret holds only this variable. */
  readonly key?: string;
  /** The secret is named after the variable. Otherwise the variable's name is derived. */
  readonly isOwn: boolean;
  /** With its references unresolved. Absent if the secret has not been read. */
  readonly value: Content | undefined;
}

export interface Variable extends Source {
  /** Its other sources, which this one wins over. */
  readonly covered: readonly Source[];
  /** Those of them with an equal claim. While there is one, the variable has no value. */
  readonly rivals: readonly Source[];
}

/** `keys` is the rule of `--from`, `--from-prefix` and project files of version 1. */
export type Naming = "environment" | "keys";

export const maxSecretsInFolder = 1_000;
/** Linux's limit for one variable, and half of its usual limit for all. */
export const maxEnvironmentBytes = { variable: 128 * 1024 - 1, all: 1024 * 1024 };

/** A later folder wins, and within a folder the secret that is named after the variable. */
export function variablesOf(folders: readonly Folder[]): ReadonlyMap<string, Variable> {
  const variables = new Map<string, Variable>();
  const home = folders.at(-1);
  for (const { prefix, secrets } of folders) {
    const sources = secrets.filter(hasVariables).flatMap((secret) => sourcesIn(prefix, secret));
    for (const source of sources.sort((one, other) => Number(one.isOwn) - Number(other.isOwn))) {
      const before = variables.get(source.name);
      const covered = before === undefined ? [] : [before, ...before.covered];
      const rivals = source.isOwn ? [] : covered.filter((each) => each.prefix === prefix);
      const value = home?.definition ? source.value : relativeTo(home?.prefix, source);
      // On Node.js 20, adding properties to a spread costs several microseconds.
      const { name, secret, isOwn, key } = source;
      const variable = { name, prefix, secret, isOwn, value, covered, rivals };
      variables.set(name, key === undefined ? variable : Object.assign(variable, { key }));
    }
  }
  return new Map([...variables].sort(([one], [other]) => (one < other ? -1 : 1)));
}

/** Without a definition, `./` in the value of a variable means the last folder. */
function relativeTo(home: string | undefined, { secret, value }: Source): Content | undefined {
  const folder = folderOf(secret.name);
  return typeof value !== "string" || folder === home
    ? value
    : withAbsoluteReferences(value, folder);
}

/** A leased secret has none, because reading it would create a database user. */
export function hasVariables({ versionId, isDeleted, isLeased }: FolderSecret): boolean {
  return versionId !== undefined && isDeleted !== true && isLeased !== true;
}

/** Whether a reference to it can be resolved. */
export function isLive(secret: FolderSecret): boolean {
  return hasVariables(secret) || (secret.isLeased === true && secret.isDeleted !== true);
}

/** Whether only its value can say which variables the secret stands for. */
export function isNamedByValue(prefix: string, { name }: Pick<FolderSecret, "name">): boolean {
  return !hasCapital(name.slice(prefix.length));
}

/** It may hold variables that are not known yet. */
export function isClosed(prefix: string, secret: FolderSecret): boolean {
  return hasVariables(secret) && secret.value === undefined && isNamedByValue(prefix, secret);
}

/** None if `isNamedByValue` holds and the secret has not been read. */
export function sourcesIn(
  prefix: string,
  secret: FolderSecret,
  naming: Naming = "environment",
): Source[] {
  const { name: secretName, value } = secret;
  const word = wordFor(secretName, prefix, naming);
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
    return [
      {
        prefix,
        secret,
        isOwn: false,
        name: identifier(hasCapital(word) ? word : word.toUpperCase()),
        value,
      },
    ];
  }
  return Array.from(fields, ([key, json]) => {
    const name = naming === "keys" ? identifier(key) : nameOfKey(word, key);
    return { prefix, secret, isOwn: false, name, key, value: plainValue(json) };
  });
}

function wordFor(name: string, prefix: string, naming: Naming): string {
  const rest = name.slice(prefix.length);
  if (naming === "environment") return rest;
  const word = prefix === "" ? "" : rest.replace(/^[/._-]/, "");
  return word || name.slice(folderOf(name).length) || "_";
}

function nameOfKey(word: string, key: string): string {
  return hasCapital(key)
    ? key.replace(/[^\w.-]/gu, "_")
    : identifier(`${word}_${key}`.toUpperCase());
}

export function identifier(word: string): string {
  return word.replace(/\W/gu, "_").replace(/^(?=\d|$)/, "_");
}

function hasCapital(word: string): boolean {
  return /[A-Z]/.test(word);
}

/** As `shop/dev/db#password`. */
export function originOf({ secret, key }: Source): string {
  return key === undefined ? secret.name : `${secret.name}#${key}`;
}

/** Until it is read, a value with the automatic mark is taken for one. */
export function isSetting({ secret, key, value }: Source): boolean {
  if (secret.value === undefined && secret.mark === autoMark) return true;
  const text = typeof value === "string" ? value : undefined;
  return sensitivityOf(markFor(secret))(key, text) !== "sensitive";
}

/** `shop/dev`, `shop/dev/` and `shop/dev/*` are one folder. Undefined if the text names none. */
export function folderNamed(text: string): string | undefined {
  const [, name] = /^(\/?[\w+=.@-][\w/+=.@!-]{0,500}?)(?:\/\*?)?$/.exec(text) ?? [];
  return name === undefined ? undefined : `${name}/`;
}

export function folderSecret(entry: SecretListEntry): FolderSecret {
  return {
    name: entry.name ?? "",
    versionId: labelsOf(entry.secretVersionsToStages).get("AWSCURRENT"),
    mark: markIn(entry.tags),
    kmsKeyId: entry.kmsKeyId,
    primaryRegion: entry.primaryRegion,
    isDeleted: entry.deletedDate !== undefined,
    isRotated: entry.rotationEnabled === true,
    isLeased: isLeased(entry),
  };
}
