// Errors of authentication, authorization, policies and principals.
import { accessDenied, error, invalidState, limitExceeded, type ErrorStatus } from "./error-row.ts";
import { commandLine, quotedCommand } from "../commands/remedy.ts";

/** The quotas of a principal, a role, an identity provider or a session. */
export const accessLimitWords = {
  access_keys: "access keys",
  access_tokens: "tokens",
  service_tokens: "service tokens and syncs of one application",
  syncs: "syncs",
  sync_destinations: "allowed destinations of syncs",
  attached_policies: "attached policies",
  own_policies: "inline policies",
  groups: "groups",
  principal_tags: "tags",
  policy_versions: "versions of a policy",
  chained_roles: "roles in a chain",
  session_bytes: "bytes for a session, including its policy and tags",
  bound_identities: "identities of one provider",
  sign_on_providers: "providers for single sign-on",
  grants: "grants of one holder",
  shares: "shares with the readers in one top-level folder",
  approval_rules: "folders with approval rules",
  pending_requests: "pending access requests of one person",
  daily_requests: "access requests of one person in 24 hours",
};

/** AWS's names ("Troubleshoot access denied error messages"). */
export const policyKinds = {
  identity: "identity-based policy",
  boundary: "permissions boundary",
  session: "session policy",
  resource: "resource-based policy",
  trust: "trust policy",
};

const denialReasons = {
  explicit_deny: (kind: string) =>
    ` with an explicit deny in ${/^[aeiou]/.test(kind) ? "an" : "a"} ${kind}`,
  no_allow: (kind: string, action: string) => ` because no ${kind} allows the ${action} action`,
  too_costly: () => " because its policies are too costly to evaluate",
};

export interface Decided {
  /** The ID under which the node that decided can explain its decision. */
  decision?: string;
}

export interface Denial extends Decided, MissingGrant {
  principal: string;
  action: string;
  resource: string | undefined;
  /** Absent: no policy was evaluated, because this kind of principal is never allowed. */
  denial?: keyof typeof denialReasons;
  /** The kind of policy that denies the request, or would have had to allow it. */
  source?: keyof typeof policyKinds;
  /** The binding that authenticated the caller, if its provider is open to owners. */
  binding?: string;
}

function describeAdvice(requestable: Denial["requestable"], binding: string | undefined): string {
  const advice = [requestable && requestAdvice(requestable), binding && explainBinding(binding)];
  const given = advice.filter((each) => each !== undefined);
  return given.length === 0 ? "" : `. ${given.join(" ")}`;
}

export function explainBinding(binding: string): string {
  return `This workload matches an administrator's binding (${binding}), so no service token's trust applies to it.`;
}

/** What would lift a denial. The fields are flat, because gRPC's `ErrorInfo` holds only strings. */
export interface MissingGrant {
  /** The level of the grant that would allow the call, and its folder or secret. */
  needs?: string;
  needsOn?: string;
  /** The level and folder of the caller's highest grant there. */
  has?: string;
  hasOn?: string;
  /** The environment that was read, if sharing `needsOn` with its readers would allow the call. */
  shareWith?: string;
  /** The caller's own name as a holder, if it is an administrator who may make that grant. */
  grantTo?: string;
  /** If the caller is a service token: the level and folder of its one grant. */
  tokenHas?: string;
  /**
   * That folder alone. The token may then have `needsOn` without `needs`: a share would open it.
   */
  tokenFolder?: string;
  /** The kind of policy that would deny the call in spite of any grant. */
  limit?: keyof typeof policyKinds;
  /** The level and folder of an access request that the caller may make to be allowed. */
  requestable?: string;
}

export interface Entity {
  kind: "user" | "role" | "group" | "policy" | "provider";
  name: string;
}

export const ssoCauses = {
  unconfigured: "console.sso or the region has no OIDC provider of this name",
  expired: "the attempt has expired, or was started in another browser",
  denied: "the identity provider denied it",
  provider: "the identity provider did not respond correctly; see the node's log",
  unbound: "the identity is not bound to an enabled principal",
  address_unverified: `the identity provider does not say that the address is verified. If it never does, and its users cannot edit their addresses, set ${quotedCommand("access provider update", "PROVIDER", { trustAddresses: true })}`,
  address_taken: `the address belongs to another account of this provider. An administrator can pass it on with ${quotedCommand("access reassign")}`,
  offboarded: "this person has been offboarded",
  ambiguous: "the identity is bound to several principals",
};

export function decisionNote(decision: string | undefined): string {
  return decision === undefined ? "" : ` (decision ${decision})`;
}

export function requestAdvice(requestable: string): string {
  const [level, folder] = requestable.split(" ") as [string, string];
  return `You may request access: ${requestCommand(level, folder)}`;
}

export function requestCommand(level: string, folder: string): string {
  return commandLine("access request", level, folder, { for: "1h", reason: "TEXT" });
}

const noSuchEntity: ErrorStatus = ["NOT_FOUND", "NoSuchEntityException"];
const deleteConflict: ErrorStatus = ["FAILED_PRECONDITION", "DeleteConflictException"];

export const ownOffboarding =
  "You cannot offboard yourself, because you could not finish the work. Ask another administrator.";

export const accessErrors = {
  missing_authentication: error<Decided>(
    ["UNAUTHENTICATED", "MissingAuthenticationTokenException"],
    "Request is missing Authentication Token",
  ),
  incomplete_signature: error<Decided & { reason: string }>(
    ["UNAUTHENTICATED", "IncompleteSignatureException"],
    ({ reason }) => reason,
  ),
  invalid_signature: error<Decided & { reason: string }>(
    ["UNAUTHENTICATED", "InvalidSignatureException"],
    ({ reason }) => reason,
  ),
  // Every SDK retries this exception with a new signature, which an attacker with a copy cannot.
  signature_replayed: error(
    ["ABORTED", "ThrottlingException"],
    "The request with this signature was received before. Sign it again to repeat it.",
  ),
  unrecognized_client: error<Decided & { signOnRegion?: string; binding?: string }>(
    ["UNAUTHENTICATED", "UnrecognizedClientException"],
    ({ signOnRegion, binding }) => {
      if (signOnRegion !== undefined) {
        return `Your sign-in is not valid in ${signOnRegion}. A single sign-on session works only in the region where it began, so a failover, switchover or failback needs a new one.`;
      }
      const invalid = "The security token included in the request is invalid.";
      return binding === undefined
        ? invalid
        : `${invalid} ${explainBinding(binding)} Ask an administrator to bind it to exactly one enabled principal, or to none.`;
    },
  ),
  own_offboarding: error(["INVALID_ARGUMENT", "ValidationException"], ownOffboarding),
  credentials_expired: error<Decided>(
    ["UNAUTHENTICATED", "ExpiredTokenException"],
    "The security token included in the request is expired",
  ),
  web_identity_invalid: error<Decided>(
    ["UNAUTHENTICATED", "InvalidIdentityTokenException"],
    ({ decision }) =>
      "The web identity token could not be validated. Check that an identity provider has its " +
      `issuer and accepts its audience${decisionNote(decision)}.`,
  ),
  web_identity_expired: error<Decided>(
    ["UNAUTHENTICATED", "ExpiredTokenException"],
    ({ decision }) => `The web identity token has expired. Get a new one${decisionNote(decision)}.`,
  ),
  identity_provider_unreachable: error<Decided>(
    ["UNAVAILABLE", "IDPCommunicationErrorException"],
    ({ decision }) =>
      "The keys of the token's identity provider could not be fetched. The node's log has the " +
      `reason; it tries again within a minute${decisionNote(decision)}.`,
  ),
  identity_claim_rejected: error<{ reason: string }>(
    ["INVALID_ARGUMENT", "IDPRejectedClaimException"],
    ({ reason }) => `The token's session tags or source identity are invalid. ${reason}`,
  ),
  sso_failed: error<{ cause: keyof typeof ssoCauses; detail: string }>(
    ["UNAUTHENTICATED", "UnrecognizedClientException"],
    ({ cause, detail }) =>
      `Single sign-on failed: ${ssoCauses[cause]}${detail === "" ? "" : ` (${detail})`}.`,
  ),
  console_disabled: error(
    ["FAILED_PRECONDITION", "InvalidRequestException"],
    "The web console is switched off on this node. Set console.enabled in its configuration.",
  ),
  console_recovery_token: error(
    ["FAILED_PRECONDITION", "InvalidRequestException"],
    `A token from ${quotedCommand("cluster make-administrator")} cannot sign in to the console. Use it to create a token for a user, and sign in with that.`,
  ),
  console_service_token: error(
    ["FAILED_PRECONDITION", "InvalidRequestException"],
    "A service token is for programs, and cannot sign in to the console. Sign in as a person.",
  ),
  console_link_nested: error(
    ["FAILED_PRECONDITION", "InvalidRequestException"],
    `A console session cannot create a sign-in link. Run ${quotedCommand("console")} instead.`,
  ),

  access_denied: error<Denial>(
    accessDenied,
    ({ principal, action, resource, decision, requestable, binding, ...why }) =>
      `User: ${principal} is not authorized to perform: ${action}` +
      (resource === undefined ? "" : ` on resource: ${resource}`) +
      denialReasons[why.denial ?? "no_allow"](policyKinds[why.source ?? "identity"], action) +
      decisionNote(decision) +
      describeAdvice(requestable, binding),
  ),
  beyond_boundary: error<Decided & { target: string; boundary: string }>(
    accessDenied,
    ({ target, boundary, decision }) =>
      target === "the region"
        ? `You have the permissions boundary ${boundary}, and this call needs unlimited rights${decisionNote(decision)}.`
        : `You have the permissions boundary ${boundary}, so you can only change principals that ` +
          `have the same boundary, and ${target} would not have it${decisionNote(decision)}.`,
  ),
  limited_session: error<Decided & { target: string }>(
    accessDenied,
    ({ target, decision }) =>
      `A session with a session policy cannot change ${target}, because the permissions would ` +
      `outlive the session. Use credentials without a session policy${decisionNote(decision)}.`,
  ),
  not_signed_on: error(
    invalidState,
    `Only a person's own sign-in can get AWS credentials. Run ${quotedCommand("login")} with a user's token or single sign-on. A program needs an access key.`,
  ),
  policy_ready_made: error<{ name: string }>(
    invalidState,
    ({ name }) =>
      `The policy ${name} comes with Holdfast and cannot be changed. Copy it under another name.`,
  ),
  decision_unknown: error<{ decision: string; isSilent?: boolean }>(
    noSuchEntity,
    ({ decision, isSilent }) =>
      isSilent === true
        ? `Cannot get the decision ${decision} from the node named at the start of the ID. Check that node.`
        : `There is no record of the decision ${decision}. A node keeps only its recent denials, ` +
          "until it restarts. Repeat the denied request to get a new ID.",
  ),

  /** Each problem is a complete message with its position. */
  policy_malformed: error<{ problems: readonly string[] }>(
    ["INVALID_ARGUMENT", "MalformedPolicyDocumentException"],
    ({ problems }) => problems.join(" "),
  ),
  policy_too_broad: error(
    ["INVALID_ARGUMENT", "PublicPolicyException"],
    "You can't attach a resource-based policy that allows broad access to the secret.",
  ),
  entity_exists: error<Entity>(
    ["ALREADY_EXISTS", "EntityAlreadyExistsException"],
    ({ kind, name }) => `The ${kind} ${name} already exists.`,
  ),
  binding_exists: error<{ provider: string; principal: string; id: string }>(
    ["ALREADY_EXISTS", "EntityAlreadyExistsException"],
    ({ provider, principal, id }) =>
      `These claims are bound to ${principal}, and a second binding would lock the workload out. First run ${quotedCommand("access provider unbind", provider, principal, { id })}.`,
  ),
  entity_not_found: error<Entity>(noSuchEntity, ({ kind, name }) => `There is no ${kind} ${name}.`),
  entity_in_use: error<Entity & { uses: number }>(
    deleteConflict,
    ({ kind, name, uses }) =>
      `The ${kind} ${name} is still in use (${uses} ${uses === 1 ? "reference" : "references"}). Remove the references first.`,
  ),
  entity_not_empty: error<Entity & { has: string }>(
    deleteConflict,
    ({ kind, name, has }) =>
      `Cannot delete the ${kind} ${name}: it still has ${has}. Remove them first.`,
  ),
  policy_version_not_found: error<{ name: string; versionId: string }>(
    noSuchEntity,
    ({ name, versionId }) => `The policy ${name} has no version ${versionId}.`,
  ),
  policy_version_in_use: error<{ name: string; versionId: string }>(
    deleteConflict,
    ({ name, versionId }) =>
      `Cannot delete ${versionId}, the default version of the policy ${name}. Make another version the default first.`,
  ),
  access_key_not_found: error<{ id: string }>(
    noSuchEntity,
    ({ id }) => `There is no access key ${id}.`,
  ),
  login_profile_not_found: error(
    noSuchEntity,
    "There is no login profile: users have no passwords.",
  ),
  credential_not_found: error<{ id: string; holder: string }>(
    noSuchEntity,
    ({ id, holder }) => `${holder} has no access key or token ${id}.`,
  ),
  list_without_pages: error<{ limit: number }>(
    invalidState,
    ({ limit }) =>
      `This call has no pages, and there are ${limit} or more identity providers. Use ${quotedCommand("access provider list")}.`,
  ),
  access_limit: error<{ what: keyof typeof accessLimitWords; limit: number }>(
    limitExceeded,
    ({ what, limit }) =>
      `The request would exceed the limit of ${limit} ${accessLimitWords[what]}.`,
  ),
};
