// Checks an environment's definition before it takes effect. The definition of `shop/dev/` is the
// secret `shop/dev/.environment`. It names the environment's sources: whole folders under
// `include`, and single secrets under `uses`.
//
// A new value, a moved label, a new tag or a restore can each put a definition into effect. If the
// check passes, the server adds the step `accept_definition` to the write. A value that becomes
// current without that step defines no environment.
//
// The main rule is that a caller may add only sources that they may read. Environments are often
// read by a deployment tool with wide permissions. Without the rule, a developer could make
// `shop/dev/` include `shop/prod/`, and that tool would deliver production's secrets to them.
import { unmintedArn } from "../../base/arn.ts";
import { definedFolder, type Definition } from "../../contract/environment-definition.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { ResolveError } from "../../contract/references.ts";
import type { Step, ChangeSecrets, SecretCommand } from "../../core/machine/change-secrets.ts";
import {
  definesEnvironment,
  hasDefinitionTag,
} from "../../core/secrets/commands/accept-definition.ts";
import { isHiddenTombstone } from "../../core/secrets/placement.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import type { Environments } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { enforce, own, required } from "../../core/services/requirements.ts";
import { plannedValue, tryStep } from "../../core/services/secrets/batch-steps.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { findDefinition, readDefinition } from "./definitions.ts";
import { isProduction } from "./shared/stages.ts";
import { takeSnapshotOfIncluded } from "./snapshot.ts";
import { Sources } from "./sources.ts";
import type { Reply } from "../../core/machine/command.ts";

/** Returns the current version's ID if the secret has the definition tag and is not deleted. */
function candidateVersion(secret: SecretRecord | undefined): string | undefined {
  if (secret === undefined || secret.deletion !== undefined) return undefined;
  return hasDefinitionTag(secret) ? secret.labels.get(currentLabel) : undefined;
}

export const planAcceptance: Environments["acceptanceOf"] = async (
  call,
  { before, after, steps },
) => {
  if (after === undefined) return undefined;
  const { name, arn } = after;
  // A new secret named `shop/prod/` would hide the environment of that name from GetSecretValue.
  const isCreated = before?.arn !== arn;
  if (name.endsWith("/") && isCreated && findDefinition(call, name) !== undefined) {
    throw refuseCall("secret_exists", { name });
  }
  const folder = definedFolder(name);
  const versionId = candidateVersion(after);
  if (folder === undefined || versionId === undefined || versionId === candidateVersion(before)) {
    return undefined;
  }
  const { view } = call.deps.group;
  // A step that repeats the ID of a stored version is a retry and stores nothing. In that case the
  // stored value must be checked, not the value in the step.
  const newValue = before?.versions.has(versionId) ? undefined : plannedValue(steps, versionId);
  const definition = readDefinition(call, after, newValue);
  const previous = before && definesEnvironment(before) ? readDefinition(call, before) : undefined;
  const namesake = view.secret(folder);
  if (previous === undefined && namesake !== undefined && !isHiddenTombstone(namesake)) {
    throw refuseCall("definition_invalid", { reason: `a secret has the name ${folder}` });
  }
  await authorizeAdditions(call, after, definition, previous);
  const sources = [...definition.include, ...definition.uses];
  // A restore writes no value, and brings the environment back with the protection that it had.
  const isNew = previous === undefined && newValue !== undefined;
  const review = previous === undefined && reviewOfRevived(before, versionId);
  const accepted = { versionId, sources, ...(isNew && protectionOfNew(call, folder)), ...review };
  return { kind: "accept_definition", name, arn, definition: accepted };
};

/** Another version may have other sources, whose owners have not agreed to the earlier review. */
function reviewOfRevived(secret: SecretRecord | undefined, versionId: string): { reviewUntil?: 0 } {
  const earlier = secret?.definition;
  return earlier?.reviewUntil && earlier.versionId !== versionId ? { reviewUntil: 0 } : {};
}

function protectionOfNew({ deps }: OperationCall, folder: string): { isProtected?: true } {
  return deps.writeOptions?.protectProduction && isProduction(folder) ? { isProtected: true } : {};
}

/** Throws a denial unless the caller may add each entry that the previous definition lacks. */
async function authorizeAdditions(
  call: OperationCall,
  secret: SecretRecord,
  definition: Definition,
  previous: Definition | undefined,
): Promise<void> {
  const added = (list: "include" | "uses" | "allow"): readonly string[] =>
    definition[list].filter((each) => previous?.[list].includes(each) !== true);
  if (added("allow").length > 0) {
    // The list `allow` lets the environment set variables that can load code, such as NODE_OPTIONS,
    // so only a manager of the folder may add to it. The server recognizes a manager by the
    // permission for PutGrant, which no grant below the level `manage` gives.
    const resource = { named: secret.name, arn: secret.arn, placed: secret };
    enforce(call, [own({ operation: "PutGrant", context: {} }, resource)]);
  }
  for (const secretId of added("uses")) requireReadableSecret(call, secretId);
  for (const folder of added("include")) await requireReadableFolder(call, folder, secret);
}

function requireReadableSecret(call: OperationCall, secretId: string): void {
  enforce(call, required(secretRequirements, call, "GetSecretValue", { secretId }));
}

/**
 * Throws a denial unless the caller may read all that including the folder would bring in: any
 * secret that is created there later, each present secret, and each secret in the folder's `uses`.
 */
async function requireReadableFolder(
  call: OperationCall,
  folder: string,
  definedBy: SecretRecord,
): Promise<void> {
  // Future secrets have no names yet, so the server tests two names that no secret can have. Their
  // lengths differ so that a policy for `shared/*` matches both, but a policy for `shared/?` does
  // not.
  const toReadAny = [`${folder}\0`, `${folder}\0\0`].map((name) => {
    const arn = unmintedArn(call.deps.identity, name);
    const resource = { named: `${folder}*`, arn, placed: definedBy };
    return own({ operation: "GetSecretValue", context: {} }, resource);
  });
  enforce(call, toReadAny);
  const { folders, used } = await takeSnapshotOfIncluded(call, folder).catch((error: unknown) => {
    if (!(error instanceof ResolveError)) throw error;
    throw refuseCall("definition_invalid", {
      reason: `it cannot include ${folder}. ${error.message}`,
    });
  });
  const sources = new Sources(call);
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  for (const member of folders.flatMap(({ members }) => members)) {
    if (slices.isOver()) await slices.rest();
    sources.requireReadable(member, {}, folder);
  }
  for (const secretId of used.keys()) requireReadableSecret(call, secretId);
}

/**
 * Checks a single command, such as that of PutSecretValue. If the command puts a definition into
 * effect, this function returns a batch that also has `accept_definition`, so that both apply or
 * neither does. `reply` is what the single command would have returned.
 */
export async function withAcceptance(
  call: OperationCall,
  command: SecretCommand,
): Promise<{ readonly batch: ChangeSecrets; readonly reply: Reply } | undefined> {
  const { group } = call.deps;
  const before = group.view.secret(command.name);
  const outcome = tryStep(group, before, command);
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
  const accepted = await planAcceptance(call, {
    before,
    after: outcome.state.secret,
    steps: [command],
  });
  if (accepted === undefined) return undefined;
  return {
    batch: batchOfSteps(call, command.name, before, [command, accepted]),
    reply: outcome.reply,
  };
}

/** Returns a batch for one secret, which fails if the secret is no longer as in `before`. */
export function batchOfSteps(
  { deps }: OperationCall,
  name: string,
  before: SecretRecord | undefined,
  steps: readonly Step[],
): ChangeSecrets {
  // An empty string expects that there is no secret, or no current version.
  const batched = {
    name,
    expectedArn: before?.arn ?? "",
    expectedVersionId: before?.labels.get(currentLabel) ?? "",
    expectedChangedAt: before?.changedAt,
    steps,
  };
  // Every batch stores a receipt, by which the server recognizes a retry of that batch. The client
  // sent no batch and never learns this receipt's ID, so the content is a placeholder.
  const receipt = { id: deps.entropy.uuid(), content: new Uint8Array(1) };
  return { kind: "change_secrets", secrets: [batched], receipt };
}
