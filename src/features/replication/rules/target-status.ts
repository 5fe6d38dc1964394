// Whether a region has what it needs to take over from another: the client and server of the link's
// `readiness` call, and the conditions under which a region accepts a rule's replica.
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { KnownRegion, ReadinessReport } from "../../../generated/record-types.ts";
import { mayDo } from "../../../core/keys/key-states.ts";
import { featureLevel } from "../../../core/machine/feature-level.ts";
import type { QueryView, StateView } from "../../../core/machine/state-view.ts";
import { isReplica, ruleOrigin, type Placement } from "../../../core/secrets/placement.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { findKey, keySearch } from "../../../core/services/keys/find-key.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { functionAddress } from "../../../core/services/outbound-hosts.ts";
import { findRotationFunction, rotationFunctionArn } from "../../rotation/api.ts";
import { counterOf, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import { identityHome } from "../identity-source.ts";
import {
  knownRegions,
  maxKnownRegions,
  type HealthSource,
  type TargetHealth,
} from "../known-regions.ts";
import { borrowerOf } from "../takeover.ts";
import type { LinkResponse, LinkRequest, RegionWire } from "../region-wire.ts";
import { boundedFindings } from "./findings.ts";
import { isSharedWith } from "../peer-gaps.ts";
import { replicationTables } from "../tables.ts";

/** The maximum number of functions, and of keys, that one call checks. */
const maxNames = 10_000;

const ofSetup = [
  "webhooks",
  "hostNames",
  "certifiedNames",
  "outboundHosts",
  "ssoProviders",
  "consoleUrls",
] as const;
const healthLists = ["failing", "atRisk", ...ofSetup] as const;

export interface TargetStatus {
  readonly sharesIdentities: boolean;
  readonly standsIn: boolean;
  readonly missingFunctions: readonly string[];
  readonly unusableKeys: readonly string[];
  readonly borrowers: readonly string[];
  /** By its own clock. */
  readonly now: number;
  /** The regions that it is linked with. Empty unless it shares identities. */
  readonly linked: readonly string[];
  /** Undefined unless it was requested, and the region shares identities. */
  readonly health: TargetHealth | undefined;
}

/** Throws `RegionUnreachable` and `RefusedError`. */
export async function fetchTargetStatus(
  wire: RegionWire,
  to: KnownRegion,
  request: LinkRequest<"readiness">,
): Promise<TargetStatus> {
  const response = await wire.ask(to, "readiness", request);
  return {
    sharesIdentities: response.sharesIdentities === true,
    now: counterOf(response.nowMs, "a time"),
    borrowers: (response.borrowers ?? []).slice(0, maxKnownRegions),
    linked: response.linked ?? [],
    standsIn: response.standsIn === true,
    missingFunctions: response.missingFunctions ?? [],
    unusableKeys: response.unusableKeys ?? [],
    health: response.health ? healthFrom(response.health) : undefined,
  };
}

function healthFrom(health: Fields<"RegionHealth">): TargetHealth {
  const limits = (health.limits ?? []).map(({ key, value }) => [key ?? "", value ?? 0] as const);
  const lists = Object.fromEntries(healthLists.map((name) => [name, health[name] ?? []]));
  const rest = {
    limits: Object.fromEntries(limits),
    hasBackups: health.hasBackups === true,
  };
  return { ...(lists as Record<(typeof healthLists)[number], string[]>), ...rest };
}

/** Throws `MalformedBytesError` for a report that cannot be read. */
export async function serveReadiness(
  call: Pick<OperationCall, "deps" | "caller">,
  health: HealthSource,
  from: string,
  {
    functions,
    keys,
    names: secrets,
    report,
    wantsHealth,
    wantsBorrowers,
  }: LinkRequest<"readiness">,
): Promise<LinkResponse<"readiness">> {
  const { deps } = call;
  const { view } = deps.group;
  if (report) await keepReport(call, from, replicationTables.readinessReport.decode(report));
  const sharesIdentities = isSharedWith(view, from);
  // Do not reveal which functions and keys exist to a region that does not share identities.
  const requested = (names: readonly string[] | null | undefined): readonly string[] =>
    sharesIdentities ? (names ?? []).slice(0, maxNames) : [];
  const own = sharesIdentities && wantsHealth === true ? await health.asTarget(call) : null;
  return {
    featureLevel: featureLevel(view),
    nowMs: deps.clock.now(),
    borrowers: sharesIdentities && wantsBorrowers === true ? await borrowersOf(view) : [],
    linked: sharesIdentities ? (await knownRegions(view)).map(({ region }) => region) : [],
    sharesIdentities,
    standsIn: deps.access.known.standsInFor().includes(from),
    missingFunctions: requested(functions).filter((name) => !isCallable(deps, name)),
    unusableKeys: requested(keys).filter((keyId) => !isUsableKey(deps, keyId)),
    usedNames: requested(secrets).filter((name) => view.secret(name, "once") !== undefined),
    health: own && {
      ...Object.fromEntries(healthLists.map((name) => [name, [...own[name]]])),
      hasBackups: own.hasBackups,
      limits: Object.entries(own.limits).map(([key, value]) => ({ key, value })),
    },
  };
}

async function borrowersOf(view: QueryView): Promise<string[]> {
  const home = identityHome(view);
  const borrowers = new Set<string | undefined>();
  for await (const each of sharedSecrets(view, isReplica)) {
    borrowers.add(borrowerOf(each, home?.expectsReturn));
  }
  return [...borrowers].filter((region) => region !== undefined);
}

/** Whether the key exists in this region but is in a state that does not allow its use. */
export function isDisabledKey(deps: ServiceDeps, keyId: string): boolean {
  return findKey(keySearch(deps), keyId) !== undefined && !isUsableKey(deps, keyId);
}

function isUsableKey(deps: ServiceDeps, keyId: string): boolean {
  const key = findKey(keySearch(deps), keyId);
  return key !== undefined && mayDo(key, "use");
}

function isCallable({ group, identity, functionRules }: ServiceDeps, name: string): boolean {
  const known = { view: group.view, identity, functionRules };
  const place = findRotationFunction(known, rotationFunctionArn(identity, name));
  if (place === undefined) return false;
  return place.builtin !== undefined || typeof functionAddress(place, functionRules) !== "string";
}

/** Stores the report, unless its findings equal the stored ones. */
async function keepReport(
  call: Pick<OperationCall, "deps" | "caller">,
  from: string,
  report: ReadinessReport,
): Promise<void> {
  const { readinessReport: table } = replicationTables;
  const findings = boundedFindings(report.findings);
  await changeRecords(call, (records) => {
    const known = records.get(table, from)?.findings;
    if (
      known !== undefined &&
      JSON.stringify(boundedFindings(known)) === JSON.stringify(findings)
    ) {
      return;
    }
    records.put(table, from, { findings, reportedAt: call.deps.clock.now() });
  });
}

/**
 * Returns a received placement. Throws `identities_not_shared` for a rule's replica whose access
 * this region could not enforce.
 */
export function admittedPlacement(
  { view, region, from }: { readonly view: StateView; region: string; from: string },
  placement: Placement,
): Placement {
  if (ruleOrigin(placement, region) === undefined || isSharedWith(view, from)) return placement;
  throw refuseCall("identities_not_shared", { region: from });
}
