// Finds a credential that is about to become a variable's name, which every list would show. That
// happens when a value such as `c2VjcmV0LXZhbHVlMQ=` is pasted where a line `NAME=value` belongs.
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import type { Step } from "./changes.ts";

export function findNameHazards(steps: readonly Pick<Step, "name" | "action">[]): Hazard[] {
  return steps
    .filter(({ name, action }) => action === "create" && looksRandom(name))
    .map(({ name }) => hazard("name_looks_secret", { start: name.slice(0, 4) }));
}

/** The words of a name such as `s3SecretAccessKeyId` are longer than those of random text. */
function looksRandom(name: string): boolean {
  return name.split(/[_.-]/).some((run) => {
    const words = run.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g) ?? [];
    return run.length >= 16 && words.length * 3 > run.length;
  });
}
