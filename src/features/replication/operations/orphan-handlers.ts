// Lists, reads, adopts and discards orphans, the unreplicated writes that a region retains after a
// failover. Only an operator's call adopts or discards an orphan.
//
// A request to adopt or discard names either one orphan by its ID, or many by prefix. This file
// handles IDs, and passes prefixes on to orphan-batch.ts and orphan-folders.ts. An adoption by ID
// restores only a value. It removes the orphan after the value is stored, so a failure in between
// loses nothing.
import { mayAsOwner } from "../../environments/api.ts";
import { arnSuffix } from "../../../base/arn.ts";
import { textOf } from "../../../base/bytes.ts";
import { epochMs, type ClusterId } from "../../../base/ids.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { ResponseOf, RequestOf } from "../../../contract/operations.ts";
import type { Orphan } from "../../../generated/record-types.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { requireKnown } from "../known-regions.ts";
import { reached, type RegionWire } from "../region-wire.ts";
import { deliverAlone } from "../sending/deliver-batch.ts";
import { ownLinkKeys } from "../sending/own-link-keys.ts";
import { homeRegionOf, isReplica } from "../../../core/secrets/placement.ts";
import { currentLabel, type SecretRecord, type ValueKind } from "../../../core/secrets/secret.ts";
import { changeRecords, planUntilApplied } from "../../../core/services/change-records.ts";
import {
  propose,
  type Handler,
  type OperationCall,
  type AuthorizedCall,
  type HandlersFor,
} from "../../../core/services/operation-call.ts";
import { storedOrphanId } from "./orphan-requirements.ts";
import {
  exposedValueWrites,
  recordExposed,
} from "../../../core/services/exposure/exposed-values.ts";
import { authorOf } from "../../../core/services/secrets/author.ts";
import { sealFor } from "../../../core/services/secrets/request-value.ts";
import { internal } from "../../../core/storage/codecs/internal-codec.ts";
import { decodeSecret } from "../../../core/storage/codecs/row-codec.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import type { LoginChecks } from "../../rotation/api.ts";
import { adoptionWarnings } from "../undone-settings.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { decryptOrphan, kindOf, needOrphan } from "./read-orphan.ts";
import { adoptFolders } from "./orphan-batch.ts";
import { groupOfOrphan, discardFolders } from "./orphan-folders.ts";

export interface AdoptionDeps {
  readonly service: { readonly clusterId: ClusterId };
  readonly wire: RegionWire;
  readonly requireLogin?: LoginChecks["requireLogin"];
}

const { orphan: table } = recordTables;
const pageSize = 100;
const maxCounted = 1_000;

/** Counts the region's orphans, but stops at `maxCounted`. */
export async function countOrphans(view: QueryView): Promise<number> {
  const range = { table: table.name, prefix: "", after: undefined, limit: maxCounted };
  return (await view.records(range)).length;
}

const listOrphans: Handler<"ListOrphans"> = async (call, { prefix = "", after }) => {
  const range = { table: table.name, prefix, after, limit: pageSize };
  const found = await call.deps.group.view.records(range);
  return {
    orphans: found.map(({ id, content }) => describeOrphan(call, id, table.decode(content))),
    next: found.length < pageSize ? undefined : found.at(-1)?.id,
  };
};

function describeOrphan(call: OperationCall, storedId: string, orphan: Orphan) {
  const { name, versionId, labels } = orphan;
  // The empty string stands for an unknown author. Orphans before feature level 16 record none.
  const { personName, person, principal } = authorOf(call, orphan.writtenBy ?? "");
  return {
    id: storedId.trimEnd(),
    name,
    versionId,
    writtenIn: orphan.home,
    writtenAt: epochMs(orphan.writtenAt),
    writtenBy: personName ?? person ?? principal,
    labels,
    group: groupOfOrphan(call, name),
  };
}

const getOrphan: Handler<"GetOrphan"> = async (call, { id }) => {
  const orphan = needOrphan(call, id);
  const { name, versionId, binary } = orphan;

  if (orphan.settings !== undefined) {
    return { name, ...describeSettings(orphan, orphan.settings) };
  }
  using value = decryptOrphan(call, orphan);
  const bytes = value.reveal();
  const field = binary ? { secretBinary: Uint8Array.from(bytes) } : { secretString: textOf(bytes) };
  return { name, versionId, ...field };
};

function describeSettings(
  { policy }: Orphan,
  row: Uint8Array,
): Omit<ResponseOf<"GetOrphan">, "name" | "versionId"> {
  const { description, labels, tags } = decodeSecret(row);
  return {
    description,
    labels: [...labels].map(([label, version]) => `${label}=${version}`),
    tags: tags?.map(({ key, value }) => `${key}=${value}`),
    resourcePolicy: policy,
  };
}

/**
 * Stores the orphan's value as a version of the secret that now has its name, in whichever region
 * is that secret's primary.
 */
function adoptOrphan(deps: AdoptionDeps): Handler<"AdoptOrphan"> {
  return async (call, request) => {
    const { label, dryRun } = request;
    const id = parseSelection(request);
    if (id === undefined) return adoptFolders(call, request);
    const orphan = needOrphan(call, id);
    const secret = call.deps.group.view.secret(orphan.name);
    if (secret === undefined || isEmptied(secret)) throw refuseCall("orphan_without_secret", {});

    const { name } = secret;
    // Another version may have taken the orphan's version ID in the meantime.
    const isFree = orphan.versionId !== undefined && !secret.versions.has(orphan.versionId);
    const versionId = isFree ? orphan.versionId : call.deps.entropy.uuid();
    using plaintext = decryptOrphan(call, orphan);
    // A rotated secret must not get a password that no longer works. A value that is not UTF-8
    // cannot be a login, and is checked as the empty string.
    await deps.requireLogin?.(secret, textOf(plaintext.reveal()) ?? "", label);
    const warnings = await adoptionWarnings(call.deps.group.view, name);
    const becomesCurrent = label === undefined || label === currentLabel;
    if (becomesCurrent && hasNewerValue(secret, orphan)) {
      warnings.push(`This replaces a newer value of ${name}.`);
    }
    if (dryRun === true) return { name, versionId, warnings };
    const value = { kind: kindOf(orphan), plaintext, writtenAt: orphan.writtenAt };
    const adopted = { secret, versionId, label, value };
    await recordExposed(call, exposedValueWrites(call.deps, { secret, versionId, ...value }));
    await (isReplica(secret) ? adoptInPrimary(deps, call, adopted) : adoptHere(call, adopted));
    await discard(call, id);
    return { name, versionId, warnings };
  };
}

function hasNewerValue({ labels, versions }: SecretRecord, orphan: Orphan): boolean {
  const currentId = labels.get(currentLabel);
  const current = currentId === undefined ? undefined : versions.get(currentId);
  return current !== undefined && current.createdAt > orphan.writtenAt;
}

interface Adopted {
  readonly secret: SecretRecord;
  readonly versionId: string;
  readonly label: string | undefined;
  readonly value: {
    readonly kind: ValueKind;
    readonly plaintext: Plaintext;
    readonly writtenAt: number;
  };
}

async function adoptHere(
  call: AuthorizedCall,
  { secret, versionId, label, value }: Adopted,
): Promise<void> {
  const { name, arn } = secret;
  await planUntilApplied(call, () => {
    const { kmsKeyId } = call.deps.group.view.secret(name) ?? secret;
    return propose(call, {
      kind: "put_secret_value",
      name,
      arn,
      version: sealFor(call, { name, arn, kmsKeyId, versionId }, value),
      stages: label === undefined ? undefined : [label],
      limits: call.deps.limits.secret,
    });
  });
}

/**
 * Sends the value to the secret's primary region, because this region has only a replica. Throws
 * `region_unreachable`, `orphan_not_adopted`, and the errors of `sealFor`.
 */
async function adoptInPrimary(
  { service: { clusterId }, wire }: AdoptionDeps,
  call: OperationCall,
  { secret, versionId, label, value }: Adopted,
): Promise<void> {
  const { name, arn, placement } = secret;
  const region = homeRegionOf(secret);
  const primary = requireKnown(call, region);
  // Encrypt the value only to check that the secret's key is usable, as any write requires.
  sealFor(call, { ...secret, versionId }, value);
  const keys = await ownLinkKeys(call, call.keyring);
  const auditFields = { SecretId: arn, region, versionIds: [versionId] };
  await call.deps.trail.recordFirst("ReplicationStarted", [auditFields]);
  const kind =
    internal.ValueKind[value.kind === "string" ? "VALUE_KIND_STRING" : "VALUE_KIND_BINARY"];
  const [response] = await reached(() =>
    deliverAlone({ call, clusterId, keys, wire }, primary, {
      adoption: {
        name,
        suffix: arnSuffix(arn),
        family: placement?.family,
        label,
        writtenAtMs: value.writtenAt,
        ...call.deps.writeOptions,
        // The primary region trusts a reason, because it does not learn who has given it.
        ...(!mayAsOwner(call, "holdfast:OverrideReview", name) && { overrideReason: undefined }),
        value: { versionId, kind, value: value.plaintext.reveal() },
      },
    }),
  );
  if (response?.outcome === internal.ItemOutcome.ITEM_OUTCOME_DONE) return;
  throw refuseCall("orphan_not_adopted", { region, reason: response?.reason ?? "" });
}

const discardOrphan: Handler<"DiscardOrphan"> = async (call, request) => {
  const id = parseSelection(request);
  if (id === undefined) return discardFolders(call, request);
  needOrphan(call, id);
  if (request.dryRun !== true) await discard(call, id);
  return {};
};

export function orphanHandlers(
  deps: AdoptionDeps,
): HandlersFor<"ListOrphans" | "GetOrphan" | "AdoptOrphan" | "DiscardOrphan"> {
  return {
    ListOrphans: listOrphans,
    GetOrphan: getOrphan,
    AdoptOrphan: adoptOrphan(deps),
    DiscardOrphan: discardOrphan,
  };
}

function discard(call: OperationCall, id: string): Promise<void> {
  return changeRecords(call, (records) => {
    records.remove(table, storedOrphanId(id));
  });
}

/**
 * Returns the ID that the request names, or undefined if it selects orphans by prefix. Throws
 * `orphans_ambiguous` if it does both or neither, or if it combines a label with prefixes.
 */
function parseSelection({
  id,
  label,
  prefixes = [],
}: RequestOf<"AdoptOrphan">): string | undefined {
  const isById = prefixes.length === 0 && id !== undefined;
  const isByPrefix = prefixes.length > 0 && id === undefined && label === undefined;
  if (!isById && !isByPrefix) throw refuseCall("orphans_ambiguous", {});
  return id;
}
