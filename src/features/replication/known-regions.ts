// Peer regions, and the "card": the identity and connection details that a region sends to peers.
import type { NodeSettings } from "../../contract/health/finding.ts";
import type { RegionIdentity as HomeIdentity } from "../../base/arn.ts";
import type { EndSignal } from "../../base/call-end.ts";
import { nodeId, type EpochMs, type ClusterId } from "../../base/ids.ts";
import type { WaitOptions } from "../../core/consensus/raft-group.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { LinkPublicKeys, LinkKeys } from "../../core/crypto/curve-keys.ts";
import type { KnownRegion, ReportedFinding } from "../../generated/record-types.ts";
import type { QueryView, StateView } from "../../core/machine/state-view.ts";
import { members } from "../../core/raft/configuration.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { Fields } from "../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../core/storage/codecs/message-fields.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import type { Dispatcher } from "../../core/services/dispatch/dispatcher.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { BackupStatus } from "../../generated/public-contract.ts";

/** The most regions that one region links to. */
export const maxKnownRegions = 32;

/** Sorted by name. */
export async function knownRegions(view: QueryView): Promise<readonly KnownRegion[]> {
  const { region: table } = recordTables;
  const range = { table: table.name, prefix: "", after: undefined, limit: maxKnownRegions };
  return (await view.records(range)).map(({ content }) => table.decode(content));
}

/** `host:port` of the members that listen for other regions. */
export async function ownAddresses(view: QueryView): Promise<readonly string[]> {
  const { "region-listener": table } = recordTables;
  const range = { table: table.name, prefix: "", after: undefined, limit: 100 };
  const present = members(view.configuration());
  return (await view.records(range))
    .filter(({ id }) => present.has(nodeId(id)))
    .map(({ content }) => table.decode(content).address);
}

/** Throws `region_unknown`. */
export function requireKnown({ deps }: Pick<OperationCall, "deps">, region: string): KnownRegion {
  const known = readRecord(deps.group.view, recordTables.region, region);
  if (known !== undefined) return known;
  throw refuseCall("region_unknown", {
    region,
    ...(region === deps.identity.region && { isOwn: true }),
  });
}

/**
 * Throws `region_unknown` unless the region is linked or has delivered a batch. A forgotten region
 * may still be the primary of replicas here, and its last announcement stays stored.
 */
export function requireEverLinked({ deps }: Pick<OperationCall, "deps">, region: string): void {
  const { region: regions, "region-cursor": cursors } = recordTables;
  const isKnown = [regions, cursors].some(
    ({ name }) => deps.group.view.record({ table: name, id: region }) !== undefined,
  );
  if (!isKnown) requireKnown({ deps }, region);
}

/** Whether an operator has given the region up. A stolen one keeps a record, without a cluster. */
export function wasForgotten(view: Pick<StateView, "record">, region: string): boolean {
  const { region: regions, "region-cursor": cursors, regionPast: pasts } = recordTables;
  const known = readRecord(view, regions, region);
  if (known !== undefined) return known.clusterId === "";
  return [cursors, pasts].some(
    ({ name }) => view.record({ table: name, id: region }) !== undefined,
  );
}

export function publicKeysOf({ agreementKey, signingKey }: KnownRegion): LinkPublicKeys {
  return { agreement: agreementKey, signing: signingKey };
}

// A card holds a region's name, cluster ID, public keys, CA and addresses.

export async function ownCard(
  { services, clusterId, authority }: Omit<RegionServiceDeps, "onContact">,
  { publicKeys }: LinkKeys,
): Promise<Fields<"RegionCard">> {
  return {
    ...services.identity,
    clusterId,
    authority: authority(),
    addresses: [...(await ownAddresses(services.group.view))],
    agreementKey: publicKeys.agreement,
    signingKey: publicKeys.signing,
  };
}

/** Throws `region_join_impossible` for a region that cannot share secrets with this one. */
export function cardFrom(card: Fields<"RegionCard">, own: HomeIdentity, now: EpochMs): KnownRegion {
  const known = {
    region: textOr(card.region),
    clusterId: textOr(card.clusterId),
    addresses: card.addresses ?? [],
    authority: textOr(card.authority),
    agreementKey: bytesOr(card.agreementKey),
    signingKey: bytesOr(card.signingKey),
    knownSince: now,
    formerKeys: [],
  };
  if (known.region === own.region) {
    throw refuseCall("region_join_impossible", { reason: "same_region" });
  }
  if (card.account !== own.account) {
    throw refuseCall("region_join_impossible", { reason: "other_account" });
  }
  const isWhole =
    /^[a-z0-9][a-z0-9-]{0,63}$/.test(known.region) &&
    known.clusterId !== "" &&
    known.agreementKey.length === 32 &&
    known.signingKey.length === 32;
  if (!isWhole) throw refuseCall("region_join_impossible", { reason: "malformed" });
  return known;
}

/** A region's local setup, which is not replicated. */
export interface RegionSetup extends NodeSettings {
  /** The names of its webhooks. */
  readonly webhooks: readonly string[];
  /** Each `consoleUrl` that a member reports. */
  readonly consoleUrls: readonly string[];
}

/** A region's own findings, each a message with its remedy, and its setup. */
export interface TargetHealth extends RegionSetup {
  readonly failing: readonly string[];
  readonly atRisk: readonly string[];
}

/** What readiness needs from the health checks, at either end of a link. */
export interface HealthSource {
  /** The parts of this region's setup that another region needs in order to take over. */
  neededSetup(call: Omit<OperationCall, "keyring">): Promise<RegionSetup>;
  asTarget(call: Omit<OperationCall, "keyring">): Promise<TargetHealth>;
  backup(): BackupStatus | undefined;
}

export interface RegionServiceDeps {
  readonly health: HealthSource;
  readonly services: ServiceDeps;
  readonly clusterId: ClusterId;
  /** The CA now. That of a new region replaces a temporary one while the node runs. */
  readonly authority: () => string;
  readonly caller: (options: WaitOptions) => Caller;
  /** Called on each contact from another region. */
  readonly onContact: (region: string) => void;
  /** A later primary has removed a secret that this region may have replicated meanwhile. */
  readonly onSuperseded?: () => void;
  /** Another region has made this one the primary of these secrets. */
  readonly onHandover?: (names: readonly string[]) => void;
  /** Another region has assessed whether this one could take over from it. */
  readonly onAssessed?: (from: string, findings: readonly ReportedFinding[]) => void;
  /** Serves relayed calls. */
  readonly dispatcher?: Pick<Dispatcher, "call">;
  /** Aborts when the calling region disconnects; read-only work may then stop. */
  readonly signal?: EndSignal | undefined;
}
