// CompareVersions and FindCopies: whether what a person saw is still in use, in its own secret and
// in any other. The first returns keyed digests of what was seen, and the second looks for them.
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
import { mayRead, valueOf, type StoredPart } from "../../core/services/exposure/stored-parts.ts";
import { versionState } from "../../core/services/exposure/version-state.ts";
import { needsTwoRotations, otherLoginParts } from "../../core/services/exposure/earlier-logins.ts";
import { mayDescribe, nameVisibleTo } from "../../core/services/listing/visible-secrets.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { resourceNamed } from "../../core/services/secrets/find-secret.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { recordsIn } from "../../core/storage/codecs/record-table.ts";
import { EvidenceReader } from "./version-evidence.ts";
import { environmentAround } from "../proposals/api.ts";

type Compared = NonNullable<ResponseOf<"CompareVersions">["versions"]>[number];

/** Regions that share identities have one key, so a copy in another region is found too. */
function digesterOf({ keys, group, identity }: ServiceDeps) {
  const shared = trustedSessionKey(recordsIn(group.view));
  const digester = requireKeyring(keys).partDigester(shared);
  return Object.assign(digester, { keyId: shared?.id ?? identity.region });
}

function summaryOf(deps: ServiceDeps, secret: SecretRecord) {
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
  using digester = digesterOf(call.deps);
  const versions: Compared[] = [];
  const reader = request.withEvidence ? new EvidenceReader(call) : undefined;
  for (const { name, versionId, seenDate = 0 } of request.versions ?? []) {
    if (slices.isOver()) await slices.rest();
    const { secret, resource } = resourceNamed(call.deps, name);
    const isGone = secret?.versions.has(versionId) !== true && !parseLeaseVersion(versionId);
    const isAllowed = mayDescribe(call, resource);
    const evidence = isAllowed && reader && { evidence: await reader.of(name, versionId, secret) };
    if (!isAllowed) versions.push({ state: "denied" });
    else if (secret === undefined) versions.push({ state: "absent", isGone, ...evidence });
    else {
      const state = stateOfSeen(call, secret, { versionId, seenDate });
      versions.push({
        // An earlier command line takes a state that it does not know for clear.
        ...(state === "unverified" ? { state: "unknown", isUnverified: true } : { state }),
        ...summaryOf(call.deps, secret),
        ...evidence,
        ...(isGone ? { isGone } : contentOf(call, secret, { versionId, seenDate, digester })),
      });
    }
  }
  return { versions, digestKey: digester.keyId };
};

interface Seen {
  readonly versionId: string;
  readonly seenDate: number;
}

/** A version that was lost probably had much in common with the one before it. */
function stateOfSeen(call: OperationCall, secret: SecretRecord, seen: Seen): VersionState {
  const { versionId, seenDate } = seen;
  const stateOf = (id: string): VersionState => {
    const isReadable = mayRead(call, secret, id) && mayRead(call, secret);
    return versionState(call.deps, secret, id, isReadable ? "parts and runs" : "parts");
  };
  if (secret.versions.has(versionId)) return stateOf(versionId);
  const [before] = [...secret.versions].findLast(([, each]) => each.createdAt <= seenDate) ?? [];
  const state = before === undefined ? "replaced" : stateOf(before);
  return state === "replaced" || state === "plain" ? state : "unknown";
}

function contentOf(
  call: OperationCall,
  secret: SecretRecord,
  { versionId, seenDate, digester }: Seen & { readonly digester: ReturnType<typeof digesterOf> },
): Compared {
  if (!hasStoredValue(secret)) return { isOpened: true };
  const value = valueOf(call.deps, secret, versionId);
  if (value === undefined) return { isGone: true };
  if (!mayRead(call, secret, versionId)) return {};
  const references = referencesIn(value.text ?? "").flatMap((each) => {
    const name = exactNameIn(
      absoluteId(each.secretId, folderOf(secret.name)),
      (found) => call.deps.group.view.secret(found, "once")?.arn,
    );
    const target = call.deps.group.view.secret(name, "once");
    if (target === undefined || !hasStoredValue(target)) return [];
    const { entries } = historyOf(call.deps.group.view, target);
    const later = entries.filter(({ at }) => at > seenDate);
    const labels = labelsBefore(target.labels, later);
    const id = each.versionId ?? labels.get(each.versionStage ?? currentLabel);
    return id === undefined ? [] : [{ name, versionId: id, field: each.key }];
  });
  return { isOpened: true, parts: value.parts.map((part) => viewOf(part, digester)), references };
}

function viewOf(part: StoredPart, digester: ReturnType<typeof digesterOf>) {
  const { field, hasParts, kind } = part;
  const digest = digester.digest(part.scope, part.bytes);
  return { digest, field: field?.slice(0, 256), hasParts, isPlain: kind === "plain" };
}

/** A page ends at the first of these. */
const page = { secrets: 10_000, parts: 5_000, ms: 2_000 };

export const findCopies: Handler<"FindCopies"> = async (call, request) => {
  const { clock } = call.deps;
  using digester = digesterOf(call.deps);
  if (request.digestKey !== digester.keyId) throw refuseCall("region_identities_differ", {});
  const wanted = new Set(request.digests);
  const listing = { operation: "FindCopies", query: "" } as const;
  const after = openPosition(call, listing, request.nextToken) as number | undefined;
  const [endMs, isVisible] = [clock.monotonicMs() + page.ms, nameVisibleTo(call)];
  const copies: NonNullable<ResponseOf<"FindCopies">["copies"]>[number][] = [];
  const undecryptable: string[] = [];
  let [scanned, found, isPartial] = [0, 0, false];
  let nextToken: string | undefined;
  for await (const { name, order, secret, value } of currentValues(call, { after })) {
    scanned += 1;
    if (value === "undecryptable" && isVisible(name)) undecryptable.push(name);
    else if (typeof value === "string") isPartial = true;
    else {
      const among = (all: readonly StoredPart[]) =>
        all.map((part) => viewOf(part, digester)).filter(({ digest }) => wanted.has(digest));
      const other = otherLoginParts(call.deps, secret, value, mayRead.bind(undefined, call));
      const held = [{ parts: among(value.parts) }, { parts: among(other ?? []), isPrevious: true }];
      for (const each of held.filter(({ parts }) => parts.length > 0)) {
        const [versionId, environment] = [
          secret.labels.get(currentLabel),
          environmentAround(call, name),
        ];
        copies.push({ name, versionId, environment, ...summaryOf(call.deps, secret), ...each });
        found += each.parts.length;
      }
      isPartial ||= other === undefined;
    }
    if (scanned === page.secrets || found > page.parts || clock.monotonicMs() > endMs) {
      nextToken = sealPosition(call, listing, order);
      break;
    }
  }
  return { copies, undecryptable, isPartial, scanned, nextToken };
};
