// What a request requires, and its evaluation. Each operation has one function that yields its
// requirements; the feature that serves it declares it. The
// call itself, TestAccess,
// CheckPermissions, the delegation guard and the audit record use it, so they cannot disagree.
//
// A function reads whatever state the requirements depend on, and changes nothing. It yields
// permissions in the order in which a caller may learn of them. For a rule that no policy decides,
// such as a permissions boundary, it throws one of the `denials`.
import type { RequestContext } from "../access/access-attributes.ts";
import type { Principal } from "../access/principal.ts";
import { awsActionsOf, awsActionsByOperation } from "../../contract/aws-actions.ts";
import {
  describeRefusal,
  RefusedError,
  refuseCall,
  type Refusal,
  type RefusalCode,
} from "../../contract/errors/errors.ts";
import { nodeRows } from "../../contract/node-rows.ts";
import {
  operations,
  policyAction,
  type CallName,
  type OperationName,
  type RequestOf,
  type ResponseOf,
  listPermitted,
} from "../../contract/operations.ts";
import type { Keyring } from "../crypto/keyring.ts";
import { type RecordReader, recordsIn } from "../storage/codecs/record-table.ts";
import type { Authorize, Requester } from "./authorization/authorization.ts";
import type { Caller, RequestSubject } from "./authorization/caller.ts";
import type { Resource } from "./authorization/resource.ts";
import type { ServiceDeps } from "./deps.ts";
import type { AuthorizedCall, Handler, OperationCall } from "./operation-call.ts";

export interface Permission extends Pick<
  Requester,
  "context" | "awsActions" | "allowedByDefault" | "review"
> {
  readonly action: string;
  /** Absent: `*`. */
  readonly resource: Resource | undefined;
  /** The principal that needs the permission. Default: the caller. */
  readonly principal?: Principal | undefined;
}

/** Marks a request that may increase permissions. The delegation guard yields it. */
interface Grant {
  readonly grantsAccessTo: string;
}

export type Requirement = Permission | Grant;

type Identity = Pick<Caller, "principal" | "sourceIp" | "userAgent" | "onAllowed" | "onDenied">;

/** A caller, and the state to read. */
export interface CallerInState {
  readonly deps: ServiceDeps;
  readonly caller: Identity;
  /** Default: the current state. */
  readonly records?: RecordReader | undefined;
}

interface Authorizing {
  readonly deps: Pick<ServiceDeps, "authorize">;
  readonly caller: Identity;
}

/** What a requirement function receives in addition to the request. */
export interface Scope extends CallerInState {
  readonly records: RecordReader;
  readonly operation: CallName | OperationName;
  /** The request, as the source of condition keys. */
  readonly context: RequestContext;
}

/** A simulated request may lack any field. A field that is absent requires nothing. */
export type PartialRequest<Name> = Name extends OperationName ? Partial<RequestOf<Name>> : object;

export type Requirements<Name, Result = Iterable<Requirement>> = (
  scope: Scope,
  request: PartialRequest<Name>,
) => Result;

export type RequirementTable<Names extends string, Result = Iterable<Requirement>> = {
  readonly [Name in Names]: Requirements<Name, Result>;
};

/** The requirements of a request, by its operation's function in `table`. */
export function required<Name extends Scope["operation"], Result = Iterable<Requirement>>(
  table: NoInfer<RequirementTable<Name, Result>>,
  { deps, caller, records }: CallerInState,
  operation: Name,
  request: PartialRequest<NoInfer<Name>>,
): NoInfer<Result> {
  const reader: RecordReader = records ?? recordsIn(deps.group.view);
  const context = request as RequestContext;
  const requirements = table[operation];
  return requirements({ deps, caller, records: reader, operation, context }, request);
}

/** The operation's own action on a resource, with the request's condition keys. */
export function own(
  { operation, context }: Pick<Scope, "operation" | "context">,
  resource?: Resource,
): Permission {
  const rows = awsActionsByOperation.get(operation);
  return {
    action: policyAction(operation),
    resource,
    context,
    awsActions: rows && awsActionsOf(rows, context),
  };
}

/** What ListSecrets requires, and so every response that names secrets in general. */
export const listing: Permission = own({ operation: "ListSecrets", context: {} });

/**
 * What a listing requires: `all`, or for a caller who lacks it and is not explicitly denied it, the
 * action for a list of its own secrets. listing/visible-secrets.ts then limits the result.
 */
export function toList(call: Authorizing, all: Permission = listing): Permission {
  const permitted = { action: listPermitted, resource: undefined };
  const isLimited = !isMet(call, [all]) && isMet(call, [permitted, unlessDenied(all)]);
  return isLimited ? permitted : all;
}

export function onListing(scope: Scope): readonly Requirement[] {
  return [toList(scope, own(scope))];
}

/** No statement has to allow it. */
export function unlessDenied(permission: Permission): Permission {
  return { ...permission, allowedByDefault: true };
}

/** For an operation that needs only its own action, on `*`. */
export function onRegion(scope: Scope): readonly Requirement[] {
  return [own(scope)];
}

/** For an operation that every authenticated caller may use. */
export function nothing(): readonly Requirement[] {
  return [];
}

/** The errors that mean "not allowed", and whether each is explained under a decision ID. */
const denials: ReadonlyMap<RefusalCode, boolean> = new Map<RefusalCode, boolean>([
  ["access_denied", true],
  ["kms_access_denied", true],
  ["beyond_boundary", true],
  ["limited_session", true],
  ["grant_exceeds_own", true],
  ["grant_to_self", true],
  ["owner_required", true],
  ["denied_inside_folder", true],
  ["access_request_denied", true],
  ["own_proposal", false],
  ["secret_managed", false],
  ["secret_retired", false],
  ["secret_name_reserved", false],
]);

export function isDenial(error: unknown): error is RefusedError {
  return error instanceof RefusedError && denials.has(error.refusal.code);
}

/** Throws the denial of one permission. */
export function requirePermission(
  authorize: Authorize,
  caller: Identity,
  permission: Permission,
  silent?: true,
): void {
  const { action, resource, principal, context, awsActions, allowedByDefault, review } = permission;
  const isCaller = principal === undefined;
  const requester: Requester = {
    principal: principal ?? caller.principal,
    sourceIp: isCaller ? caller.sourceIp : undefined,
    userAgent: isCaller ? caller.userAgent : undefined,
    onAllowed: silent ? undefined : caller.onAllowed,
    onDenied: caller.onDenied,
    context,
    awsActions,
    allowedByDefault,
    review,
    silent,
    simulation: undefined,
  };
  const refusal = authorize(requester, action, resource);
  if (refusal === undefined) return;
  if (context?.keyUse === undefined || refusal.code !== "access_denied") {
    throw new RefusedError(refusal);
  }
  const { decision } = refusal.facts;
  throw refuseCall("kms_access_denied", decision === undefined ? {} : { decision });
}

/** Throws the denial of the first requirement that is not met. Call it after a read barrier. */
export function enforce(
  { deps, caller }: CallerInState,
  requirements: Iterable<Requirement>,
  subject?: RequestSubject,
): void {
  try {
    for (const requirement of requirements) {
      if (subject !== undefined) noteSubject(subject, requirement);
      if ("action" in requirement) requirePermission(deps.authorize, caller, requirement);
    }
  } catch (error) {
    // The record of a denial names the call's keys, even if an earlier permission was denied.
    if (subject !== undefined && Array.isArray(requirements)) {
      for (const requirement of requirements as Requirement[]) noteKey(subject, requirement);
    }
    throw isDenial(error) ? explainable({ deps, caller }, error) : error;
  }
}

function noteSubject(subject: RequestSubject, requirement: Requirement): void {
  if (!("action" in requirement)) {
    subject.grantsAccessTo = requirement.grantsAccessTo;
    return;
  }
  subject.secret ??= requirement.resource?.secret?.arn;
  noteKey(subject, requirement);
}

/** A call that uses a key only for a secret's value is about that secret, and not about the key. */
function noteKey(subject: RequestSubject, requirement: Requirement): void {
  if (!("action" in requirement)) return;
  const { resource, context } = requirement;
  if (resource?.key?.id === undefined || context?.keyUse !== undefined) return;
  subject.key ??= { arn: resource.arn };
  if (subject.key.arn !== resource.arn) subject.secondKey ??= { arn: resource.arn };
}

/** Gives a decision ID to a denial that no policy decided. */
function explainable({ deps, caller }: CallerInState, denial: RefusedError): RefusedError {
  const { code, facts } = denial.refusal;
  if (denials.get(code) !== true || "decision" in facts || deps.isSimulated) return denial;
  const kept = { decidedAt: deps.clock.now(), reasons: [describeRefusal(denial.refusal)] };
  const decision = deps.access.decisions.keep(caller, kept);
  return new RefusedError({ code, facts: { ...facts, decision } } as Refusal);
}

/** Whether `enforce` would pass, without recording a denial. */
export function isMet({ deps, caller }: Authorizing, requirements: Iterable<Requirement>): boolean {
  try {
    for (const requirement of requirements) {
      if ("action" in requirement) requirePermission(deps.authorize, caller, requirement, true);
    }
    return true;
  } catch (error) {
    if (error instanceof RefusedError) return false;
    throw error;
  }
}

/** Only a function that must scan a table is asynchronous. */
export type PendingRequirements = Iterable<Requirement> | Promise<Iterable<Requirement>>;

export interface Operation<Name extends OperationName> {
  readonly name: Name;
  readonly table: NoInfer<RequirementTable<Name, PendingRequirements>>;
  readonly handler: Handler<NoInfer<Name>>;
}

/** The only way to a handler: the read barrier, the requirements, then the handler. */
export async function perform<Name extends OperationName>(
  call: OperationCall,
  { name, table, handler }: Operation<Name>,
  request: RequestOf<NoInfer<Name>>,
  subject: RequestSubject = {},
): Promise<ResponseOf<Name>> {
  const { deps, caller } = call;
  const { kind, isPage } = operations[name];
  // A node's permissions do not depend on the state.
  if (kind !== "local" && !Object.hasOwn(nodeRows, name)) {
    await deps.group.readBarrier(
      isPage ? { deadlineMs: caller.deadlineMs, isForPage: true } : caller,
    );
  }
  const fields: object = request;
  const authorized = new CheckedCall(call, subject, (records) =>
    required<Name, PendingRequirements>(
      table,
      { deps, caller, records },
      name,
      fields as PartialRequest<Name>,
    ),
  );
  const pending = authorized.reauthorize();
  if (pending !== undefined) await pending;
  return handler(authorized, request);
}

class CheckedCall implements AuthorizedCall {
  readonly deps: ServiceDeps;
  readonly caller: Caller;
  readonly subject: RequestSubject;
  readonly #call: OperationCall;
  readonly #requirements: (records?: RecordReader) => PendingRequirements;

  constructor(
    call: OperationCall,
    subject: RequestSubject,
    requirements: (records?: RecordReader) => PendingRequirements,
  ) {
    this.deps = call.deps;
    this.caller = call.caller;
    this.subject = subject;
    this.#call = call;
    this.#requirements = requirements;
  }

  get keyring(): Keyring {
    return this.#call.keyring;
  }

  reauthorize(records?: RecordReader): Promise<void> | undefined {
    const requirements = this.#requirements(records);
    if (requirements instanceof Promise) {
      return requirements.then((found) => {
        enforce(this, found, this.subject);
      });
    }
    enforce(this, requirements, this.subject);
    return undefined;
  }
}
