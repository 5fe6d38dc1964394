// The handler of SetEnvironmentProtection. It stores the flag in the record of the definition, so
// that backups and replication carry it. write-guard.ts enforces it.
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
    if ((secret.definition.isProtected === true) === isProtected) return {};
    if (isProtected) await requireDeclaredReferences(call, folder);
    if (dryRun === true) return {};
    const { name, arn } = secret;
    const definition = { ...secret.definition, isProtected };
    await propose(
      call,
      batchOfSteps(call, name, secret, [{ kind: "accept_definition", name, arn, definition }]),
    );
    return {};
  });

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
