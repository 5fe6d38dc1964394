// Pagination tokens. Only this region can create one, and it is valid for one hour, for the same
// listing by the same principal.
import { textOf, utf8 } from "../../base/bytes.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { digestOf } from "../crypto/digest.ts";
import { OpenError } from "../crypto/open-error.ts";
import type { OperationCall } from "./operation-call.ts";
import type { OperationName } from "../../contract/operations.ts";

/** Everything that determines a listing's results. The page size is not part of it. */
export interface Listing {
  readonly operation: OperationName;
  /** Serialized as JSON, so its properties must always be in the same order. */
  readonly query: unknown;
}

const lifetimeMs = 3_600_000;

interface TokenContent {
  /** Digest of operation, principal and query: a query can be longer than a token. */
  readonly listing: string;
  readonly expiresAt: number;
  readonly position: unknown;
}

export function sealPosition(call: OperationCall, listing: Listing, position: unknown): string {
  const content: TokenContent = {
    listing: digestOfListing(call, listing),
    expiresAt: call.deps.clock.now() + lifetimeMs,
    position,
  };
  return call.keyring.sealPageToken(utf8(JSON.stringify(content)));
}

/**
 * The position that `sealPosition` was given for the same operation; undefined for the first page.
 * Throws `invalid_next_token` for a token that was altered, has expired, or belongs to another
 * listing or principal.
 */
export function openPosition(
  call: OperationCall,
  listing: Listing,
  token: string | undefined,
): unknown {
  if (token === undefined) return undefined;
  const content = openContent(call, token);
  if (content.listing !== digestOfListing(call, listing)) {
    throw refuseCall("invalid_next_token", {});
  }
  if (call.deps.clock.now() >= content.expiresAt) {
    throw refuseCall("invalid_next_token", { reason: "expired" });
  }
  return content.position;
}

function openContent({ keyring }: OperationCall, token: string): TokenContent {
  try {
    // The cast is safe: a token that decrypts was written by this region.
    return JSON.parse(textOf(keyring.openPageToken(token)) ?? "") as TokenContent;
  } catch (error) {
    if (error instanceof OpenError) throw refuseCall("invalid_next_token", {});
    throw error;
  }
}

function digestOfListing({ caller }: OperationCall, { operation, query }: Listing): string {
  return digestOf(JSON.stringify([operation, caller.principal.arn, query]));
}
