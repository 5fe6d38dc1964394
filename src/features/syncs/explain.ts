// The words for why a sync has stopped, each with what to do.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Sync } from "../../generated/record-types.ts";
import type { Stop } from "./decide.ts";
import type { Exposure } from "./exposures.ts";
import { listNames } from "./shared/words.ts";

type Named = Pick<Sync, "name" | "folder" | "destination">;

export function toResume({ name, folder: environment }: Named, flags?: { adopt: true }): string {
  return quotedCommand("sync resume", name, { environment, ...flags });
}

export function toUpdate({ name, folder: environment }: Named): string {
  return quotedCommand("sync update", name, { environment });
}

export function toDelete({ name, folder: environment }: Named): string {
  return quotedCommand("sync delete", name, { environment });
}

/** Whether taking over what the destination has would end the stop. */
export function needsAdoption({ reason }: Stop): boolean {
  return ["foreign", "other sync", "later epoch"].includes(reason);
}

/** In a plan, the person already runs a command that takes `--adopt`. */
export function explainStop(stop: Stop, sync: Named, place: "plan" | "state"): string {
  const { destination, folder } = sync;
  const adopt = place === "plan" ? "add --adopt" : `run ${toResume(sync, { adopt: true })}`;
  const retry =
    place === "plan"
      ? ""
      : ` Then run ${quotedCommand("sync run", sync.name, { environment: folder })}.`;
  // An AWS secret is written whole, so none of its keys can be left alone.
  const leaving = destination.startsWith("aws:") ? "" : " To keep it, leave it out with --except.";
  const resuming = `${toResume(sync)} shows the plan, and continues.`;
  switch (stop.reason) {
    case "no variables":
      return `${folder} has no variables to copy, and a sync never empties its destination.`;
    case "other sync":
      return `${destination} belongs to another sync, which may have been deleted. To take it over, ${adopt}.`;
    case "later epoch":
      return `${stop.region} has taken over the writes to ${destination}. Only if that region no longer exists, ${adopt}.`;
    case "foreign":
      return `${destination} already has ${listNames(stop.names)}, which this sync has not written. To replace what is there, ${adopt}.${leaving}`;
    case "other keys":
      return `${destination} has keys that this sync neither copies nor has written (${stop.count}). Remove them there, or let it copy variables of those names.${retry}`;
    case "obstacle":
      return `${stop.name} at ${destination} ${stop.obstacle}.${retry}`;
    case "ahead":
      return `The values at ${destination} may be newer than this region's, as after a failover, a restore or a start from an old disk. The sync has stopped so as not to replace them. Adopt any orphans of ${folder} first. ${resuming}`;
    case "other environment":
      return `${folder} was deleted and created again. ${resuming}`;
    case "in doubt":
      return `The sync would delete ${listNames(stop.names)} at ${destination}, but cannot tell whether someone else has made an edit. ${resuming}`;
    case "renamed":
      return `A variable that the sync leaves out is gone, and may have been renamed to ${listNames(stop.names)}. Leave it out too, or accept it with ${toResume(sync)}.`;
    case "exposure":
      return `${explainExposure(stop.exposure)} To accept that, run ${toResume(sync)}.`;
  }
}

/** A writer sees this too, so it does not name the variable that is left out. */
export function explainExposure({ name, reason }: Exposure): string {
  return reason === "public"
    ? `Every browser would get ${name}, which is a secret or refers to one. If it is public, set it and what it refers to with --plain.`
    : `${name} would carry a secret that the sync leaves out.`;
}

export function explainUnreadable(sync: Named, names: readonly string[]): string {
  return `${listNames(names)} should be readable there, but is sensitive, so a prebuilt deployment lacks it. ${toResume(sync)} creates it again as readable, unless the team makes every variable sensitive.`;
}
