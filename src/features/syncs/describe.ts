// Describes a sync and its state. Only the leader knows whether it is current.
import { epochMs, optionalTime } from "../../base/ids.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { nameReceiver } from "../../core/services/access/credential-receivers.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import type { Sync } from "../../generated/record-types.ts";
import { findBlock, findTerm } from "./blocks.ts";
import type { Runner } from "./runner.ts";
import { listNames } from "./shared/words.ts";
import { readStatus } from "./tables.ts";

type Description = NonNullable<ResponseOf<"CreateSync">["sync"]>;

export function maySeeWhole(call: CallerInState, { folder }: Sync): boolean {
  return call.caller.principal.kind === "node" || mayOnFolder(call, "ListSyncs", folder);
}

export function describeSync(
  call: CallerInState,
  sync: Sync,
  runner: Runner | undefined,
): Description {
  const { group, identity, access } = call.deps;
  const { folder: prefix, name, destination, url, only, except, creator, credentialGiver } = sync;
  const status = readStatus(group.view, sync);
  const live = runner?.state;
  const place = { view: group.view, region: identity.region };
  const block = findBlock(place, sync);
  const { state, cause } = block ?? live ?? { state: "pending", cause: undefined };
  const comparedAt = state === "not_checked" ? undefined : (live?.comparedAt ?? status.comparedAt);
  const basics = { prefix, name, destination, url, state, comparedDate: optionalTime(comparedAt) };
  if (!maySeeWhole(call, sync)) {
    const isStopped = state === "failing" || state === "paused";
    return isStopped ? { ...basics, cause: `An owner of ${prefix} can see why.` } : basics;
  }
  const { records } = access.known;
  const kept = `The sync has not deleted ${listNames(status.kept)} there, because of an edit by someone else.`;
  const notes = [...status.notes, ...(status.kept.length > 0 ? [kept] : [])];
  return {
    ...basics,
    cause,
    notes: state === "not_checked" ? undefined : notes,
    selection: { only, except },
    principal: sync.principal,
    createdBy: creator && nameReceiver(records, creator),
    createdDate: epochMs(sync.createdAt),
    credentialGivenBy: credentialGiver && nameReceiver(records, credentialGiver),
    credentialExpiresDate: optionalTime(status.credentialExpiresAt),
    // Another region may have written since an earlier epoch.
    copies: status.epoch === findTerm(place).epoch ? status.copies : undefined,
    repaired: status.repaired,
    repairedDate: optionalTime(status.repairedAt),
  };
}
