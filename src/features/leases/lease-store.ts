// The records and versions of one leased secret. Journal records have no revision to make a write
// conditional, so the leader changes them one plan at a time, each behind a read barrier.
import { hasSameBytes, utf8 } from "../../base/bytes.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { leaseVersionId, type LeaseVersion } from "../../contract/leases.ts";
import type { Lease, LeaseRevocation, LeaseStatus } from "../../generated/record-types.ts";
import { defaultSecretLimits } from "../../core/secrets/limits.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import type { NewVersion, SecretRecord, SecretTarget } from "../../core/secrets/secret.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { jobCall, type ServiceJobDeps } from "../../core/services/background-job.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import { expiryIn, hashOfSecret, type Holder } from "./lease-names.ts";
import { propose, type OperationCall } from "../../core/services/operation-call.ts";
import { currentPeriod, definitionOf, type LeaseDefinition, isLeased } from "./lease-definition.ts";
import { sealFor } from "../../core/services/secrets/request-value.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { Serial } from "./waiting.ts";
import { leaseTables } from "./tables.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { wasRevealed, keyReplacement } from "../../core/services/exposure/key-replacement.ts";

const { lease: leases, leaseRevocation: revocations, leaseStatus: statuses } = leaseTables;

/** How many users one Raft entry, and one call to the database, is about. */
export const batchSize = 50;

/** In a definition, where they take about half of what a value may have. */
const maxReplicatedRevocations = 1_000;

export type Revocation = readonly [LeaseRevocation, username: string];

export async function* inBatches<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  isWanted: (item: Item) => boolean = () => true,
): AsyncGenerator<readonly Item[]> {
  const batch: Item[] = [];
  for await (const item of items) {
    if (isWanted(item) && batch.push(item) === batchSize) yield batch.splice(0);
  }
  if (batch.length > 0) yield batch;
}

/** When the logins of the period that contains `now` expire. */
export function expiryAt(now: number, { periodSeconds, graceSeconds }: LeaseDefinition): number {
  return ((Math.floor(now / 1_000 / periodSeconds) + 1) * periodSeconds + graceSeconds) * 1_000;
}

export function sealDefinition(
  call: OperationCall,
  { name, arn, kmsKeyId }: Pick<SecretRecord, "name" | "arn" | "kmsKeyId">,
  period: LeaseVersion,
  definition: LeaseDefinition,
): NewVersion {
  using plaintext = Plaintext.take(utf8(JSON.stringify(definition)));
  const home = { name, arn, kmsKeyId, versionId: leaseVersionId(period) };
  return sealFor(call, home, { kind: "string", plaintext });
}

export function revocationOf({ principals, person }: Holder): LeaseRevocation {
  return { principals, person, attempts: 0, nextAttemptAt: 0 };
}

interface PeriodChange {
  /** Raises the counter above this. */
  readonly above?: number;
  readonly settings?: LeaseDefinition;
  /** Records that the logins from before this theft are dropped. */
  readonly theftAt?: number;
}

export class LeaseStore {
  readonly deps: ServiceJobDeps;
  readonly target: SecretTarget;
  readonly hash: string;
  /** Of its users' names, and of its records' IDs. */
  readonly prefix: string;
  readonly #writes = new Serial();

  constructor(deps: ServiceJobDeps, { name, arn }: SecretTarget) {
    this.deps = deps;
    this.target = { name, arn };
    this.hash = hashOfSecret(arn);
    this.prefix = `hf_${this.hash}`;
  }

  /** Throws `secret_not_found`. */
  get secret(): SecretRecord {
    const secret = this.deps.services.group.view.secret(this.target.name);
    if (secret?.arn !== this.target.arn) throw refuseCall("secret_not_found", {});
    return secret;
  }

  get definition(): LeaseDefinition {
    return definitionOf(this.deps.services, this.secret);
  }

  get status(): LeaseStatus | undefined {
    return readRecord(this.deps.services.group.view, statuses, this.hash);
  }

  /** As `exposedLoginsAt`, unless an earlier primary region has dropped those logins. */
  get exposedAt(): number | undefined {
    const at = exposedLoginsAt(this.deps.services.group.view, this.secret);
    return at === undefined || at === this.definition.clearedForTheft ? undefined : at;
  }

  /** The earliest expiry first. */
  leases(prefix = this.prefix): AsyncIterable<readonly [Lease, id: string]> {
    return contentsOf(this.deps.services.group.view, leases, prefix);
  }

  /** Those that the database has not confirmed. */
  async *revocations(): AsyncIterable<Revocation> {
    for await (const each of this.#allRevocations()) if (each[0].isDropped !== true) yield each;
  }

  async *dropped(): AsyncIterable<Revocation> {
    for await (const each of this.#allRevocations()) if (each[0].isDropped === true) yield each;
  }

  #allRevocations(): AsyncIterable<Revocation> {
    return contentsOf(this.deps.services.group.view, revocations, this.prefix);
  }

  change<Result>(plan: (records: PlannedRecords) => Result): Promise<Result> {
    return this.#writes.run(() => changeRecords(jobCall(this.deps), plan));
  }

  /** Returns the users' names. From now on no read returns them. */
  async revoke(matches: (lease: Lease) => boolean, prefix?: string): Promise<readonly string[]> {
    const revoked: string[] = [];
    for await (const batch of inBatches(this.leases(prefix), ([lease]) => matches(lease))) {
      await this.change((records) => {
        for (const [lease, id] of batch) {
          if (records.get(leases, id)?.username !== lease.username) continue;
          const { periodExpiry = expiryIn(lease.username) } = lease;
          const isLive = periodExpiry > this.deps.services.clock.now();
          const counter = isLive ? currentPeriod(this.secret).counter : undefined;
          records.remove(leases, id);
          records.put(revocations, lease.username, { ...revocationOf(lease), counter });
        }
      });
      revoked.push(...batch.map(([{ username }]) => username));
    }
    return revoked;
  }

  /** Whether the current version is not that of the present period. */
  isOutdated(): boolean {
    const { definition, secret } = this;
    const ahead =
      currentPeriod(secret).expiresAt - expiryAt(this.deps.services.clock.now(), definition);
    // A new leader's clock may be slightly behind. More than that was a wrong clock.
    return ahead < 0 || ahead > definition.periodSeconds * 1_000;
  }

  /** Writes a version for a new period, or for the change. */
  advance(change: PeriodChange = {}): Promise<void> {
    const { above = -1, settings, theftAt } = change;
    return this.#writes.run(async () => {
      const call = jobCall(this.deps);
      await call.deps.group.readBarrier(call.caller);
      const { secret, hash } = this;
      if (secret.deletion !== undefined || isReplica(secret)) return;
      const before = currentPeriod(secret);
      const isChanged = (settings ?? theftAt) !== undefined || before.counter <= above;
      if (!isChanged && !this.isOutdated()) return;
      const now = call.deps.clock.now();
      const clearedForTheft = theftAt ?? this.definition.clearedForTheft;
      const revoked = await this.#revokedAt(now);
      const definition = { ...(settings ?? this.definition), revoked, clearedForTheft };
      const expiresAt = expiryAt(now, definition);
      // At least the time, so that a restored region does not use an ID for a second time.
      const raised = Math.max(before.counter + 1, Math.floor(now / 1_000));
      const counter = isChanged || expiresAt < before.expiresAt ? raised : before.counter;
      await propose(call, {
        kind: "put_secret_value",
        ...this.target,
        version: sealDefinition(call, secret, { hash, counter, expiresAt }, definition),
        stages: undefined,
        limits: defaultSecretLimits,
      });
    });
  }

  /** The revoked users that would still work, those with the latest expiry last. */
  async #revokedAt(now: number): Promise<readonly string[] | undefined> {
    const names = new Set(this.definition.revoked);
    for await (const [, username] of this.#allRevocations()) names.add(username);
    const live = [...names].filter((username) => expiryIn(username) > now);
    return live.length === 0 ? undefined : live.sort().slice(-maxReplicatedRevocations);
  }

  /** Changes the fields that it is given, and writes only a difference. */
  async report(outcome: Partial<Omit<LeaseStatus, "name" | "since">>): Promise<void> {
    const before = this.status;
    const first = { name: this.target.name, isStuck: false, warnings: [], withoutAccess: [] };
    const after = { ...first, ...before, ...outcome };
    const isOngoing = before?.isStuck === after.isStuck && !before.problem === !after.problem;
    const status = { ...after, since: isOngoing ? before.since : this.deps.services.clock.now() };
    if (isOngoing && hasSameBytes(statuses.encode(before), statuses.encode(status))) return;
    await this.change((records) => {
      records.put(statuses, this.hash, status);
    });
  }
}

/** Removes a secret's leases and revocations, and leaves the database alone. */
export async function forgetLeases(deps: ServiceJobDeps, hash: string): Promise<void> {
  for (const table of [leases, revocations]) {
    const all = contentsOf<object>(deps.services.group.view, table, `hf_${hash}`);
    for await (const batch of inBatches(all)) {
      await changeRecords(jobCall(deps), (records) => {
        for (const [, id] of batch) records.remove(table, id);
      });
    }
  }
}

/** When the keys were replaced, as long as a leased secret may have users from before. */
export function exposedLoginsAt(
  view: Pick<StateView, "record">,
  secret: SecretRecord,
): number | undefined {
  const at = isLeased(secret) && wasRevealed(view, secret) ? keyReplacement(view)?.at : undefined;
  if (at === undefined || secret.createdAt > at) return undefined;
  const status = readRecord(view, leaseTables.leaseStatus, hashOfSecret(secret.arn));
  return status?.clearedForKeys === at ? undefined : at;
}
