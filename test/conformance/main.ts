// The program of `npm run campaign -- conformance`.
import { Command } from "commander";
import { wholeNumber } from "../support/number-options.ts";
import { compareWithMoto } from "./against-moto.ts";
import { allCases, ownName } from "./all-cases.ts";
import type { Face } from "./aws-answer.ts";
import type { ConformanceCase } from "./conformance-case.ts";
import { home, openFace, type FaceName } from "./one-node-region.ts";
import { mustEqual, runCase } from "./run-case.ts";

const values = new Command("npm run campaign -- conformance")
  .description("Runs the conformance tables over both APIs of a node.")
  .option("--against-moto", "compare the tables with moto instead")
  .option("--cases <count>", "run only the first cases of the tables", wholeNumber)
  .parse()
  .opts<{ againstMoto?: true; cases?: number }>();

process.exit(values.againstMoto ? await compareWithMoto() : await overBothFaces());

async function overBothFaces(): Promise<0 | 1> {
  let failures = 0;
  for (const name of ["https", "grpc"] satisfies readonly FaceName[]) {
    await using face = await openFace(name);
    const cases = allCases
      .filter(({ only }) => only === undefined || only === name)
      .slice(0, values.cases);
    for (const one of cases) {
      const failure = await failureOf(one, face, name);
      if (failure === undefined) continue;
      failures += 1;
      console.error(`${name}, ${one.row}: ${one.says}\n${failure}\n`);
    }
    console.log(`${cases.length} cases over ${name}, ${failures} failures so far`);
  }
  return failures === 0 ? 0 : 1;
}

async function failureOf(
  one: ConformanceCase,
  face: Face,
  faceName: FaceName,
): Promise<string | undefined> {
  try {
    await runCase(one, {
      face,
      home,
      name: ownName(allCases.indexOf(one)),
      emptyLists: faceName === "https" ? "kept" : "left out",
      compare: mustEqual,
    });
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
