// Shares a time budget among campaigns, round by round, and records each round so that a later run
// of the same revision resumes.
import { randomInt } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Campaign } from "./campaigns.ts";

export interface Round {
  readonly campaign: string;
  /** With its seed. */
  readonly command: string;
  readonly passed: boolean;
  readonly ms: number;
  readonly figures: Readonly<Record<string, number>>;
}

interface Progress {
  readonly revision: string;
  readonly firstSeed: number;
  readonly rounds: Round[];
}

export interface LongRun {
  readonly campaigns: readonly Campaign[];
  readonly budgetMs: number;
  /** For the progress and the logs. It is emptied if it belongs to another revision. */
  readonly folder: string;
  readonly revision: string;
  /** Runs one round, and writes its output to `log`. */
  readonly run: (command: string, log: string) => Promise<Pick<Round, "passed" | "ms">>;
}

/** More than any round uses. */
const seedsPerRound = 100_000;

/** Returns all rounds, including those of the run that it resumed. */
export async function runLong(longRun: LongRun): Promise<readonly Round[]> {
  const file = join(longRun.folder, "progress.json");
  const progress = resumed(file, longRun);
  const { rounds, firstSeed } = progress;
  for (let next = nextOf(longRun, rounds); next !== undefined; next = nextOf(longRun, rounds)) {
    const seed = firstSeed + rounds.length * seedsPerRound;
    const { seedOption } = next;
    const command = seedOption ? `${next.command} ${seedOption} ${seed}` : next.command;
    const log = join(longRun.folder, `${rounds.length + 1}.log`);
    const { passed, ms } = await longRun.run(command, log);
    const figures = figuresIn(readFileSync(log, "utf8"), next);
    rounds.push({ campaign: next.command, command, passed, ms, figures });
    writeFileSync(`${file}.new`, JSON.stringify(progress));
    renameSync(`${file}.new`, file);
  }
  return rounds;
}

function resumed(file: string, { folder, revision }: LongRun): Progress {
  const saved = existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Progress) : undefined;
  if (saved?.revision === revision) return saved;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  return { revision, firstSeed: randomInt(1_000_000, 1_000_000_000), rounds: [] };
}

/** Each campaign gets a first round. Then the one with the least time so far, if its round fits. */
function nextOf({ campaigns, budgetMs }: LongRun, rounds: readonly Round[]): Campaign | undefined {
  const leftMs = budgetMs - sum(rounds.map(({ ms }) => ms));
  const [next] = campaigns
    .map((campaign) => ({ campaign, times: roundsOf(campaign, rounds).map(({ ms }) => ms) }))
    .filter(
      ({ campaign, times }) =>
        times.length === 0 || (campaign.once !== true && Math.max(...times) <= leftMs),
    )
    .sort((one, other) => sum(one.times) - sum(other.times));
  return next?.campaign;
}

function figuresIn(output: string, { figures }: Campaign): Round["figures"] {
  return Object.fromEntries(
    Object.entries(figures).map(([name, pattern]) => {
      const last = [...output.matchAll(new RegExp(pattern, `${pattern.flags}g`))].at(-1);
      return [name, Number(last?.[1] ?? 0)];
    }),
  );
}

/** In Markdown. A failed round is named by the command that repeats it. */
export function tableOf(campaigns: readonly Campaign[], all: readonly Round[]): string {
  const rows = campaigns.map((campaign) => {
    const rounds = roundsOf(campaign, all);
    const failed = rounds.filter(({ passed }) => !passed);
    const totals = Object.keys(campaign.figures).map((name) => {
      const total = sum(rounds.map(({ figures }) => figures[name] ?? 0));
      return `${Math.round(total).toLocaleString("en-US")} ${name}`;
    });
    const minutes = (sum(rounds.map(({ ms }) => ms)) / 60_000).toFixed(1);
    const result = [
      `${rounds.length - failed.length} of ${rounds.length} rounds passed in ${minutes} min`,
      ...totals,
      ...failed.map(({ command }) => `**failed:** \`${command}\``),
    ];
    return `| \`${campaign.command}\` | ${result.join("; ")} |`;
  });
  return ["| Command (`npm run …`) | Result |", "| --- | --- |", ...rows].join("\n");
}

function roundsOf({ command }: Campaign, rounds: readonly Round[]): readonly Round[] {
  return rounds.filter(({ campaign }) => campaign === command);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
