// Joins the claims of an ID token with those of the UserInfo endpoint. Okta, for one, puts the
// address into the token, and says only at that endpoint whether it is verified.
import { foldedAddress } from "../../core/access/principal.ts";
import type { Claims } from "../../core/access/web-identity.ts";
import { isYes, verifyingClaims } from "../../core/services/authorization/claimed-names.ts";

/** `use`: whether the endpoint adds claims, or only has its say on the address. */
export function joinedClaims(token: Claims, endpoint: Claims, use: "all" | "verification"): Claims {
  const claims = new Map([...(use === "all" ? endpoint : []), ...token]);
  const addressIn = (each: Claims): string => foldedAddress(each.get("email")?.[0] ?? "");
  for (const name of verifyingClaims) {
    // A yes is about the address beside it, if there is one. A no wins wherever it is.
    const flags = [token, endpoint].flatMap((each) =>
      (each.get(name) ?? []).filter(
        (flag) => !isYes(flag) || !each.has("email") || addressIn(each) === addressIn(claims),
      ),
    );
    const isOtherAddress = flags.length === 0 && (token.has(name) || endpoint.has(name));
    if (flags.length > 0 || isOtherAddress) {
      claims.set(name, [String(!isOtherAddress && flags.every(isYes))]);
    }
  }
  return claims;
}
