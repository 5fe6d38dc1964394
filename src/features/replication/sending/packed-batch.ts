// Fills one replication batch from the offered secrets, keeping each `BatchGroup` together.
import type { HistoryReader } from "../../../core/machine/history-records.ts";
import type { IndexPlace } from "../../../core/machine/state-view.ts";
import { requireKeyring } from "../../../core/services/deps.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { WorkSlices } from "../../../core/services/work-slices.ts";
import type { Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { activeRegion, isTakeoverOpen } from "../../../core/services/regions/new-secrets.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { isUnreceived, listFoldersAndSources, LostDefinitions } from "../lost-definitions.ts";
import { packHistory } from "../shared-history.ts";
import type { BatchGroup } from "./batch-groups.ts";
import { packedItem, type PackedItem, type PendingSecret } from "./packed-item.ts";
import type { PendingBatch } from "../torn-batches.ts";

/** Soft limits: a batch that has reached either accepts no further group. */
const full = { bytes: 1_048_576, secrets: 256 };
/** Hard limit, which splits even a group: the receiver's Raft entry is limited to 3 MiB. */
const maxBytes = 2_800_000;
/** Allowance for encryption and command framing at the receiver, per secret and per value. */
const overheadBytes = 256;

export interface OfferedSecret extends Pick<PendingSecret, "secret" | "policy"> {
  readonly place: IndexPlace;
  /** The secrets of one group are adjacent. */
  readonly group: BatchGroup;
  readonly history: HistoryReader;
  readonly offered: Fields<"OfferedSecret">;
}

export interface OfferedSecrets {
  readonly secrets: readonly OfferedSecret[];
  readonly wanted: readonly Fields<"WantedValues">[];
}

export interface PackedBatch extends Disposable {
  readonly items: readonly PackedItem[];
  /** The atomic batches of the items' groups. */
  readonly batches: readonly PendingBatch[];
  /** How many of the offered secrets have been processed. */
  readonly through: number;
  /** Whether a secret was skipped because it changed after the offer and must be offered again. */
  readonly hasOutdated: boolean;
}

type Call = Pick<OperationCall, "deps" | "caller">;

/** Tracks the size of a batch while it is packed. */
class Fill {
  #count = 0;
  #bytes = 0;
  #group: BatchGroup | undefined;
  #groupStart = 0;

  /** The bytes left under the soft limit, which only unlabelled values have to fit into. */
  get room(): number {
    return full.bytes - this.#bytes;
  }

  /** Whether the next secret may be packed. The rest of a group that has begun always may. */
  admits(group: BatchGroup): boolean {
    if (group === this.#group) return true;
    [this.#group, this.#groupStart] = [group, this.#count];
    return this.room >= 0 && this.#count < full.secrets;
  }

  /**
   * Counts an item and returns how many secrets stay in the batch. A group that exceeds the hard
   * limit moves to the next batch, unless it is this batch's first group, which is split instead.
   */
  add(item: PackedItem | undefined): number {
    this.#count += 1;
    this.#bytes += item?.bytes ?? 0;
    if (this.#bytes <= maxBytes || this.#count === 1) return this.#count;
    return this.#groupStart > 0 ? this.#groupStart : this.#count - 1;
  }
}

/**
 * Skips the first `after` secrets and packs as many of the rest as fit. Yields periodically,
 * because decrypting them can take longer than an election timeout. Throws `node_locked`.
 */
export async function packBatch(
  call: Call,
  to: string,
  { secrets, wanted, after }: OfferedSecrets & { readonly after: number },
): Promise<PackedBatch> {
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  /** One for each secret from `after` on; undefined for an outdated one. */
  const packed: (PackedItem | undefined)[] = [];
  const wipeFrom = (first: number): void => {
    for (const item of packed.splice(first)) item?.[Symbol.dispose]();
  };
  const fill = new Fill();
  const lost = new LostDefinitions(call.deps.group.view);
  try {
    for (const [at, secret] of secrets.slice(after).entries()) {
      if (!fill.admits(secret.group)) break;
      if (slices.isOver()) await slices.rest();
      const lostEnvironmentParts = await listLostParts(call, lost, secret.secret, to);
      const pending = { ...secret, ...wanted[after + at], lostEnvironmentParts };
      const item = await packOne(call, to, pending, fill.room);
      packed.push(item);
      const kept = fill.add(item);
      if (kept === packed.length) continue;
      wipeFrom(kept);
      break;
    }
  } catch (error) {
    wipeFrom(0);
    throw error;
  }
  const through = after + packed.length;
  const groups = new Set(secrets.slice(after, through).map(({ group }) => group));
  return {
    items: packed.filter((item) => item !== undefined),
    batches: [...groups].flatMap(({ batches }) => batches),
    through,
    hasOutdated: packed.includes(undefined),
    [Symbol.dispose]: () => {
      wipeFrom(0);
    },
  };
}

/** An active region has lost nothing, so its usual batches cost no search for definitions. */
async function listLostParts(
  { deps: { group, identity } }: Call,
  lost: LostDefinitions,
  { name, placement }: SecretRecord,
  to: string,
): Promise<string[]> {
  const isNew = placement?.copies.some((copy) => copy.region === to && isUnreceived(copy));
  if (!isNew || (activeRegion(group.view) ?? identity.region) === identity.region) return [];
  return listFoldersAndSources(await lost.findReachedBy(name));
}

async function packOne(
  { deps: services }: Call,
  to: string,
  {
    secret,
    policy,
    history: read,
    versionIds,
    historyAfter,
    lostEnvironmentParts,
  }: OfferedSecret & Fields<"WantedValues"> & { readonly lostEnvironmentParts: string[] },
  room: number,
): Promise<PackedItem | undefined> {
  const { view } = services.group;
  const history = await packHistory(view, { secret, read }, historyAfter);
  const isTakenOver = isTakeoverOpen(view, to);
  const packing = { services, keyring: requireKeyring(services.keys), to, isTakenOver };
  const pending = {
    secret,
    policy,
    wanted: versionIds ?? [],
    history: history.update,
    lostEnvironmentParts,
  };
  const item = packedItem(packing, pending, room);
  const parts = 1 + (item?.item?.document?.values?.length ?? 0);
  return item && { ...item, bytes: item.bytes + history.bytes + parts * overheadBytes };
}
