// Lists the objections, which are the reasons not to rotate a secret now. The server finds them
// (objections.ts), and a program decides by their codes, never by their messages.
import type { RotationFinding, RotationObjection } from "../../../generated/public-contract.ts";

interface Meaning {
  /** The cause names no other secret, so a caller who may not read that secret can be shown it. */
  readonly cause: string;
  readonly remedy: string;
}

export const objectionMeanings = {
  copy: {
    cause: "another secret holds a copy of its password",
    remedy: "Replace the copy with a reference.",
  },
  fixed_user: {
    cause: "a variable takes its password, but would keep the old user's name",
    remedy: "Replace the user's name with a reference.",
  },
  other_address: {
    cause: "a variable takes its password, but connects to another address",
    remedy: "Correct the variable, or repeat the set-up for a moved database or a pooler.",
  },
  unusable_address: {
    cause: "Holdfast cannot log in at one of its other addresses",
    remedy: "Repair the pooler or replica, or repeat the set-up without its address.",
  },
  redis_persistence: {
    cause: "Redis would forget the new password when it restarts",
    remedy: "Give Redis an ACL file, or a configuration file that it may rewrite.",
  },
  redis_sentinel: {
    cause: "a Sentinel logs in as its user",
    remedy: "Give the Sentinel a user of its own.",
  },
  stopped_sync: {
    cause: "a sync that copies it is paused or failing",
    remedy: "Resume or repair the sync, or delete it.",
  },
  lost_fields: {
    cause: "random-value replaces a whole JSON object that has no field named password",
    remedy: "Keep the rotated value in that field, or in a secret of its own.",
  },
  owner_denied: {
    cause: "the principal who configured it may no longer read it, so no copy can be found",
    remedy: "Take the rotation over.",
  },
  taken_back: {
    cause: "its last rotation was taken back",
    remedy: "Make the pooler take its passwords from the server, and retry the rotation.",
  },
  taken_over: {
    cause: "a standby has taken the secret over",
    remedy: "Rotate it in that region, or fail back.",
  },
  standby_silent: {
    cause: "a standby does not respond, and may have taken the secret over",
    remedy: "Repair the link, or rotate manually if you know that it has not taken over.",
  },
  not_relinked: {
    cause: "this region was restored, and has not caught up with the secret's other regions",
    remedy: "Start those regions, or repair the links to them.",
  },
  index_rebuilding: {
    cause: "the index is being rebuilt",
    remedy: "It starts after that.",
  },
} as const satisfies Record<string, Meaning>;

export type ObjectionCode = keyof typeof objectionMeanings;

export interface Objection extends RotationObjection {
  readonly code: ObjectionCode;
}

/** Returns undefined for a code that a later release has added. */
export function findMeaning({ code = "" }: RotationObjection): Meaning | undefined {
  return Object.hasOwn(objectionMeanings, code)
    ? objectionMeanings[code as ObjectionCode]
    : undefined;
}

export const advisoryWarning =
  "The scheduled rotation does not wait for this. It waits only after a set-up with this release, and only for what the principal who configured it may read.";

/** Returns whether the finding is an objection that nobody has accepted. */
export function isOpenObjection({ objection }: RotationFinding): boolean {
  return objection !== undefined && objection.isAccepted !== true;
}
