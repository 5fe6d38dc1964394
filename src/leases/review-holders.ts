// Revokes the logins whose holders have left or have lost their grant, and finds the holders that
// could no longer read for another reason.
import { utf8 } from "../base/bytes.ts";
import type { Lease } from "../generated/record-types.ts";
import type { SecretRecord } from "../secrets/secret.ts";
import type { ServiceDeps } from "../services/deps.ts";
import { grantsToRead, mayReadAt } from "../services/leases/lease-access.ts";
import { holderText } from "../services/leases/lease-names.ts";
import { predict } from "../services/prediction/predict.ts";
import { decodeOrigin, decodePrincipal } from "../services/principal-codec.ts";
import { required } from "../services/requirements.ts";
import { secretRequirements } from "../services/secrets/requirements.ts";
import { recordTables } from "../storage/codecs/record-table.ts";
import { callersBehind, leaverTest } from "./holders.ts";
import { inBatches, type LeaseStore } from "./lease-store.ts";

interface Access {
  readonly mayRead: boolean;
  /** When each grant that lets the holder read expires. */
  readonly grantEnds: readonly number[];
}

/** Only positive knowledge revokes. A principal that this region lacks is only reported. */
function ofUnknownHolder({ username, principals, isGranted }: Lease): Access {
  const mayRead = principals.length > 0 || username.includes("throwaway");
  return { mayRead, grantEnds: isGranted === true ? [Infinity] : [] };
}

export function accessOf(deps: ServiceDeps, secret: SecretRecord, lease: Lease): Access {
  const stored = lease.reader === undefined ? undefined : utf8(lease.reader);
  const reader = stored && { principal: decodePrincipal(stored), ...decodeOrigin(stored) };
  const principals = reader ? [reader.principal] : callersBehind(deps, lease);
  if (principals.length === 0) return ofUnknownHolder(lease);
  const request = { secretId: secret.name };
  // Without the request that got the login, its conditions are assumed to hold.
  const mayRead = reader
    ? mayReadAt(deps, reader, secret, deps.clock.now())
    : principals.some((each) =>
        predict(deps, each, (call) =>
          required(secretRequirements, call, "GetSecretValue", request),
        ),
      );
  const grants = principals.flatMap((each) => grantsToRead(deps, each, secret));
  return { mayRead, grantEnds: grants.map(({ expiresAt = Infinity }) => expiresAt) };
}

export interface Review {
  /** The holders that could no longer read, and whose logins go on. */
  readonly withoutAccess: readonly string[];
  /** When the next of the holders' grants expires. */
  readonly nextAt: number;
}

export async function reviewHolders(store: LeaseStore): Promise<Review> {
  const { services } = store.deps;
  const { secret } = store;
  const hasLeft = await leaverTest(services);
  const withoutAccess = new Set<string>();
  const changed = new Set<string>();
  let nextAt = Infinity;
  await store.revoke((lease) => {
    if (secret.deletion !== undefined || hasLeft(lease)) return true;
    const { mayRead, grantEnds } = accessOf(services, secret, lease);
    const isGranted = grantEnds.length > 0;
    if (!mayRead && !isGranted && lease.isGranted === true) return true;
    if (!mayRead) withoutAccess.add(holderText(lease));
    if (isGranted !== (lease.isGranted === true)) changed.add(lease.username);
    nextAt = Math.min(nextAt, ...grantEnds);
    return false;
  });
  if (changed.size > 0 && store.tracksAccess) await noteGrants(store, changed);
  return { withoutAccess: [...withoutAccess], nextAt };
}

/** For logins whose holder has got its first grant since, or reads by a policy alone by now. */
async function noteGrants(store: LeaseStore, changed: ReadonlySet<string>): Promise<void> {
  const isChanged = ([{ username }]: readonly [Lease, string]): boolean => changed.has(username);
  for await (const batch of inBatches(store.leases(), isChanged)) {
    await store.change((records) => {
      for (const [{ username, isGranted }, id] of batch) {
        const lease = records.get(recordTables.lease, id);
        if (lease?.username !== username) continue;
        records.put(recordTables.lease, id, { ...lease, isGranted: isGranted !== true });
      }
    });
  }
}
