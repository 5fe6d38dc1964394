// The program of `npm run campaign -- nemesis`.
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command, Option } from "commander";
import { packageFolder } from "../../src/base/package-folder.ts";
import { positiveNumber, wholeNumber } from "../support/number-options.ts";
import { hurtSingleNodes } from "./crashes/crashes.ts";
import { emptyTally } from "./faults.ts";
import { isEnclosed, runEnclosed, whyNoNamespaces } from "./namespaces.ts";
import { NemesisRegion } from "./nemesis-region.ts";
import { faultKinds, isWeather, type FaultKind } from "./plan.ts";
import { Random } from "./random.ts";
import { runHistory, type HistoryReport } from "./run-history.ts";
import { distances } from "../support/site-distances.ts";
import { buildShim } from "./shim.ts";
import { SmallDisk } from "./small-disk.ts";
import { describeVerdict } from "./verdict.ts";

/** Ignored by git. */
const keptFolder = join(packageFolder(), ".holdfast/nemesis");
/** A region serves this many histories: founding one takes as long as a short history. */
const historiesOfRegion = 12;

const values = new Command("npm run campaign -- nemesis")
  .description("Injects faults into a real region, and checks that its histories are linearizable.")
  .option("--histories <count>", "how many histories to record", wholeNumber, 30)
  .option("--seconds <seconds>", "how long the faults of each last", positiveNumber, 5)
  .option("--seed <seed>", "the seed of the first", wholeNumber, Date.now() % 1_000_000)
  .option("--kinds <a,b>", `only these faults, of: ${faultKinds.join(", ")}`)
  .option("--namespaces", "partition with network namespaces; needs root")
  .addOption(
    new Option("--sites", "put the nodes 80, 160 and 230 ms apart").conflicts("namespaces"),
  )
  .option("--keep", "also keep the histories that pass, in .holdfast/nemesis")
  .option("--kills <count>", "instead, kill a single node this many times", wholeNumber, 0)
  .option("--power-cuts <count>", "instead, cut its power this many times", wholeNumber, 0)
  .option("--flips <count>", "instead, flip this many bits of its files", wholeNumber, 0)
  .parse()
  .opts<{
    histories: number;
    seconds: number;
    seed: number;
    kinds?: string;
    namespaces?: true;
    sites?: true;
    keep?: true;
    kills: number;
    powerCuts: number;
    flips: number;
  }>();
const { histories: count, seconds, seed: firstSeed } = values;
const tally = emptyTally();
const byKind = new Map<FaultKind, { passed: number; failed: number }>();
const totals = { calls: 0, unknown: 0, undecided: 0, ok: 0 };

const shim = buildShim();
const crashes = {
  kills: values.kills,
  powerCuts: values.powerCuts,
  flips: values.flips,
};
if (crashes.kills + crashes.powerCuts + crashes.flips > 0) {
  const { passed, failed } = await hurtSingleNodes(crashes, { seed: firstSeed, shim });
  console.log(`${passed} passed, ${failed} failed`);
  process.exit(failed > 0 ? 1 : 0);
}
if (values.namespaces && !isEnclosed) {
  const lack = shim.kind === "built" ? whyNoNamespaces() : shim.reason;
  if (lack !== undefined) console.log(`No cuts by the kernel, for ${lack}`);
  process.exit(shim.kind === "built" && lack === undefined ? runEnclosed(shim.path) : 1);
}
if (shim.kind === "impossible") {
  console.log(`SKIPPED: everything but kills and pauses, for ${shim.reason}`);
  // Where nothing may be skipped.
  if (process.env["CI"] === "true") process.exit(1);
}
const kinds = wantedKinds();
if (kinds.includes("full_disk") && !canMount()) {
  console.log("SKIPPED: full disks, for this user may not mount any");
  if (process.env["CI"] === "true") process.exit(1);
}
mkdirSync(keptFolder, { recursive: true });
const begun = performance.now();
let region: NemesisRegion | undefined;
let used = 0;
// Whoever ends it early leaves neither processes nor mounts behind.
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  process.once(signal, () => {
    void region?.[Symbol.asyncDispose]().finally(() => process.exit(1));
  });
}
try {
  for (let at = 0; at < count; at += 1) {
    const main = kinds[at % kinds.length] ?? "kill_leader";
    const seed = firstSeed + at;
    region ??= await NemesisRegion.open({
      shim,
      chance: new Random(seed).next,
      distances: values.sites && distances.global,
    });
    used += 1;
    const isReusable = await runOne(region, main, seed);
    if (isReusable && used < historiesOfRegion) continue;
    await region[Symbol.asyncDispose]();
    region = undefined;
    used = 0;
  }
} finally {
  await region?.[Symbol.asyncDispose]();
}
conclude();
// Connections to nodes that were paused, cut off or killed may linger: nobody waits for them.
process.exit();

function canMount(): boolean {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-mount-"));
  const disk = SmallDisk.mount(folder);
  disk?.[Symbol.dispose]();
  rmSync(folder, { recursive: true, force: true });
  return disk !== undefined;
}

function wantedKinds(): readonly FaultKind[] {
  const named = values.kinds?.split(",") ?? faultKinds;
  const known = faultKinds.filter((kind) => named.includes(kind));
  if (isEnclosed && known.some(isWeather)) {
    console.log("SKIPPED: lossy and slow networks, for there are no proxies between namespaces");
    return known.filter((kind) => !isWeather(kind));
  }
  const isSimple = (kind: FaultKind): boolean => /^(?:kill|pause)_/.test(kind);
  return shim.kind === "built" ? known : known.filter(isSimple);
}

/** Whether the region can serve another history. */
async function runOne(where: NemesisRegion, main: FaultKind, seed: number): Promise<boolean> {
  const file = join(keptFolder, `${seed}-${main}.ndjson`);
  const choices = { main, seed, faultsMs: 1_000 * seconds, file, tally };
  const report = await runHistory(where, choices);
  const { verdict, isRegionSpent } = report;
  const isGood = isRight(report);
  const sum = byKind.get(main) ?? { passed: 0, failed: 0 };
  byKind.set(main, sum);
  if (isGood) sum.passed += 1;
  else sum.failed += 1;
  totals.calls += verdict.calls;
  totals.ok += verdict.ok;
  totals.unknown += verdict.unknown;
  totals.undecided += verdict.undecided.length;
  tell(seed, report);
  if (isGood && !values.keep) rmSync(file);
  if (!isGood) {
    const kept = file.replace(/\.ndjson$/, "");
    cpSync(where.home, kept, { recursive: true, filter: (path) => !path.endsWith(".sock") });
    console.log(`    kept: ${file}; the region's files: ${kept}`);
  }
  return isGood && !isRegionSpent;
}

/** A secret that no check could decide on is not shown to be right. */
function isRight({ verdict, complaints }: HistoryReport): boolean {
  const { contradictions, undecided } = verdict;
  return contradictions.length + undecided.length + complaints.length === 0;
}

function tell(seed: number, report: HistoryReport): void {
  const { plan, verdict, complaints } = report;
  const faults = plan.faults.map(({ kind }) => kind).join(" + ");
  console.log(
    `  ${isRight(report) ? "✓" : "✗"} seed ${seed}: ${faults}; ${describeVerdict(verdict)}`,
  );
  for (const complaint of complaints) console.log(`    ${complaint}`);
}

function conclude(): void {
  const { calls, unknown, undecided, ok } = totals;
  const minutes = (performance.now() - begun) / 60_000;
  for (const [kind, { passed, failed }] of byKind) {
    console.log(`  ${kind}: ${passed} passed, ${failed} failed`);
  }
  const share = calls === 0 ? 0 : (100 * unknown) / calls;
  console.log(
    `${calls} calls, ${ok} done, ${share.toFixed(2)} % unknown, ${undecided} secrets undecided, ` +
      `${minutes.toFixed(1)} minutes; ${JSON.stringify(tally)}`,
  );
  const sums = [...byKind.values()];
  const passed = sums.reduce((sum, each) => sum + each.passed, 0);
  const failed = sums.reduce((sum, each) => sum + each.failed, 0);
  console.log(`${passed} passed, ${failed} failed`);
  if (failed > 0 || passed === 0) process.exitCode = 1;
}
