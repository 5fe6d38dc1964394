// Brings lost restrictions to the primary region of their secrets, which may be this one.
import { homeRegionOf, isReplica } from "../../../core/secrets/placement.ts";
import { contentsOf } from "../../../core/services/all-records.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { placeSecrets } from "../../../core/services/secrets/place-secrets.ts";
import type { KnownRegion, LostRestriction } from "../../../generated/record-types.ts";
import { isRebuilt } from "../peer-gaps.ts";
import { outcomes } from "../region-wire.ts";
import { deliverAlone } from "./deliver-batch.ts";
import type { PushDeps } from "./push-documents.ts";
import { replicationTables } from "../tables.ts";
import { isAbout, neededByLostEnvironments, repeatOf } from "../restrictions/repeat-lost.ts";
import type { ProposingCall } from "../../../core/services/operation-call.ts";

const { lostRestriction: table } = replicationTables;
/** In one batch. Each may hold a resource policy. */
const batchSize = 25;

type Pending = Map<string, readonly [lost: LostRestriction, id: string]>;

/** Returns whether any was dealt with. Throws the transport's errors. */
export async function sendRestrictions(deps: PushDeps, to: KnownRegion): Promise<boolean> {
  const { view } = deps.call.deps.group;
  const [here, there]: [Pending, Pending] = [new Map(), new Map()];
  for await (const each of contentsOf(view, table)) {
    const [lost] = each;
    const secret = view.secret(lost.name, "once");
    if (!isAbout(secret, lost) || !isReplica(secret)) here.set(lost.name, each);
    else if (homeRegionOf(secret) === to.region && !isRebuilt(view, to.region)) {
      there.set(lost.name, each);
    }
    if (here.size + there.size === batchSize) break;
  }
  const repeated = await remove(deps.call, await repeatHere(deps.call, here));
  return (await remove(deps.call, await repeatThere(deps, to, there))) || repeated;
}

async function repeatHere(call: ProposingCall, pending: Pending): Promise<readonly string[]> {
  const { group, trail, identity } = call.deps;
  const repeat = await repeatOf(
    call.deps,
    [...pending.values()].map(([lost]) => lost),
  );
  const changed = await placeSecrets(call, [...pending.keys()], (secret) => {
    const [lost] = pending.get(secret.name) ?? [];
    // A secret that has just moved keeps its record.
    if (lost && isAbout(secret, lost) && isReplica(secret)) pending.delete(secret.name);
    return lost && repeat(secret, lost);
  });
  for (const name of changed) {
    const { region } = identity;
    trail.record("ReceiveSecret", { SecretId: group.view.secret(name)?.arn, region, home: region });
  }
  return [...pending.values()].map(([, id]) => id);
}

async function repeatThere(
  deps: PushDeps,
  to: KnownRegion,
  pending: Pending,
): Promise<readonly string[]> {
  if (pending.size === 0) return [];
  const all = [...pending.values()];
  const restrictions = all.map(([lost]) => lost);
  // The primary would repeat a deletion in an environment that it does not know.
  const needed = await neededByLostEnvironments(deps.call.deps.group.view, restrictions);
  const answers = await deliverAlone(deps, to, {
    restrictions: restrictions.map((lost) =>
      table.encode(needed.has(lost.name) ? { ...lost, deletedAt: undefined } : lost),
    ),
  });
  return all
    .filter((_, at) => answers[at]?.outcome !== outcomes.ITEM_OUTCOME_AGAIN)
    .map(([, id]) => id);
}

async function remove(call: ProposingCall, ids: readonly string[]): Promise<boolean> {
  if (ids.length === 0) return false;
  await changeRecords(call, (records) => {
    for (const id of ids) records.remove(table, id);
  });
  return true;
}
