// Who a region is, as it tells others: name, cluster, keys, authority and where it is reached.
import type { RegionIdentity as HomeIdentity } from "../base/arn.ts";
import type { EndSignal } from "../base/call-end.ts";
import type { EpochMs, ClusterId } from "../base/ids.ts";
import type { WaitOptions } from "../consensus/raft-group.ts";
import { refuseCall } from "../contract/errors/errors.ts";
import type { LinkKeys } from "../crypto/link-keys.ts";
import type { KnownRegion } from "../generated/record-types.ts";
import { ownAddresses } from "./known-regions.ts";
import type { Caller } from "../services/authorization/caller.ts";
import type { ServiceParts } from "../services/parts.ts";
import type { Fields } from "../storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../storage/codecs/message-fields.ts";

export async function ownCard(
  { services, clusterId, authority }: Omit<RegionServiceParts, "onHeard">,
  { publicKeys }: LinkKeys,
): Promise<Fields<"RegionCard">> {
  return {
    ...services.identity,
    clusterId,
    authority,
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

export interface RegionServiceParts {
  readonly services: ServiceParts;
  readonly clusterId: ClusterId;
  /** The authority of this region's nodes, as PEM. */
  readonly authority: string;
  readonly caller: (options: WaitOptions) => Caller;
  /** Another region was heard. */
  readonly onHeard: (region: string) => void;
  /** Aborts when the region that asks has hung up: what only reads may stop. */
  readonly signal?: EndSignal | undefined;
}
