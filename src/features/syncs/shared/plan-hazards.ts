// Finds the hazards of a sync's plan, for the command line and the console.
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import type { SyncPlan } from "../../../generated/public-contract.ts";
import { listNames } from "./words.ts";

type Facts = Partial<Pick<SyncPlan, "isAhead" | "unknown" | "exposed" | "published">>;

export function findPlanHazards(facts: Facts = {}): Hazard[] {
  const lists = [
    ["sync_unknown_variable", facts.unknown],
    ["sync_left_out_arrives", facts.exposed],
    ["sync_secret_public", facts.published],
  ] as const;
  return [
    ...(facts.isAhead ? [hazard("sync_ahead", {})] : []),
    ...lists.flatMap(([code, names = []]) =>
      names.length > 0 ? hazard(code, { names: listNames(names) }) : [],
    ),
  ];
}
