// Adds to a seed's script what two regions and one kind of disaster do not show: more regions, a
// standby that lags, a second failover and a theft, with rotations and the steps of a team.
import type { StateKind } from "../../../../src/contract/stored-state.ts";
import type { Chance } from "../../../simulation/chance.ts";
import { proposeAndWithdraw } from "./regional-steps.ts";
import { from, to } from "../protected-fleet.ts";
import { createRotated, rehearse, rotate } from "./rotation-steps.ts";
import type { Disaster, Entry, Phase } from "./script.ts";
import { firstTeamSteps, takingAway, teamSteps } from "./team-steps.ts";
import { stepMakers, type Step } from "./workload.ts";
import { createSync, runSync } from "./sync-steps.ts";

/**
 * - `lag`: the region that takes over has been cut off for longer than the others.
 * - `chain`: it is lost too, and a third region takes over.
 * - `theft`: the primary region returns with new keys, and follows the survivor.
 * - `old theft`: as in the runbook of 0.3.0, the survivor follows the region with new keys.
 */
export type Twist = "none" | "lag" | "chain" | "theft" | "old theft";

export const allRegions = [from, to, "ap-south-1", "sa-east-1"] as const;

type Phased = Extract<Entry, { kind: "disaster" }>;

/** These leave the identities and keys as they are. */
const ofSecrets = new Set(["secrets", "batches", "deletions", "history", "leases"]);

export function withTwists(base: readonly Entry[], chance: Chance): readonly Entry[] {
  const regions = allRegions.slice(0, chance.pick([2, 3, 3, 4]));
  const first = base.findLastIndex((each) => each.kind === "step" && each.state === undefined);
  const entries: Entry[] = [{ at: 0, kind: "regions", regions }, ...base.slice(0, first + 1)];
  const add = (step: Step, state?: StateKind): void => {
    const at = (entries.at(-1)?.at ?? 0) + 1_000;
    entries.push({
      at,
      kind: "step",
      step,
      state,
      via: "cli",
      lags: state !== undefined && chance.happens(0.4),
    });
  };
  for (const make of [createRotated, ...firstTeamSteps]) add(make());
  let rest = base.slice(first + 1);
  while (rest.length > 0) {
    const end = rest.findIndex((each) => each.kind === "disaster" && each.phase === "failback");
    const part = end < 0 ? rest : rest.slice(0, end + 1);
    rest = rest.slice(part.length);
    const disaster = (part.at(-1) as Partial<Phased>).disaster;
    const twisted = disaster && twistOf(disaster, regions.length, chance);
    let phase: Phase | undefined;
    for (const entry of twisted ? arranged(part, twisted, chance) : part) {
      entries.push(entry);
      if (entry.kind === "disaster") ({ phase } = entry);
      // An offer names only secrets, so nothing else may be in flight with it.
      if ((phase === "cut" && twisted?.lastContact !== "none") || entry.kind === "observe") {
        continue;
      }
      if (chance.happens(0.03)) {
        add(chance.pick(stepMakers.followUps)({ chance, number: 0, earlier: 0 }), "followUps");
      }
      // By its place, so that no further draw changes the scripts of known seeds.
      const kind = ([undefined, undefined, "test", "cancelled"] as const)[entries.length % 4];
      if (chance.happens(0.12)) add(kind ? rehearse(kind) : rotate(), "secrets");
      const isRestricted = twisted?.twist === "old theft" && phase !== "failback";
      const make = chance.pick(isRestricted ? takingAway : teamSteps);
      if (chance.happens(0.3)) add(make({ chance, number: 0, earlier: 0 }), "grants");
    }
  }
  // Last, so that the scripts of known seeds stay as they are.
  add(proposeAndWithdraw(), "proposals");
  add(createSync(), "syncs");
  add(runSync(), "syncStates");
  add(stepMakers.webhookStates[0]({ chance, number: 0, earlier: 0 }), "webhookStates");
  return entries;
}

function twistOf(disaster: Disaster, regions: number, chance: Chance): Disaster {
  const thefts: Twist[] = regions > 2 ? ["theft"] : ["theft", "old theft"];
  const twist = chance.pick<Twist>([
    "none",
    ...(regions > 2 ? (["lag", "lag", "chain"] as const) : []),
    ...(disaster.recovery === "restore" ? [...thefts, ...thefts] : []),
  ]);
  const isTheft = twist.endsWith("theft");
  return {
    ...disaster,
    twist,
    ...(twist === "lag" && { lastContact: "none" }),
    ...(isTheft && { sharesAgain: false, isHasty: false }),
  };
}

/** The entries up to one failback, as its twist needs them. */
function arranged(part: readonly Entry[], disaster: Disaster, chance: Chance): readonly Entry[] {
  const { twist } = disaster;
  const indexOf = (phase: Phase) =>
    part.findIndex((each) => each.kind === "disaster" && each.phase === phase);
  const [cut, failover, back] = [indexOf("cut"), indexOf("failover"), indexOf("return")];
  // The observation after an earlier failback expects every region to be in contact.
  const start = part.slice(0, cut).findIndex(({ kind }) => kind === "observe") + 1;
  const lagAt = twist === "lag" ? Math.max(start, cut - 1 - chance.below(8)) : -1;
  const chainAt = twist === "chain" ? failover + 1 + chance.below(back - failover - 1) : -1;
  return part.flatMap((entry, at): Entry[] => {
    const phase = at === lagAt ? "lag" : "second failover";
    // The steps that are added after it need a second each.
    const before: Entry[] = [lagAt, chainAt].includes(at)
      ? [{ at: entry.at - 5_000, kind: "disaster", phase, disaster }]
      : [];
    if (entry.kind === "disaster") return [...before, { ...entry, disaster }];
    if (entry.kind !== "step") return [...before, entry];
    // The survivor's identities are replaced, and that loses what did not take access away.
    if (twist === "old theft" && !ofSecrets.has(entry.state ?? "")) return before;
    if (twist !== "chain" || at < failover) return [...before, entry];
    // A secret of the first survivor's own is not expected to leave it.
    return entry.step.isForOutage === true ? before : [...before, { ...entry, via: "sdk" }];
  });
}
