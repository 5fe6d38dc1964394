// Both checks of a signed request in one call, in the order in which a node makes them.
import type { Principal } from "../../src/core/access/principal.ts";
import {
  admitSigned,
  proveSigner,
  type SignatureClaim,
  type Verification,
} from "../../src/core/api/auth/sigv4.ts";

/** Returns the signer. Throws the errors of `proveSigner` and `admitSigned`. */
export function verifySignature(
  claim: SignatureClaim,
  body: Uint8Array,
  verification: Verification,
): Principal {
  const principal = proveSigner(claim, body, verification.credentials);
  admitSigned(claim, verification.now);
  return principal;
}
