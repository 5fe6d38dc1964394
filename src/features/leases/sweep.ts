// Brings the records of one secret in line with its database's users: those that have expired, are
// gone, were created by another region, or have come back with an older copy of the database.
import { RotationError } from "../rotation/api.ts";
import { maxLoginLifeMs } from "../../contract/leases.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import { keyReplacement } from "../../core/services/exposure/key-replacement.ts";
import { expiryIn, isLeasedName, wasGranted } from "./lease-names.ts";
import { holderLookup } from "./holders.ts";
import { expiryAt, inBatches, revocationOf, type LeaseStore } from "./lease-store.ts";
import type { SuperuserSession } from "./superuser.ts";
import { leaseTables } from "./tables.ts";

const { lease: leases, leaseRevocation: revocations } = leaseTables;

export interface Swept {
  readonly active: number;
  /** Until the next login expires. */
  readonly leftMs: number;
  readonly clocks: readonly [ours: number, theirs: number];
}

/** Only records what is to be dropped. Throws `RotationError`. */
export async function sweep(store: LeaseStore, session: SuperuserSession): Promise<Swept> {
  // Read before the listing, so that each of these users must be in it.
  const missing = new Set<string>();
  for await (const [lease] of store.leases()) {
    if (lease.state === "active") missing.add(lease.username);
  }
  const [names, theirs] = await session.use(
    store.definition,
    async ({ users }) => [await users.list(store.prefix), await users.now()] as const,
  );
  const ours = store.deps.services.clock.now();
  const now = Math.min(ours, theirs);
  const others = new Set(names.filter((name) => !missing.delete(name) && isLeasedName(name)));
  await reopenRevocations(store, session, others, now);
  await adopt(store, others);
  await findPersons(store);
  let [active, leftMs] = [0, Infinity];
  const stolenUntil = revealedLoginsUntil(store);
  await store.revoke(({ username }) => {
    if (expiryIn(username) <= Math.max(now, stolenUntil) || missing.has(username)) return true;
    active += 1;
    leftMs = Math.min(leftMs, expiryIn(username) - now);
    return false;
  });
  return { active, leftMs, clocks: [ours, theirs] };
}

/** The last expiry of a login from before another region was stolen, until those are dropped. */
function revealedLoginsUntil({ deps, secret, definition, exposedAt }: LeaseStore): number {
  const at = keyReplacement(deps.services.group.view)?.region === undefined ? undefined : exposedAt;
  return at === undefined || isReplica(secret) ? -Infinity : expiryAt(at, definition);
}

/** For dropped users that are `listed` again. Forgets the others once they have expired. */
async function reopenRevocations(
  store: LeaseStore,
  session: SuperuserSession,
  listed: ReadonlySet<string>,
  now: number,
): Promise<void> {
  let kept: ReadonlySet<string> | undefined;
  const isDue = (username: string): boolean => listed.has(username) || expiryIn(username) <= now;
  for await (const batch of inBatches(store.dropped(), ([, username]) => isDue(username))) {
    if (batch.some(([, name]) => listed.has(name))) kept ??= await lockedDefiners(store, session);
    await store.change((records) => {
      for (const [before, username] of batch) {
        if (!listed.has(username)) records.remove(revocations, username);
        else if (!kept?.has(username)) records.put(revocations, username, revocationOf(before));
      }
    });
  }
}

/** If they cannot be found, dropping them again is harmless. */
async function lockedDefiners(store: LeaseStore, session: SuperuserSession) {
  const survey = await session
    .use(store.definition, ({ users }) => users.survey(store.definition.databaseRole, store.prefix))
    .catch((error: unknown) => {
      if (!(error instanceof RotationError)) throw error;
    });
  return new Set(survey?.definers.filter((each) => each.isLocked).map((each) => each.username));
}

/** Gives a record to each user that another region created, or that a restore has lost. */
async function adopt(store: LeaseStore, unknown: Set<string>): Promise<void> {
  if (unknown.size === 0) return;
  // In this order: a revocation moves a record from the first table to the second.
  for await (const [{ username }] of store.leases()) unknown.delete(username);
  for await (const [, username] of store.revocations()) unknown.delete(username);
  for await (const [, username] of store.dropped()) unknown.delete(username);
  if (unknown.size === 0) return;
  const { services } = store.deps;
  const holderIn = await holderLookup(services);
  const revoked = new Set(store.definition.revoked);
  // The backup's period and grace may not be those under which a later user was created.
  const exposedUntil = (store.exposedAt ?? -Infinity) + maxLoginLifeMs;
  for await (const batch of inBatches(unknown)) {
    await store.change((records) => {
      for (const username of batch) {
        const state = expiryIn(username) <= exposedUntil ? "exposed" : "active";
        const lease = { username, ...holderIn(username), state, isGranted: wasGranted(username) };
        if (revoked.has(username)) records.put(revocations, username, revocationOf(lease));
        else records.put(leases, username, lease);
      }
    });
  }
}

/** For adopted users whose person has signed in since, and so has got a record. */
async function findPersons(store: LeaseStore): Promise<void> {
  let holderIn: Awaited<ReturnType<typeof holderLookup>> | undefined;
  for await (const [{ username, sealedLogin, person: known }, id] of store.leases()) {
    if ((sealedLogin ?? known) !== undefined) continue;
    const { person } = (holderIn ??= await holderLookup(store.deps.services))(username);
    if (person === undefined) continue;
    await store.change((records) => {
      const lease = records.get(leases, id);
      if (lease !== undefined) records.put(leases, id, { ...lease, person });
    });
  }
}

/** A replica does not learn of every revocation, so its logins may be dead after a failback. */
export async function forgetLogins(store: LeaseStore): Promise<void> {
  for await (const batch of inBatches(store.leases())) {
    await store.change((records) => {
      for (const [, id] of batch) records.remove(leases, id);
    });
  }
}
