// A replica's region reports changes that a failover or a restore has lost.
import { isReplica, isHolder } from "../../../core/secrets/placement.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { outcomes } from "../region-wire.ts";
import { isAbout, repeatOf } from "../restrictions/repeat-lost.ts";
import { replicationTables } from "../tables.ts";
import { placedSecret, type ReceivedItem } from "./receive-items.ts";

/** Throws `MalformedBytesError`. */
export async function receiveRestrictions(
  deps: ServiceDeps,
  from: string,
  encoded: readonly Uint8Array[],
): Promise<readonly ReceivedItem[]> {
  const all = encoded.map((bytes) => replicationTables.lostRestriction.decode(bytes));
  const repeat = await repeatOf(deps, all);
  return all.map((lost): ReceivedItem => {
    const { name } = lost;
    const secret = deps.group.view.secret(name);
    const isMoving = isAbout(secret, lost) && isReplica(secret);
    const outcome = isMoving ? outcomes.ITEM_OUTCOME_AGAIN : outcomes.ITEM_OUTCOME_DONE;
    const change = secret && isHolder(secret, from) ? repeat(secret, lost) : undefined;
    return {
      name,
      answer: { outcome },
      orphans: [],
      ...(change && { placed: placedSecret(name, secret, change) }),
    };
  });
}
