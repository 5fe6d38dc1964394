// Errors of reviewed changes. After each of them, no secret has changed.
import {
  accessDenied,
  error,
  invalidParameter,
  invalidState,
  limitExceeded,
  notFound,
} from "./error-row.ts";

export const proposalErrors = {
  proposal_not_found: error(
    notFound,
    "This region has no such proposal, or you may not describe its secrets.",
  ),
  proposal_too_large: error<{ maxBytes: number; maxChanges: number }>(
    invalidParameter,
    ({ maxBytes, maxChanges }) =>
      `The proposal is too large: it can have ${maxChanges} changes and ${maxBytes} bytes. Split it into several.`,
  ),
  too_many_proposals: error<{ what: "pending" | "weekly"; limit: number }>(
    limitExceeded,
    ({ what, limit }) =>
      what === "pending"
        ? `You already have ${limit} pending proposals. Withdraw one, or wait for a decision.`
        : `You have made ${limit} proposals in the last seven days. Try again later.`,
  ),
  proposal_outdated: error<{ reason: string }>(
    invalidState,
    ({ reason }) => `The proposal is outdated. ${reason} The change must be proposed again.`,
  ),
  proposal_expired: error(
    invalidState,
    "The proposal has expired. The change must be proposed again.",
  ),
  proposal_closed: error<{ status: string }>(
    invalidState,
    ({ status }) => `The proposal is no longer pending: it was ${status}.`,
  ),
  proposal_not_allowed: error<{ proposer: string; sessionsEnded?: true }>(
    invalidState,
    ({ proposer, sessionsEnded }) =>
      sessionsEnded
        ? `The proposal ended with the sessions of ${proposer}, who can propose it again.`
        : `The proposal is no longer allowed: ${proposer} has lost the access that it needs.`,
  ),
  own_proposal: error(
    accessDenied,
    "Another person must approve or reject your own proposal. You can withdraw it.",
  ),
  proposal_denied: error<{ cause: "no_person" | "not_own" }>(accessDenied, ({ cause }) =>
    cause === "no_person"
      ? "Only a person can propose a change or decide on one, and a role's own credential names nobody. Sign in as yourself."
      : "Only its proposer can withdraw a proposal. Someone who may make the change can reject it.",
  ),
};
