// Errors of grants, approval rules and access requests.
import { decisionNote, type Decided } from "./access.ts";
import { accessDenied, error, invalidState, notFound } from "./error-row.ts";
import { durationOf } from "../../base/time-text.ts";

const requestDenials = {
  no_person:
    "Only a person can request or decide access, and a role's own credential does not identify one",
  in_role: "The grant would not apply to this role session. Request it with your own sign-in",
  no_rule:
    'No approval rule lets you request this level on this folder. Ask its manager for one: "holdfast access approval set"',
  no_break_glass: "No approval rule lets you break the glass for this level on this folder",
  unknown: "There is no such access request in this region, or you may not do this to it",
  own: "You made this request, so another person must decide it",
  twice: "You have approved this request already",
};

export const grantErrors = {
  grant_exceeds_own: error<Decided>(
    accessDenied,
    ({ decision }) =>
      "You can grant only what you have: a manage grant on the folder that lasts at least as long, " +
      `is not from an access request, and is not limited by a Deny or a boundary${decisionNote(decision)}.`,
  ),
  grant_not_found: error<{ holder: string; prefix: string }>(
    notFound,
    ({ holder, prefix }) =>
      `${holder} has no grant on ${prefix} itself. "holdfast access grants" lists the grants; break-glass is listed only in its own region.`,
  ),
  approval_rule_not_found: error<{ level: string; prefix: string }>(
    notFound,
    ({ level, prefix }) => `There is no approval rule for ${level} on ${prefix}.`,
  ),
  access_request_denied: error<Decided & { cause: keyof typeof requestDenials }>(
    accessDenied,
    ({ cause, decision }) => `${requestDenials[cause]}${decisionNote(decision)}.`,
  ),
  access_request_too_wide: error<{ prefix: string }>(
    invalidState,
    ({ prefix }) =>
      `A folder inside ${prefix} has approval rules of its own. Request a narrower folder.`,
  ),
  access_request_too_long: error<{ maxSeconds: number }>(
    invalidState,
    ({ maxSeconds }) =>
      `This access can last ${durationOf(maxSeconds)} at most. Choose a shorter time.`,
  ),
  access_request_closed: error<{ state: string }>(
    invalidState,
    ({ state }) => `The access request is ${state}, so this no longer applies to it.`,
  ),
};
