// A background job on the leader that permanently deletes secrets whose recovery window has ended,
// with their values and data keys. AWS's DeleteSecret promises no exact time for this either.
// RestoreSecret works until the command that removes the secret is applied.
import { emptied, isEmptied, purgeSecretsMax } from "../../secrets/commands/delete-secret.ts";
import { isReplica } from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { propose, type OperationCall } from "../operation-call.ts";
import {
  RecoveryWindows,
  type IsWindowOver,
  type RecoveryWindowsDeps,
} from "./recovery-windows.ts";
import { placeSecrets } from "../secrets/place-secrets.ts";
import { auditVersions } from "../secrets/audit-events.ts";
import {
  BackgroundJob,
  maxIntervalMs,
  minIntervalMs,
  onLeader,
  jobCall,
  type ServiceJobDeps,
} from "../background-job.ts";
import { kindOf } from "../extensions.ts";
import { hasStoredValue } from "../../secrets/owning-service.ts";

/** Until the index is complete, each round scans this many secrets and then pauses. */
const scanned = { secrets: 200, restMs: 100 } as const;

export class PurgeJob extends BackgroundJob {
  readonly #deps: ServiceJobDeps;
  readonly #windows: RecoveryWindows;
  /** The cursor, in creation order, of the scan that runs until the index is complete. */
  #scannedUpTo: number | undefined;

  constructor(deps: ServiceJobDeps & RecoveryWindowsDeps) {
    const round = (): Promise<number> =>
      deps.services.group.view.isIndexComplete() ? this.#purgeByIndex() : this.#purgeByScan();
    super(deps, { name: "purge", conditions: onLeader(deps.services), round });
    this.#deps = deps;
    this.#windows = new RecoveryWindows(deps);
  }

  async #purgeByIndex(): Promise<number> {
    const { view } = this.#deps.services.group;
    const page = {
      index: "deletion",
      prefix: "",
      direction: "ascending",
      limit: purgeSecretsMax,
    } as const;
    let after: { readonly term: string; readonly order: number } | undefined;
    for (;;) {
      const entries = await view.indexed({ ...page, after });
      const now = this.#deps.services.group.stateTime();
      const due = entries.filter(({ term }) => Number(term) <= now);
      // Time is accounted for while any secret waits, not only when one is due.
      if (!(await this.#purge(entries.slice(0, Math.max(due.length, 1))))) return maxIntervalMs;
      const next = entries[due.length];
      if (next !== undefined) return clamp(Number(next.term) - now);
      if (entries.length < purgeSecretsMax) return maxIntervalMs;
      // Entries that the command did not remove are skipped until the next round.
      after = due.at(-1);
    }
  }

  async #purgeByScan(): Promise<number> {
    const { view } = this.#deps.services.group;
    const after = this.#scannedUpTo;
    const limit = scanned.secrets;
    const names = await view.namesByOrder({ direction: "ascending", after, limit });
    for (let at = 0; at < names.length; at += purgeSecretsMax) {
      if (!(await this.#purge(names.slice(at, at + purgeSecretsMax)))) return maxIntervalMs;
    }
    this.#scannedUpTo = names.length < limit ? undefined : names.at(-1)?.order;
    return this.#scannedUpTo === undefined ? maxIntervalMs : scanned.restMs;
  }

  /** Purges those of the named secrets that are due. Returns whether the job may continue. */
  async #purge(names: readonly { readonly name: string }[]): Promise<boolean> {
    const { services } = this.#deps;
    const { view } = services.group;
    const deleted = names.flatMap(({ name }): SecretRecord[] => {
      const secret = view.secret(name);
      return secret?.deletion === undefined ? [] : [secret];
    });
    if (!this.mayGoOn()) return false;
    if (deleted.length === 0) return true;
    const call = jobCall(this.#deps);
    const isOver = await this.#windows.update(call);
    const isInUse = (secret: SecretRecord): boolean =>
      kindOf(call.deps.extensions.secretKinds, secret)?.isInUse(secret) ?? !hasStoredValue(secret);
    const due = deleted.filter(
      (secret) => isEmptied(secret) || (isOver(secret) && !isInUse(secret)),
    );
    if (due.length === 0) return true;
    const targets = due.map(({ name, arn }) => ({ name, arn }));
    await propose(call, { kind: "purge_secrets", targets });
    const emptied = await emptyUnreplicated(call, due, isOver);
    for (const secret of due) {
      const { name, arn } = secret;
      const isGone = view.secret(name)?.arn !== arn || emptied.includes(name);
      if (isGone) auditVersions(services, "EndSecretVersionDelete", secret);
    }
    return true;
  }
}

/**
 * Empties secrets whose deletion has yet to reach other regions, keeping their records, and returns
 * their names. A secret that was restored in the meantime is left unchanged.
 */
async function emptyUnreplicated(
  call: Pick<OperationCall, "deps" | "caller">,
  due: readonly SecretRecord[],
  isOver: IsWindowOver,
): Promise<readonly string[]> {
  const isUnreplicated = (secret: SecretRecord): boolean =>
    secret.placement !== undefined && !isReplica(secret) && !isEmptied(secret);
  const names = due.filter(isUnreplicated).map(({ name }) => name);
  return placeSecrets(call, names, (secret) => {
    const now = call.deps.group.stateTime();
    if (!isOver(secret) || !isUnreplicated(secret)) return undefined;
    return { kind: "document", secret: emptied(secret, now), values: [], policy: undefined };
  });
}

function clamp(ms: number): number {
  return Math.min(Math.max(ms, minIntervalMs), maxIntervalMs);
}
