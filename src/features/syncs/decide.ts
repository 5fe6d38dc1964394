// Decides what a sync writes. These functions are pure. DESIGN.md explains the rules.
import type { Copy, Observation } from "./destinations/destination.ts";
import {
  isLater,
  isSameWriter,
  pending,
  type Ledger,
  type Writer,
  type Written,
} from "./destinations/ledger.ts";
import type { Exposure } from "./exposures.ts";

export interface Consent {
  /** Whether a person has accepted a plan for exactly this ledger. */
  readonly isForLedger: boolean;
  readonly adopts: boolean;
  /** By name: the stamp that it had in the plan, which may replace or delete it. */
  readonly adopted: ReadonlyMap<string, string>;
  /** The writer for which the plan was made. */
  readonly writer: Writer;
  readonly at: number;
}

export interface Situation {
  readonly copies: readonly Copy[];
  /** The time of the last change of the environment, or of the sync's selection. */
  readonly date: number;
  /** When the environment's definition was last brought back from a deletion, or 0. */
  readonly revivedAt: number;
  readonly unacceptedExposures: readonly Exposure[];
  /** Whether a variable that is left out has disappeared, as it does in a rename. */
  readonly hasVanished: boolean;
  readonly writer: Writer;
  readonly consent: Consent;
  readonly observation: Observation;
  /** The last ledger that this region has written, or was about to write. */
  readonly remembered: Ledger | undefined;
  /** The destination holds all variables in one value, which can be read back. */
  readonly isOneValue: boolean;
  /** Only the write of a copy can change the date in the destination's ledger. */
  readonly isLedgerInCopies: boolean;
}

export type Stop =
  | { readonly reason: "other sync" | "no variables" | "ahead" | "other environment" }
  | { readonly reason: "later epoch"; readonly region: string }
  | { readonly reason: "foreign" | "in doubt" | "renamed"; readonly names: readonly string[] }
  | { readonly reason: "other keys"; readonly count: number }
  | { readonly reason: "obstacle"; readonly name: string; readonly obstacle: string }
  | { readonly reason: "exposure"; readonly exposure: Exposure };

export interface Comparison {
  /** The names in the ledger, unless that is another writer's. */
  readonly owned: ReadonlyMap<string, Written>;
  readonly created: readonly Copy[];
  readonly changed: readonly Copy[];
  /** These exist, and the sync has not written them. */
  readonly foreign: readonly Copy[];
  /** Someone else has changed or deleted these, which are among `created` or `changed`. */
  readonly edited: readonly Copy[];
  readonly deleted: readonly string[];
  readonly leftAlone: readonly string[];
  /** The sync would have deleted these, but someone has edited them. They are in `leftAlone`. */
  readonly kept: readonly string[];
  /** The former writer or a person has created these. Only an adoption deletes them. */
  readonly unclaimed: readonly string[];
  /** Whether this region wrote this ledger, and so lacks none of its changes. */
  readonly isKnown: boolean;
  /** Whether a write could undo a change that this region lacks. */
  readonly isAhead: boolean;
}

export interface Decision {
  /** The region must remember this ledger, and the destination have it, before any other write. */
  readonly ledger?: Ledger | undefined;
  /** The ledger names a new writer, which must now wait until its predecessor has stopped. */
  readonly isTakeover?: true;
  readonly stop?: Stop | undefined;
  readonly writes: readonly Copy[];
  readonly deletions: readonly string[];
  readonly repaired: readonly string[];
  readonly kept: readonly string[];
}

const nothing = { writes: [], deletions: [], repaired: [], kept: [] };

function findOwnLedger({ observation: { ledger }, writer }: Situation): Ledger | undefined {
  return ledger?.sync === writer.sync && !isLater(ledger, writer) ? ledger : undefined;
}

function isAdopted({ consent, observation }: Situation, name: string): boolean {
  return (
    consent.adopted.has(name) && consent.adopted.get(name) === observation.entries.get(name)?.stamp
  );
}

export function compare(situation: Situation): Comparison {
  const { copies, observation, remembered } = situation;
  const { entries } = observation;
  const ledger = findOwnLedger(situation);
  const wanted = new Set(copies.map(({ name }) => name));
  const others = [...entries.keys()].filter((name) => !wanted.has(name));
  const owned = new Map(ledger?.names);
  const unclaimed = others.filter(
    (name) => ledger?.names.has(name) === false && entries.get(name)?.isInDoubt,
  );
  for (const name of unclaimed) {
    if (isAdopted(situation, name)) owned.set(name, { digest: "0", stamp: pending });
  }
  const isEdited = (name: string): boolean => {
    const stamp = owned.get(name)?.stamp ?? pending;
    return stamp !== pending && stamp !== entries.get(name)?.stamp;
  };
  const hasOtherDigest = ({ name, digest }: Copy): boolean => owned.get(name)?.digest !== digest;
  const isStale = (copy: Copy): boolean =>
    hasOtherDigest(copy) ||
    owned.get(copy.name)?.stamp !== entries.get(copy.name)?.stamp ||
    entries.get(copy.name)?.isOutdated?.(copy) === true;
  const present = copies.filter(({ name }) => entries.has(name));
  const kept = others.filter((name) => isEdited(name) && !isAdopted(situation, name));
  const deleted = others.filter((name) => owned.has(name) && !kept.includes(name));
  const edited = copies.filter(({ name }) => isEdited(name));
  const isKnown =
    ledger === undefined ||
    (isSameWriter(ledger, remembered) && !ledger.isNew && ledger.date <= Number(remembered?.date));
  // A variable whose versions are older than the ledger can differ only if a change was lost here.
  // One that is older and missing there may have been left out by a selection that was lost.
  // An edit may be the former writer's last write, whose entry in the ledger was overwritten.
  const isLost = (copy: Copy): boolean =>
    hasOtherDigest(copy) &&
    (owned.has(copy.name) ? copy.date : copy.createdAt) < Number(ledger?.date);
  return {
    owned,
    created: copies.filter(({ name }) => !entries.has(name)),
    changed: present.filter((copy) => owned.has(copy.name) && isStale(copy)),
    foreign: present.filter(({ name }) => !owned.has(name)),
    edited,
    deleted,
    leftAlone: others.filter((name) => !deleted.includes(name)),
    kept,
    unclaimed,
    isKnown,
    isAhead: !isKnown && (copies.some(isLost) || [...deleted, ...edited, ...unclaimed].length > 0),
  };
}

/** This is the one check of whether a sync may write. Every round of every pass makes it. */
export function findStop(situation: Situation, comparison: Comparison): Stop | undefined {
  const { copies, consent, observation, revivedAt } = situation;
  const [exposure] = situation.unacceptedExposures;
  if (copies.length === 0) return { reason: "no variables" };
  const foreign = findForeignOwner(situation, comparison);
  if (foreign !== undefined) return foreign;
  if (revivedAt > Math.max(consent.at, observation.ledger?.date ?? 0)) {
    return { reason: "other environment" };
  }
  if (comparison.isAhead && !consent.isForLedger) return { reason: "ahead" };
  if (exposure) return { reason: "exposure", exposure };
  const names = listRenamed(situation, comparison);
  return names.length > 0 ? { reason: "renamed", names } : findForbiddenName(situation, comparison);
}

/** Returns the new secrets that may be a left-out variable under another name. */
export function listRenamed(
  { hasVanished, consent }: Situation,
  { created }: Comparison,
): string[] {
  const unseen = created.filter(({ isSetting, date }) => !isSetting && date > consent.at);
  return hasVanished ? unseen.map(({ name }) => name) : [];
}

function findForeignOwner(situation: Situation, { leftAlone }: Comparison): Stop | undefined {
  const { consent, observation, writer, isOneValue } = situation;
  const { text, ledger } = observation;
  const isOthers = text !== undefined && findOwnLedger(situation) === undefined;
  // If another sync has the secret, and nobody adopts it, that is the better reason to give.
  if (isOneValue && leftAlone.length > 0 && (!isOthers || consent.adopts)) {
    return { reason: "other keys", count: leftAlone.length };
  }
  if (!isOthers || (consent.isForLedger && consent.adopts)) return undefined;
  return ledger?.sync === writer.sync
    ? { reason: "later epoch", region: ledger.region }
    : { reason: "other sync" };
}

function findForbiddenName(
  situation: Situation,
  { owned, foreign, changed, deleted }: Comparison,
): Stop | undefined {
  for (const name of [...[...foreign, ...changed].map((each) => each.name), ...deleted]) {
    const { obstacle } = situation.observation.entries.get(name) ?? {};
    if (obstacle !== undefined) return { reason: "obstacle", name, obstacle };
  }
  const names = foreign.map(({ name }) => name).filter((name) => !isAdopted(situation, name));
  if (names.length > 0) return { reason: "foreign", names };
  const inDoubt = deleted.filter(
    (name) => owned.get(name)?.stamp === pending && !isAdopted(situation, name),
  );
  return inDoubt.length > 0 ? { reason: "in doubt", names: inDoubt } : undefined;
}

export function decide(situation: Situation): Decision {
  const { writer, consent, observation, isOneValue } = situation;
  const own = findOwnLedger(situation);
  const comparison = compare(situation);
  const stop = findStop(situation, comparison);
  if (stop !== undefined && own === undefined) return { ...nothing, stop };

  const toLedger = (fields: Omit<Ledger, keyof Writer>): Ledger => ({
    ...writer,
    ...fields,
    ...(isOneValue && { names: new Map() }),
  });
  // A new writer records itself even if it must stop, because that stops its predecessor too.
  // Without a ledger, the predecessor is the region in which the plan was accepted.
  if (!isSameWriter(writer, observation.text === undefined ? consent.writer : own)) {
    const fields = { date: own?.date ?? 0, isNew: !consent.isForLedger, names: comparison.owned };
    return { ...nothing, ledger: toLedger(fields), isTakeover: true };
  }
  // The ledger may have gained the stamps of this pass's last writes.
  const settled = own && comparison.isKnown ? toLedger(own) : undefined;
  if (stop) return { ...nothing, stop, ledger: settled };

  const { owned, deleted, edited, kept } = comparison;
  const writes = listWrites(situation, comparison);
  // A name leaves the ledger only once its copy is gone, or is kept because a person edited it.
  const names = new Map(
    [...owned].filter(([name]) => observation.entries.has(name) && !kept.includes(name)),
  );
  for (const { name, digest } of writes) names.set(name, { digest, stamp: pending });
  // The date rises with each write, even if only the selection has changed.
  const lastDate = own?.date ?? 0;
  const isCurrent = own !== undefined && writes.length + deleted.length === 0;
  const date = isCurrent ? lastDate : Math.max(situation.date, lastDate + 1);
  const ledger = toLedger({ date, isNew: false, names });
  return { ledger, writes, deletions: deleted, repaired: edited.map(({ name }) => name), kept };
}

function listWrites(
  { copies, isLedgerInCopies }: Situation,
  { changed, foreign, created, deleted }: Comparison,
): readonly Copy[] {
  const writes = [...changed, ...foreign, ...created];
  // At Vercel only a write records the date, so a deletion also rewrites one copy.
  const needsCarrier = isLedgerInCopies && writes.length === 0 && deleted.length > 0;
  return needsCarrier ? copies.slice(0, 1) : writes;
}
