// A third region's side of a failover: it lists what it has of the lost region, and hands what is
// newer to the region that takes over. consult-regions.ts is the other side.
import { arnSuffix } from "../../../base/arn.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { historyReader } from "../../../core/machine/history-records.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import { owedCopy, replicaKeyId, ruleOrigin } from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { counterOf, present, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../../core/storage/codecs/message-fields.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import { identityHome, changeIdentityHome, takenOver } from "../identity-source.ts";
import { isSameVersion, offeredVersions, offerOf } from "../offered-secret.ts";
import { applyDeletion, isDeletedBy, knownDeletions } from "../passed-deletions.ts";
import { isSharedWith } from "../peer-gaps.ts";
import type { LinkRequest, LinkResponse } from "../region-wire.ts";
import { isMatched } from "../../../core/services/authorization/replication-rules.ts";
import { sealBatch } from "./deliver-batch.ts";
import { packBatch, type OfferedSecret } from "./packed-batch.ts";
import type { PushDeps } from "./push-documents.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import type { ProposingCall } from "../../../core/services/operation-call.ts";
import { decidingRegion } from "../../../core/services/regions/identity-home.ts";

/** Secrets read for one page. Their names fit into a response. */
const pageSize = 4_000;
/** The most secrets in one `fetch`. */
export const maxFetched = 256;

type Call = PushDeps["call"];

/** Throws `MalformedBytesError`. */
export async function serveSurvey(
  call: Call,
  from: string,
  survey: LinkRequest<"survey">,
): Promise<LinkResponse<"survey">> {
  const { view } = call.deps.group;
  const asHeld = heldBy(call, from, survey);
  const isFirst = survey.after === null || survey.after === undefined;
  const after = isFirst ? undefined : counterOf(survey.after, "a position");
  const isNamed = (name: string): boolean => name.startsWith(textOr(survey.prefix));
  const page = { secrets: [] as Fields<"OfferedSecret">[], others: 0 };
  let read = 0;
  let next: number | undefined;
  for await (const secret of sharedSecrets(view, () => true, { after, isNamed })) {
    if (asHeld(secret)) page.secrets.push({ ...offerOf(secret), versions: [] });
    else if (secret.placement?.home === survey.lost) page.others += 1;
    read += 1;
    if (read < pageSize) continue;
    next = secret.order;
    break;
  }
  if (!isFirst) return { ...page, next };
  const home = isSharedWith(view, from) ? identityHome(view) : undefined;
  return {
    ...page,
    next,
    deleted: (await knownDeletions(view, { inEffect: true })).map((each) =>
      home ? each : { ...each, by: "" },
    ),
    identityHome: home && recordTables.identityHome.encode({ ...home, replaced: [] }),
  };
}

/**
 * Returns a function that gives a secret with `from` among its holders, if `from` is to hold it.
 * The lost region may not have applied its rules for `from` yet. Only a region that shares
 * identities is believed about those: it could let any of its callers read the secret here.
 */
function heldBy(
  { deps: { group, clock } }: Call,
  from: string,
  { lost, rules: encoded }: LinkRequest<"survey">,
): (secret: SecretRecord) => SecretRecord | undefined {
  const { rules } = recordTables.replicationRules.decode(bytesOr(encoded));
  const isTrusted = isSharedWith(group.view, from);
  return (secret) => {
    const { placement } = secret;
    if (!placement || placement.supersededBy || placement.home === from) return undefined;
    const task = placement.copies.find(({ region }) => region === from)?.task;
    const isCovered =
      isTrusted && placement.home === lost && isMatched(rules, secret) && !isEmptied(secret);
    // A secret that was created over a tombstone has its pending removals.
    const isRenewed = task === "remove" && isCovered && ruleOrigin(placement, from) !== undefined;
    if (task !== undefined && !isRenewed) return task === "release" ? undefined : secret;
    if (!isCovered) return undefined;
    const { origin = placement.home, regions = [] } = placement.byRule ?? {};
    const byRule = { origin, regions: [...new Set([...regions, from])] };
    const copy = owedCopy({ region: from, kmsKeyId: undefined }, "copy", clock.now());
    const copies = [...placement.copies.filter(({ region }) => region !== from), copy];
    return {
      ...secret,
      placement: { ...placement, copies, ...(origin !== from && { byRule }) },
    };
  };
}

/** Throws `MalformedBytesError` and `node_locked`. */
export async function serveFetch(
  deps: Omit<PushDeps, "wire">,
  from: KnownRegion,
  request: LinkRequest<"fetch">,
): Promise<LinkResponse<"fetch">> {
  const { call } = deps;
  const { view } = call.deps.group;
  const survey = present(request.survey, "the survey of a fetch");
  if (request.identities === true) {
    await relayIdentities(call, { lost: textOr(survey.lost), to: from.region });
    return {};
  }
  const asHeld = heldBy(call, from.region, survey);
  const requested = (request.secrets ?? []).slice(0, maxFetched);
  for (const { known, deleted } of requested) {
    const own = deleted && view.secret(textOr(known?.name), "once");
    if (own && isDeletedBy(own, deleted)) await applyDeletion(call, own, deleted);
  }
  const found = requested.flatMap(({ known, historyAfter }) => {
    const own = view.secret(textOr(known?.name), "once");
    const secret = own && asHeld(own);
    if (secret === undefined) return [];
    const versionIds = lackedBy(from.region, secret, known ?? {});
    return [{ offered: offeredAlone(view, secret), wanted: { versionIds, historyAfter } }];
  });
  using batch = await packBatch(call, from.region, {
    secrets: found.map(({ offered }) => offered),
    wanted: found.map(({ wanted }) => wanted),
    after: 0,
  });
  const position = {
    sequence: counterOf(request.sequence, "the place of a parcel"),
    previous: bytesOr(request.previous),
  };
  const { sealed } = await sealBatch(deps, from, { position, items: batch.items });
  const left = found.slice(batch.through).map(({ offered }) => offered.secret.name);
  return { parcel: { ...position, ...sealed }, left };
}

function offeredAlone(view: QueryView, secret: SecretRecord): OfferedSecret {
  return {
    secret,
    place: { term: "", order: secret.order },
    group: { secrets: [secret], batches: [], isIncomplete: false },
    policy: view.resourcePolicy(secret.name),
    history: historyReader(view, secret),
    offered: offerOf(secret),
  };
}

/** A replica whose key changes needs all values again. */
function lackedBy(region: string, secret: SecretRecord, known: Fields<"OfferedSecret">): string[] {
  const copy = secret.placement?.copies.find((each) => each.region === region);
  const keyId = (copy && replicaKeyId(secret, copy)) ?? "";
  const isSame = known.suffix === arnSuffix(secret.arn) && textOr(known.kmsKeyId) === keyId;
  const theirs = offeredVersions(isSame ? known : {});
  return [...secret.versions].flatMap(([id, own]) =>
    isSameVersion(theirs.get(id), own) ? [] : id,
  );
}

/** Takes over the identities of a lost region, only to hand them to `to`, whose copy is older. */
function relayIdentities(
  call: ProposingCall,
  { lost, to }: Readonly<Record<"lost" | "to", string>>,
): Promise<void> {
  return changeIdentityHome(call, (home, region) => {
    if (decidingRegion(home) !== lost || !isSharedWith(call.deps.group.view, to)) return undefined;
    return { ...takenOver(home, { region, from: lost }), before: home.before ?? lost, givenTo: to };
  });
}
