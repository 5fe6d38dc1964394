// CompareVersions and FindCopies report whether a value that a leaver saw is still in use. A leaver
// is a person who is being offboarded. Neither operation returns a value.
//
// CompareVersions compares a version with what its own secret holds now. It also returns a keyed
// digest of each part of the version, such as the password in `shop/dev/DB_URL`. The client passes
// those digests to FindCopies, which may find the same password in `jobs/prod/db`, or in a
// pending proposal.
//
// A digest would let a caller confirm a guess, so both operations compute digests only for values
// that the caller may read. A response always says if something was left out.
import { refuseCall } from "../../contract/errors/errors.ts";
import { referencesIn } from "../environments/api.ts";
import type { VersionState } from "../../contract/audit-activity.ts";
import { parseLeaseVersion } from "../../contract/leases.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { absoluteId, folderOf } from "../../contract/references.ts";
import { autoMark, markIn } from "../../contract/sensitive.ts";
import { exactNameIn } from "../../base/arn.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import { labelsBefore } from "../../core/secrets/history-entry.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { homeRegionOf } from "../../core/secrets/placement.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { trustedSessionKey } from "../../core/services/authorization/session-key.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import { currentValues } from "../../core/services/exposure/current-values.ts";
import {
  mayRead,
  valueOf,
  type OpenedValue,
  type StoredPart,
} from "../../core/services/exposure/stored-parts.ts";
import { versionState } from "../../core/services/exposure/version-state.ts";
import { needsTwoRotations, otherLoginParts } from "../../core/services/exposure/earlier-logins.ts";
import { mayDescribe, nameVisibleTo } from "../../core/services/listing/visible-secrets.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { resourceNamed } from "../../core/services/secrets/find-secret.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { recordsIn } from "../../core/storage/codecs/record-table.ts";
import { searchProposals } from "./proposed-values.ts";
import { EvidenceReader } from "./version-evidence.ts";
import { environmentAround } from "../proposals/api.ts";

type Compared = NonNullable<ResponseOf<"CompareVersions">["versions"]>[number];
type Copy = NonNullable<ResponseOf<"FindCopies">["copies"]>[number];
type Digester = ReturnType<typeof openDigester>;

/** Regions that share identities use the same key, so each can search for another's digests. */
function openDigester({ keys, group, identity }: ServiceDeps) {
  const shared = trustedSessionKey(recordsIn(group.view));
  const digester = requireKeyring(keys).partDigester(shared);
  return Object.assign(digester, { keyId: shared?.id ?? identity.region });
}

function summarizeSecret(deps: ServiceDeps, secret: SecretRecord) {
  const current = secret.rotation && valueOf(deps, secret, secret.labels.get(currentLabel));
  return {
    primaryRegion: homeRegionOf(secret),
    hasRotation: secret.rotation?.isEnabled === true,
    isDeleted: secret.deletion !== undefined,
    hasAlternatingUsers: current && needsTwoRotations(secret, current),
    hasAutoMark: (markIn(secret.tags) ?? autoMark) === autoMark,
  };
}

export const compareVersions: Handler<"CompareVersions"> = async (call, request) => {
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  using digester = openDigester(call.deps);
  const versions: Compared[] = [];
  const reader = request.withEvidence ? new EvidenceReader(call) : undefined;
  for (const { name, versionId, seenDate = 0 } of request.versions ?? []) {
    if (slices.isOver()) await slices.rest();
    const { secret, resource } = resourceNamed(call.deps, name);
    const isGone = secret?.versions.has(versionId) !== true && !parseLeaseVersion(versionId);
    if (!mayDescribe(call, resource)) {
      versions.push({ state: "denied" });
      continue;
    }
    const evidence = reader && { evidence: await reader.read(name, versionId, secret) };
    if (secret === undefined) {
      versions.push({ state: "absent", isGone, ...evidence });
      continue;
    }
    const seen = { versionId, seenDate };
    const state = compareSeenVersion(call, secret, seen);
    versions.push({
      // The API has no state "unverified", so it is sent as "unknown" with a flag.
      ...(state === "unverified" ? { state: "unknown", isUnverified: true } : { state }),
      ...summarizeSecret(call.deps, secret),
      ...evidence,
      ...(isGone ? { isGone } : describeContent(call, secret, seen, digester)),
    });
  }
  return { versions, digestKey: digester.keyId };
};

interface Seen {
  readonly versionId: string;
  readonly seenDate: number;
}

/**
 * Returns whether the secret still holds what was in the seen version.
 *
 * A failover or a restore may have lost the seen version. This function then compares the newest
 * stored version that existed at `seenDate`, because the two probably had much in common. If a
 * sensitive part of that substitute is still in use, the result is "unknown", because the lost
 * version may or may not have had the same part.
 */
function compareSeenVersion(call: OperationCall, secret: SecretRecord, seen: Seen): VersionState {
  const { versionId, seenDate } = seen;
  const compare = (id: string): VersionState => {
    // "parts" compares only whole parts, such as a password. "parts and runs" also detects a
    // substring that both values contain. Only a caller who may read both values gets that
    // comparison, because a writer could use it to guess a value one byte at a time.
    const isReadable = mayRead(call, secret, id) && mayRead(call, secret);
    return versionState(call.deps, secret, id, isReadable ? "parts and runs" : "parts");
  };
  if (secret.versions.has(versionId)) return compare(versionId);
  const [before] = [...secret.versions].findLast(([, each]) => each.createdAt <= seenDate) ?? [];
  const state = before === undefined ? "replaced" : compare(before);
  return state === "replaced" || state === "plain" ? state : "unknown";
}

/** Returns the digests and references of a version, if the caller may read it. */
function describeContent(
  call: OperationCall,
  secret: SecretRecord,
  { versionId, seenDate }: Seen,
  digester: Digester,
): Compared {
  if (!hasStoredValue(secret)) return { isOpened: true };
  const value = valueOf(call.deps, secret, versionId);
  if (value === undefined) return { isGone: true };
  if (!mayRead(call, secret, versionId)) return {};
  const references = resolveReferencesAt(call.deps, folderOf(secret.name), value, seenDate);
  const parts = value.parts.map((part) => digestPart(part, digester));
  return { isOpened: true, parts, references };
}

/** Returns the version that each reference in a value pointed to at the time `seenDate`. */
function resolveReferencesAt(
  { group: { view } }: ServiceDeps,
  folder: string,
  { text }: OpenedValue,
  seenDate: number,
) {
  if (text === undefined) return [];
  return referencesIn(text).flatMap((reference) => {
    const secretId = absoluteId(reference.secretId, folder);
    const name = exactNameIn(secretId, (found) => view.secret(found, "once")?.arn);
    const target = view.secret(name, "once");
    if (target === undefined || !hasStoredValue(target)) return [];
    const laterChanges = historyOf(view, target).entries.filter(({ at }) => at > seenDate);
    const labelsThen = labelsBefore(target.labels, laterChanges);
    const versionId = reference.versionId ?? labelsThen.get(reference.versionStage ?? currentLabel);
    return versionId === undefined ? [] : [{ name, versionId, field: reference.key }];
  });
}

function digestPart(part: StoredPart, digester: Digester) {
  const { field, hasParts, kind } = part;
  const digest = digester.digest(part.scope, part.bytes);
  return { digest, field: field?.slice(0, 256), hasParts, isPlain: kind === "plain" };
}

async function findProposedCopies(
  call: OperationCall,
  after: string | undefined,
  digester: Digester,
  wanted: ReadonlySet<string>,
) {
  const page = await searchProposals(call, after, async (part) =>
    wanted.has(digestPart(part, digester).digest),
  );
  const copies = page.copies.map(({ name, tags, proposal, parts }): Copy => ({
    name,
    versionId: proposal.versionId,
    proposalId: proposal.id,
    environment: environmentAround(call, name),
    primaryRegion: call.deps.identity.region,
    hasAutoMark: (markIn(tags) ?? autoMark) === autoMark,
    parts: parts.map((part) => digestPart(part, digester)),
  }));
  return { ...page, copies };
}

/** A page of FindCopies ends as soon as it reaches one of these limits. */
const pageLimits = { secrets: 10_000, parts: 5_000, ms: 2_000 };

export const findCopies: Handler<"FindCopies"> = async (call, request) => {
  const { clock } = call.deps;
  using digester = openDigester(call.deps);
  if (request.digestKey !== digester.keyId) throw refuseCall("region_identities_differ", {});
  const wanted = new Set(request.digests);
  const findMatches = (parts: readonly StoredPart[]) =>
    parts.map((part) => digestPart(part, digester)).filter(({ digest }) => wanted.has(digest));
  const listing = { operation: "FindCopies", query: "" } as const;
  // The position is a proposal's ID, or later a secret's order. The proposals come first, so that a
  // value which is approved during the search is found in its secret.
  const position = openPosition(call, listing, request.nextToken) as string | number | undefined;
  const endMs = clock.monotonicMs() + pageLimits.ms;
  const proposed =
    typeof position === "number"
      ? undefined
      : await findProposedCopies(call, position, digester, wanted);
  if (proposed?.next !== undefined) {
    const { next, ...page } = proposed;
    return { ...page, nextToken: sealPosition(call, listing, next) };
  }
  const after = typeof position === "number" ? position : undefined;
  const isVisible = nameVisibleTo(call);
  const copies = proposed?.copies ?? [];
  const undecryptable: string[] = [];
  let scanned = 0;
  let matchedParts = 0;
  let isPartial = proposed?.isPartial === true;
  let nextToken: string | undefined;
  for await (const { name, order, secret, value } of currentValues(call, { after })) {
    scanned += 1;
    if (value === "undecryptable" && isVisible(name)) {
      undecryptable.push(name);
    } else if (value === "undecryptable" || value === "denied") {
      // The caller learns that a secret was skipped, but not its name.
      isPartial = true;
    } else {
      // With alternating users or Redis, the previous login still works, so it is searched too.
      const previous = otherLoginParts(call.deps, secret, value, mayRead.bind(undefined, call));
      isPartial ||= previous === undefined;
      const inCurrent = { parts: findMatches(value.parts) };
      const inPrevious = { parts: findMatches(previous ?? []), isPrevious: true };
      const matches = [inCurrent, inPrevious].filter(({ parts }) => parts.length > 0);
      for (const match of matches) {
        const versionId = secret.labels.get(currentLabel);
        const environment = environmentAround(call, name);
        copies.push({
          name,
          versionId,
          environment,
          ...summarizeSecret(call.deps, secret),
          ...match,
        });
        matchedParts += match.parts.length;
      }
    }
    const isFull = scanned === pageLimits.secrets || matchedParts > pageLimits.parts;
    if (isFull || clock.monotonicMs() > endMs) {
      nextToken = sealPosition(call, listing, order);
      break;
    }
  }
  return { copies, undecryptable, isPartial, scanned, nextToken };
};
