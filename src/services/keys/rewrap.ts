// After a rotation: data keys that versions before the newest have sealed are sealed again under
// it, a few at a time. A record keeps the place, so that whoever leads next goes on there. Values
// stay as they are, and a secret that is written meanwhile is under the newest version anyway.
import { keyRefFor } from "../../crypto/keyring.ts";
import type { Key, KeyRewrap } from "../../generated/record-types.ts";
import { mayDo } from "../../keys/key-states.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { propose } from "../operation-call.ts";
import { WorkSlices } from "../search/work-slices.ts";
import { putKey } from "./change-key.ts";
import { newestMaterial, orphansUnder } from "./key-material-of.ts";
import { stateTime } from "../state-time.ts";
import { keySearch, keyWithId } from "./find-key.ts";
import { RewrapBatch, type RewrapCall } from "./rewrap-batch.ts";
import { changeRecords } from "../change-records.ts";

/** How far one step goes at most when it finds nothing to do. */
const pagesMost = 16;
const pageSize = 256;
/**
 * More rotations than that are not under way at a time; if they are, they have their turn later.
 */
const walksMost = 100;

const { keyRewrap } = recordTables;

/** Takes the next step for the first key that has one to take; false when there is none. */
export async function rewrapSome(call: RewrapCall): Promise<boolean> {
  const { view } = call.parts.group;
  const range = { table: keyRewrap.name, prefix: "", after: undefined, limit: walksMost };
  for (const { content } of await view.records(range)) {
    const walk = keyRewrap.decode(content);
    const key = keyWithId(keySearch(call.parts), walk.keyId);
    // A key that is disabled opens nothing; its walk goes on when it is enabled again.
    if (key === undefined || !mayDo(key, "use")) continue;
    await takeStep(call, key, walk);
    return true;
  }
  return false;
}

async function takeStep(call: RewrapCall, key: Key, walk: KeyRewrap): Promise<void> {
  const { batch, seenThrough, isLast } = await lookOn(call, key, walk);
  const { secrets, failed } = batch;
  const { rewrapped } =
    secrets.length === 0
      ? { rewrapped: 0 }
      : await propose(call, { kind: "rewrap_data_keys", secrets });
  const isNeeded = isLast && walk.destroysRetired && (await opensOrphans(call, key));
  const ended = await changeRecords(call, (records) => {
    const known = records.get(keyRewrap, key.id);
    // The key was rotated again meanwhile, and all begins anew.
    if (known?.version !== walk.version) return undefined;
    const next = {
      ...known,
      seenThrough,
      rewrapped: known.rewrapped + rewrapped,
      failed: known.failed + failed,
    };
    if (!isLast) {
      records.put(keyRewrap, key.id, next);
      return undefined;
    }
    records.remove(keyRewrap, key.id);
    const { keyId, version } = next;
    const told = { keyId, version, rewrapped: next.rewrapped, failed: next.failed };
    const current = keyWithId({ ...keySearch(call.parts), records }, key.id);
    const keepsAll = !next.destroysRetired || next.failed > 0 || isNeeded;
    if (keepsAll || current === undefined) return { ...told, destroyedVersions: [] };
    putKey(records, { ...current, versions: current.versions.slice(-1) }, stateTime(call.parts));
    const retired = current.versions.slice(0, -1);
    return { ...told, destroyedVersions: retired.map((each) => each.version) };
  });
  if (ended !== undefined) call.parts.trail.tell("RewrapDataKeys", ended);
}

/** Whether a retired version of the key is all that opens a value that was kept aside. */
async function opensOrphans({ parts }: RewrapCall, key: Key): Promise<boolean> {
  const newest = keyRefFor(key.id, newestMaterial(key).version);
  for await (const { keyRef } of orphansUnder(parts.group.view, key)) {
    if (keyRef !== newest) return true;
  }
  return false;
}

interface Progress {
  readonly batch: RewrapBatch;
  /** The place in the order of creation up to which every secret was seen. */
  readonly seenThrough: number;
  /** Whether there is no secret beyond. */
  readonly isLast: boolean;
}

/** Looks at secrets until one command has enough, or none is left. */
async function lookOn(call: RewrapCall, key: Key, walk: KeyRewrap): Promise<Progress> {
  const { group, clock } = call.parts;
  const slices = new WorkSlices(clock, call.caller.deadlineMs);
  const batch = new RewrapBatch(call, key);
  let { seenThrough } = walk;
  for (let pages = 0; pages < pagesMost; pages += 1) {
    const range = { direction: "ascending", after: seenThrough, limit: pageSize } as const;
    const page = await group.view.namesByOrder(range);
    for (const { name, order } of page) {
      const secret = group.view.secret(name);
      if (secret !== undefined && !batch.add(secret)) return { batch, seenThrough, isLast: false };
      seenThrough = order;
      if (slices.isOver()) await slices.rest();
    }
    if (page.length < pageSize) return { batch, seenThrough, isLast: true };
  }
  return { batch, seenThrough, isLast: false };
}
