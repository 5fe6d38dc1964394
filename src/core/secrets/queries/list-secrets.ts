// The filters of a search (AWS: ListSecrets and BatchGetSecretValue, `Filters`).
import { isDefinition } from "../commands/accept-definition.ts";
import { owningServiceOf } from "../owning-service.ts";
import { homeRegionOf } from "../placement.ts";
import type { SecretRecord } from "../secret.ts";

type FilterKey =
  | "description"
  | "name"
  | "tag-key"
  | "tag-value"
  | "primary-region"
  | "owning-service"
  | "all";

export interface SecretFilter {
  readonly key: FilterKey;
  /** One of them must match. A leading `!` negates a value. */
  readonly values: readonly string[];
}

export interface SecretSearch {
  /** All of them have to match. */
  readonly filters: readonly SecretFilter[];
  readonly includePlannedDeletion: boolean;
  /** Otherwise the definitions of environments are left out. */
  readonly includeDefinitions?: true | undefined;
  /** A further condition, checked last. */
  readonly only?: (secret: SecretRecord) => boolean;
}

/** Compiles a search to a predicate. Splits the search, and each secret, into words only once. */
export function secretFinder(search: SecretSearch): (secret: SecretRecord) => boolean {
  const filters = search.filters.map(({ key, values }) => {
    const wanted = values.map(wantedBy);
    return (words: SecretWords) =>
      wanted.some((one) => matchers[key](words, one) !== one.isUnwanted);
  });
  return (secret) => {
    if (secret.deletion !== undefined && !search.includePlannedDeletion) return false;
    if (isDefinition(secret) && !search.includeDefinitions) return false;
    const words = new SecretWords(secret);
    return filters.every((matches) => matches(words)) && (search.only?.(secret) ?? true);
  };
}

/** A predicate on the name alone, which avoids reading records that cannot match. */
export function nameFinder({ filters }: SecretSearch): (name: string) => boolean {
  const ofNames = filters
    .filter(({ key }) => key === "name")
    .map(({ values }) => values.map(wantedBy));
  return (name) =>
    ofNames.every((wanted) => wanted.some((one) => name.startsWith(one.text) !== one.isUnwanted));
}

/** One parsed value of a filter. */
export interface Wanted {
  readonly text: string;
  readonly words: readonly string[];
  readonly isUnwanted: boolean;
}

export function wantedBy(value: string): Wanted {
  const isUnwanted = value.startsWith("!");
  const text = isUnwanted ? value.slice(1) : value;
  return { text, words: wordsOf(text), isUnwanted };
}

/** A secret, with its words computed on first use. */
class SecretWords {
  readonly secret: SecretRecord;
  #ofDescription: readonly string[] | undefined;
  #ofAll: readonly string[] | undefined;

  constructor(secret: SecretRecord) {
    this.secret = secret;
  }

  get ofDescription(): readonly string[] {
    return (this.#ofDescription ??= wordsOf(this.secret.description ?? ""));
  }

  /** Of the name, the description and the tags. */
  get ofAll(): readonly string[] {
    return (this.#ofAll ??= [
      ...wordsOf(this.secret.name),
      ...this.ofDescription,
      ...(this.secret.tags ?? []).flatMap(({ key, value }) => [...wordsOf(key), ...wordsOf(value)]),
    ]);
  }
}

type Matcher = (words: SecretWords, wanted: Wanted) => boolean;

const matchers: Readonly<Record<FilterKey, Matcher>> = {
  name: ({ secret }, { text }) => secret.name.startsWith(text),
  description: ({ ofDescription }, { words }) => hasWords(ofDescription, words),
  "tag-key": ({ secret }, { text }) => (secret.tags ?? []).some(({ key }) => key.startsWith(text)),
  "tag-value": ({ secret }, { text }) =>
    (secret.tags ?? []).some(({ value }) => value.startsWith(text)),
  "primary-region": ({ secret }, { text }) => homeRegionOf(secret).startsWith(text),
  "owning-service": ({ secret }, { text }) =>
    owningServiceOf(secret)?.startsWith(text.toLowerCase()) === true,
  all: ({ ofAll }, { words }) => hasWords(ofAll, words),
};

/**
 * Whether every wanted word is a prefix of some word, in any case and order. A value without words,
 * such as `+`, matches nothing (recorded from AWS).
 */
function hasWords(present: readonly string[], wanted: readonly string[]): boolean {
  return wanted.length > 0 && wanted.every((word) => present.some((one) => one.startsWith(word)));
}

export function wordsOf(text: string): readonly string[] {
  return searchWords(text).map((word) => word.toLowerCase());
}

/**
 * Matches a run of uppercase letters, of lowercase letters after an optional capital, of digits, or
 * of caseless letters. A capital that precedes a lowercase letter starts the next word.
 */
const word = /\p{Lu}+(?!\p{Ll})|\p{Lu}?\p{Ll}+|\p{Nd}+|[\p{Lt}\p{Lm}\p{Lo}\p{M}]+/gu;

/**
 * Splits at punctuation, at white space, between letters and digits, and at a change of case:
 * `prod/AppBeta2` is `prod`, `App`, `Beta`, `2`. Recorded from AWS: `COMPANYthings` is `COMPAN`,
 * `Ythings`. The words keep their case.
 */
export function searchWords(text: string): readonly string[] {
  return text.match(word) ?? [];
}
