// Asks other regions which secrets they are the primary of. A region that was down or cut off
// learns of a failover this way before the documents reach it.
import { setTimeout as pause } from "node:timers/promises";
import { digestOf } from "../../core/crypto/digest.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { compareMarks, isHolder, isReplica } from "../../core/secrets/placement.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { counterOf, type Fields } from "../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../core/storage/codecs/message-fields.ts";
import { markFrom, markTo } from "../../core/storage/codecs/placement-row.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { isLinkError, type RegionWire } from "./region-wire.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

export interface PrimaryState {
  readonly changedAt: number;
  /** The version that has the label AWSCURRENT. */
  readonly versionId: string | undefined;
  readonly isDeleted: boolean;
  readonly isPurged: boolean;
}

const maxNames = 1_000;
const timeoutMs = 3_000;

export function primaryStateOf(secret: SecretRecord): PrimaryState {
  const { changedAt, labels, deletion } = secret;
  const versionId = labels.get(currentLabel);
  return { changedAt, versionId, isDeleted: deletion !== undefined, isPurged: isEmptied(secret) };
}

/** The response to an offer's `primaryOf`. */
export function listPrimaries(
  view: StateView,
  from: string,
  { primaryOf }: Fields<"RegionOffer">,
): Fields<"PrimaryState">[] {
  return (primaryOf ?? []).slice(0, maxNames).flatMap((name) => {
    const secret = view.secret(name);
    if (secret?.placement === undefined || isReplica(secret) || !isHolder(secret, from)) return [];
    const { changedAt: changedAtMs, ...state } = primaryStateOf(secret);
    const familyDigest = digestOf(secret.placement.family);
    return [{ name, familyDigest, mark: markTo(secret.placement), changedAtMs, ...state }];
  });
}

export class RemotePrimaries {
  readonly #wire: RegionWire;
  /** Regions with a call in flight. `find` skips them, so that an outage delays few events. */
  readonly #awaited = new Set<string>();

  constructor(wire: RegionWire) {
    this.#wire = wire;
  }

  /** Returns, by name, the state of each secret that another region claims within the timeout. */
  async find(
    view: StateView,
    names: readonly string[],
  ): Promise<ReadonlyMap<string, PrimaryState>> {
    const held = new Map<string, Set<string>>();
    for (const name of names) {
      for (const region of holdersOf(view.secret(name))) {
        if (!this.#awaited.has(region)) held.set(region, (held.get(region) ?? new Set()).add(name));
      }
    }
    const states = new Map<string, PrimaryState>();
    if (held.size === 0) return states;
    const calls = [...held].map(async ([region, secrets]) => {
      for (const [name, state] of (await this.#call(view, region, [...secrets])) ?? []) {
        states.set(name, state);
      }
    });
    await Promise.race([Promise.all(calls), pause(timeoutMs, undefined, { ref: false })]);
    return states;
  }

  /** Undefined if the region does not respond. */
  async isPrimaryIn(view: StateView, region: string, name: string): Promise<boolean | undefined> {
    const late = pause(timeoutMs, undefined, { ref: false });
    const claims = await Promise.race([this.#call(view, region, [name]), late]);
    return claims && claims.length > 0;
  }

  async #call(view: StateView, region: string, primaryOf: string[]) {
    const known = readRecord(view, recordTables.region, region);
    if (known === undefined) return [];
    this.#awaited.add(region);
    try {
      // Claim a backlog, as `probe` does, so that the peer keeps its last announcement.
      const { primaries } = await this.#wire.ask(known, "offer", { owed: 1, primaryOf });
      return (primaries ?? [])
        .filter((field) => isLater(view, field))
        .map((field) => [textOr(field.name), stateFrom(field)] as const);
    } catch (error) {
      if (!isLinkError(error)) throw error;
      return undefined;
    } finally {
      this.#awaited.delete(region);
    }
  }
}

function holdersOf(secret: SecretRecord | undefined): readonly string[] {
  return (secret?.placement?.copies ?? []).map(({ region }) => region);
}

/** Filters out stale claims: a region that has just recovered still believes it is the primary. */
function isLater(view: StateView, { name, familyDigest, mark }: Fields<"PrimaryState">): boolean {
  const placement = view.secret(textOr(name))?.placement;
  if (placement === undefined || digestOf(placement.family) !== familyDigest) return false;
  return compareMarks(markFrom(mark), placement) >= 0;
}

function stateFrom(field: Fields<"PrimaryState">): PrimaryState {
  return {
    changedAt: counterOf(field.changedAtMs, "the time of a change"),
    versionId: textOr(field.versionId) || undefined,
    isDeleted: field.isDeleted === true,
    isPurged: field.isPurged === true,
  };
}
