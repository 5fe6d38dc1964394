// Defines how shares are stored, and what access they give.
//
// A share is a grant on a source to everyone who has a grant on a particular folder. Suppose that
// `shared/prod/` is shared at the level `read` with the readers of `shop/prod/`. If Alice has
// `write` on `shop/` until Friday, she also gets `read` on `shared/prod/` until Friday. Her own
// grant is the "parent", and the second one is "derived". A derived grant is never stored, and
// never has a higher level or a later end than either its parent or the share.
//
// Authorization can read records only by ID, and cannot scan for the folders inside `shop/`. So one
// record of the table `grants` holds all shares whose readers are in one top-level folder.
import { shareHolder } from "../../../base/share-holders.ts";
import type { Grant, GrantHolder } from "../../../generated/record-types.ts";
import { rankOf, type GrantTerms } from "../../access/grant-policy.ts";
import {
  contains,
  exceptionsOf,
  withExceptions,
  withoutExceptions,
} from "../../access/grant-scope.ts";
import { digestOf } from "../../crypto/digest.ts";

/** A share opens its source, `prefix`, to those who have a grant on the folder `readersOf`. */
export interface Share extends Grant {
  readonly readersOf: string;
}

export const shareIdPrefix = "readers/";

export function isShare(grant: Grant): grant is Share {
  return grant.readersOf !== undefined;
}

/** Returns `shop/` for `shop/prod/`, and the empty string for a name without a slash. */
export function firstSegment(folder: string): string {
  return folder.slice(0, folder.indexOf("/") + 1);
}

/** Returns the holder whose record stores a folder's shares: `readers/shop/` for `shop/prod/`. */
export function storedHolderOf(folder: string): GrantHolder {
  const name = shareHolder(firstSegment(folder));
  return { name, id: shareIdPrefix + digestOf(name).slice(0, 32) };
}

/**
 * Returns a grant's holder as users see it. `stored` is the holder of the grant's record, which for
 * a share names only the top-level folder.
 */
export function holderOfGrant(stored: string, { readersOf }: Grant): string {
  return readersOf === undefined ? stored : shareHolder(readersOf);
}

/**
 * Tests whether a grant on `prefix` derives access from the share. The grant must contain the
 * readers' folder, and the source must lie outside the grant's own folder. A source inside that
 * folder is either open already, or in a subfolder that the grant excludes and must keep closed.
 */
export function qualifiesForShare(prefix: string, share: Share): boolean {
  return contains(prefix, share.readersOf) && !share.prefix.startsWith(withoutExceptions(prefix));
}

/**
 * Returns the grant that a qualifying parent derives from the share. Folders that the parent leaves
 * out stay closed. All other fields, such as the ID, are those of the parent.
 */
export function deriveGrant<Terms extends GrantTerms>(parent: Terms, share: Share): Terms {
  const end = Math.min(parent.expiresAt ?? Infinity, share.expiresAt ?? Infinity);
  const exceptions = exceptionsOf(parent.prefix).filter((each) => each.startsWith(share.prefix));
  return {
    ...parent,
    level: rankOf(share.level) < rankOf(parent.level) ? share.level : parent.level,
    prefix: withExceptions(share.prefix, exceptions),
    expiresAt: end === Infinity ? undefined : end,
  };
}
