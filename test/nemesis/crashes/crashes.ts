// `npm run campaign -- nemesis --kills N --power-cuts N --flips N`: nodes and their data, without a
// network around them, so that thousands of crashes are cheap.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { folderInMemory } from "../../support/temporary-folder.ts";
import { Random } from "../random.ts";
import type { Shim } from "../shim.ts";
import { dataIn, runCrashes, type CrashReport } from "./crash-campaign.ts";
import { runFlips } from "./flip-campaign.ts";

export interface CrashCounts {
  readonly kills: number;
  readonly powerCuts: number;
  readonly flips: number;
}

const toldEvery = 100;

/** Prints what came of it. Returns how many crashes and flips passed, and what failed. */
export async function hurtSingleNodes(
  counts: CrashCounts,
  { seed, shim }: { readonly seed: number; readonly shim: Shim },
): Promise<{ readonly passed: number; readonly failed: number }> {
  // A process that dies takes nothing of the kernel's memory with it, and what a power cut leaves
  // is told by the syncs: no disk is needed for either.
  await using folder = await folderInMemory();
  const begun = performance.now();
  const random = new Random(seed);
  const run = async (name: string, crashes: number, library?: string): Promise<CrashReport> => {
    const home = join(folder.path, name);
    mkdirSync(home);
    const report = await runCrashes({
      home,
      crashes,
      random: random.fork(),
      powerCutsWith: library,
      onProgress: (done) => {
        if (done % toldEvery === 0) console.log(`  ${name}: ${done} of ${crashes}`);
      },
    });
    tellCrashes(name, report);
    return report;
  };
  const kills = await run("kills", counts.kills);
  const reports = [kills];
  if (shim.kind === "built") reports.push(await run("power-cuts", counts.powerCuts, shim.path));
  else if (counts.powerCuts > 0) console.log(`SKIPPED: power cuts, for ${shim.reason}`);

  const flipped = await runFlips(join(dataIn(join(folder.path, "kills")), "0"), {
    flips: counts.flips,
    random: random.fork(),
    copy: join(folder.path, "copy"),
  });
  const { noticed, harmless } = flipped;
  const kinds = Object.entries(noticed).map(([kind, count]) => `${count} in ${kind}`);
  console.log(`flips: ${counts.flips}, noticed ${kinds.join(", ")}; without effect ${harmless}`);

  const complaints = [...reports, flipped].flatMap((report) => report.complaints);
  for (const complaint of complaints) console.log(`  ✗ ${complaint}`);
  console.log(`seed ${seed}, ${((performance.now() - begun) / 60_000).toFixed(1)} minutes`);
  const done = reports.reduce((sum, { crashes }) => sum + crashes, counts.flips);
  return { passed: done - complaints.length, failed: complaints.length };
}

function tellCrashes(name: string, { processes, crashes, lostBytes, ledgers }: CrashReport): void {
  const sum = (of: (ledger: (typeof ledgers)[number]) => number): number =>
    ledgers.reduce((total, ledger) => total + of(ledger), 0);
  console.log(
    `${name}: ${crashes} nodes in ${processes} processes; ${sum((each) => each.acknowledged)} ` +
      `acknowledged writes, looked for ${sum((each) => each.looks)} times; of what was under way ` +
      `${sum((each) => each.open.kept)} had been done and ${sum((each) => each.open.gone)} not` +
      (lostBytes === 0 ? "" : `; ${lostBytes} unsynced bytes lost`),
  );
}
