// Presents an environment as a secret, so that any AWS client can read it. GetSecretValue on
// `shop/prod/` returns the resolved variables as one JSON object, such as `{"PORT":"3000"}`. This
// secret is not stored, and has only a current version.
import { jsonObject } from "../../base/json-object.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { currentLabel } from "../../core/secrets/secret.ts";
import type { Environments } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { enforce } from "../../core/services/requirements.ts";
import { toSeeDefinition, noteEnvironmentRead } from "./definitions.ts";
import { resolveAll } from "./resolution.ts";
import { ownFolder, type Snapshot } from "./snapshot.ts";
import { isDescribable } from "./sources.ts";
import { readThroughCache, type NodeReads } from "./cached-reads.ts";
import { deriveVersion } from "./version.ts";

export function readAsSecret(reads: NodeReads): Environments["readAsSecret"] {
  return async (call, { name, arn }, choice) => {
    enforce(call, [toSeeDefinition(call, name)]);
    const { label = currentLabel } = choice;
    if (label !== currentLabel) throw refuseCall("label_not_found", { label });
    // AWS's caching libraries call DescribeSecret and then request the version that it named. They
    // would fail if the environment changed in between, so an AWS client gets the current version
    // whichever one it requests. Only requests to the AWS API are signed with an access key.
    const isAwsClient = call.caller.accessKeyId !== undefined;
    const wanted = isAwsClient ? undefined : choice.versionId;
    const run = async (tracked: OperationCall, snapshot: Snapshot) => {
      const { versionId, changedAt } = await deriveVersion(tracked, snapshot);
      if (wanted !== undefined && wanted !== versionId) {
        throw refuseCall("version_not_found", { versionId: wanted });
      }
      const values = await resolveAll(tracked, snapshot);
      const secretString = jsonObject(
        Array.from(values, ([variable, value]) => [variable.name, JSON.stringify(value)]),
      );
      return {
        arn,
        name,
        versionId,
        versionStages: [label],
        createdDate: changedAt,
        secretString,
        environment: {
          sources: listVisibleSources(tracked, snapshot),
          clusterId: call.deps.membership.members().clusterId,
        },
      };
    };
    const response = await readThroughCache(reads, call, {
      target: name,
      variant: JSON.stringify(["secret", arn, wanted]),
      run,
    });
    noteEnvironmentRead(call, name);
    // The audit record must say that this ARN belongs to an environment, not to a stored secret.
    const { subject } = call.caller;
    if (subject) subject.environments = [...(subject.environments ?? []), arn];
    return response;
  };
}

/** Returns the environment's folders, and the used secrets that the caller may describe. */
function listVisibleSources(call: OperationCall, { folders, used }: Snapshot): readonly string[] {
  const shown = [...used].filter(([, secret]) => secret && isDescribable(call, secret));
  return [...folders.map(({ prefix }) => prefix), ...shown.map(([name]) => name)];
}

export function describeAsSecret(reads: NodeReads): Environments["describeAsSecret"] {
  return (call, { name, arn }) => {
    enforce(call, [toSeeDefinition(call, name)]);
    const run = async (tracked: OperationCall, snapshot: Snapshot) => {
      const { versionId, changedAt } = await deriveVersion(tracked, snapshot);
      const { createdAt, description } = ownFolder(snapshot).definedBy ?? {};
      const versionIdsToStages = new Map([[versionId, [currentLabel]]]);
      return {
        arn,
        name,
        description,
        createdDate: createdAt,
        lastChangedDate: changedAt,
        versionIdsToStages,
      };
    };
    return readThroughCache(reads, call, { target: name, variant: `description ${arn}`, run });
  };
}
