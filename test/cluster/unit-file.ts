// Reads the shipped unit for systemd.
import assert from "node:assert/strict";
import { readRecipe } from "../../scripts/docs/recipes.ts";

export const unitFile = "cluster/systemd/holdfast.service";

/** systemd ignores a setting that is in the wrong section, so the caller names the section. */
export function readSetting(section: "Unit" | "Service", name: string): string {
  const sections = readRecipe(unitFile).split(/^(?=\[)/m);
  const text = sections.find((each) => each.startsWith(`[${section}]`)) ?? assert.fail(section);
  return new RegExp(`^${name}=(.*)$`, "m").exec(text)?.[1] ?? assert.fail(`${name} is not set`);
}
