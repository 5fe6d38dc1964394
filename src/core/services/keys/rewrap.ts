// After a key rotation, rewraps data keys under the newest version, in batches. A record holds the
// cursor, so that the next leader continues. Values are not re-encrypted, and concurrent writes
// already use the newest version.
import { keyRefFor, type Keyring } from "../../crypto/keyring.ts";
import { OpenError } from "../../crypto/open-error.ts";
import { keyRefOf } from "../../crypto/sealed-blob.ts";
import type { Key, KeyRewrap } from "../../../generated/record-types.ts";
import { mayDo } from "../../keys/key-states.ts";
import {
  rewrapDataKeysMax,
  type RewrappedSecret,
} from "../../secrets/commands/rewrap-data-keys.ts";
import { keyIdOf, markOf, type RewrappedDataKey } from "../../secrets/data-keys.ts";
import type { SecretRecord, VersionId } from "../../secrets/secret.ts";
import { contentsOf } from "../all-records.ts";
import { changeRecords } from "../change-records.ts";
import { putKey } from "./change-key.ts";
import { keySearch, keyWithId } from "./find-key.ts";
import { newestMaterial, orphansUnder, materialWithRef } from "./key-material-of.ts";
import { propose, type OperationCall } from "../operation-call.ts";
import { WorkSlices } from "../work-slices.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

/** How many pages one step scans at most without finding work. */
const maxPages = 16;
const pageSize = 256;

const { keyRewrap } = recordTables;

/** Takes one step for the first key that needs it; false if none does. */
export async function rewrapSome(call: RewrapCall): Promise<boolean> {
  const { view } = call.deps.group;
  for await (const [walk] of contentsOf(view, keyRewrap)) {
    const key = keyWithId(keySearch(call.deps), walk.keyId);
    // A disabled key cannot unwrap; its scan resumes when it is enabled.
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
    // The key was rotated again, which restarted the scan.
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
    const fields = { keyId, version, rewrapped: next.rewrapped, failed: next.failed };
    const current = keyWithId({ ...keySearch(call.deps), records }, key.id);
    const keepsAll = !next.destroysRetired || next.failed > 0 || isNeeded;
    if (keepsAll || current === undefined) return { ...fields, destroyedVersions: [] };
    putKey(
      records,
      { ...current, versions: current.versions.slice(-1) },
      call.deps.group.stateTime(),
    );
    const retired = current.versions.slice(0, -1);
    return { ...fields, destroyedVersions: retired.map((each) => each.version) };
  });
  if (ended !== undefined) call.deps.trail.record("RewrapDataKeys", ended);
}

/** Whether an orphan can be decrypted only with a retired version of the key. */
async function opensOrphans({ deps }: RewrapCall, key: Key): Promise<boolean> {
  const newest = keyRefFor(key.id, newestMaterial(key).version);
  for await (const { keyRef } of orphansUnder(deps.group.view, key)) {
    if (keyRef !== newest) return true;
  }
  return false;
}

interface Progress {
  readonly batch: RewrapBatch;
  /** The position in creation order up to which every secret was scanned. */
  readonly seenThrough: number;
  /** Whether the scan has reached the last secret. */
  readonly isLast: boolean;
}

/** Scans secrets until the batch is full or none is left. */
async function lookOn(call: RewrapCall, key: Key, walk: KeyRewrap): Promise<Progress> {
  const { group, clock } = call.deps;
  const slices = new WorkSlices(clock, call.caller.deadlineMs);
  const batch = new RewrapBatch(call, key);
  let { seenThrough } = walk;
  for (let pages = 0; pages < maxPages; pages += 1) {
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

// A batch holds the rewrapped data keys of one command.

export interface RewrapCall extends Pick<OperationCall, "deps" | "caller"> {
  readonly keyring: Keyring;
}

/** Each value is rewritten with its data key, so a command is limited by their total size. */
const maxValuesBytes = 1_048_576;

class RewrapBatch {
  readonly secrets: RewrappedSecret[] = [];
  readonly #call: RewrapCall;
  readonly #key: Key;
  #count = 0;
  #valueBytes = 0;
  #failed = 0;

  constructor(call: RewrapCall, key: Key) {
    this.#call = call;
    this.#key = key;
  }

  /** How many data keys failed to unwrap. They are left unchanged, and reading them fails. */
  get failed(): number {
    return this.#failed;
  }

  /** Adds all of a secret's outdated data keys; false if they do not fit. */
  add(secret: SecretRecord): boolean {
    const outdated = this.#outdated(secret);
    const isFull =
      this.#count + outdated.length > rewrapDataKeysMax || this.#valueBytes > maxValuesBytes;
    if (outdated.length === 0) return true;
    if (isFull && this.#count > 0) return false;
    const dataKeys = outdated.flatMap((versionId) => this.#rewrapped(secret, versionId) ?? []);
    this.secrets.push({ name: secret.name, arn: secret.arn, dataKeys });
    this.#count += outdated.length;
    this.#failed += outdated.length - dataKeys.length;
    return true;
  }

  /** The versions that are wrapped by an older version of the key. */
  #outdated({ versions }: SecretRecord): readonly VersionId[] {
    const { keyId, version } = newestMaterial(this.#key);
    const newest = keyRefFor(keyId, version);
    return [...versions]
      .filter(([, { keyRef }]) => keyIdOf(keyRef) === keyId && keyRef !== newest)
      .map(([versionId]) => versionId);
  }

  #rewrapped({ name, arn }: SecretRecord, versionId: VersionId): RewrappedDataKey | undefined {
    const { deps, keyring } = this.#call;
    const stored = deps.group.view.sealedValue(name, versionId);
    if (stored === undefined) return undefined;
    const { sealedDataKey, sealedValue } = stored;
    this.#valueBytes += sealedValue.length;
    try {
      const from = materialWithRef(this.#key, keyRefOf(sealedDataKey));
      const to = newestMaterial(this.#key);
      const sealed = keyring.rewrapDataKey({ arn, versionId }, sealedDataKey, { from, to });
      return { versionId, ...sealed, replaces: markOf(sealedDataKey) };
    } catch (error) {
      if (error instanceof OpenError) return undefined;
      throw error;
    }
  }
}
