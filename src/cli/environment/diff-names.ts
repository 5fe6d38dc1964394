// `holdfast diff prod .env.example` finds the variables that an environment lacks.
import type { Command } from "commander";
import { parseDotenv } from "../../base/dotenv.ts";
import { maxFileBytes } from "../../base/text-file.ts";
import type { DiffOptions } from "../changes/diff.ts";
import { inFile, readText } from "../core/input.ts";
import type { Output } from "../core/output.ts";
import { environmentOf, labelOf } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import { aligned } from "./show.ts";

const input = { what: "the env file", limitBytes: maxFileBytes.settings };

export async function diffNames(
  [requested, file]: readonly [environment: string, file: string],
  { exitCode }: DiffOptions,
  self: Command,
): Promise<Output> {
  const text = await readText(file, input);
  // An example's values are placeholders, so the most tolerant dialect reads them.
  const wanted = inFile(file, input, () => parseDotenv(text, "dotenv")).variables;
  const environment = await environmentOf(requested);
  using session = await openEnvironment(environment, "read", self, "list");
  const isPartial = session.warnOfGaps(self);
  const missing = [...wanted.keys()].filter((name) => !session.variables.has(name)).sort();
  const extra = [...session.variables.keys()].filter((name) => !wanted.has(name)).sort();
  const rows = [
    ...missing.map((name) => [name, `missing in ${environment.name}`]),
    ...extra.map((name) => [name, `not in ${file}`]),
  ];
  const verdict = `${labelOf(environment)} ${missing.length > 0 ? `lacks ${missing.length} of the` : "has all"} ${wanted.size} variables of ${file}.`;
  const Differences = [
    ...missing.map((Name) => ({ Name, Difference: "only right" })),
    ...extra.map((Name) => ({ Name, Difference: "only left" })),
  ];
  return {
    json: { Differences },
    text: [...(rows.length > 0 ? [aligned(rows)] : []), verdict].join("\n"),
    rows,
    isFailure: missing.length > 0 || (exitCode === true && (isPartial || rows.length > 0)),
  };
}
