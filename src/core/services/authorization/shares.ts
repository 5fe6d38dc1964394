// A share is a grant to the readers of a folder. Authorization can only read records by ID, so one
// record of the table `grants` holds the shares of all folders with the same first segment.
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

export interface Share extends Grant {
  readonly readersOf: string;
}

export const shareIdPrefix = "readers/";

export function isShare(grant: Grant): grant is Share {
  return grant.readersOf !== undefined;
}

export function firstSegment(folder: string): string {
  return folder.slice(0, folder.indexOf("/") + 1);
}

/** The holder under which the shares of this folder's readers are stored. */
export function storedHolderOf(folder: string): GrantHolder {
  const name = shareHolder(firstSegment(folder));
  return { name, id: shareIdPrefix + digestOf(name).slice(0, 32) };
}

/** The name of a grant's holder, given the holder of its record. */
export function holderOfGrant(stored: string, { readersOf }: Grant): string {
  return readersOf === undefined ? stored : shareHolder(readersOf);
}

/** Whether a stored grant on `prefix` gains anything from the share. */
export function qualifies(prefix: string, share: Share): boolean {
  return contains(prefix, share.readersOf) && !share.prefix.startsWith(withoutExceptions(prefix));
}

/** What a qualifying grant opens through the share. It keeps the parent's ID and origin. */
export function derivedFrom<Terms extends GrantTerms>(parent: Terms, share: Share): Terms {
  const end = Math.min(parent.expiresAt ?? Infinity, share.expiresAt ?? Infinity);
  return {
    ...parent,
    level: rankOf(share.level) < rankOf(parent.level) ? share.level : parent.level,
    prefix: withExceptions(
      share.prefix,
      exceptionsOf(parent.prefix).filter((each) => each.startsWith(share.prefix)),
    ),
    expiresAt: end === Infinity ? undefined : end,
  };
}
