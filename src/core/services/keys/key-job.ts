// The leader's job for keys: it rotates and destroys those that are due, and rewraps the data keys
// that a rotation left under an older version.
import type { Key } from "../../../generated/record-types.ts";
import { nextRotationAt, destroyed, isToBeDestroyed } from "../../keys/key-states.ts";
import { putKey } from "./change-key.ts";
import { defaultKey, keySearch, keyWithId } from "./find-key.ts";
import { rewrapSome } from "./rewrap.ts";
import { rotated } from "./rotate-key.ts";
import { changeRecords } from "../change-records.ts";
import {
  BackgroundJob,
  maxIntervalMs,
  onLeader,
  jobCall,
  type ServiceJobDeps,
} from "../background-job.ts";
import { contentsOf } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

/** The pause between two steps of rewrapping, which leaves room for other writes. */
const stepRestMs = 50;
/** Waiting time is committed in steps of this size. A leader loses its uncommitted part. */
const countedMs = 3_600_000;

const { key: keyTable, keyAlias, keyRewrap } = recordTables;

export class KeyJob extends BackgroundJob {
  readonly #deps: ServiceJobDeps;
  /** When all keys were last checked, on the monotonic clock. */
  #checkedMs = -Infinity;
  /** Since when this leader has counted, and in which term. */
  #counting: { readonly term: number; readonly sinceMs: number } | undefined;

  constructor(deps: ServiceJobDeps) {
    super(deps, { name: "keys", conditions: onLeader(deps.services), round: () => this.#round() });
    this.#deps = deps;
  }

  async #round(): Promise<number> {
    const { services } = this.#deps;
    const { view } = services.group;
    if (view.keyring() === undefined) return maxIntervalMs;
    const nowMs = services.clock.monotonicMs();
    if (nowMs - this.#checkedMs >= maxIntervalMs) {
      this.#checkedMs = nowMs;
      await this.#checkAll(this.#newlyCounted(nowMs));
    }
    // A sealed node can lead, and leaves the work that needs keys to the next leader.
    const isMore = services.keys.keyring() !== undefined && (await rewrapSome(jobCall(this.#deps)));
    return isMore ? stepRestMs : maxIntervalMs;
  }

  /** The waiting time to commit now: zero, or at least an hour. */
  #newlyCounted(nowMs: number): number {
    const leadership = this.#deps.services.group.leadership();
    if (leadership.kind !== "leader") return 0;
    const { term } = leadership;
    // In another term another leader may have counted the same hour.
    if (this.#counting?.term !== term) this.#counting = { term, sinceMs: nowMs };
    const waitedMs = nowMs - this.#counting.sinceMs;
    if (waitedMs < countedMs) return 0;
    this.#counting = { term, sinceMs: nowMs };
    return waitedMs;
  }

  async #checkAll(waitedMs: number): Promise<void> {
    const { services } = this.#deps;
    await this.#check(defaultKey(keySearch(services)), waitedMs);
    for await (const [key] of contentsOf(services.group.view, keyTable)) {
      if (!this.mayGoOn()) return;
      await this.#check(key, waitedMs);
    }
  }

  async #check(key: Key, waitedMs: number): Promise<void> {
    if (key.deletion !== undefined) {
      await this.#checkPendingDeletion(key, waitedMs);
      return;
    }
    const { services } = this.#deps;
    const keyring = services.keys.keyring();
    const isDue = (each: Key): boolean =>
      (nextRotationAt(each) ?? Infinity) <= services.group.stateTime();
    if (keyring === undefined || !isDue(key)) return;
    const last = { isRotated: false };
    await this.#change(key, (current, plan) => {
      last.isRotated = isDue(current);
      if (!last.isRotated) return current;
      services.extensions.applicationKeys?.planRotation({ key: current, ...plan }, "schedule");
      return rotated({ key: current, ...plan }, { keyring, destroysRetired: false });
    });
    if (last.isRotated) services.trail.record("RotateKey", { keyId: key.id });
  }

  /** A key that is still waiting is written at most once an hour. */
  async #checkPendingDeletion(pending: Key, waitedMs: number): Promise<void> {
    const now = this.#deps.services.group.stateTime();
    if (waitedMs === 0 && !isToBeDestroyed(pending, now)) return;
    const last = { isOver: false };
    await this.#change(pending, (key, { records }) => {
      const waited = withWaiting(key, waitedMs, now);
      last.isOver = isToBeDestroyed(waited, now);
      if (!last.isOver) return waited;
      for (const alias of key.aliases) records.remove(keyAlias, alias);
      records.remove(keyRewrap, key.id);
      this.#deps.services.extensions.applicationKeys?.planDestruction({ key, records, now });
      return destroyed(waited);
    });
    if (last.isOver) this.#deps.services.trail.record("DeleteKey", { keyId: pending.id });
  }

  #change(
    { id }: Key,
    change: (key: Key, plan: Pick<Parameters<typeof rotated>[0], "records" | "now">) => Key,
  ): Promise<void> {
    const call = jobCall(this.#deps);
    return changeRecords(call, (records) => {
      const key = keyWithId({ ...keySearch(call.deps), records }, id);
      if (key === undefined) return;
      const now = call.deps.group.stateTime();
      const changed = change(key, { records, now });
      if (changed !== key) putKey(records, changed, now);
    });
  }
}

/** The waiting time never exceeds the time since the deletion was requested. */
function withWaiting(key: Key, waitedMs: number, now: number): Key {
  const { deletion } = key;
  if (deletion === undefined || waitedMs === 0) return key;
  const elapsedMs = now - deletion.requestedAt;
  return {
    ...key,
    deletion: { ...deletion, waitedMs: Math.min(deletion.waitedMs + waitedMs, elapsedMs) },
  };
}
