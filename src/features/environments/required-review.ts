// Rejects a write to an environment that requires a review, unless another person has approved it.
// write-guard.ts calls this wherever it checks protection, which a review implies.
//
// A review covers every secret that the environment has, includes or uses. For example, it covers
// `shared/HOST` even while `shop/prod/` overrides HOST, because a later change could uncover it.
// Nothing is decrypted, so a rejection tells nothing about a value.
import { definitionName } from "../../contract/environment-definition.ts";
import { refuseCall, type ErrorDetailsByCode } from "../../contract/errors/errors.ts";
import { markIn } from "../../contract/sensitive.ts";
import { federatedPersonOf, personOf } from "../../core/access/principal.ts";
import type { ProtectionOutcome } from "../../core/consensus/raft-group.ts";
import type { Step } from "../../core/machine/change-secrets.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import type { SecretRotation } from "../../core/secrets/rotation.ts";
import { folderResource } from "../../core/services/access/folder-resource.ts";
import { holdsGrant, ownGrantOf } from "../../core/services/access/held-grants.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { isMet, unlessDenied, type CallerInState } from "../../core/services/requirements.ts";
import { plannedView } from "../../core/services/secrets/batch-steps.ts";
import { maySeeDefinition } from "./definitions.ts";
import { findBuiltInFunction } from "./later-losses.ts";
import { listSources } from "./protected-sources.ts";
import { enclosingFolders } from "./shared/reach.ts";
import { isDescribable } from "./sources.ts";
import { isChecked, isExemptOperation } from "./write-steps.ts";

type View = Pick<StateView, "secret">;
type Planned = ReadonlyMap<string, PlannedSecret>;
type ReviewAction = `holdfast:${"Require" | "End" | "Override"}Review`;

/** Returns the time until which the environment requires a review, or 0 if it requires none. */
export function findReviewEnd(view: View, folder: string, now: number): number {
  const secret = view.secret(definitionName(folder));
  const until = secret && definesEnvironment(secret) ? secret.definition?.reviewUntil : undefined;
  return until !== undefined && until > now ? until : 0;
}

/** A permanent owner needs only the absence of a Deny. Anyone else needs an Allow. */
export function mayAsOwner(call: CallerInState, action: ReviewAction, source: string): boolean {
  const permission = { action, resource: folderResource(call, source) };
  return isMet(call, [ownGrantOf(call, source) ? unlessDenied(permission) : permission]);
}

/** A review also freezes the sources of `folder`, so only an owner of each may bring it about. */
export function requireOwnedSources(
  call: OperationCall,
  folder: string,
  sources: readonly string[],
): void {
  const foreign = sources.find((each) => !mayAsOwner(call, "holdfast:RequireReview", each));
  if (foreign === undefined) return;
  const secret = call.deps.group.view.secret(foreign);
  const isKnown = secret
    ? isDescribable(call, secret)
    : foreign.endsWith("/") && maySeeDefinition(call, folder);
  throw refuseCall("review_needs_owner", {
    verb: "require",
    source: isKnown ? foreign : undefined,
  });
}

/**
 * Throws `review_required` and `review_needs_owner`. Returns what the audit record must say if an
 * owner passes the review. `folders` are the protected environments that the write may reach, and
 * `stopped` those of them whose protection it overrides.
 */
export function checkReview(
  call: OperationCall,
  planned: Planned,
  folders: readonly string[],
  stopped: readonly string[] = [],
): ProtectionOutcome | undefined {
  const { deps } = call;
  const now = deps.clock.now();
  const before = deps.group.view;
  const reviewed = [...new Set([...folders, ...stopped])].filter((each) =>
    findReviewEnd(before, each, now),
  );
  // Only the node's own jobs write without an operation.
  if (reviewed.length === 0 || deps.operation === undefined || isExemptOperation(deps)) {
    return undefined;
  }
  const after = plannedView(before, planned);
  const changed = [...planned].flatMap(([name, each]) => (needsReview(call, each) ? name : []));
  const passed = reviewed.filter((folder) => {
    const written = changed.filter((name) => [before, after].some((it) => has(it, folder, name)));
    if (written.length === 0 && !stopped.includes(folder)) return false;
    const isApproved = deps.operation === "ApproveProposal";
    if (!isApproved) requireEmergency(call, folder, written.length > 0 ? written : [folder]);
    if (findReviewEnd(after, folder, now)) {
      const added = new Set(listSources(after, folder)).difference(
        new Set(listSources(before, folder)),
      );
      requireOwnedSources(call, folder, [...added]);
    }
    return !isApproved;
  });
  const overrideReason = deps.writeOptions?.overrideReason;
  return passed.length > 0 ? { overriddenEnvironments: passed, overrideReason } : undefined;
}

function requireEmergency(call: OperationCall, folder: string, written: readonly string[]): void {
  const { deps, caller } = call;
  const ofEnvironment = {
    action: "holdfast:OverrideReview",
    resource: folderResource(call, folder),
  };
  // A node relays an adoption, and its region has checked the person who gave the reason.
  const mayOverride =
    caller.principal.kind === "node" ||
    (written.every((name) => mayAsOwner(call, "holdfast:OverrideReview", name)) &&
      isMet(call, [unlessDenied(ofEnvironment)]));
  if (mayOverride && deps.writeOptions?.overrideReason !== undefined) return;
  const facts: ErrorDetailsByCode["review_required"] = maySeeDefinition(call, folder)
    ? { mayOverride, environment: folder, until: findReviewEnd(deps.group.view, folder, 0) }
    : { mayOverride };
  throw refuseCall("review_required", facts);
}

/** Whether the environment has, includes or uses the secret. Nested environments do not count. */
function has(view: View, folder: string, name: string): boolean {
  const isNestedIn = (source: string): boolean =>
    enclosingFolders(name).some((inner) => {
      const definition = inner.length > source.length && view.secret(definitionName(inner));
      return definition && definesEnvironment(definition);
    });
  return listSources(view, folder).some((source) =>
    source.endsWith("/") ? name.startsWith(source) && !isNestedIn(source) : name === source,
  );
}

function needsReview(call: OperationCall, { before, after, steps }: PlannedSecret): boolean {
  const staysDeleted = [before, after].every((each) => !each || each.deletion !== undefined);
  if (staysDeleted) return false;
  // A mark stops `run` from masking the value, and a sync from hiding it. Its removal is safe.
  const mark = markIn(after?.tags);
  const isMarked = mark !== undefined && mark !== markIn(before?.tags);
  return isMarked || steps.some((step) => isReviewed(call, step, before?.rotation));
}

/** Protection exempts every step of a rotation. A review exempts only what its function does. */
function isReviewed(
  call: OperationCall,
  step: Step,
  rotation: SecretRotation | undefined,
): boolean {
  const { view } = call.deps.group;
  if (isChecked(view, step)) return true;
  if (step.kind === "change_rotation") {
    const [was, is] = [rotation, step.rotation].map((it) =>
      JSON.stringify([it?.rules, it?.partner]),
    );
    return step.rotation.isEnabled && was !== is;
  }
  if (!isOfRotation(step) || rotation?.run?.state !== "running") return false;
  // A built-in function writes as a job of the node, so a client's step is not the function's.
  return findBuiltInFunction(view, rotation) !== undefined || !mayBeFunction(call, step);
}

/**
 * An external function never uses single sign-on, and only the function knows the RotationToken.
 * AWS's functions do not send that token, so only a user with a grant must: people are such users.
 * Moving a label needs no token, because it can make only the function's own value current.
 */
function mayBeFunction(call: OperationCall, step: Step): boolean {
  const { principal } = call.caller;
  if (federatedPersonOf(principal) !== undefined) return false;
  if (step.kind !== "put_secret_value" || call.deps.writeOptions?.rotationToken) return true;
  const isUser = personOf(principal).startsWith("user/") && !principal.serviceTokenName;
  return !(isUser && holdsGrant(call, step.name));
}

function isOfRotation({ kind }: Step): boolean {
  return ["change_rotation", "put_secret_value", "update_version_stage"].includes(kind);
}

/** Whether a step that protection exempts may still need a review. */
export function mayNeedReview(step: Step): boolean {
  const marks = step.kind === "tag_resource" && markIn(step.tags) !== undefined;
  return marks || isOfRotation(step);
}
