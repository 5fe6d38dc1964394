// A secret's last lost state, as its orphans have it, and the change that brings it back.
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import { currentLabel, type SecretRecord, previousLabel } from "../../core/secrets/secret.ts";
import { plainTag } from "../../contract/sensitive.ts";
import { type DocumentMark, homeRegionOf, isSameHomeEpoch } from "../../core/secrets/placement.ts";
import { definitionTag } from "../../contract/environment-definition.ts";
import { isExempt } from "./orphans.ts";
import { tagsOf } from "./undone-settings.ts";
import { isByNode, type HistoryEntry, labelsBefore } from "../../core/secrets/history-entry.ts";
import { purgedTable, decodePurged } from "../../core/machine/history.ts";
import type { QueryView, StateView } from "../../core/machine/state-view.ts";
import type { Orphan } from "../../generated/record-types.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { decodeSecret } from "../../core/storage/codecs/row-codec.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import type { Change } from "../../core/services/secrets/batch-steps.ts";
import { standbyStatus } from "../../core/services/regions/new-secrets.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { invalidChange } from "../proposals/api.ts";
import { unlessEmpty } from "../../base/unless-empty.ts";

/** An orphan without its value, which is read only if it is adopted. */
export type ListedOrphan = Omit<Orphan, "sealedValue"> & { readonly id: string };

export interface LostState {
  /** The change without its new versions. It is absent if the secret already has this state. */
  readonly change?: Change;
  /** The orphans to add as versions, each with the labels that it had last. */
  readonly versions?: readonly ListedOrphan[];
  readonly isChangedSince?: boolean;
  /** The unique IDs of the principals that the lost policy named. */
  readonly principals?: readonly string[] | undefined;
  readonly warnings?: readonly string[];
  /** Why the secret's orphans stay. */
  readonly obstacle?: string;
}

interface Lost {
  readonly kept: SecretRecord;
  readonly policy: string | undefined;
}

/** Throws `orphans_of_replica` and `invalid_change`. */
export async function lostStateOf(
  { group: { view }, identity }: ServiceDeps,
  name: string,
  orphans: readonly ListedOrphan[],
): Promise<LostState> {
  const secret = ownSecret(view, name, identity.region);
  if (orphans.every(({ settings }) => settings === undefined)) {
    return { obstacle: "the orphan with its settings was deleted" };
  }
  const lost = lastLost(orphans, secret);
  if (lost === undefined) return {};
  const { kept } = lost;
  if ([kept, secret ?? kept].some(isExempt)) {
    return { obstacle: "it is rotated, leased or managed" };
  }
  const later = secret && laterChanges(view, secret, kept);
  const isChangedSince = secret ? later?.length !== 0 : await wasPurged(view, kept);
  if (kept.deletion) return { ...deletionOf(kept, orphans, secret), isChangedSince };
  requireOneLoss(kept, orphans);
  const forked = secret && later && labelsBefore(secret.labels, later);
  return { ...writeOf(view, { ...lost, orphans, isChangedSince, forked }, secret), isChangedSince };
}

function ownSecret(view: StateView, name: string, here: string): SecretRecord | undefined {
  const stored = view.secret(name);
  const secret = stored && !isEmptied(stored) ? stored : undefined;
  const region = secret ? homeRegionOf(secret) : standbyStatus(view).standby?.activeRegion;
  if (region && region !== here) throw refuseCall("orphans_of_replica", { name, region });
  return secret;
}

/** The state that a second failover lost does not include what the first one lost. */
function requireOneLoss({ name, versions }: SecretRecord, orphans: readonly ListedOrphan[]): void {
  const earlier = orphans.find(
    ({ versionId = "", labels }) => labels.includes(currentLabel) && !versions.has(versionId),
  );
  if (earlier === undefined) return;
  throw invalidChange(
    name,
    `It lost changes on two occasions, so nothing was adopted. Adopt or delete the orphan "${earlier.id}" first.`,
  );
}

function lastLost(orphans: readonly ListedOrphan[], secret?: SecretRecord): Lost | undefined {
  return (
    orphans
      .toSorted(
        (one, other) => one.writtenAt - other.writtenAt || one.generation - other.generation,
      )
      .flatMap(({ settings, policy }) => (settings ? { kept: decodeSecret(settings), policy } : []))
      // The tombstone of another secret of this name deletes nothing.
      .findLast(({ kept }) => !isEmptied(kept) || isRelated(kept, secret))
  );
}

function isRelated({ placement }: SecretRecord, secret: SecretRecord | undefined): boolean {
  return placement !== undefined && placement.family === secret?.placement?.family;
}

/** The changes that the lost state does not include. It is undefined if the two share no past. */
function laterChanges(
  view: StateView,
  secret: SecretRecord,
  kept: SecretRecord,
): readonly HistoryEntry[] | undefined {
  const [own, lost] = [marksOf(secret), marksOf(kept)];
  const fork = own
    .flatMap((one) => {
      const other = lost.find((each) => isSameHomeEpoch(each, one));
      return other ? Math.min(one.generation, other.generation) : [];
    })
    .at(-1);
  if (fork === undefined || !isRelated(kept, secret)) return undefined;
  return historyOf(view, secret).entries.filter(
    (entry) =>
      (!isByNode(entry) || entry.labels !== undefined) &&
      ((entry.generation ?? 0) > fork || entry.at > kept.changedAt),
  );
}

function marksOf({ placement }: SecretRecord): readonly DocumentMark[] {
  return placement === undefined ? [] : [...placement.lineage, placement];
}

/** A node removes a lost creation, so only a client's deletion counts. */
async function wasPurged(view: QueryView, kept: SecretRecord): Promise<boolean> {
  for await (const record of recordsOf(view, purgedTable, `${kept.name} `)) {
    const purged = decodePurged(record);
    const isLater = purged.arn === kept.arn || purged.deletedAt > kept.createdAt;
    if (isLater && !isByNode(purged)) return true;
  }
  return false;
}

/** A permanent deletion gets the default recovery window. */
function deletionOf(
  kept: SecretRecord,
  orphans: readonly ListedOrphan[],
  secret: SecretRecord | undefined,
): LostState {
  const { name, deletion: { requestedAt, scheduledFor } = { requestedAt: 0, scheduledFor: 0 } } =
    kept;
  const dropped = orphans.some(({ versionId }) => versionId !== undefined) && {
    warnings: [
      `${name} was deleted after its lost values were written, so the adoption deletes them permanently.`,
    ],
  };
  if (!isRelated(kept, secret) || secret?.deletion !== undefined) return { ...dropped };
  const recoveryWindowInDays = Math.round((scheduledFor - requestedAt) / dayMs) || undefined;
  return { change: { name, action: "delete", recoveryWindowInDays }, ...dropped };
}

interface Write extends Lost {
  readonly orphans: readonly ListedOrphan[];
  readonly isChangedSince: boolean;
  /** The labels in the last state that both regions had. */
  readonly forked: ReadonlyMap<string, string> | undefined;
}

function writeOf(view: StateView, lost: Write, secret: SecretRecord | undefined): LostState {
  const { name, policyPrincipals: principals } = lost.kept;
  const { versions, labels, lacksValue } = valuesOf(lost, secret);
  if (lacksValue) return { obstacle: "its last value no longer exists" };
  const { warning, ...settings } = settingsOf(view, lost, secret);
  const fields = { ...settings, labels: unlessEmpty(labels), restore: secret?.deletion && true };
  const isSame = versions.length === 0 && Object.values(fields).every((each) => each === undefined);
  const change = { name, action: secret ? "update" : "create", ...fields } as const;
  const dropped = lost.orphans.filter(
    ({ id, versionId }) => versionId !== undefined && versions.every((each) => each.id !== id),
  );
  const loss = `The adoption permanently deletes earlier lost values of ${name}: ${dropped.length}. To keep one, first adopt it by its ID with a label.`;
  return {
    ...(!(secret && isSame) && { change, versions, principals }),
    warnings: [warning ?? [], dropped.length > 0 ? loss : []].flat(),
  };
}

/** Moves the labels that a lost write moved. AWSPREVIOUS goes to the value that is replaced. */
function valuesOf({ kept, orphans, forked = new Map() }: Write, secret: SecretRecord | undefined) {
  const wanted = [...kept.labels].filter(
    ([label, id]) => label !== previousLabel && forked.get(label) !== id,
  );
  const versions = new Map<string, ListedOrphan>();
  const labels: { label: string; versionId?: string }[] = [...forked.keys()]
    .filter(
      (label) => label !== previousLabel && !kept.labels.has(label) && secret?.labels.has(label),
    )
    .map((label) => ({ label }));
  let lacksValue = false;
  for (const [label, versionId] of wanted) {
    const orphan = orphans.find((each) => each.arn === kept.arn && each.versionId === versionId);
    const earlier = versions.get(versionId)?.labels ?? [];
    if (orphan) versions.set(versionId, { ...orphan, labels: [...earlier, label] });
    else if (!secret?.versions.has(versionId)) lacksValue ||= label === currentLabel;
    else if (secret.labels.get(label) !== versionId) labels.push({ label, versionId });
  }
  return { versions: [...versions.values()], labels, lacksValue };
}

/**
 * A later change may have taken access away, so a secret that has changed since keeps its settings.
 * Only the tags that say what kind of value it has follow the value.
 */
function settingsOf(
  view: StateView,
  { kept, policy, isChangedSince }: Write,
  secret: SecretRecord | undefined,
): Partial<Change> & { readonly warning?: string } {
  const differing = (lost = "", own = ""): string | undefined => (lost === own ? undefined : lost);
  const texts = {
    description: differing(kept.description, secret?.description),
    type: differing(kept.type, secret?.type),
    kmsKeyId: differing(kept.kmsKeyId, secret?.kmsKeyId),
    resourcePolicy: differing(policy, secret && view.resourcePolicy(secret.name)),
  };
  const [lost, own] = [tagsOf(kept), tagsOf(secret ?? {})];
  const keys = [...new Set([...lost.keys(), ...own.keys()])].filter(
    (key) => lost.get(key) !== own.get(key),
  );
  const retagged = (chosen: readonly string[]): Partial<Change> => ({
    tags: unlessEmpty((kept.tags ?? []).filter(({ key }) => chosen.includes(key))),
    removeTagKeys: unlessEmpty(chosen.filter((key) => !lost.has(key))),
  });
  if (!isChangedSince || secret === undefined) return { ...texts, ...retagged(keys) };
  const ofValue = keys.filter((key) => key === plainTag || key === definitionTag);
  const isSame =
    ofValue.length === keys.length && Object.values(texts).every((each) => each === undefined);
  const warning = `${kept.name} has changed since, so it keeps its present key, tags, policy and description. The lost ones differ.`;
  return { ...retagged(ofValue), ...(!isSame && { warning }) };
}
