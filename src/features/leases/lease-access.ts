// The access under which a login is issued. A grant takes the login with it when it ends. A policy
// does not, because tools replace a policy by deleting it first.
import { rankOf } from "../../core/access/grant-policy.ts";
import { includesSecret } from "../../core/access/grant-scope.ts";
import type { Principal } from "../../core/access/principal.ts";
import { epochMs } from "../../base/ids.ts";
import type { Grant } from "../../generated/record-types.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { authorization } from "../../core/services/authorization/authorization.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { storedPrincipal } from "../../core/services/principal-codec.ts";
import { isMet, required, type CallerInState } from "../../core/services/requirements.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";

export type Reader = CallerInState["caller"];

/** The grants in force that let the principal read the secret. */
export function grantsToRead(
  { access, clock }: ServiceDeps,
  principal: Principal,
  { name }: SecretRecord,
): readonly Grant[] {
  const effective = effectivePolicies(principal, access.known, clock.now());
  return (typeof effective === "string" ? [] : effective.identity)
    .flatMap((each) => ("grant" in each ? each.grant : []))
    .filter(({ level, prefix }) => rankOf(level) >= rankOf("read") && includesSecret(prefix, name));
}

/** By its policies at that time. The end of its credential or session does not count. */
export function mayReadAt(
  deps: ServiceDeps,
  { principal, sourceIp, userAgent }: Reader,
  { name: secretId }: SecretRecord,
  time: number,
): boolean {
  const authorize = authorization({ ...deps.access, clock: { now: () => epochMs(time) } });
  const caller = { principal: storedPrincipal(principal), sourceIp, userAgent };
  const call = { deps: { ...deps, authorize }, caller };
  return [{ secretId }, { secretId, versionStage: currentLabel }].some((request) =>
    isMet(call, required(secretRequirements, call, "GetSecretValue", request)),
  );
}

/** The whole second in which the reader's access expires with a grant, if before `limit`. */
export function accessEnd(
  deps: ServiceDeps,
  reader: Reader,
  secret: SecretRecord,
  limit: number,
): number | undefined {
  const end = grantsToRead(deps, reader.principal, secret)
    .map(({ expiresAt = limit }) => expiresAt)
    .sort((one, other) => one - other)
    .find((time) => time < limit && !mayReadAt(deps, reader, secret, time));
  return end && end - (end % 1_000);
}
