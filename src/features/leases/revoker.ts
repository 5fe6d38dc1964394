// Drops the revoked and expired users of one secret, in three steps:
//
//   review  revokes the logins whose holders have lost their access (review-holders.ts)
//   sweep   compares the records with the database's users, and revokes the rest (sweep.ts)
//   pass    drops the revoked users that are due, and stores the outcome in the secret's status
//
// Passes run one at a time. The backlog stays on disk and is read a batch at a time, so its length
// costs no memory.
import { isOnHold } from "../../core/storage/recovery-hold.ts";
import type { Lease } from "../../generated/record-types.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import { keyReplacement } from "../../core/services/exposure/key-replacement.ts";
import { expiryIn, holderText } from "./lease-names.ts";
import { inspectDatabase, leftAfterRevocation } from "./inspect-database.ts";
import { requireSameTime } from "./issuer.ts";
import {
  expiryAt,
  inBatches,
  type LeaseStore,
  type Revocation,
  exposedLoginsAt,
} from "./lease-store.ts";
import { reviewHolders } from "./review-holders.ts";
import { problemOf, requireCreator, type SuperuserSession } from "./superuser.ts";
import { forgetLogins, sweep } from "./sweep.ts";
import { Serial } from "./waiting.ts";
import { leaseTables } from "./tables.ts";

const { lease: leases, leaseRevocation: revocations } = leaseTables;
const maxBackoffMs = 60_000;
/** Access may have ended while a login was being created, before a review could see its record. */
const reviewAfterIssueMs = 15_000;
const maxNamedHolders = 20;
const maxSweepMs = 300_000;

export interface Progress {
  readonly pending: number;
  /** Why a user may be left that should be gone. */
  readonly problem: string | undefined;
}

interface Pass {
  readonly isSweep?: boolean;
  /** The users that a caller waits for. They are tried even while they are backing off. */
  readonly awaited?: ((lease: Lease) => boolean) | undefined;
}

export class Revoker {
  /** As of the last sweep and the last pass. */
  readonly counts = { active: 0, pending: 0, dropped: 0 };
  #hasSwept = false;
  /** Why the last attempt to create logins failed. */
  #issueProblem: string | undefined;
  #issuedAtMs = 0;
  readonly #store: LeaseStore;
  readonly #session: SuperuserSession;
  readonly #passes = new Serial();
  #sweepProblem: string | undefined;
  /** On the monotonic clock. */
  #sweepAtMs = 0;
  #retryAtMs = 0;
  #failures = 0;
  /** The state of the principals and of the secret at which the holders were last checked. */
  #reviewedState = "";
  /** When they need another check, in epoch milliseconds. */
  #reviewAt = Infinity;
  #withoutAccess: readonly string[] = [];
  /** What makes the last sweep obsolete when it changes. */
  #sweptUnder = "";

  constructor(store: LeaseStore, session: SuperuserSession) {
    this.#store = store;
    this.#session = session;
  }

  /** Whether the records have been compared with the database since this node took charge. */
  get hasSwept(): boolean {
    this.#noteCircumstances();
    return this.#hasSwept;
  }

  /** A deletion, a move, new keys or a new term make a sweep due. Returns them for comparison. */
  #noteCircumstances(): string {
    const { secret, deps } = this.#store;
    const circumstances = JSON.stringify([
      secret.deletion,
      isReplica(secret),
      keyReplacement(deps.services.group.view)?.at,
      deps.services.group.leadership(),
    ]);
    if (circumstances !== this.#sweptUnder) {
      this.#sweptUnder = circumstances;
      this.#sweepAtMs = 0;
      this.#hasSwept = false;
    }
    return circumstances;
  }

  async doWhatIsDue(): Promise<void> {
    const store = this.#store;
    const { group, clock } = store.deps.services;
    const { secret } = store;
    const circumstances = this.#noteCircumstances();
    const state = `${group.view.counters().recordRevision ?? 0} ${secret.changedAt} ${circumstances}`;
    const hasChanged = state !== this.#reviewedState || clock.now() >= this.#reviewAt;
    if (hasChanged) await this.#review();
    this.#reviewedState = state;
    const isSweep = clock.monotonicMs() >= this.#sweepAtMs;
    if (isSweep || hasChanged || clock.monotonicMs() >= this.#retryAtMs) {
      await this.pass({ isSweep });
    }
    if (isSweep) await this.inspect();
  }

  /** Follows a sweep. It is no part of a pass, so that no revocation waits for it. */
  async inspect(): Promise<void> {
    const store = this.#store;
    if (this.#sweepProblem !== undefined) return;
    const isServing = store.secret.deletion === undefined && !isReplica(store.secret);
    const failed = (error: unknown) => ({
      warnings: [`The role and the logins could not be checked: ${problemOf(error)}`],
    });
    const found = isServing
      ? await inspectDatabase(store, this.#session).catch(failed)
      : { warnings: [] };
    await this.#passes.run(() => store.report(found));
  }

  /** Warnings for a caller whose revocation of these users the database has confirmed. */
  async warningsAfter(revoked: readonly string[]): Promise<readonly string[]> {
    const { definition, prefix } = this.#store;
    const survey = await this.#session
      .use(definition, ({ users }) => users.survey(definition.databaseRole, prefix))
      .catch(problemOf);
    if (typeof survey === "string") return [`The database may have replicas: ${survey}`];
    // So that the health check gains the definers, and loses its warnings about these users.
    if (survey.definers.length > 0 || this.#store.status?.warnings.length) this.#sweepAtMs = 0;
    return leftAfterRevocation(survey, revoked);
  }

  noteLogin(expiresAt: number): void {
    const { clock } = this.#store.deps.services;
    this.#sweepAtMs = Math.min(this.#sweepAtMs, clock.monotonicMs() + expiresAt - clock.now());
    this.#reviewAt = Math.min(this.#reviewAt, clock.now() + reviewAfterIssueMs);
  }

  /** Makes the next `doWhatIsDue` report it. */
  noteIssue(problem: string | undefined): void {
    if (problem !== this.#issueProblem) this.#retryAtMs = 0;
    this.#issueProblem = problem;
    this.#issuedAtMs = this.#store.deps.services.clock.monotonicMs();
  }

  /** Whether the database may have such a user that is revoked, or unknown to this region. */
  async mayRemain(matches: (lease: Lease) => boolean): Promise<boolean> {
    const store = this.#store;
    for await (const each of store.revocations()) if (matches(leaseOf(each))) return true;
    if (this.hasSwept) return false;
    return store.status?.problem !== undefined || isOnHold(store.deps.services.group.view);
  }

  /** Reports on the awaited users. Throws only the region's errors. */
  pass({ isSweep, awaited }: Pass): Promise<Progress> {
    return this.#passes.run(async () => {
      const store = this.#store;
      const { deletion } = store.secret;
      const sweepProblem = isSweep
        ? await this.#sweep().catch(this.#failSweep.bind(this))
        : undefined;
      const failure = await this.#dropDue(sweepProblem, awaited);
      const { pending, problem: stuck, next } = await this.#backlog(failure);
      const { clock } = store.deps.services;
      this.counts.pending = pending;
      this.#retryAtMs =
        failure === undefined ? clock.monotonicMs() + next - clock.now() : this.#nextAttemptAtMs();
      const isClear = isSweep === true && sweepProblem === undefined && pending === 0;
      await this.#report(stuck, isClear ? deletion : undefined);
      if (isClear) await this.#reportNewKeys();
      const own = awaited ? await this.#backlog(failure, awaited) : { pending, problem: stuck };
      return { pending: own.pending, problem: own.problem ?? sweepProblem };
    });
  }

  #failSweep(error: unknown): string {
    // The database of a deleted secret may be gone. It is swept only in case a user comes back.
    if (!this.#hasNoUsersLeft()) this.#sweepAtMs = this.#nextAttemptAtMs();
    return (this.#sweepProblem = problemOf(error));
  }

  /** `cleared`: the deletion after which no user is left. */
  async #report(stuck: string | undefined, cleared: SecretRecord["deletion"]): Promise<void> {
    const { secret } = this.#store;
    if (stuck === undefined && this.#hasNoUsersLeft()) return;
    const isStuck =
      stuck !== undefined || (this.#sweepProblem !== undefined && (await this.#isOverdue()));
    const problem = [stuck, this.#sweepProblem, this.#creatorProblem(), this.#issueProblem].find(
      Boolean,
    );
    await this.#store.report({
      problem,
      isStuck,
      clearedFor: isReplica(secret) ? undefined : cleared?.requestedAt,
      withoutAccess: this.#withoutAccess,
    });
  }

  /** A replica drops no user, so it waits until the primary region has, or they have expired. */
  async #reportNewKeys(): Promise<void> {
    const store = this.#store;
    const { group, clock } = store.deps.services;
    const at = exposedLoginsAt(group.view, store.secret);
    if (at === undefined) return;
    if (store.exposedAt !== undefined) {
      if (isReplica(store.secret) && clock.now() < expiryAt(at, store.definition)) return;
      // The other survivors learn of it with the secret, and do not revoke later logins.
      if (keyReplacement(group.view)?.region !== undefined) await store.advance({ theftAt: at });
    }
    await store.report({ clearedForKeys: at });
  }

  async #isOverdue(): Promise<boolean> {
    const { prefix, secret, deps } = this.#store;
    const range = { table: leases.name, prefix, after: undefined, limit: 1 };
    const [first] = await deps.services.group.view.records(range);
    return secret.deletion !== undefined || expiryIn(first?.id ?? "") < deps.services.clock.now();
  }

  #hasNoUsersLeft(): boolean {
    const {
      secret: { deletion },
      status,
    } = this.#store;
    return deletion !== undefined && status?.clearedFor === deletion.requestedAt;
  }

  #creatorProblem(): string | undefined {
    const store = this.#store;
    if (store.secret.deletion !== undefined || isReplica(store.secret)) return undefined;
    try {
      requireCreator(store.deps.services, store.definition);
      return undefined;
    } catch (error) {
      return problemOf(error);
    }
  }

  async #review(): Promise<void> {
    this.#reviewAt = Infinity;
    const { withoutAccess, nextAt } = await reviewHolders(this.#store);
    this.#reviewAt = Math.min(this.#reviewAt, nextAt);
    this.#withoutAccess = withoutAccess.slice(0, maxNamedHolders);
  }

  async #sweep(): Promise<undefined> {
    const store = this.#store;
    const { clock } = store.deps.services;
    const intervalMs = Math.min(maxSweepMs, store.definition.periodSeconds * 250);
    this.#sweepAtMs = clock.monotonicMs() + intervalMs;
    this.#sweepProblem = undefined;
    if (isReplica(store.secret)) {
      this.counts.active = 0;
      this.#issueProblem = undefined;
      this.#withoutAccess = [];
      await forgetLogins(store);
      return;
    }
    const { active, leftMs, clocks } = await sweep(store, this.#session);
    this.counts.active = active;
    this.#sweepAtMs = Math.min(this.#sweepAtMs, clock.monotonicMs() + leftMs);
    await this.#review();
    this.#hasSwept = true;
    this.#failures = 0;
    // A read that creates a login would clear this failure, but such a read might never come. So a
    // successful sweep clears it once the failed attempt is a minute old.
    if (clock.monotonicMs() > this.#issuedAtMs + 60_000) this.#issueProblem = undefined;
    try {
      requireSameTime(...clocks);
    } catch (error) {
      this.#sweepProblem = problemOf(error);
    }
  }

  /** `outage`: why the database is known to be unreachable. Returns why it could not go on. */
  async #dropDue(
    outage: string | undefined,
    awaited: Pass["awaited"],
  ): Promise<string | undefined> {
    const store = this.#store;
    const now = store.deps.services.clock.now();
    const isDue = (each: Revocation): boolean => {
      const at = each[0].nextAttemptAt;
      return at <= now || at > now + maxBackoffMs || awaited?.(leaseOf(each)) === true;
    };
    let failure = outage;
    for await (const batch of inBatches(store.revocations(), isDue)) {
      const above = Math.max(...batch.map(([{ counter = -1 }]) => counter));
      await store.advance({ above }).catch((error: unknown) => (failure = problemOf(error)));
      failure ??= await this.#drop(batch).catch(problemOf);
    }
    return failure;
  }

  async #backlog(
    failure: string | undefined,
    matches?: Pass["awaited"],
  ): Promise<Progress & { readonly next: number }> {
    let [pending, next] = [0, Infinity];
    let problem: string | undefined;
    for await (const each of this.#store.revocations()) {
      if (matches?.(leaseOf(each)) === false) continue;
      const [{ error, nextAttemptAt }, username] = each;
      pending += 1;
      next = Math.min(next, nextAttemptAt);
      problem ??= failure ?? (error && `The user ${username} cannot be dropped: ${error}`);
    }
    return { pending, problem, next };
  }

  async #drop(batch: readonly Revocation[]): Promise<undefined> {
    const store = this.#store;
    const {
      definition,
      target,
      deps: { services },
    } = store;
    const names = batch.map(([, username]) => username);
    const errors = await this.#session.use(definition, ({ users }) =>
      users.drop(definition.databaseRole, names),
    );
    await store.change((records) => {
      for (const [before, username] of batch) {
        const [error, attempts] = [errors[username]?.slice(0, 1_000), before.attempts + 1];
        const nextAttemptAt = services.clock.now() + Math.min(maxBackoffMs, 1_000 * 2 ** attempts);
        const outcome = error === undefined ? { isDropped: true } : { attempts, nextAttemptAt };
        records.put(revocations, username, { ...before, ...outcome, error });
      }
    });
    for (const [holder, leaseId] of batch.filter(([, name]) => errors[name] === undefined)) {
      this.counts.dropped += 1;
      services.trail.record("DropLease", {
        SecretId: target.arn,
        leaseId,
        holder: holderText(holder),
      });
    }
  }

  /** For a database that is down. One attempt covers all users, so it can be frequent. */
  #nextAttemptAtMs(): number {
    this.#failures += 1;
    return (
      this.#store.deps.services.clock.monotonicMs() + Math.min(30_000, 500 * 2 ** this.#failures)
    );
  }
}

function leaseOf([{ principals, person }, username]: Revocation): Lease {
  return { username, principals, person, state: "revoking" };
}
