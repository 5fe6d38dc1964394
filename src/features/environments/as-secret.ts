// An environment as AWS clients see it: a secret with its folder's name, whose value is a JSON
// object of the resolved variables.
import { arnSuffix } from "../../base/arn.ts";
import { epochMs, type EpochMs } from "../../base/ids.ts";
import { jsonObject } from "../../base/json-object.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { isByNode } from "../../core/secrets/history-entry.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import type { Environments } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { enforce } from "../../core/services/requirements.ts";
import { toSeeDefinition } from "./definitions.ts";
import { resolveAll } from "./resolution.ts";
import type { Snapshot } from "./snapshot.ts";
import { isDescribable } from "./sources.ts";
import { cachedRead } from "./cached-reads.ts";

export const readAsSecret: Environments["readAsSecret"] = async (call, { name, arn }, choice) => {
  enforce(call, [toSeeDefinition(call, name)]);
  const { label = currentLabel } = choice;
  if (label !== currentLabel) throw refuseCall("label_not_found", { label });
  // AWS's caches read the version that DescribeSecret named, and fail if it is gone. Only the AWS
  // API has signed requests.
  const wanted = call.caller.accessKeyId === undefined ? choice.versionId : undefined;
  const run = async (reader: OperationCall, snapshot: Snapshot) => {
    const { versionId, changedAt } = await versionOf(reader, snapshot);
    if (wanted !== undefined && wanted !== versionId) {
      throw refuseCall("version_not_found", { versionId: wanted });
    }
    const values = await resolveAll(reader, snapshot);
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
        sources: sourcesOf(reader, snapshot),
        clusterId: call.deps.membership.members().clusterId,
      },
    };
  };
  const response = await cachedRead(call, {
    target: name,
    variant: JSON.stringify(["secret", arn, wanted]),
    run,
  });
  const { subject } = call.caller;
  if (subject) subject.environments = [...(subject.environments ?? []), arn];
  return response;
};

function sourcesOf(call: OperationCall, { folders, used }: Snapshot): readonly string[] {
  const shown = [...used].filter(([, secret]) => secret && isDescribable(call, secret));
  return [...folders.map(({ prefix }) => prefix), ...shown.map(([name]) => name)];
}

export const describeAsSecret: Environments["describeAsSecret"] = (call, { name, arn }) => {
  enforce(call, [toSeeDefinition(call, name)]);
  const run = async (reader: OperationCall, snapshot: Snapshot) => {
    const { versionId, changedAt } = await versionOf(reader, snapshot);
    const { createdAt, description } = snapshot.folders.at(-1)?.definedBy ?? {};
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
  return cachedRead(call, { target: name, variant: `description ${arn}`, run });
};

interface Version {
  readonly versionId: string;
  readonly changedAt: EpochMs;
}

const versions = new WeakMap<Snapshot, Version>();

/**
 * Derived from what replicates, so that all regions agree. It covers the times of changes and of
 * deletions, so that it does not recur when a change is undone.
 */
export async function versionOf(call: OperationCall, snapshot: Snapshot): Promise<Version> {
  const known = versions.get(snapshot);
  if (known !== undefined) return known;
  const { folders, used, inner } = snapshot;
  const secrets = [
    ...folders.flatMap((each) => [each.definedBy, ...each.members]),
    ...used.values(),
  ]
    .filter((secret) => secret !== undefined)
    .filter(hasStoredValue);
  const purges = await Promise.all(folders.map(({ prefix }) => lastPurge(call, snapshot, prefix)));
  const times = [...secrets, ...inner].map((each) => each.deletion?.requestedAt ?? each.changedAt);
  const changedAt = epochMs(Math.max(...purges, ...times));
  const stamps = secrets.filter(({ deletion }) => deletion === undefined).map(stampOf);
  const digest = digestOf([changedAt, ...stamps].join("\n"));
  const version = {
    changedAt,
    versionId: digest.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5"),
  };
  versions.set(snapshot, version);
  return version;
}

function stampOf({ name, arn, labels, changedAt }: SecretRecord): string {
  return `${name} ${arnSuffix(arn)} ${labels.get(currentLabel) ?? ""} ${changedAt}`;
}

/**
 * A permanently deleted secret has no record that could show when the environment changed. What a
 * failover lost is no change, and must not make a client give up the values that it holds: neither
 * a creation that a node has removed, nor a deletion that its secret has survived.
 */
async function lastPurge(
  call: OperationCall,
  { contains }: Snapshot,
  prefix: string,
): Promise<number> {
  const { view } = call.deps.group;
  let last = 0;
  for await (const record of recordsOf(view, purgedTable, prefix)) {
    const { name, arn, by, deletedAt } = decodePurged(record);
    if (!contains(name) || isByNode({ by })) continue;
    const secret = view.secret(name, "once");
    if (secret?.arn !== arn || isEmptied(secret)) last = Math.max(last, deletedAt);
  }
  return last;
}
