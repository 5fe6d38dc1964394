// FailOver makes this region the primary without the old one's consent, and says what is missing.
import { refuseCall } from "../../../contract/errors/errors.ts";
import { epochMs } from "../../../base/ids.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { homeRegionOf, isReplica } from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import type { Handler, OperationCall } from "../../../core/services/operation-call.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import { takeOverIdentities } from "./identity-handlers.ts";
import { knownRegions, requireEverLinked } from "../known-regions.ts";
import { reportedFindings } from "./rule-handlers.ts";
import type { RegionLinks } from "../sending/region-links.ts";
import { movesAll, optionsOf, requireSelection } from "./move-request.ts";
import { beginTakeover } from "../takeover.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { isRebuilt } from "../peer-gaps.ts";
import { nameVisibleTo } from "../../../core/services/listing/visible-secrets.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type { ConsultedRegion } from "../../../generated/public-contract.ts";
import { putFollowUp, requestLoginChecks } from "../../../core/services/follow-ups.ts";
import { decidingRegion } from "../../../core/services/regions/identity-home.ts";
import { Consultation, type ConsultDeps } from "./consult-regions.ts";
import { identityHome } from "../identity-source.ts";
import {
  isInScope,
  takeOverPrimaries,
  rotationPauseMs,
  type MoveOptions,
} from "../move-primaries.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { replicationTables } from "../tables.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

/** A failover that is not continued for this long asks the other regions again. */
const idleMs = 30_000;
const maxNamed = 20;

interface UnderWay {
  readonly key: string;
  readonly consultation: Consultation;
  readonly untilMs: number;
}

export function failOver(deps: ConsultDeps & { readonly links: RegionLinks }): Handler<"FailOver"> {
  let underWay: UnderWay | undefined;
  return async (call, { from: named, ...scope }) => {
    const { clock, identity } = call.deps;
    const from = named ?? (await onlyOther(call));
    await requirePrimaryOrKnown(call, from);
    const options = optionsOf(call, scope);
    const key = JSON.stringify([from, options]);
    const begun =
      underWay?.key === key && clock.monotonicMs() < underWay.untilMs ? underWay : undefined;
    // A concurrent call must not share it.
    if (begun !== undefined) underWay = undefined;
    const consultation = begun?.consultation ?? new Consultation(deps, from, options);
    const origin = originOf(call, from);
    if (movesAll(options) && origin !== identity.region) {
      await changeRecords(call, (records) => {
        beginTakeover(records, call.deps.group.view, origin);
      });
    }
    const moved = (await consultation.advance(call))
      ? await takeOver(call, { from, consultation }, options)
      : { secrets: 0, complete: false, consulted: consultation.reports };
    if (!moved.complete && options.mode === "carry_out") {
      underWay = { key, consultation, untilMs: clock.monotonicMs() + idleMs };
    }
    const isIdle =
      moved.complete && consultation.reports.every(({ others, newer }) => !others && !newer);
    if (isIdle && moved.secrets === 0) await requireSelection(call, options, identity.region);
    const losses = lossesOf(call, from, options, deps.links.stateOf(from).heardAt);
    if (moved.secrets > 0 && options.mode === "carry_out") await leaveFollowUps(call, from);
    const { region } = identity;
    const { standsIn } = reportedFindings(call, origin === region ? from : origin);
    return { region, from, ...moved, ...losses, ...reportedFindings(call, from), standsIn };
  };
}

/** The region whose workload `from` serves: its own, or one that it has taken over. */
function originOf({ deps }: OperationCall, from: string): string {
  const home = identityHome(deps.group.view);
  if (home?.before === undefined) return from;
  if (decidingRegion(home) === deps.identity.region) return home.before;
  if (decidingRegion(home) !== from) return from;
  return home.before === deps.identity.region && home.expectsReturn === true ? from : home.before;
}

async function takeOver(
  call: OperationCall,
  { from, consultation }: { readonly from: string; readonly consultation: Consultation },
  options: MoveOptions,
) {
  const { group, identity } = call.deps;
  if (movesAll(options)) await takeOverIdentities(call, from);
  const { failures, reports } = consultation;
  const asked = new Set([from, identity.region, ...reports.map(({ region }) => region)]);
  const silent = reports.flatMap(({ region = "", problem }) => (problem ? [region] : []));
  const [unlinked, without] = [new Set<string>(), new Set<string>()];
  const visit = (replica: SecretRecord): boolean => {
    const home = homeRegionOf(replica);
    if (silent.includes(home)) without.add(home);
    for (const { region } of home === from ? (replica.placement?.copies ?? []) : []) {
      if (!asked.has(region) && !isRebuilt(group.view, region)) unlinked.add(region);
    }
    return !failures.has(replica.name);
  };
  const { secrets, isComplete } = await takeOverPrimaries(call, { from, visit }, options);
  const consulted = [
    ...reports.map((each): ConsultedRegion => {
      if (!without.has(each.region ?? "")) return each;
      const advice = `It is the primary region of other secrets: if it is lost too, run ${quotedCommand("region failover", { to: identity.region, from: each.region })}.`;
      return { ...each, problem: `${each.problem?.replace(/\.?$/, ".")} ${advice}` };
    }),
    ...[...unlinked].map((region) => ({ region, problem: "It is not linked with this region." })),
  ];
  return { secrets, complete: isComplete, consulted, problems: problemsOf(call, consultation) };
}

function problemsOf(call: OperationCall, { failures }: Consultation): readonly string[] {
  const isVisible = nameVisibleTo(call);
  const named = [...failures]
    .slice(0, maxNamed)
    .map(([name, { region, cause }]) =>
      isVisible(name)
        ? `${name} is newer in ${region}, and was not taken over: ${cause} Fix that and fail over again, or run ${quotedCommand("region failover", { to: region, secret: name })}.`
        : `A secret that you may not list is newer in ${region}, and was not taken over.`,
    );
  const more = failures.size - named.length;
  return more === 0 ? named : [...named, `${more} more secrets were not taken over.`];
}

function lossesOf(
  call: OperationCall,
  from: string,
  options: MoveOptions,
  heard: number | undefined,
): Pick<ResponseOf<"FailOver">, "heardAt" | "announced" | "tornBatches"> {
  const { view } = call.deps.group;
  // Contact with a rebuilt region does not show how recent its predecessor's writes here are.
  const own = isRebuilt(view, from) ? undefined : heard;
  const { names, torn, heardAt } = lastContact(view, from, own);
  const isVisible = nameVisibleTo(call);
  return {
    heardAt,
    announced: names.filter((name) => isInScope(options, name) && isVisible(name)),
    tornBatches: torn.map(({ token, at, missing, names: lacking }) =>
      token === ""
        ? { missingSecrets: [] }
        : { token, appliedAt: epochMs(at), missing, missingSecrets: lacking.filter(isVisible) },
    ),
  };
}

/** The lost region may have changed a password last, and may never return with what it lacks. */
async function leaveFollowUps(call: OperationCall, from: string): Promise<void> {
  const { group, clock, identity } = call.deps;
  const { names, torn } = lastContact(group.view, from, undefined);
  await changeRecords(call, (records) => {
    requestLoginChecks(records, clock.now() + rotationPauseMs);
    if (names.length + torn.length === 0) return;
    putFollowUp(records, `unreceived:${from}`, {
      message: `${from} had announced changes that did not arrive before the failover. Secrets: ${names.length}. Atomic batches that arrived in part: ${torn.length}.`,
      remedy: `${quotedCommand("region failover", { to: identity.region, from, dryRun: true })} names them. If ${from} returns with its data, it retains them as orphans. Otherwise repeat them.`,
    });
  });
}

/** Combines this node's last contact, `heardAt`, with the times that earlier leaders stored. */
function lastContact(view: QueryView, region: string, heardAt: number | undefined) {
  const { "region-cursor": cursors } = recordTables;
  const { "region-announcement": announcements } = replicationTables;
  const announcement = readRecord(view, announcements, region);
  const times = [heardAt, announcement?.heardAt, readRecord(view, cursors, region)?.heardAt];
  const last = Math.max(...times.map((at) => at ?? 0));
  return {
    names: announcement?.names ?? [],
    torn: announcement?.torn ?? [],
    heardAt: last === 0 ? undefined : epochMs(last),
  };
}

/** Throws `region_ambiguous`. */
async function onlyOther({ deps }: OperationCall): Promise<string> {
  const regions = (await knownRegions(deps.group.view)).map(({ region }) => region);
  const [only, ...others] = regions;
  if (only === undefined || others.length > 0) throw refuseCall("region_ambiguous", { regions });
  return only;
}

/** Throws `region_unknown` unless the region was ever linked or is a local replica's primary. */
async function requirePrimaryOrKnown(call: OperationCall, region: string): Promise<void> {
  const isItsReplica = (secret: SecretRecord): boolean =>
    isReplica(secret) && homeRegionOf(secret) === region;
  for await (const _replica of sharedSecrets(call.deps.group.view, isItsReplica)) return;
  requireEverLinked(call, region);
}
