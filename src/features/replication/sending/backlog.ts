// The new secrets in a backlog, for which a move of the active region waits.
import { owedTerm } from "../../../core/secrets/queries/index-entries.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { nameVisibleTo } from "../../../core/services/listing/visible-secrets.ts";
import { requireKnown } from "../known-regions.ts";
import { activeRegion } from "../../../core/services/regions/new-secrets.ts";
import { type RegionWire, reached } from "../region-wire.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type { RegionCopy } from "../../../core/secrets/placement.ts";
import { failedReplicas, maxNamedFailures } from "./failed-replicas.ts";
import { definedFolder } from "../../../contract/environment-definition.ts";
import { findReachedDefinitions } from "../../environments/api.ts";

/** The most pending secrets that `backlogFor` returns. */
const maxListed = 1_000;

/** The newest secrets that are pending replication to the region, and those that have failed. */
export async function backlogFor(view: QueryView, region: string): Promise<string[]> {
  const range = { index: "owed", prefix: owedTerm(region), direction: "descending" } as const;
  const owed = await view.indexed({ ...range, after: undefined, limit: maxListed });
  return [
    ...owed.map(({ name }) => name),
    ...(await failedReplicas(view, region, maxNamedFailures)),
  ];
}

export async function hasUnsentSecret(view: QueryView, to: string): Promise<boolean> {
  const isUnsent = ({ region, task, answered, failure }: RegionCopy): boolean =>
    region === to && task === "copy" && (answered ?? failure) === undefined;
  const names = await backlogFor(view, to);
  return names.some((name) => view.secret(name, "once")?.placement?.copies.some(isUnsent));
}

async function mayBelongToEnvironment(view: QueryView, name: string): Promise<boolean> {
  return (
    definedFolder(name) !== undefined || (await findReachedDefinitions(view, [name])).length > 0
  );
}

/**
 * A region must offer its lost creations before it becomes active again, or they would stay in
 * their environments. Returns the response of a move that must wait. Throws `region_unreachable`.
 */
export async function awaitedBacklog(
  call: OperationCall,
  wire: RegionWire,
  regions: readonly string[],
): Promise<ResponseOf<"SwitchOver"> | undefined> {
  const [{ view }, { region: here }] = [call.deps.group, call.deps.identity];
  for (const region of activeRegion(view) === here ? regions : []) {
    const request = { owed: 1, wantsBacklog: true };
    const response = await reached(() => wire.ask(requireKnown(call, region), "offer", request));
    const names = response.backlog ?? [];
    for (const name of names) {
      const isNew = view.secret(name, "once") === undefined;
      const mayBeLost = isNew && (await mayBelongToEnvironment(view, name));
      if (mayBeLost || names.length >= maxListed) {
        return { secrets: 0, complete: false, waiting: [name].filter(nameVisibleTo(call)) };
      }
    }
  }
  return undefined;
}
