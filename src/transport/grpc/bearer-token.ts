// The token a caller shows: metadata `authorization: Bearer hft_...` (RFC 6750 2.1), or `hfs_...`
// of a session, or one that another platform gave its workload.
import type { Metadata } from "@grpc/grpc-js";
import { refuseCall } from "../../contract/errors/errors.ts";

// Long enough for any token of ours; what is longer is not looked at.
const bearer =
  /^(?:[Bb]earer|BEARER) (hft_[A-Za-z0-9_-]{1,250}|hfs_[A-Za-z0-9_-]{1,6000}|eyJ[\w.-]{1,8000})$/;

/** What was found before: the lean server gives many calls the same metadata. */
const found = new WeakMap<Metadata, string>();

/** What `bearerToken` gave before, if it did. */
export function shownToken(metadata: Metadata): string | undefined {
  return found.get(metadata);
}

/**
 * Takes the token out of the metadata of a call; whether it is good is for `authenticate` to say.
 *
 * Refuses `missing_authentication` when there is none and `unrecognized_client` when what is there
 * cannot be a token of ours.
 */
export function bearerToken(metadata: Metadata): string {
  const known = found.get(metadata);
  if (known !== undefined) return known;
  const values = metadata.get("authorization");
  if (values.length === 0) throw refuseCall("missing_authentication", {});
  const [value] = values;
  const token = typeof value === "string" ? bearer.exec(value)?.[1] : undefined;
  if (token === undefined || values.length > 1) throw refuseCall("unrecognized_client", {});
  found.set(metadata, token);
  return token;
}
