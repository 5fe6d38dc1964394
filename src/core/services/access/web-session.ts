// The tags and source identity that an OIDC token gives its session (AWS: IAM User Guide, "Passing
// session tags using AssumeRoleWithWebIdentity").
import { sessionClaims, type Claims } from "../../access/web-identity.ts";
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import type { RequestOf } from "../../../contract/operations.ts";
import { validateRequest } from "../../../contract/validate-request.ts";

/** Adds the claims to the request, within AssumeRole's limits. Throws `identity_claim_rejected`. */
export function withSessionClaims(
  request: RequestOf<"AssumeRoleWithWebIdentity">,
  claims: Claims,
): RequestOf<"AssumeRole"> {
  const single = (name: string): string | undefined => {
    const [value, ...more] = claims.get(name) ?? [];
    if (more.length === 0) return value;
    throw refuseCall("identity_claim_rejected", { reason: "A claim has more than one value" });
  };
  const { tagPrefix } = sessionClaims;
  const tags = [...claims.keys()]
    .filter((name) => name.startsWith(tagPrefix))
    .map((name) => ({ key: name.slice(tagPrefix.length), value: single(name) }));
  const unvalidated = {
    ...request,
    tags: tags.length === 0 ? undefined : tags,
    transitiveTagKeys: claims.get(sessionClaims.transitiveTagKeys),
    sourceIdentity: single(sessionClaims.sourceIdentity),
  };
  try {
    return validateRequest("AssumeRole", unvalidated);
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    throw refuseCall("identity_claim_rejected", { reason: error.message });
  }
}
