// Checks a definition whenever one takes effect, by whichever operation. An operator with wide
// rights reads an environment for its developers, so nobody may add a source that they cannot read.
import { unmintedArn } from "../../base/arn.ts";
import {
  definedFolder,
  featureOf,
  type Definition,
} from "../../contract/environment-definition.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { ResolveError } from "../../contract/references.ts";
import { applyStep } from "../../core/machine/change-secrets.ts";
import { requireSupport } from "../../core/machine/feature-level.ts";
import {
  definesEnvironment,
  hasDefinitionTag,
} from "../../core/secrets/commands/accept-definition.ts";
import { isHiddenTombstone } from "../../core/secrets/placement.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { requireKeyring } from "../../core/services/deps.ts";
import type { Environments } from "../../core/services/extensions.ts";
import { propose, type OperationCall } from "../../core/services/operation-call.ts";
import { enforce, own, required } from "../../core/services/requirements.ts";
import { plannedValue } from "../../core/services/secrets/batch-steps.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { findDefinition, readDefinition } from "./definitions.ts";
import { snapshotOfIncluded } from "./snapshot.ts";
import { Sources } from "./sources.ts";

/** The version that the secret offers as a definition. */
function offeredVersion(secret: SecretRecord | undefined): string | undefined {
  if (secret === undefined || secret.deletion !== undefined) return undefined;
  return hasDefinitionTag(secret) ? secret.labels.get(currentLabel) : undefined;
}

export const acceptanceOf: Environments["acceptanceOf"] = async (
  call,
  { before, after, steps },
) => {
  if (after === undefined) return undefined;
  const { name, arn } = after;
  if (name.endsWith("/") && before?.arn !== arn && findDefinition(call, name) !== undefined) {
    throw refuseCall("secret_exists", { name });
  }
  const [folder, versionId] = [definedFolder(name), offeredVersion(after)];
  if (folder === undefined || versionId === undefined || versionId === offeredVersion(before)) {
    return undefined;
  }
  const { view } = call.deps.group;
  requireSupport(view, "environments");
  // A step that repeats a stored version's ID is a retry, and stores nothing.
  const stored = before?.versions.has(versionId) ? undefined : plannedValue(steps, versionId);
  const definition = readDefinition(call, after, stored);
  requireSupport(view, featureOf([folder, ...definition.include]));
  const previous = before && definesEnvironment(before) ? readDefinition(call, before) : undefined;
  const namesake = view.secret(folder);
  if (previous === undefined && namesake !== undefined && !isHiddenTombstone(namesake)) {
    throw refuseCall("definition_invalid", { reason: `a secret has the name ${folder}` });
  }
  await requireAdditions(call, after, definition, previous);
  const sources = [...definition.include, ...definition.uses];
  return { kind: "accept_definition", name, arn, definition: { versionId, sources } };
};

async function requireAdditions(
  call: OperationCall,
  secret: SecretRecord,
  definition: Definition,
  previous: Definition | undefined,
): Promise<void> {
  const added = (list: "include" | "uses" | "allow"): readonly string[] =>
    definition[list].filter((each) => previous?.[list].includes(each) !== true);
  if (added("allow").length > 0) {
    // Of the grant levels, only `manage` has this action.
    const resource = { named: secret.name, arn: secret.arn, placed: secret };
    enforce(call, [own({ operation: "PutGrant", context: {} }, resource)]);
  }
  for (const secretId of added("uses")) requireSecret(call, secretId);
  for (const folder of added("include")) await requireFolder(call, folder, secret);
}

function requireSecret(call: OperationCall, secretId: string): void {
  enforce(call, required(secretRequirements, call, "GetSecretValue", { secretId }));
}

/** Its future secrets, its present ones, and those that its values may use. */
async function requireFolder(
  call: OperationCall,
  folder: string,
  placed: SecretRecord,
): Promise<void> {
  // Only a `*` matches both of these names, which no secret has.
  const toReadAny = [`${folder}\0`, `${folder}\0\0`].map((name) => {
    const resource = { named: `${folder}*`, arn: unmintedArn(call.deps.identity, name), placed };
    return own({ operation: "GetSecretValue", context: {} }, resource);
  });
  enforce(call, toReadAny);
  const { folders, used } = await snapshotOfIncluded(call, folder).catch((error: unknown) => {
    if (!(error instanceof ResolveError)) throw error;
    throw refuseCall("definition_invalid", {
      reason: `it cannot include ${folder}. ${error.message}`,
    });
  });
  const [sources, slices] = [
    new Sources(call),
    new WorkSlices(call.deps.clock, call.caller.deadlineMs),
  ];
  for (const member of folders.flatMap(({ members }) => members)) {
    if (slices.isOver()) await slices.rest();
    sources.requireReadable(member, {}, folder);
  }
  for (const secretId of used.keys()) requireSecret(call, secretId);
}

/** A single command becomes a batch of one secret, so that it and its acceptance are one entry. */
export const proposeChecked: Environments["proposeChecked"] = async ({ deps, caller }, command) => {
  const { group, keys, entropy } = deps;
  const call = { deps, caller, keyring: requireKeyring(keys) };
  const before = group.view.secret(command.name);
  const counters = { ...group.view.counters(), lastAt: group.stateTime() };
  const outcome = applyStep(group.view, before, command, counters);
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
  const accepted = await acceptanceOf(call, {
    before,
    after: outcome.state.secret,
    steps: [command],
  });
  if (accepted === undefined) return undefined;
  const batched = {
    name: command.name,
    expectedArn: before?.arn ?? "",
    expectedVersionId: before?.labels.get(currentLabel) ?? "",
    expectedChangedAt: before?.changedAt,
    steps: [command, accepted],
  };
  const receipt = { id: entropy.uuid(), content: new Uint8Array(1) };
  await propose(call, { kind: "change_secrets", secrets: [batched], receipt });
  return outcome.reply;
};
