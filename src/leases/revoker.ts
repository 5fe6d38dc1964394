// Drops the revoked and expired users of one secret. The backlog stays on disk and is read a batch
// at a time, so its length costs no memory.
import { isOnHold } from "../storage/recovery-hold.ts";
import type { Lease, LeaseRevocation } from "../generated/record-types.ts";
import type { SecretRecord } from "../secrets/secret.ts";
import { isReplica } from "../secrets/placement.ts";
import { expiryIn, holderText, isLeasedName } from "../services/leases/lease-names.ts";
import { recordTables } from "../storage/codecs/record-table.ts";
import { holderLookup, leaverTest } from "./holders.ts";
import { requireSameTime } from "./issuer.ts";
import { inBatches, type LeaseStore } from "./lease-store.ts";
import { problemOf, requireCreator, type SuperuserSession } from "./superuser.ts";
import { Serial } from "./waiting.ts";

const { lease: leases, leaseRevocation: revocations } = recordTables;
const maxBackoffMs = 3_600_000;
const maxSweepMs = 300_000;

type Pending = readonly [LeaseRevocation, username: string];

export interface Progress {
  readonly pending: number;
  /** Why a user may be left that should be gone. */
  readonly problem: string | undefined;
}

interface Pass {
  readonly sweep?: boolean;
  /** The users that a caller waits for. They are tried even while they are backing off. */
  readonly awaited?: ((lease: Lease) => boolean) | undefined;
}

export class Revoker {
  /** As of the last sweep and the last pass. */
  readonly counts = { active: 0, pending: 0, dropped: 0 };
  /** Whether this leader has seen the database's users. */
  hasSwept = false;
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
  #checked = "";
  #role = "";

  constructor(store: LeaseStore, session: SuperuserSession) {
    this.#store = store;
    this.#session = session;
  }

  /** Does what is due. */
  async tend(): Promise<void> {
    const store = this.#store;
    const { group, clock } = store.deps.services;
    const { secret } = store;
    const role = JSON.stringify([secret.deletion, isReplica(secret), group.leadership()]);
    // Each leader looks once more: after a restore, the database may have newer users.
    if (role === this.#role && this.#isCleared()) return;
    if (role !== this.#role) [this.#role, this.#sweepAtMs, this.hasSwept] = [role, 0, false];
    const state = `${group.view.counters().recordRevision ?? 0} ${role}`;
    const hasChanged = state !== this.#checked;
    if (hasChanged) await this.#revokeLeavers();
    this.#checked = state;
    const sweep = clock.monotonicMs() >= this.#sweepAtMs;
    if (sweep || hasChanged || clock.monotonicMs() >= this.#retryAtMs) {
      await this.pass({ sweep });
    }
  }

  /** Makes the next `tend` report it. */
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
  pass({ sweep, awaited }: Pass): Promise<Progress> {
    return this.#passes.run(async () => {
      const store = this.#store;
      const { deletion } = store.secret;
      const unswept = sweep ? await this.#sweep().catch(this.#failSweep.bind(this)) : undefined;
      const failure = await this.#drain(unswept, awaited);
      const { pending, problem: stuck, next } = await this.#backlog(failure);
      const { clock } = store.deps.services;
      this.counts.pending = pending;
      this.#retryAtMs =
        failure === undefined ? clock.monotonicMs() + next - clock.now() : this.#backOff();
      await this.#report(
        stuck,
        sweep && unswept === undefined && pending === 0 ? deletion : undefined,
      );
      const own = awaited ? await this.#backlog(failure, awaited) : { pending, problem: stuck };
      return { pending: own.pending, problem: own.problem ?? unswept };
    });
  }

  #failSweep(error: unknown): string {
    this.#sweepAtMs = this.#backOff();
    return (this.#sweepProblem = problemOf(error));
  }

  /** `cleared`: the deletion after which no user is left. */
  async #report(stuck: string | undefined, cleared: SecretRecord["deletion"]): Promise<void> {
    const { secret } = this.#store;
    if (stuck === undefined && this.#isCleared()) return;
    const isStuck =
      stuck !== undefined || (this.#sweepProblem !== undefined && (await this.#isOverdue()));
    const problem = [stuck, this.#sweepProblem, this.#creatorProblem(), this.#issueProblem].find(
      Boolean,
    );
    await this.#store.report({
      problem,
      isStuck,
      clearedFor: isReplica(secret) ? undefined : cleared?.requestedAt,
    });
  }

  async #isOverdue(): Promise<boolean> {
    const { prefix, secret, deps } = this.#store;
    const range = { table: leases.name, prefix, after: undefined, limit: 1 };
    const [first] = await deps.services.group.view.records(range);
    return secret.deletion !== undefined || expiryIn(first?.id ?? "") < deps.services.clock.now();
  }

  #isCleared(): boolean {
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

  async #revokeLeavers(): Promise<readonly string[]> {
    const store = this.#store;
    const hasLeft = await leaverTest(store.deps.services);
    return store.revoke(store.secret.deletion === undefined ? hasLeft : () => true);
  }

  /** Brings the records in line with the database's users, and revokes those that have expired. */
  async #sweep(): Promise<undefined> {
    const store = this.#store;
    const { services } = store.deps;
    const { definition } = store;
    const intervalMs = Math.min(maxSweepMs, definition.periodSeconds * 250);
    this.#sweepAtMs = services.clock.monotonicMs() + intervalMs;
    this.#sweepProblem = undefined;
    if (isReplica(store.secret)) return this.#forgetLogins();
    // Read before the listing, so that each of these users must be in it.
    const missing = new Set<string>();
    for await (const [lease] of store.leases()) {
      if (lease.state === "active") missing.add(lease.username);
    }
    const [names, theirs] = await this.#session.use(
      definition,
      async ({ users }) => [await users.list(store.prefix), await users.now()] as const,
    );
    const ours = services.clock.now();
    const now = Math.min(ours, theirs);
    await this.#adopt(names.filter((name) => !missing.delete(name) && isLeasedName(name)));
    this.counts.active = 0;
    await store.revoke(({ username }) => {
      const leftMs = expiryIn(username) - now;
      if (leftMs <= 0 || missing.has(username)) return true;
      this.counts.active += 1;
      this.#sweepAtMs = Math.min(this.#sweepAtMs, services.clock.monotonicMs() + leftMs);
      return false;
    });
    await this.#revokeLeavers();
    this.hasSwept = true;
    this.#failures = 0;
    // Nobody may read again to show that the cause is gone.
    if (services.clock.monotonicMs() > this.#issuedAtMs + 60_000) this.#issueProblem = undefined;
    try {
      requireSameTime(ours, theirs);
    } catch (error) {
      this.#sweepProblem = problemOf(error);
    }
  }

  /** A replica does not learn of revocations, so its logins may be dead after a failback. */
  async #forgetLogins(): Promise<undefined> {
    const store = this.#store;
    this.counts.active = 0;
    this.#issueProblem = undefined;
    for await (const batch of inBatches(store.leases())) {
      await store.change((records) => {
        for (const [, id] of batch) records.remove(leases, id);
      });
    }
  }

  /** Gives a record to each user that another region created, or that a restore has lost. */
  async #adopt(names: readonly string[]): Promise<void> {
    const store = this.#store;
    const unknown = new Set(names);
    if (unknown.size === 0) return;
    // In this order: a revocation moves a record from the first table to the second.
    for await (const [{ username }] of store.leases()) unknown.delete(username);
    for await (const [, username] of store.revocations()) unknown.delete(username);
    if (unknown.size === 0) return;
    const principalsOf = await holderLookup(store.deps.services);
    for await (const batch of inBatches(unknown)) {
      await store.change((records) => {
        for (const username of batch) {
          records.put(leases, username, {
            username,
            principals: principalsOf(username),
            state: "active",
          });
        }
      });
    }
  }

  /** `outage`: why the database is known to be unreachable. Returns why it could not go on. */
  async #drain(outage: string | undefined, awaited: Pass["awaited"]): Promise<string | undefined> {
    const store = this.#store;
    const now = store.deps.services.clock.now();
    const isDue = (each: Pending): boolean => {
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
      [pending, next] = [pending + 1, Math.min(next, nextAttemptAt)];
      problem ??= failure ?? (error && `The user ${username} cannot be dropped: ${error}`);
    }
    return { pending, problem, next };
  }

  async #drop(batch: readonly Pending[]): Promise<undefined> {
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
        if (error === undefined) records.remove(revocations, username);
        else records.put(revocations, username, { ...before, attempts, nextAttemptAt, error });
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
  #backOff(): number {
    this.#failures += 1;
    return (
      this.#store.deps.services.clock.monotonicMs() + Math.min(30_000, 500 * 2 ** this.#failures)
    );
  }
}

function leaseOf([{ principals, person }, username]: Pending): Lease {
  return { username, principals, person, state: "revoking" };
}
