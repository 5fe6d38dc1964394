// What a switchover, a failover and a failback have in common.
import { exactNameIn } from "../../../base/arn.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { RequestOf } from "../../../contract/operations.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import { requireKnown } from "../known-regions.ts";
import { isInScope, type Handover, type MoveOptions } from "../move-primaries.ts";
import { requireNotRebuilt } from "../peer-gaps.ts";
import { probe, reached, type RegionWire } from "../region-wire.ts";
import { cancelledBy } from "../../proposals/api.ts";
import { identityHome } from "../identity-source.ts";

export function optionsOf({ deps }: OperationCall, request: RequestOf<"FailBack">): MoveOptions {
  const { prefix = "", dryRun } = request;
  const name =
    request.name && exactNameIn(request.name, (each) => deps.group.view.secret(each)?.arn);
  return { prefix, name, mode: dryRun === true ? "dry_run" : "carry_out" };
}

/** Whether the move covers all secrets and is no dry run. Only then do identities move too. */
export function movesAll({ prefix, name, mode }: MoveOptions): boolean {
  return mode === "carry_out" && prefix === "" && name === undefined;
}

/**
 * Throws `selection_empty` if a name or prefix matches no secret that `region` has. The move finds
 * nothing to do then, as it does when it is repeated.
 */
export async function requireSelection(
  { deps }: OperationCall,
  options: MoveOptions,
  region?: string,
): Promise<void> {
  if (options.prefix === "" && options.name === undefined) return;
  const isThere = ({ placement }: SecretRecord): boolean =>
    region === undefined ||
    placement?.home === region ||
    placement?.copies.some((copy) => copy.region === region) === true;
  const isNamed = (name: string): boolean => isInScope(options, name);
  for await (const _secret of sharedSecrets(deps.group.view, isThere, { isNamed })) return;
  throw refuseCall("selection_empty", { selection: options.name ?? `${options.prefix}*`, region });
}

/** `to` is undefined for a failback. */
export async function proposalsInPlan(
  call: OperationCall,
  options: MoveOptions,
  { to, destination }: Pick<Handover, "destination"> & { readonly to?: string },
): Promise<{ readonly cancelledProposals?: readonly string[] }> {
  if (options.mode !== "dry_run") return {};
  const home = identityHome(call.deps.group.view);
  const isShared = home?.regions.includes(to ?? home.before ?? "") === true;
  const cancelledProposals = await cancelledBy(call, {
    movesIdentities: isShared && movesAll({ ...options, mode: "carry_out" }),
    moves: (secret) => isInScope(options, secret.name) && destination(secret) !== undefined,
  });
  return cancelledProposals.length === 0 ? {} : { cancelledProposals };
}

/** Whether the region has a replica, or has yet to remove one. */
export function isSentTo({ placement }: SecretRecord, region: string): boolean {
  const task = placement?.copies.find((copy) => copy.region === region)?.task;
  return task === "copy" || task === "remove";
}

/**
 * Returns a function that probes each destination once and resolves with whether it shares
 * identities. Call it before a handover: a secret handed to a dead region has no primary. It throws
 * `region_unreachable`, `region_unknown`, `region_too_old` and `region_rebuilt`.
 */
export function probing(
  call: OperationCall,
  wire: RegionWire,
): (region: string) => Promise<boolean> {
  const probes = new Map<string, Promise<boolean>>();
  const probeOnce = async (region: string): Promise<boolean> => {
    const known = requireKnown(call, region);
    requireNotRebuilt(call, region);
    const { identities } = await reached(() => probe(wire, known));
    return Boolean(identities);
  };
  return (region) => {
    const result = probes.get(region) ?? probeOnce(region);
    probes.set(region, result);
    return result;
  };
}
