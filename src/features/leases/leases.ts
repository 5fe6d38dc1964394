// The leader's side of all leased secrets. Periods and revocations are separate jobs, and each
// secret has its own workers, so that a database that hangs delays neither.
import { RefusedError } from "../../contract/errors/errors.ts";
import { parseLeaseVersion } from "../../contract/leases.ts";
import type { RequestOf } from "../../contract/operations.ts";
import type { Lease } from "../../generated/record-types.ts";
import { homeRegionOf, isReplica } from "../../core/secrets/placement.ts";
import type { SecretRecord, SecretTarget } from "../../core/secrets/secret.ts";
import { allOf } from "../../core/services/all-records.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import {
  BackgroundJob,
  jobCall,
  minIntervalMs,
  onLeader,
} from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { hashOfSecret } from "./lease-names.ts";
import { leaseUnavailable, mayHaveUsers, type WantedLogin } from "./read-lease.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { findOwnSecret } from "../../core/services/secrets/find-secret.ts";
import { isOnHold } from "../../core/storage/recovery-hold.ts";
import { isHeldBy } from "./holders.ts";
import { Issuer } from "./issuer.ts";
import { expiryAt, forgetLeases, LeaseStore } from "./lease-store.ts";
import { Revoker, type Progress } from "./revoker.ts";
import { isListening, problemOf, SuperuserSession, type LeaseDeps } from "./superuser.ts";
import { inTime, Slots } from "./waiting.ts";
import { leaseTables } from "./tables.ts";
import { listLeasedSecrets } from "./lease-definition.ts";
import type { Who } from "../../core/services/prediction/who.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

interface Deps extends LeaseDeps {
  /** Calls IssueLease, which the dispatcher forwards to the leader. */
  readonly send: (caller: Caller, request: RequestOf<"IssueLease">) => Promise<unknown>;
}

interface SecretWorkers {
  readonly store: LeaseStore;
  readonly issuer: Issuer;
  readonly revoker: Revoker;
  readonly sessions: readonly SuperuserSession[];
  inProgress?: Promise<void> | undefined;
}

export interface Selection {
  readonly matches: (lease: Lease) => boolean;
  /** Of the records' IDs. */
  readonly prefix?: string | undefined;
  /** Whether to list the database's users first, even if this leader has done so before. */
  readonly sweep: boolean;
}

export interface Revoked extends Progress {
  readonly revoked: readonly string[];
  readonly warnings?: readonly string[];
}

/** The logins of one secret. */
export interface Offboarded {
  readonly name: string;
  readonly leases: readonly string[];
  /** What their revocation could not end. */
  readonly warnings: readonly string[];
  /** The database has not confirmed it. */
  readonly isStuck: boolean;
}

/** Of each kind. A session is a driver process. */
const maxSessions = 4;

export class Leases {
  readonly deps: Deps;
  readonly issuing = new Slots(maxSessions);
  readonly #revoking = new Slots(maxSessions);
  readonly #secrets = new Map<string, SecretWorkers>();
  readonly #periods: BackgroundJob;
  readonly #revocations: BackgroundJob;

  constructor(deps: Deps) {
    this.deps = deps;
    const conditions = { ...onLeader(deps.services), needsKeys: true } as const;
    const start = (name: string, round: () => Promise<void>): BackgroundJob =>
      new BackgroundJob(deps, {
        name,
        conditions,
        round: () => round().then(() => minIntervalMs),
        retryMs: minIntervalMs,
        maxRetryMs: 5_000,
      });
    this.#periods = start("lease-periods", () => this.#advancePeriods());
    this.#revocations = start("lease-revocations", () => this.#startRevocations());
  }

  get workers(): readonly SecretWorkers[] {
    return [...this.#secrets.values()];
  }

  of(target: SecretTarget): SecretWorkers {
    const known = this.#secrets.get(target.arn);
    if (known !== undefined) return known;
    const store = new LeaseStore(this.deps, target);
    const issuing = new SuperuserSession(this.deps, this.issuing);
    const revoking = new SuperuserSession(this.deps, this.#revoking);
    const [issuer, revoker] = [new Issuer(store, issuing), new Revoker(store, revoking)];
    const workers = { store, issuer, revoker, sessions: [issuing, revoking] };
    this.#secrets.set(target.arn, workers);
    return workers;
  }

  async issue({ deadlineMs }: Caller, request: RequestOf<"IssueLease">): Promise<void> {
    await this.deps.send(this.deps.caller({ deadlineMs }), request).catch((error: unknown) => {
      // The caller's request is a read, and is always safe to repeat.
      const isUnknown = error instanceof RefusedError && error.refusal.code === "outcome_unknown";
      throw isUnknown ? leaseUnavailable("the leader has changed") : error;
    });
  }

  /** On the leader. A reader is not told the database's message, which may name the superuser. */
  async serveIssue(
    call: OperationCall,
    { name, versionId, holder }: RequestOf<"IssueLease">,
  ): Promise<object> {
    const { group, clock } = call.deps;
    await group.readBarrier(call.caller);
    if (isOnHold(group.view)) throw leaseUnavailable("the region is on hold after a recovery");
    const { store, issuer, revoker } = this.of(findOwnSecret(call, name));
    const period = parseLeaseVersion(versionId);
    const { definition } = store;
    const latest = expiryAt(clock.now(), definition) + definition.periodSeconds * 1_000;
    if (period?.hash !== store.hash || period.expiresAt > latest) {
      throw leaseUnavailable("this version would outlast the current period");
    }
    const wanted = JSON.parse(holder) as WantedLogin;
    const issuing = issuer.issue(period, wanted).then(
      (): undefined => {
        revoker.noteLogin(wanted.endsAt ?? period.expiresAt);
      },
      (error: unknown) => {
        if (error instanceof RefusedError) throw error;
        return problemOf(error);
      },
    );
    const problem = await inTime(call, issuing);
    if (problem === "late") throw leaseUnavailable("the database has not responded yet");
    revoker.noteIssue(problem);
    if (problem !== undefined) {
      throw leaseUnavailable(
        `the secret's managers find the cause with ${quotedCommand("lease list")}`,
      );
    }
    return {};
  }

  /** Why the database may have users without a record here. A new leader first looks for them. */
  async gapInRecords(caller: Caller, secret: SecretRecord): Promise<string | undefined> {
    const { services: deps } = this.deps;
    const { revoker } = this.of(secret);
    if (isReplica(secret)) {
      return `Its primary region is ${homeRegionOf(secret)}. Run this command there.`;
    }
    if (isOnHold(deps.group.view)) {
      return "Logins that are newer than the backup are found after the resume.";
    }
    const sweep = () => inTime({ deps, caller }, revoker.pass({ isSweep: true }));
    if (!revoker.hasSwept) await sweep();
    return revoker.hasSwept
      ? undefined
      : "This leader has not reached the database yet, which may have users that it does not know.";
  }

  /** Waits for the database as long as the caller does. The job finishes what is left. */
  async revoke(
    caller: Caller,
    secret: SecretRecord,
    { matches, prefix, sweep }: Selection,
  ): Promise<Revoked> {
    const { services: deps } = this.deps;
    const { store, revoker } = this.of(secret);
    const revoked = [...(await store.revoke(matches, prefix))];
    const unfinished = (problem: string) => ({ revoked, problem, pending: revoked.length });
    if (isOnHold(deps.group.view)) {
      return unfinished(
        `Repeat this after ${quotedCommand("cluster resume")}, which finds the logins that are newer than the backup.`,
      );
    }
    const finish = async (): Promise<Progress> => {
      const isUnknown = !revoker.hasSwept || (prefix !== undefined && revoked.length === 0);
      const first = await revoker.pass({ isSweep: sweep || isUnknown, awaited: matches });
      if (first.problem !== undefined && !revoker.hasSwept) {
        return {
          ...first,
          problem: `${first.problem} Repeat this once that is fixed: the database may have users that this region does not know.`,
        };
      }
      // A holder may have a new login by now. Only the users that the sweep found are meant.
      const found = await store.revoke((each) => !each.sealedLogin && matches(each), prefix);
      revoked.push(...found);
      return found.length === 0 ? first : revoker.pass({ awaited: matches });
    };
    const withWarnings = async (done: Progress) => {
      const isConfirmed = done.problem === undefined && revoked.length > 0;
      const warnings = isConfirmed ? await revoker.warningsAfter(revoked) : [];
      return warnings.length === 0 ? done : { ...done, warnings };
    };
    const progress = await inTime({ deps, caller }, finish().then(withWarnings));
    return progress === "late"
      ? unfinished("The database has not finished yet.")
      : { revoked, ...progress };
  }

  clear(caller: Caller, secret: SecretRecord): Promise<Revoked> {
    return this.revoke(caller, secret, { matches: () => true, sweep: true });
  }

  /** For a secret that is scheduled for deletion. A login that is forgotten may work for ever. */
  async forget(caller: Caller, secret: SecretRecord): Promise<Revoked> {
    const { store } = this.of(secret);
    const isUp = await isListening(this.deps, store.definition).catch(problemOf);
    if (isUp === false) {
      await forgetLeases(this.deps, store.hash);
      const clearedFor = secret.deletion?.requestedAt;
      await store.report({ problem: undefined, isStuck: false, clearedFor });
      return { revoked: [], pending: 0, problem: undefined };
    }
    const result = await this.clear(caller, secret);
    const problem =
      result.problem && `Nothing was forgotten: the database may be running. ${result.problem}`;
    return { ...result, problem };
  }

  async offboard(
    caller: Caller,
    who: Pick<Who, "holder" | "person">,
    { dryRun }: { readonly dryRun: boolean },
  ): Promise<readonly Offboarded[]> {
    const matches = (lease: Lease): boolean => isHeldBy(who, lease);
    const secrets = (await this.leasedSecrets()).filter((each) =>
      mayHaveUsers(this.deps.services.group.view, each),
    );
    const results = secrets.map(async (secret) => {
      const { store, revoker } = this.of(secret);
      const held: string[] = [];
      for await (const [lease] of store.leases()) if (matches(lease)) held.push(lease.username);
      const unrevoked = { name: secret.name, leases: held, warnings: [] };
      if (dryRun) return { ...unrevoked, isStuck: await revoker.mayRemain(matches) };
      return this.revoke(caller, secret, { matches, sweep: false }).then(
        ({ revoked: leases, warnings = [], problem }) => ({
          ...unrevoked,
          leases,
          warnings,
          isStuck: problem !== undefined,
        }),
        (error: unknown) => ({ ...unrevoked, isStuck: problemOf(error) !== "" }),
      );
    });
    return await Promise.all(results);
  }

  async close(): Promise<void> {
    await Promise.all([this.#periods.close(), this.#revocations.close()]);
    await Promise.all(this.workers.flatMap(({ sessions }) => sessions.map((each) => each.close())));
    await Promise.all(this.workers.map(async ({ inProgress }) => inProgress));
  }

  async #advancePeriods(): Promise<void> {
    for (const secret of await this.leasedSecrets()) {
      if (secret.deletion !== undefined || isReplica(secret)) continue;
      const { store } = this.of(secret);
      if (this.#periods.isBackingOff(secret.arn)) continue;
      // An error, such as for a disabled key, must not stop the other secrets.
      await this.#periods.guard(secret.arn, advanceIfOutdated(store));
    }
  }

  async #startRevocations(): Promise<void> {
    const { view } = this.deps.services.group;
    for (const secret of await this.leasedSecrets()) {
      const workers = this.of(secret);
      if (this.#revocations.isBackingOff(secret.arn)) continue;
      workers.inProgress ??= this.#revocations
        .guard(secret.arn, workers.revoker.doWhatIsDue())
        .finally(() => (workers.inProgress = undefined));
    }
    for (const [{ name }, hash] of await allOf(view, leaseTables.leaseStatus)) {
      if (hashOfSecret(view.secret(name)?.arn ?? "") === hash) continue;
      await forgetLeases(this.deps, hash);
      await changeRecords(jobCall(this.deps), (records) => {
        records.remove(leaseTables.leaseStatus, hash);
      });
    }
    for (const {
      store: { target },
    } of this.workers) {
      if (view.secret(target.name)?.arn !== target.arn) this.#secrets.delete(target.arn);
    }
  }

  leasedSecrets(): Promise<readonly SecretRecord[]> {
    return Array.fromAsync(listLeasedSecrets(this.deps.services.group.view));
  }
}

async function advanceIfOutdated(store: LeaseStore): Promise<void> {
  if (store.isOutdated()) await store.advance();
}
