// A primary region that was restored from a backup normally wins, and its replicas retain what they
// lose. A rotated secret is the exception: its target has moved on, so the restored value no longer
// logs in. The replica returns its newer document instead, as in a failback.
import { arnSuffix } from "../../base/arn.ts";
import { owedCopy, withNewHome, type Placement } from "../../secrets/placement.ts";
import { currentLabel, pendingLabel, type SecretRecord } from "../../secrets/secret.ts";
import { isOfForgottenTime } from "../forgotten-times.ts";
import { isSameVersion } from "../offered-secret.ts";
import type { Judgement } from "./judge-document.ts";
import type { Hearing } from "./receive-items.ts";
import type { HeardDocument } from "./take-document.ts";

/** Whether the replica has a credential that its restored primary lacks and has not replaced. */
export function hasNewerCredential(
  { from, forgotten }: Hearing,
  local: SecretRecord,
  { document, judged }: { readonly document: HeardDocument; readonly judged: Judgement },
): boolean {
  if (local.rotation === undefined) return false;
  const isLater = judged.kind !== "take" || isOfForgottenTime(local, forgotten);
  return isLater && isReplicaOf(from, local, document) && isAhead(local, document.secret);
}

function isReplicaOf(
  from: string,
  { arn, placement }: SecretRecord,
  heard: HeardDocument,
): boolean {
  if (placement?.home !== from || placement.supersededBy !== undefined) return false;
  const isSame = arnSuffix(arn) === arnSuffix(heard.secret.arn);
  return isSame && heard.placement.home === from && heard.placement.family === placement.family;
}

function isAhead(local: SecretRecord, { labels, versions }: SecretRecord): boolean {
  const currentId = labels.get(currentLabel) ?? "";
  const current = versions.get(currentId);
  if (current === undefined || !isSameVersion(local.versions.get(currentId), current)) return false;
  return [currentLabel, pendingLabel].some((label) => {
    const versionId = local.labels.get(label);
    return versionId !== undefined && !versions.has(versionId);
  });
}

/** The placement with which the replica is sent back. Nothing while it is on its way already. */
export function returnedPlacement(
  { from, region, now }: Hearing,
  placement: Placement,
  heard: Placement,
): Placement | undefined {
  const primary = placement.copies.find((copy) => copy.region === from);
  if (primary?.task === "lead") return undefined;
  const copies = [
    ...placement.copies.filter((copy) => copy !== primary),
    owedCopy(primary ?? { region: from, kmsKeyId: undefined }, "lead", now),
  ];
  return withNewHome(
    { ...placement, supersededBy: heard },
    { home: from, grantedBy: region, copies },
  );
}
