// Records the day on which an application last used each key.
//
// The first use is committed before its ciphertext is returned. So a key without that record has
// encrypted nothing, and `key delete` can rely on that. Later days are reported in the background.
import { LruCache } from "../../base/lru-cache.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { identifyKey, mayDo } from "../../core/keys/key-states.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import type { BackgroundJob, ServiceJobDeps } from "../../core/services/background-job.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { keySearch } from "../../core/services/keys/find-key.ts";
import { needKey } from "../../core/services/keys/change-key.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { FoundKey } from "./key-cache.ts";
import { managingRegion, noteKeysInUse } from "./regions.ts";
import { markUnsent } from "./sharing.ts";

const { applicationKey: table } = recordTables;

function startOfDay(time: number): number {
  return time - (time % dayMs);
}

export const noteKeyUse: Handler<"NoteKeyUse"> = async (call, { keyId }) => {
  const { deps } = call;
  const usedAt = startOfDay(deps.clock.now());
  await changeRecords(call, (records) => {
    const key = needKey({ ...keySearch(deps), records }, keyId);
    // A deletion may have been scheduled since the call found the key unused.
    if (!mayDo(key, "use")) {
      throw refuseCall("kms_key_state", { ...identifyKey(key), state: key.state });
    }
    const application = records.get(table, keyId);
    if (application === undefined || (application.usedAt ?? -1) >= usedAt) return;
    records.put(table, keyId, { ...application, usedAt });
    noteKeysInUse(records);
    if (managingRegion(deps, records) !== deps.identity.region) markUnsent({ records }, keyId);
  });
  return {};
};

export interface KeyUsesDeps extends ServiceJobDeps {
  /** Sends NoteKeyUse to the leader. */
  readonly send: (caller: Caller, request: { readonly keyId: string }) => Promise<unknown>;
}

const timeoutMs = 10_000;
/** A report may fail, or change nothing because the leader's day has not begun yet. */
const repeatMs = 60_000;

export class KeyUses {
  readonly #deps: KeyUsesDeps;
  readonly #job: BackgroundJob;
  readonly #pending = new Map<string, Promise<unknown>>();
  /** Has the time of each key's last report in the background, on the monotonic clock. */
  readonly #reportedMs = new LruCache<string, number>(10_000);

  /** The reports in the background count as tasks of `job`. */
  constructor(deps: KeyUsesDeps, job: BackgroundJob) {
    this.#deps = deps;
    this.#job = job;
  }

  /**
   * Returns a promise for a key's first use, and the ciphertext must not leave before it resolves.
   */
  noteEncryption(found: FoundKey): Promise<unknown> | undefined {
    if (found.application.usedAt === undefined) return this.#report(found.key.id);
    this.noteInBackground(found);
    return undefined;
  }

  noteInBackground({ key, application }: FoundKey): void {
    const { clock } = this.#deps.services;
    if ((application.usedAt ?? -1) >= startOfDay(clock.now())) return;
    if (clock.monotonicMs() < (this.#reportedMs.get(key.id) ?? -Infinity) + repeatMs) return;
    this.#reportedMs.set(key.id, clock.monotonicMs());
    void this.#job.guard(key.id, this.#report(key.id));
  }

  /** Resolves when no report is in progress. */
  close(): Promise<unknown> {
    return Promise.allSettled(this.#pending.values());
  }

  /** Concurrent calls for one key share a report. */
  #report(keyId: string): Promise<unknown> {
    const { services, caller, send } = this.#deps;
    const deadlineMs = services.clock.monotonicMs() + timeoutMs;
    const report =
      this.#pending.get(keyId) ??
      send(caller({ deadlineMs }), { keyId }).finally(() => this.#pending.delete(keyId));
    this.#pending.set(keyId, report);
    return report;
  }
}
