// The permissions for operations on other regions.
import type { OperationOf } from "../../../contract/operations.ts";
import { orphanRequirements } from "./orphan-requirements.ts";
import {
  type RequirementTable,
  onRegion,
  own,
  listing,
  unlessDenied,
} from "../../../core/services/requirements.ts";
import { unlimited } from "../../../core/services/access/requirements.ts";
import { recordTables, identityHomeId } from "../../../core/storage/codecs/record-tables.ts";
import { ownedByNode } from "../../../core/services/node-caller.ts";
import { invitations } from "../../../core/services/cluster/requirements.ts";

type Name =
  | Exclude<OperationOf<"Regions">, keyof typeof orphanRequirements>
  | "CallRegion"
  | "AnnounceListener";

export const regionRequirements: RequirementTable<Name> = {
  ListRegions: onRegion,
  // A peer receives the values that are replicated to it, without GetSecretValue.
  InviteRegion: invitations.InviteRegion,
  *JoinRegion(scope, { standby }) {
    yield* unlimited(scope);
    if (standby !== true) return;
    yield own({ operation: "FollowIdentities", context: {} });
    yield own({ operation: "SetStandIn", context: {} });
  },
  ForgetRegion: (scope, { stolen }) => (stolen === true ? unlimited(scope) : onRegion(scope)),
  *CompareRegion(scope, { decide, force }) {
    yield own(scope);
    if (decide === true || force === true) yield own({ operation: "FailOver", context: {} });
  },
  ShareIdentities: unlimited,
  FollowIdentities: unlimited,
  // Sends values and credentials to another region, and starts sharing identities if necessary.
  *ProtectRegion(scope, { to = "" }) {
    yield* unlimited(scope);
    const home = scope.records.get(recordTables.identityHome, identityHomeId);
    if (home?.regions.includes(to) !== true) {
      yield own({ operation: "ShareIdentities", context: {} });
    }
  },
  UnprotectRegion: onRegion,
  // The handler names only the environments that the caller may see.
  PlanUnprotectRegion: onRegion,
  ListProtection: onRegion,
  // The findings name secrets.
  CheckReadiness: (scope) => [own(scope), listing],
  // Standing in for a region changes the effect here of every policy that names that region.
  SetStandIn: (scope, { enabled }) => (enabled === false ? onRegion(scope) : unlimited(scope)),
  SwitchOver: onRegion,
  FailOver: onRegion,
  FailBack: onRegion,
  ListOrphans: onRegion,
  AnnounceListener: (scope, { nodeId }) => ownedByNode(scope, nodeId, nodeId),
  // The other region authorizes the call itself.
  CallRegion: (scope) => [unlessDenied(own(scope))],
};
