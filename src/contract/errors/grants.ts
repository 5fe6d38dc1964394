// Errors of grants, approval rules and access requests.
import { decisionNote, type Decided } from "./access.ts";
import { accessDenied, error, invalidState, notFound } from "./error-row.ts";
import { durationOf } from "../../base/time-text.ts";
import { quotedCommand } from "../commands/remedy.ts";

const requestDenials = {
  no_person:
    "Only a person can request or decide access, and a role's own credential does not identify one",
  in_role: "The grant would not apply to this role session. Request it with your own sign-in",
  no_rule: `No approval rule lets you request this level on this folder. Ask its manager for one: ${quotedCommand("access approval set")}`,
  no_break_glass: "No approval rule lets you break the glass for this level on this folder",
  unknown: "There is no such access request in this region, or you may not do this to it",
  own: "You made this request, so another person must decide it",
  limited:
    "You cannot approve this request, because a Deny statement or your permissions boundary blocks you from part of the access that it asks for. Leave it to another approver, or ask for a narrower request",
  requester:
    "This request cannot be approved, because the requester is no longer allowed to request this access. Reject it",
  twice: "You have approved this request already",
};

export const grantErrors = {
  grant_exceeds_own: error<Decided & { readonly ownEndsAt?: string }>(
    accessDenied,
    ({ decision, ownEndsAt }) =>
      ownEndsAt === undefined
        ? "Name a narrower folder, a shorter time or a holder with your boundary, or ask an administrator. You can grant only what you have: " +
          "a manage grant that lasts at least as long, is not from an access request, and is not limited " +
          `anywhere in the folder, or in what is shared with it, by a boundary, or by a Deny in your policies or those of its secrets and keys${decisionNote(decision)}.`
        : `Your own grant on this folder ends at ${ownEndsAt}, and what you give cannot last longer. Name a shorter time, or ask an administrator${decisionNote(decision)}.`,
  ),
  owner_required: error<Decided>(
    accessDenied,
    ({ decision }) =>
      `This needs a permanent grant of own on the folder. Ask one of its owners, or an administrator${decisionNote(decision)}.`,
  ),
  service_token_exists: error<{ name: string; prefix: string; isTrust?: true }>(
    ["ALREADY_EXISTS", "ResourceExistsException"],
    ({ name, prefix, isTrust }) =>
      `${prefix} already has a service token named ${name}. Choose another name, or ` +
      (isTrust
        ? `first run ${quotedCommand("token revoke", name, { environment: prefix })}.`
        : `get a new credential with ${quotedCommand("token renew", name, { environment: prefix })}.`),
  ),
  service_token_trust_exists: error<{ name: string; prefix: string; state: string }>(
    ["ALREADY_EXISTS", "ResourceExistsException"],
    ({ name, prefix, state }) =>
      `The ${state} service token ${name} of ${prefix} has this subject, and a workload can act as only one token of a folder. To replace it, first run ${quotedCommand("token revoke", name, { environment: prefix })}.`,
  ),
  service_token_without_credential: error<{ name: string; prefix: string }>(
    invalidState,
    ({ name, prefix }) =>
      `The service token ${name} trusts a workload, so it has no credential to renew. To change it, run ${quotedCommand("token revoke", name, { environment: prefix })} and create it again.`,
  ),
  provider_not_for_owners: error<{ provider: string; open?: string }>(
    invalidState,
    ({ provider, open }) =>
      `No identity provider named ${provider} is open to owners. Ask an administrator to run ${quotedCommand("access provider put", provider, { forOwners: true })}` +
      (open === undefined ? "." : `, or use one that is open: ${open}.`),
  ),
  service_token_not_found: error<{ name: string; prefix: string }>(
    notFound,
    ({ name, prefix }) =>
      `${prefix} has no service token named ${name}. ${quotedCommand("token list")} shows those that you own.`,
  ),
  service_token_without_grant: error<{ name: string; prefix: string }>(
    invalidState,
    ({ name, prefix }) =>
      `The grant of the service token ${name} was revoked, so a new credential would have no access. Run ${quotedCommand("token revoke", name, { environment: prefix })}, and create it again.`,
  ),
  service_tokens_elsewhere: error<{ prefix: string }>(
    invalidState,
    ({ prefix }) =>
      `The service tokens and syncs of ${prefix} must end with it, but another region manages identities. First run ${quotedCommand("token revoke", "NAME", { environment: prefix })} or ${quotedCommand("sync delete", "NAME", { environment: prefix })} there.`,
  ),
  grant_to_self: error<Decided>(
    accessDenied,
    ({ decision }) =>
      `Ask another manager or an administrator for this grant. You have its access while you manage the folder, and a grant to yourself would outlast that${decisionNote(decision)}.`,
  ),
  denied_inside_folder: error<Decided & { action: string }>(
    accessDenied,
    ({ action, decision }) =>
      `Name a narrower folder or one secret. A policy denies you ${action} on a part of this folder, or of what is shared with it${decisionNote(decision)}.`,
  ),
  grant_not_found: error<{ holder: string; prefix: string; hint?: string }>(
    notFound,
    ({ holder, prefix, hint }) =>
      `${holder} has no grant on ${prefix} itself. ${hint ?? `${quotedCommand("access grants")} lists the grants; break-glass is listed only in its own region.`}`,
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
      `Request a narrower folder or one secret. Folders inside ${prefix} have approval rules of their own.`,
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
