// Before a comparison takes secrets over, it fetches their later versions from third regions, and
// lists the regions that it could not ask.
import type { StateView } from "../../../core/machine/state-view.ts";
import { homeRegionOf } from "../../../core/secrets/placement.ts";
import { requireWaiting, type ProposingCall } from "../../../core/services/operation-call.ts";
import { wasForgotten } from "../known-regions.ts";
import { isRebuilt } from "../peer-gaps.ts";
import type { FetchLatest, UncheckedRegion } from "../sending/repair-replicas.ts";
import { Consultation, type ConsultDeps } from "./consult-regions.ts";

export function createFetchLatest(deps: ConsultDeps): FetchLatest {
  return async (call, lost, names) => {
    if (names.length === 0) return { writable: new Set(), moved: new Set(), unchecked: [] };
    const primaryOf = (name: string): string | undefined => {
      const secret = call.deps.group.view.secret(name, "once");
      return secret && homeRegionOf(secret);
    };
    const before = names.map(primaryOf);
    const scope = { only: new Set(names), prefix: "", name: undefined, mode: "carry_out" } as const;
    const consultation = new Consultation(deps, lost, scope);
    while (!(await consultation.advance(call))) requireWaiting(call);
    const { writable } = consultation;
    const moved = names.filter((name, at) => (primaryOf(name) ?? before[at]) !== before[at]);
    const open = names.filter((name) => !writable.has(name));
    const unchecked = [
      ...listSilent(consultation, open),
      ...listFailedFetches(consultation, open),
      ...listUnlinked(call, { lost, consultation }, open),
    ].filter(({ region }) => !wasForgotten(call.deps.group.view, region));
    return { writable, moved: new Set(moved), unchecked };
  };
}

/** A silent region concerns every secret, because it may have a replica that is unknown here. */
function listSilent({ reports }: Consultation, secrets: readonly string[]): UncheckedRegion[] {
  if (secrets.length === 0) return [];
  return reports.flatMap(({ region, problem }) =>
    region === undefined || problem === undefined ? [] : [{ region, problem, secrets }],
  );
}

/** The cause can name a secret's key, so it is left to those who may describe that secret. */
function listFailedFetches(
  { failures }: Consultation,
  names: readonly string[],
): UncheckedRegion[] {
  const problem =
    "It has a later state that could not be fetched. A key of that secret may be disabled, here or there.";
  return groupByRegion(names, problem, (name) => {
    const failure = failures.get(name);
    return failure === undefined ? [] : [failure.region];
  });
}

function listUnlinked(
  { deps: { group, identity } }: ProposingCall,
  { lost, consultation }: { readonly lost: string; readonly consultation: Consultation },
  names: readonly string[],
): UncheckedRegion[] {
  const asked = new Set([
    lost,
    identity.region,
    ...consultation.reports.map(({ region }) => region),
  ]);
  return groupByRegion(names, "It has a replica, and is not linked with this region.", (name) =>
    listHolders(group.view, name).filter(
      (region) => !asked.has(region) && !isRebuilt(group.view, region),
    ),
  );
}

function listHolders(view: StateView, name: string): readonly string[] {
  const copies = view.secret(name, "once")?.placement?.copies ?? [];
  return copies.filter(({ task }) => task === "copy").map(({ region }) => region);
}

function groupByRegion(
  names: readonly string[],
  problem: string,
  findRegions: (name: string) => readonly string[],
): UncheckedRegion[] {
  const byRegion = new Map<string, string[]>();
  for (const name of names) {
    for (const region of findRegions(name)) {
      const secrets = byRegion.get(region) ?? [];
      secrets.push(name);
      byRegion.set(region, secrets);
    }
  }
  return [...byRegion].map(([region, secrets]) => ({ region, problem, secrets }));
}
