// After a restore, a failover or a conflict, a rotated secret may hold a password that its target
// has replaced. The leader tries each login. It repairs a rejected one by a rotation through the
// superuser, and leaves a follow-up for what it cannot try or repair.
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { FollowUp } from "../../generated/record-types.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { sharedSecrets } from "../../core/services/walk-secrets.ts";
import { isReplica, pendingRegions } from "../../core/secrets/placement.ts";
import { unfinishedVersion } from "../../core/secrets/rotation.ts";
import { begun } from "../../core/secrets/rotation-progress.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { BackgroundJob, type JobDeps } from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import {
  awaitsRelink,
  isAccountProven,
  loginId,
  loginsId,
  putFollowUp,
  relinkId,
} from "../../core/services/follow-ups.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { RotationError, type LoginState } from "./functions/rotation-function.ts";
import { HostedSecrets, inNameOf } from "./hosted-secrets.ts";
import { changeRotation } from "./operations/change-rotation.ts";
import { authorizedCall, functionOf, ownCall, type RotationHost } from "./run-rotation.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const { followUp: table } = recordTables;
/** Secrets in one Raft entry. */
const batchSize = 200;
const concurrency = 4;
/** While a follow-up is open. A round that finds no change calls no target. */
const pollMs = 2_000;
/** Between two attempts to reach a target. */
const retryMs = 60_000;

/** Whether the scheduler must leave a secret alone for now. It still serves a caller's request. */
export function isPostponed(view: QueryView, secret: SecretRecord): boolean {
  const { state, startedAt = 0 } = secret.rotation?.run ?? {};
  if (state === "running" && startedAt > (view.forgottenTimes().at(-1)?.until ?? 0)) return false;
  // A run that fails on the dead password would erase the proof.
  return (
    awaitsRelink(view, secret) || view.record({ table: table.name, id: loginsId }) !== undefined
  );
}

export class LoginChecks {
  readonly #ending = new AbortController();
  readonly #job: BackgroundJob;
  readonly #host: RotationHost;
  /** By name: the state that was tried, and when to try it again. Failed logins lock accounts. */
  readonly #tried = new Map<string, { readonly state: string; readonly againMs: number }>();

  constructor(host: RotationHost & JobDeps) {
    const { services } = (this.#host = host);
    const revisionOf = (id: string) =>
      services.group.view.record({ table: table.name, id })?.revision;
    this.#job = new BackgroundJob(host, {
      name: "logins",
      conditions: { services, runsOn: "leader", needsKeys: true, stopsOnHold: true },
      watches: () => `${revisionOf(loginsId)} ${revisionOf(relinkId)}`,
      round: () => this.#round(),
      firstMs: 0,
      retryMs: pollMs,
    });
  }

  poll(): void {
    this.#job.poll();
  }

  close(): Promise<void> {
    this.#ending.abort();
    return this.#job.close();
  }

  /** Returns the milliseconds until the next round. */
  async #round(): Promise<number> {
    const { view } = this.#host.services.group;
    const request = readRecord(view, table, loginsId);
    if (request !== undefined) return this.#noteSecrets(request);
    const open: Promise<void>[] = [];
    let count = 0;
    for await (const [followUp] of contentsOf(view, table, loginId(""))) {
      if (!this.#job.mayGoOn()) break;
      count += 1;
      if (open.push(this.#tend(followUp)) === concurrency) await Promise.all(open.splice(0));
    }
    await Promise.all(open);
    return count === 0 ? Infinity : pollMs + count;
  }

  async #noteSecrets(request: FollowUp): Promise<number> {
    const { view } = this.#host.services.group;
    const found: SecretRecord[] = [];
    for await (const secret of sharedSecrets(view, isRotated, { after: request.after })) {
      if (isReplica(secret) && !(await hasOrphans(view, secret))) continue;
      if (found.push(secret) === batchSize) break;
    }
    await changeRecords(ownCall(this.#host), (records) => {
      // Another failover has asked for a new pass.
      if (records.get(table, loginsId)?.repairAt !== request.repairAt) return;
      for (const { name, rotation, labels } of found) {
        const { state, purpose, versionId } = rotation?.run ?? {};
        const isProven =
          state === "succeeded" && purpose === "rotation" && versionId === labels.get(currentLabel);
        const earlier = records.get(table, loginId(name))?.provenVersion;
        putFollowUp(records, loginId(name), {
          secret: name,
          message: `The login of ${name} has yet to be tried.`,
          remedy: "The leader does that once the region has caught up with the others.",
          isUnderWay: true,
          repairAt: request.repairAt,
          notedAt: this.#host.services.clock.now(),
          provenVersion: isProven ? versionId : earlier,
        });
        this.#tried.delete(name);
      }
      if (found.length < batchSize) records.remove(table, loginsId);
      else records.put(table, loginsId, { ...request, after: found.at(-1)?.order });
    });
    return 0;
  }

  async #tend(followUp: FollowUp): Promise<void> {
    const { group, clock } = this.#host.services;
    const { secret: name = "", repairAt = 0 } = followUp;
    const secret = group.view.secret(name, "once");
    if (secret === undefined) return this.#store(name, undefined);
    const isOrphaned = await hasOrphans(group.view, secret);
    if (!isOpen(secret, { ...followUp, isOrphaned })) return this.#store(name, undefined);
    if (awaitsRelink(group.view, secret) || secret.rotation?.run?.state === "running") return;
    // A former primary that has acknowledged this one runs no rotation of its own.
    const isDue = repairAt <= clock.now() || pendingRegions(secret).length === 0;
    const state = `${secret.labels.get(currentLabel)} ${secret.rotation?.run?.state} ${isDue}`;
    const last = this.#tried.get(name);
    if (last?.state === state && clock.monotonicMs() < last.againMs) return;
    const login = await this.#try(secret);
    const againMs = login.verdict === "unreachable" ? clock.monotonicMs() + retryMs : Infinity;
    this.#tried.set(name, { state, againMs });
    if (isSettled(secret, login, followUp)) return this.#store(name, undefined);
    const mayRepair = login.verdict === "repairable" && isRepairable(group.view, secret);
    await this.#store(name, {
      ...followUp,
      isUnderWay: mayRepair,
      ...adviceFor(name, { ...login, mayRepair, isOrphaned }),
    });
    if (mayRepair && isDue) await this.#repair(secret);
  }

  /**
   * Throws `orphan_login_failed` unless the value may get the label. One that cannot be tried
   * becomes current only if the caller names that label.
   */
  async requireLogin(
    secret: SecretRecord,
    value: string,
    label: string | undefined,
  ): Promise<void> {
    if ((label ?? currentLabel) !== currentLabel) return;
    const { verdict, reason } = await this.#try(secret, value);
    const isUnknown = verdict === "untried" || verdict === "unreachable";
    if (verdict === "works" || (isUnknown && label !== undefined)) return;
    const why = isUnknown ? (reason ?? "its rotation function cannot try a value") : undefined;
    throw refuseCall("orphan_login_failed", { name: secret.name, ...(why && { untried: why }) });
  }

  /** Whether the target accepts `value`, or else the current one. */
  async #try({ name, arn, rotation }: SecretRecord, value?: string): Promise<LoginState> {
    const host = this.#host;
    if (rotation === undefined) return { verdict: "works" };
    const secrets = new HostedSecrets({
      target: { name, arn },
      attempt: undefined,
      ownCall: () => ownCall(host),
      callInName: () => inNameOf(authorizedCall(host), rotation),
    });
    try {
      const call = { secretArn: arn, secrets, signal: this.#ending.signal };
      return (await functionOf(host, rotation).tryCurrent?.(call, value)) ?? { verdict: "untried" };
    } catch (error) {
      if (!(error instanceof RotationError || error instanceof RefusedError)) throw error;
      return { verdict: "unreachable", reason: error.message };
    }
  }

  /** A new value, since the stored one may have been replaced because it leaked. */
  async #repair({ name, arn }: SecretRecord): Promise<void> {
    const versionId = this.#host.services.entropy.uuid();
    await changeRotation(ownCall(this.#host), { name, arn }, (secret, now) => {
      if (!secret.rotation || !isRepairable(this.#host.services.group.view, secret)) {
        return undefined;
      }
      const rotation = begun(secret.rotation, { versionId, purpose: "rotation", now });
      return { rotation, note: rotation.run && { outcome: "begun", run: rotation.run } };
    });
  }

  #store(name: string, followUp: FollowUp | undefined): Promise<void> {
    if (followUp === undefined) this.#tried.delete(name);
    return changeRecords(ownCall(this.#host), (records) => {
      // It may have been dismissed meanwhile.
      const known = records.get(table, loginId(name));
      if (
        known === undefined ||
        known.message + known.remedy === `${followUp?.message}${followUp?.remedy}`
      ) {
        return;
      }
      if (followUp === undefined) records.remove(table, loginId(name));
      else records.put(table, loginId(name), followUp);
    });
  }
}

/** A value that cannot be tried is known to work once a rotation has replaced it. */
function isSettled(
  { rotation }: SecretRecord,
  { verdict }: LoginState,
  { notedAt = Infinity }: FollowUp,
): boolean {
  return verdict === "works" || (verdict === "untried" && (rotation?.rotatedAt ?? 0) > notedAt);
}

/** Not if an operator has cancelled the rotation, or must first deal with one that has failed. */
function isRepairable(view: QueryView, secret: SecretRecord): boolean {
  const { isEnabled = false, run } = secret.rotation ?? {};
  const isUnfinished = run?.state === "failed" || unfinishedVersion(secret) !== undefined;
  return isEnabled && !isUnfinished && !isReplica(secret) && isAccountProven(view, secret.name);
}

/** A secret that has moved keeps its error here, where it is known, until it has another value. */
function isOpen(
  secret: SecretRecord,
  state: Readonly<Record<"isError" | "isOrphaned", boolean>>,
): boolean {
  return isRotated(secret) && (!isReplica(secret) || state.isError || state.isOrphaned);
}

function isRotated(secret: SecretRecord): boolean {
  return secret.rotation !== undefined && secret.deletion === undefined;
}

async function hasOrphans(view: QueryView, { name }: SecretRecord): Promise<boolean> {
  const range = { table: recordTables.orphan.name, prefix: `${name} `, after: undefined, limit: 1 };
  return (await view.records(range)).length > 0;
}

function adviceFor(
  name: string,
  {
    verdict,
    reason = "",
    mayRepair,
    isOrphaned,
  }: LoginState & Readonly<Record<"mayRepair" | "isOrphaned", boolean>>,
): Pick<FollowUp, "message" | "remedy" | "isError"> {
  const rotate = quotedCommand("secret rotate", name);
  if (verdict === "untried") {
    const message = `${name} may hold a value that its target has replaced. Its rotation function cannot try it.`;
    return { message, remedy: `Check the value, or run ${rotate}.`, isError: false };
  }
  if (verdict === "unreachable") {
    const remedy = "Fix the cause. The leader tries again every minute.";
    return {
      message: `The login of ${name} could not be tried: ${reason}`,
      remedy,
      isError: false,
    };
  }
  const remedy = mayRepair
    ? `The leader repairs it through the superuser, after a failover within ten minutes. To do that now, run ${rotate}.`
    : `${isOrphaned ? `Adopt the orphan that has the password, from ${quotedCommand("region orphans list")}. Or set` : "Set"} a new password in the database, and store it with ${quotedCommand("secret edit", name)}.`;
  return { message: `${name} holds a password that its database rejects.`, remedy, isError: true };
}
