// The handler of SetEnvironmentProtection. It stores protection and review in the record of the
// definition, so that backups and replication carry them. write-guard.ts enforces both.
import { type Handler, type OperationCall, propose } from "../../core/services/operation-call.ts";
import { type Requirements, own } from "../../core/services/requirements.ts";
import { SourceCache } from "./sources.ts";
import { State } from "./planned-batch.ts";
import { batchOfSteps } from "./accept-definitions.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { findDefinition } from "./definitions.ts";
import { findUndeclared } from "./graph.ts";
import { inspect } from "./problems.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { unmintedArn } from "../../base/arn.ts";
import { epochMs } from "../../base/ids.ts";
import { invalid } from "../../contract/errors/invalid.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { endlessReview } from "../../contract/errors/required-review.ts";
import { supportsInEveryRegion } from "../../core/services/regions/linked-levels.ts";
import { listSources } from "./protected-sources.ts";
import { findReviewEnd, mayAsOwner, requireOwnedSources } from "./required-review.ts";

export const toSetProtection: Requirements<"SetEnvironmentProtection"> = (scope, { name = "" }) => {
  const named = definitionName(name);
  const placed = findDefinition(scope, name);
  const arn = placed?.arn ?? unmintedArn(scope.deps.identity, named);
  return [own({ operation: "PutGrant", context: {} }, { named, arn, ...(placed && { placed }) })];
};

export const setEnvironmentProtection: Handler<"SetEnvironmentProtection"> = (call, request) =>
  planUntilApplied(call, async () => {
    const { name: folder, isProtected, dryRun } = request;
    const secret = findDefinition(call, folder);
    if (secret?.definition === undefined) throw refuseCall("secret_not_found", {});
    if (isReplica(secret)) throw refuseCall("replica_read_only", {});
    const until = findReviewEnd(call.deps.group.view, folder, call.deps.clock.now());
    const reviewUntil = await chooseReviewEnd(call, request, until);
    const response = { reviewEndDate: reviewUntil === 0 ? undefined : epochMs(reviewUntil) };
    const wasProtected = secret.definition.isProtected === true;
    if (wasProtected === isProtected && reviewUntil === until) return response;
    if (isProtected && reviewUntil >= until) await requireDeclaredReferences(call, folder);
    if (dryRun === true) return response;
    const { name, arn } = secret;
    const { versionId, sources } = secret.definition;
    const definition = {
      versionId,
      sources,
      isProtected,
      // The stored end of an expired review must go too, because it implies protection.
      ...(reviewUntil !== (secret.definition.reviewUntil ?? 0) && { reviewUntil }),
    };
    await propose(
      call,
      batchOfSteps(call, name, secret, [{ kind: "accept_definition", name, arn, definition }]),
    );
    return response;
  });

/** Returns the review's new end. `until` is its present end. Both are 0 for no review. */
async function chooseReviewEnd(
  call: OperationCall,
  { name, isProtected, requiresReview, reviewSeconds }: RequestOf<"SetEnvironmentProtection">,
  until: number,
): Promise<number> {
  const { group, clock } = call.deps;
  if (reviewSeconds && !requiresReview) throw invalid("reviewSeconds", "go with requiresReview");
  if (requiresReview && !isProtected) throw invalid("isProtected", "be true with requiresReview");
  const end = reviewSeconds ? clock.now() + reviewSeconds * 1_000 : endlessReview;
  const wanted = requiresReview === undefined ? until : requiresReview ? end : 0;
  if (wanted > 0 && !isProtected) throw refuseCall("review_in_force", { name, until });
  if (wanted < until && !mayAsOwner(call, "holdfast:EndReview", name)) {
    throw refuseCall("review_needs_owner", { verb: "end", source: name });
  }
  if (wanted <= until) return wanted;
  requireOwnedSources(call, name, listSources(group.view, name));
  if (await supportsInEveryRegion(group.view, "requiredReview")) return wanted;
  const reason =
    "a node or a linked region runs an earlier release, which would not enforce a review. Upgrade it first";
  throw refuseCall("protection_incomplete", { name, reason });
}

/**
 * A client of 0.9.0 follows a reference to a secret that the definition does not list. The server
 * could not tell that a write to such a secret reaches the environment, so it promises nothing.
 */
async function requireDeclaredReferences(call: OperationCall, folder: string): Promise<void> {
  const { graph } = await inspect(new State(call, new SourceCache()), folder, "protection");
  if (graph === undefined || findUndeclared(graph).size === 0) return;
  const remedy = quotedCommand("env update", folder, { use: "SECRET" });
  const reason = `a value refers to a secret outside it, whose changes the server would not check. Declare each such secret with ${remedy}`;
  throw refuseCall("protection_incomplete", { name: folder, reason });
}
