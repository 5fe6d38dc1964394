// What the commands and the console's screens cost in a company of the usual size, and in one of
// ten times that size. One about a single application must not cost more in the larger company.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { builtExecutable } from "../../test/support/built-executable.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { buildCompany } from "./company-data.ts";
import { openConsole } from "./company-screens.ts";
import { quantile } from "./load.ts";
import { mainThreadTime, ownMemory } from "./processor-time.ts";
import { runForCpuTime } from "./timed-command.ts";

const [rounds, factor] = [3, 10];
/** A difference below this is noise, whatever its ratio. */
const noiseMs = 25;

interface Task {
  /** A path of the console, or a command line. `#` is the round, and `CHANGE` the last change. */
  readonly line: string;
  /** Default: the lead, who owns the first application and the shared folder. */
  readonly by?: "administrator";
  /** It concerns every application, so it may cost `factor` times as much. */
  readonly isWide?: true;
  readonly exitCode?: number;
}

const wide = { by: "administrator", isWide: true } as const;

const tasks: readonly Task[] = [
  ...[
    "setup app-0 --yes",
    "import round-#.env -e dev --yes",
    "run -e prod -- true",
    "list -e prod",
    "get V1 -e prod",
    "set V1=the-value-of-round-# -e prod",
    "set NEW_#=the-value-of-round-# -e prod",
    "rename NEW_# RENAMED_# -e prod --yes --override-protection",
    "diff dev staging",
    "promote dev staging --dry-run",
    "history -e prod",
    "undo CHANGE -e dev --yes",
    "proposal list",
    "env list",
    "access grants --prefix app-0/",
    "access who-can app-0/prod/",
    "token list -e prod",
    "sync list -e prod",
    "secret readers app-0/prod/V1",
    "audit search --secret app-0/prod/",
    "scan --hook",
  ].map((line) => ({ line })),
  { line: "scan --staged", ...wide },
  { line: "access who-can app-0/prod/", by: "administrator" },
  { line: "set S1=the-value-of-round-# -e shared/", ...wide },
  { line: "set NEW_#=the-value-of-round-# -e shared/", ...wide },
  { line: "access offboard user/person-1 --dry-run", ...wide, exitCode: 1 },
  { line: "doctor", ...wide },
  { line: "backup create round-#.backup", ...wide },
  ...[
    "/secrets?folder=app-0/",
    "/secret/app-0/prod/V1",
    "/compare?prefix=app-0/dev/&prefix=app-0/staging/",
    "/proposals",
    "/requests",
  ].map((line) => ({ line })),
  ...["/", "/secrets", "/team", "/people", "/access", "/rotation", "/regions"]
    .concat("/keys", "/incidents", "/scan", "/audit", "/usage")
    .map((line) => ({ line, ...wide })),
];

/** The CPU time of the node, and that of the command or the time until the screen has loaded. */
type Cost = Readonly<Record<"nodeMs" | "ownMs", number>>;

/** Prints its figures. Returns the exit code: 1 if a cost grows more than it may. */
export async function measureCompany(applications: number): Promise<number> {
  const usual = await measureSize(applications);
  const large = await measureSize(applications * factor);
  console.log(`\nMilliseconds at both sizes, as medians of ${rounds} rounds:\n`);
  console.log("| Command or screen | Node | Command or page |\n| --- | --- | --- |");
  let exitCode = 0;
  for (const [at, { line, by, isWide }] of tasks.entries()) {
    const [before, after] = [usual[at], large[at]];
    const pair = (part: keyof Cost): string =>
      [before, after].map((each) => Math.round(each?.[part] ?? NaN)).join(" and ");
    const limit = (before?.nodeMs ?? 0) * (isWide ? factor : 1.5) + noiseMs;
    const isMet = (after?.nodeMs ?? 0) <= limit;
    const name = `\`${line}\`${by === undefined ? "" : ` as ${by}`}`;
    console.log(`| ${name} | ${pair("nodeMs")} | ${pair("ownMs")} |${isMet ? "" : " GROWS"}`);
    if (!isMet) exitCode = 1;
  }
  return exitCode;
}

async function measureSize(applications: number): Promise<Cost[]> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  const { pid } = await region.leader();
  const printMemory = (when: string): void => {
    console.log(`${applications} applications, ${when}: ${Math.round(ownMemory(pid))} MiB`);
  };
  const tokens = {
    lead: await buildCompany(region, applications),
    administrator: region.access.token,
  };
  printMemory("after the import");
  const env = await prepareRepository(region);
  await using screens = await openConsole(region);
  const costs: Cost[] = [];
  for (const { line, by = "lead" as const, exitCode = 0 } of tasks) {
    const samples: Cost[] = [];
    // The first round warms up.
    for (let round = 0; round <= rounds; round += 1) {
      const filled = line.replaceAll("#", String(round)).replace("CHANGE", () => lastChange(env));
      const words = ["holdfast", ...filled.split(" ")];
      const before = mainThreadTime(pid);
      const ownMs = line.startsWith("/")
        ? await screens.load(line, tokens[by])
        : runForCpuTime(words, { ...env, HOLDFAST_TOKEN: tokens[by] }, env.HOME, exitCode).cpuMs;
      if (round > 0) samples.push({ nodeMs: mainThreadTime(pid) - before, ownMs });
    }
    const median = (part: keyof Cost): number =>
      quantile(Float64Array.from(samples, (each) => each[part]).sort(), 0.5);
    costs.push({ nodeMs: median("nodeMs"), ownMs: median("ownMs") });
  }
  printMemory("at the end");
  return costs;
}

/** Makes the first application's repository with one staged file, and returns the variables. */
async function prepareRepository(region: BenchRegion) {
  const { bin } = await builtExecutable();
  const env = {
    ...region.fleet.environment(regionName),
    NODE_EXTRA_CA_CERTS: undefined,
    PATH: `${bin}:${process.env["PATH"]}`,
    HOME: region.home,
  };
  writeFileSync(join(region.home, "holdfast.yaml"), "version: 3\napplication: app-0/\n");
  for (let round = 0; round <= rounds; round += 1) {
    const lines = Array.from(
      { length: 10 },
      (_, at) => `V${at}=imported-${at}-in-round-${round}\n`,
    );
    writeFileSync(join(region.home, `round-${round}.env`), lines.join(""));
  }
  runForCpuTime(["git", "init"], env, region.home);
  runForCpuTime(["git", "add", "holdfast.yaml"], env, region.home);
  return env;
}

function lastChange(env: NodeJS.ProcessEnv & { readonly HOME: string }): string {
  const { stdout } = runForCpuTime("holdfast history -e dev -o text".split(" "), env, env.HOME);
  return /\b[0-9a-f]{8}\b/.exec(stdout)?.[0] ?? "";
}
