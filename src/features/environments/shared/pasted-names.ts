// Finds a credential that is about to become a variable's name, which every list would show. That
// happens when a value such as `c2VjcmV0LXZhbHVlMQ=` is pasted where a line `NAME=value` belongs.
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import type { Step } from "./changes.ts";

export function findNameHazards(steps: readonly Pick<Step, "name" | "action">[]): Hazard[] {
  return steps
    .filter(({ name, action }) => action === "create" && looksRandom(name))
    .map(({ name }) => hazard("name_looks_secret", { start: name.slice(0, 4) }));
}

/** Random text has short pieces. So has `AzureAdB2CClientId`, but words make up most of that. */
function looksRandom(name: string): boolean {
  // A token in base64url has separators too. Unlike `TF_VAR_s3_id`, it mixes cases between them.
  const runs = [...name.split(/[_.-]/), /[a-z][A-Z]/.test(name) && /\d/.test(name) ? name : ""];
  return runs.some((run) => {
    const pieces = run.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g) ?? [];
    const words = pieces.filter((piece) => /^(?=.*[aeiouy])(?=.*[g-z]).{4}/i.test(piece));
    const isChopped = pieces.length * 3 > run.length;
    return run.length >= 16 && isChopped && words.join("").length * 2 < run.length;
  });
}
