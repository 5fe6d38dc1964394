// Revokes the logins whose holders have left, or have lost their grant or credential. Finds the
// holders that could no longer read for another reason.
import type { Principal } from "../../core/access/principal.ts";
import { utf8 } from "../../base/bytes.ts";
import { nameHolder } from "../../core/services/authorization/shown-names.ts";
import type { Lease } from "../../generated/record-types.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { grantsToRead, mayReadAt } from "./lease-access.ts";
import { holderText } from "./lease-names.ts";
import { hasWayIn } from "../../core/services/prediction/callers.ts";
import { predict } from "../../core/services/prediction/predict.ts";
import { decodeOrigin, decodePrincipal } from "../../core/services/principal-codec.ts";
import { required } from "../../core/services/requirements.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { callersBehind, leaverTest } from "./holders.ts";
import { inBatches, type LeaseStore } from "./lease-store.ts";
import { revokedCredentialTest } from "./revoked-credentials.ts";
import { leaseTables } from "./tables.ts";

interface Access {
  readonly mayRead: boolean;
  /** When each grant that lets the holder read expires. */
  readonly grantEnds: readonly number[];
}

export function accessOf(deps: ServiceDeps, secret: SecretRecord, lease: Lease): Access {
  if (lease.reader === undefined) return predictedAccess(deps, secret, lease);
  const stored = utf8(lease.reader);
  const reader = { principal: decodePrincipal(stored), ...decodeOrigin(stored) };
  const mayRead =
    mayReadAt(deps, reader, secret, deps.clock.now()) && hasWayIn(deps, reader.principal);
  return { mayRead, grantEnds: grantEndsOf(deps, secret, reader.principal) };
}

function grantEndsOf(deps: ServiceDeps, secret: SecretRecord, principal: Principal): number[] {
  return grantsToRead(deps, principal, secret).map(({ expiresAt = Infinity }) => expiresAt);
}

/** For a login that the sweep found, or that 0.3.0 issued. Conditions are assumed to hold. */
function predictedAccess(deps: ServiceDeps, secret: SecretRecord, lease: Lease): Access {
  const { principals, isPartial } = callersBehind(deps, lease);
  const request = { secretId: secret.name };
  const isAllowed = principals.some((each) =>
    predict(deps, each, (call) => required(secretRequirements, call, "GetSecretValue", request)),
  );
  // Neither the configuration file's administrator nor the user of a check has a record.
  const isUnrecorded = lease.principals[0]?.uniqueId === "" || lease.username.includes("throwaway");
  const grantEnds = principals.flatMap((each) => grantEndsOf(deps, secret, each));
  // Only positive knowledge revokes, so a grant that this region cannot see is taken to last.
  if (isPartial && lease.isGranted === true) grantEnds.push(Infinity);
  return { mayRead: isAllowed || isUnrecorded, grantEnds };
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
  const hasRevokedCredential = await revokedCredentialTest(store);
  const withoutAccess = new Set<string>();
  const changed = new Set<string>();
  let nextAt = Infinity;
  await store.revoke((lease) => {
    if (secret.deletion !== undefined || hasLeft(lease) || hasRevokedCredential(lease)) return true;
    const { mayRead, grantEnds } = accessOf(services, secret, lease);
    const isGranted = grantEnds.length > 0;
    if (!mayRead && !isGranted && lease.isGranted === true) return true;
    if (!mayRead) withoutAccess.add(nameHolder(services.access.known.records, holderText(lease)));
    if (isGranted !== (lease.isGranted === true)) changed.add(lease.username);
    nextAt = Math.min(nextAt, ...grantEnds);
    return false;
  });
  if (changed.size > 0) await noteGrants(store, changed);
  return { withoutAccess: [...withoutAccess], nextAt };
}

/** For logins whose holder has got its first grant since, or reads by a policy alone by now. */
async function noteGrants(store: LeaseStore, changed: ReadonlySet<string>): Promise<void> {
  const isChanged = ([{ username }]: readonly [Lease, string]): boolean => changed.has(username);
  for await (const batch of inBatches(store.leases(), isChanged)) {
    await store.change((records) => {
      for (const [{ username, isGranted }, id] of batch) {
        const lease = records.get(leaseTables.lease, id);
        if (lease?.username !== username) continue;
        records.put(leaseTables.lease, id, { ...lease, isGranted: isGranted !== true });
      }
    });
  }
}
