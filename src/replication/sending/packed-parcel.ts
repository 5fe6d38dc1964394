// Many secrets for one parcel, with the values that the other region lacks.
import type { IndexPlace } from "../../machine/state-view.ts";
import type { OperationCall } from "../../services/operation-call.ts";
import { requireKeyring } from "../../services/parts.ts";
import { WorkSlices } from "../../services/search/work-slices.ts";
import type { Fields } from "../../storage/codecs/internal-codec.ts";
import { packedItem, type OwedSecret, type PackedItem } from "./packed-item.ts";

/** What a parcel may weigh before the next secret waits for the next one. */
const parcelBytesMost = 1_048_576;
const parcelSecretsMost = 256;

export interface OfferedSecret extends Pick<OwedSecret, "secret" | "policy"> {
  readonly place: IndexPlace;
  readonly offered: Fields<"OfferedSecret">;
}

export interface OfferedSecrets {
  readonly secrets: readonly OfferedSecret[];
  readonly wanted: readonly Fields<"WantedValues">[];
}

export interface PackedParcel extends Disposable {
  readonly items: readonly PackedItem[];
  /** How many of those that were offered have had their turn. */
  readonly through: number;
  /** Whether some have changed too much since they were offered. */
  readonly hasOutdated: boolean;
}

/**
 * Those behind the first `after`, as many as fit. To open their values takes longer than a follower
 * waits for its leader. Throws `node_locked`.
 */
export async function packedParcel(
  { parts: services, caller }: Pick<OperationCall, "parts" | "caller">,
  to: string,
  { secrets, wanted, after }: OfferedSecrets & { readonly after: number },
): Promise<PackedParcel> {
  const slices = new WorkSlices(services.clock, caller.deadlineMs);
  const items: PackedItem[] = [];
  const wipe = (): void => {
    for (const item of items) item[Symbol.dispose]();
  };
  let through = after;
  let hasOutdated = false;
  let bytes = 0;
  try {
    for (const { secret, policy } of secrets.slice(after, after + parcelSecretsMost)) {
      if (bytes > parcelBytesMost) break;
      if (slices.isOver()) await slices.rest();
      const packing = { services, keyring: requireKeyring(services.keys), to };
      const owedSecret = { secret, policy, wanted: wanted[through]?.versionIds ?? [] };
      through += 1;
      const packed = packedItem(packing, owedSecret, parcelBytesMost - bytes);
      if (packed === undefined) {
        hasOutdated = true;
        continue;
      }
      items.push(packed);
      bytes += packed.bytes;
    }
  } catch (error) {
    wipe();
    throw error;
  }
  return { items, through, hasOutdated, [Symbol.dispose]: wipe };
}
