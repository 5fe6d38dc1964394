// A login ends when the credential with which it was read is revoked, as a role session does.
//
// A database user's name does not say which credential that was. So a login that another region has
// issued, or that is from before feature level 20, ends if any credential of its holder has been
// revoked since its period began. A holder that has another credential reads a new login.
import { utf8 } from "../../base/bytes.ts";
import { supports } from "../../core/machine/feature-level.ts";
import { isInForce } from "../../core/services/access/revocations.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import {
  isCredentialRevoked,
  isSessionRevoked,
} from "../../core/services/authorization/effective-policies.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { decodePrincipal } from "../../core/services/principal-codec.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Lease } from "../../generated/record-types.ts";
import { expiryIn } from "./lease-names.ts";
import type { LeaseStore } from "./lease-store.ts";

const revocationKinds = ["key-deleted", "key-disabled", "token-deleted", "token-disabled"];

export async function revokedCredentialTest(store: LeaseStore): Promise<(lease: Lease) => boolean> {
  const deps = store.deps.services;
  const { known } = deps.access;
  // Without this feature level no login names its credential, so each new login would end too.
  const namesCredentials = supports(deps.group.view, "loginCredentials");
  const isUnknown = ({ credential, person, sealedLogin }: Lease): boolean =>
    (credential ?? person) === undefined && (namesCredentials || sealedLogin === undefined);
  const revokedAt = (await hasLease(store, isUnknown))
    ? await findLastRevocations(deps)
    : undefined;
  const mayBeRevoked = ({ principals, username, periodExpiry }: Lease): boolean => {
    const starter = principals.at(-1);
    const at = starter && revokedAt?.get(starter.id);
    if (at === undefined) return false;
    const { periodSeconds, graceSeconds } = store.definition;
    return at >= (periodExpiry ?? expiryIn(username)) - (periodSeconds + graceSeconds) * 1_000;
  };
  return (lease) =>
    (lease.credential !== "" && isCredentialRevoked(lease.credential, known)) ||
    hasRevokedSession(deps, lease) ||
    (isUnknown(lease) && mayBeRevoked(lease));
}

/** A person's sign-ins share one login, so signing out of one of them does not count. */
function hasRevokedSession({ access }: ServiceDeps, { reader }: Lease): boolean {
  const session = reader === undefined ? undefined : decodePrincipal(utf8(reader)).session;
  if (session === undefined) return false;
  const signIn = { ...session.signIn, console: undefined };
  return isSessionRevoked({ ...session, signIn }, access.known);
}

async function hasLease(store: LeaseStore, matches: (lease: Lease) => boolean): Promise<boolean> {
  for await (const [lease] of store.leases()) if (matches(lease)) return true;
  return false;
}

/** Maps the ID of a principal to the last time at which one of its credentials was revoked. */
async function findLastRevocations({ group }: ServiceDeps): Promise<ReadonlyMap<string, number>> {
  const times = new Map<string, number>();
  for (const kind of revocationKinds) {
    const revocations = contentsOf(group.view, recordTables.revocation, `${kind} `);
    for await (const [{ holder, count, at }] of revocations) {
      if (isInForce(count)) times.set(holder, Math.max(at, times.get(holder) ?? 0));
    }
  }
  return times;
}
