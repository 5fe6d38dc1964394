// Creates logins: commit the leases, create the users, then mark them active. A leader that dies in
// between leaves leases that the next read completes, with the same names and passwords.
import { textOf, utf8 } from "../../base/bytes.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { LeaseVersion, leasedLoginKeys } from "../../contract/leases.ts";
import type { Lease } from "../../generated/record-types.ts";
import { evenPassword, misconfigured, RotationError } from "../rotation/api.ts";
import type { LeasedUser } from "./engines/leased-users.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import { requireKeyring } from "../../core/services/deps.ts";
import { expiryIn, leaseRecordId, newNonce, stemOf } from "./lease-names.ts";
import { leaseUnavailable, type WantedLogin } from "./read-lease.ts";
import type { LeaseDefinition } from "./lease-definition.ts";
import { hasLeft } from "./holders.ts";
import { batchSize, revocationOf, type LeaseStore } from "./lease-store.ts";
import { requireCreator, type Database, type SuperuserSession } from "./superuser.ts";
import { leaseTables } from "./tables.ts";

const { lease: leases, leaseRevocation: revocations } = leaseTables;
const maxSkewMs = 300_000;

/** No expiry ever moves, so none may come from a wrong clock. */
export function requireSameTime(ours: number, theirs: number): void {
  if (Math.abs(ours - theirs) <= maxSkewMs) return;
  throw misconfigured("The clocks of the leader and the database differ by over five minutes.");
}

/** A revoked name stays taken until its expiry. */
function unusedName(records: PlannedRecords, generate: () => string): string {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const name = generate();
    if ((records.get(revocations, name) ?? records.get(leases, name)) === undefined) return name;
  }
  throw leaseUnavailable("this holder's logins were revoked too often in this period");
}

interface Wanted {
  readonly id: string;
  readonly holder: WantedLogin;
  readonly period: LeaseVersion;
  isOverLimit?: boolean;
}

export class Issuer {
  /** Since this node started. */
  issued = 0;
  readonly #store: LeaseStore;
  readonly #session: SuperuserSession;
  readonly #inFlight = new Map<string, Promise<void>>();
  /** The batch that waits for the session, and still takes holders. */
  #filling: { readonly wanted: Wanted[]; readonly done: Promise<void> } | undefined;
  /** By session and period: at least the number of holders. */
  readonly #counts = new WeakMap<Database, Map<number, number>>();

  constructor(store: LeaseStore, session: SuperuserSession) {
    this.#store = store;
    this.#session = session;
  }

  /** Throws `RotationError` and `RefusedError`. */
  issue(period: LeaseVersion, holder: WantedLogin): Promise<void> {
    const id = leaseRecordId({ ...period, expiresAt: holder.endsAt ?? period.expiresAt }, holder);
    const running =
      this.#inFlight.get(id) ??
      this.#enqueue({ id, holder, period }).finally(() => this.#inFlight.delete(id));
    this.#inFlight.set(id, running);
    return running;
  }

  async #enqueue(item: Wanted): Promise<void> {
    const { definition, deps } = this.#store;
    requireCreator(deps.services, definition);
    if (this.#filling === undefined || this.#filling.wanted.length === batchSize) {
      const wanted: Wanted[] = [];
      const close = (): void => {
        if (this.#filling?.wanted === wanted) this.#filling = undefined;
      };
      const done = this.#session.use(definition, (database) => {
        close();
        return this.#create(database, definition, wanted);
      });
      this.#filling = { wanted, done: done.finally(close) };
    }
    this.#filling.wanted.push(item);
    await this.#filling.done;
    if (item.isOverLimit === true) {
      throw refuseCall("lease_limit", { limit: definition.maxHolders });
    }
  }

  async #create(
    database: Database,
    definition: LeaseDefinition,
    wanted: readonly Wanted[],
  ): Promise<void> {
    const store = this.#store;
    const { services } = store.deps;
    const counts = await this.#prepare(database, definition, wanted);
    const planned = await store.change((records) => {
      const { secret } = store;
      if (secret.deletion || isReplica(secret)) throw leaseUnavailable("the secret has changed");
      return wanted.flatMap((each) => {
        if (hasLeft(services, each.holder)) return [];
        const known = records.get(leases, each.id);
        if (known !== undefined) {
          return known.state === "creating" ? [[each.id, known] as const] : [];
        }
        const count = counts.get(each.period.expiresAt) ?? 0;
        each.isOverLimit = count >= definition.maxHolders;
        if (each.isOverLimit) return [];
        counts.set(each.period.expiresAt, count + 1);
        return [[each.id, this.#plan(records, each, database, definition)] as const];
      });
    });
    if (planned.length === 0) return;
    const users = planned.map((each) => this.#userOf(...each));
    await database.users.create(definition.databaseRole, users).catch(async (error: unknown) => {
      // The server would reject the same passwords for the whole period.
      if (error instanceof RotationError && error.failure === "refused") {
        await store.revoke((lease) => users.some(({ username }) => username === lease.username));
      }
      throw error;
    });
    await store.change((records) => {
      for (const [id, lease] of planned) {
        const stored = records.get(leases, id);
        const { isDropped = false } = records.get(revocations, lease.username) ?? {
          isDropped: true,
        };
        if (stored?.username === lease.username) {
          records.put(leases, id, { ...stored, state: "active" });
        } else if (isDropped) {
          // It was revoked, and dropped before it existed.
          records.put(revocations, lease.username, revocationOf(lease));
        }
      }
    });
    this.issued += planned.length;
    for (const [, { username: leaseId, principals, person }] of planned) {
      services.trail.record("CreateLease", {
        SecretId: store.target.arn,
        leaseId,
        principals,
        person,
      });
    }
  }

  /** Checks the role and the clock once for each session, and counts again near the limit. */
  async #prepare(
    database: Database,
    { databaseRole, maxHolders }: LeaseDefinition,
    wanted: readonly Wanted[],
  ): Promise<Map<number, number>> {
    const store = this.#store;
    const counts = this.#counts.get(database) ?? new Map<number, number>();
    if (counts.size === 0) await database.users.checkRole(databaseRole);
    for (const expiry of new Set(wanted.map(({ period }) => period.expiresAt))) {
      if ((counts.get(expiry) ?? Infinity) + wanted.length <= maxHolders) continue;
      requireSameTime(store.deps.services.clock.now(), await database.users.now());
      let count = 0;
      for await (const [{ username, periodExpiry, sealedLogin }] of store.leases()) {
        // After a failover, holders need a second login beside the one that the sweep has found.
        count += Number(
          sealedLogin !== undefined && (periodExpiry ?? expiryIn(username)) === expiry,
        );
      }
      counts.set(expiry, count);
    }
    this.#counts.set(database, counts);
    return counts;
  }

  #plan(
    records: PlannedRecords,
    { id, holder: { endsAt, ...holder }, period }: Wanted,
    { login, members }: Database,
    { database }: LeaseDefinition,
  ): Lease {
    const { entropy, keys } = this.#store.deps.services;
    const username = unusedName(records, () => stemOf(id) + newNonce(entropy, holder));
    const value: Record<(typeof leasedLoginKeys)[number], unknown> = {
      engine: members["engine"],
      host: login.host,
      port: login.port,
      dbname: database ?? login.dbname,
      username,
      password: evenPassword(members, entropy),
      ssl: members["ssl"],
      sslrootcert: login.authority,
      leaseId: username,
      expiresAt: new Date(expiryIn(username)).toISOString(),
    };
    using plaintext = Plaintext.take(utf8(JSON.stringify(value)));
    const sealedLogin = requireKeyring(keys).sealField("lease", id, plaintext);
    const periodExpiry = endsAt === undefined ? undefined : period.expiresAt;
    const lease = { username, sealedLogin, state: "creating", periodExpiry, ...holder };
    records.put(leases, id, lease);
    return lease;
  }

  #userOf(id: string, { username, sealedLogin = new Uint8Array() }: Lease): LeasedUser {
    using login = requireKeyring(this.#store.deps.services.keys).openField(
      "lease",
      id,
      sealedLogin,
    );
    const { password } = JSON.parse(textOf(login.reveal()) ?? "") as LeasedUser;
    return { username, password, expiresAt: expiryIn(username) };
  }
}
