// Runs random commands as a script does, with --yes and no other way to go on. A command must
// either do no harm that it did not announce, or change nothing and print a remedy that works.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { hazardTable } from "../../../src/contract/hazards.ts";
import { Random } from "../../nemesis/random.ts";
import type { PostgresServer } from "../../support/postgres-server.ts";
import type { Run } from "../run-holdfast.ts";
import { chooseCommand, type Command } from "./commands.ts";
import { Company, type Person } from "./company.ts";
import { findHarms, findStoppedPrograms } from "./harms.ts";
import { observe, type State } from "./observe.ts";

export async function playScript(seed: number, steps: number, postgres?: PostgresServer) {
  const random = new Random(seed);
  await using company = new Company();
  await company.open(random.one(["shop/staging/", "shop/prod/"]), postgres);
  const play = new Play(company, random, await observe(company));
  const times: number[] = [];
  let successes = 0;
  for (let step = 1; step <= steps; step++) {
    times.push(company.clock.now());
    company.clock.advance(1_000);
    const [person, command] = await chooseCommand({
      random,
      company,
      state: play.state,
      times,
      step,
    });
    if (await play.step(person, command)) successes++;
  }
  if (successes < steps / 3) play.report(`Too few commands succeed: ${successes} of ${steps}`);
  const faults = company.transcript.filter((line) => line.startsWith("FAULT"));
  assert.ok(faults.length === 0, [`Seed ${seed}:`, ...company.transcript].join("\n"));
}

/** Is empty if the command has printed no error. */
function readError({ stderr }: Run): { code?: string; text: string } {
  const line = stderr.split("\n").findLast((each) => each.startsWith('{"Error"'));
  if (line === undefined) return { text: "" };
  const { Error: error } = JSON.parse(line) as {
    Error: Record<"Code" | "Message" | "Hint", string>;
  };
  return { code: error.Code, text: `${error.Message} ${error.Hint}` };
}

function isHazard(code: string | undefined): boolean {
  return code !== undefined && Object.hasOwn(hazardTable, code);
}

class Play {
  readonly #company: Company;
  readonly #random: Random;
  readonly #endedTokens = new Set<string>();
  state: State;

  constructor(company: Company, random: Random, state: State) {
    this.#company = company;
    this.#random = random;
    this.state = state;
  }

  report(fault: string): void {
    this.#company.transcript.push(`FAULT ${fault}`);
  }

  /** Returns whether the command has succeeded. */
  async step(person: Person, command: Command): Promise<boolean> {
    const before = this.state;
    const { transcript } = this.#company;
    const start = transcript.length;
    const run = await this.#run(person, command);
    const isChanged = !isDeepStrictEqual(this.state.stored, before.stored);
    const { code, text } = readError(run);
    if (run.exitCode !== 0) {
      if (command.isHarmless) this.report("A harmless command is refused");
      const isPartial = command.mayBePartial && !text.includes("Nothing was changed");
      if (isChanged && !isPartial) this.report("A refusal has changed something");
      if (isHazard(code) && (run.exitCode !== 1 || !text.startsWith("Nothing was changed"))) {
        this.report("A hazard's refusal does not have the common form");
      }
      if (isHazard(code) && /^(access|token) revoke/.test(command.line)) {
        this.report("A revocation is held up");
      }
    }
    const harms = [...findHarms({ command, before, after: this.state })];
    for (const harm of harms) this.report(harm);
    if (run.exitCode !== 0) await this.#followRemedy(person, command, run);
    // The database keeps the password that a rotation has given it.
    const hasRotated = transcript
      .slice(start)
      .some((line) => /^\w+: secret rotate .* 0$/.test(line));
    if ((run.exitCode !== 0 || harms.length > 0) && !hasRotated) await this.#putBack(before);
    return run.exitCode === 0;
  }

  /** Also checks that access has ended, which no flag changes. */
  async #run(person: Person, command: Command): Promise<Run> {
    const run = await this.#company.run(person, command.line, command.stdin);
    const { code, text } = readError(run);
    if (code !== undefined) this.#company.transcript.push(`  ${code}: ${text}`);
    if (code?.startsWith("internal")) this.report("A command has an internal error");
    this.state = await observe(this.#company, this.state);
    if (run.exitCode !== 0) return run;
    for (const name of command.endsTokens ?? []) this.#endedTokens.add(name);
    for (const read of this.state.reads) {
      if (command.denies?.(read) || this.#endedTokens.has(read.reader)) {
        this.report(`Access outlives its end: ${read.reader} reads ${read.folder}`);
        this.#endedTokens.delete(read.reader);
      }
    }
    return run;
  }

  /** A remedy changes the state to which the others apply, so this follows one of them. */
  async #followRemedy(person: Person, command: Command, refusal: Run): Promise<void> {
    const { code, text } = readError(refusal);
    const quotes = /"holdfast ([^"]+)"/g;
    // A word in capitals such as NAME is for the reader to fill in.
    const quoted = Array.from(text.matchAll(quotes), ([, line]) => String(line)).filter(
      (line) => !/(?<![\w/])(NAME|VARIABLE|FOLDER|WHO|SECRET|VERSION|ID)\b|--help/.test(line),
    );
    const named = new Set(
      text.replaceAll(quotes, "").match(/--(force|override-protection|share)\b/g),
    );
    const flags = [...named].filter((flag) => flag !== "--share").join(" ");
    if (isHazard(code) && flags === "") this.report("A hazard's refusal names no flag");
    const remedies = [
      ...(flags === "" ? [] : [() => this.#addFlags(person, command, flags)]),
      ...(named.has("--share") ? [() => this.#addFlags(person, command, "--share")] : []),
      ...quoted.map(
        (line) => () => this.#runQuoted(code === "access_denied" ? "admin" : person, line),
      ),
    ];
    await remedies[this.#random.below(remedies.length)]?.();
  }

  async #addFlags(person: Person, original: Command, flags: string): Promise<void> {
    const before = this.state;
    const command = { ...original, line: `${original.line} ${flags}` };
    const run = await this.#run(person, command);
    const isPartial = command.mayBePartial && run.exitCode === 1 && !isHazard(readError(run).code);
    if (run.exitCode !== 0 && !(isPartial && this.state !== before)) {
      this.report(`The named flag does not pass: ${flags}`);
    }
    if (flags.includes("--override-protection")) return;
    const change = { command, before, after: this.state };
    const guarded = before.reads.filter(
      ({ folder }) => before.stored.environments.get(folder)?.isProtected,
    );
    const harms = flags === "--share" ? findHarms(change) : findStoppedPrograms(change, guarded);
    for (const harm of harms) this.report(harm);
  }

  /** The command may meet a hazard of its own, and it may be one for an administrator. */
  async #runQuoted(person: Person, chain: string): Promise<void> {
    const [line = "", ...rest] = chain.split(" && holdfast ");
    for (const each of new Set<Person>([person, "admin"])) {
      const { code } = readError(await this.#run(each, { line }));
      if (code !== undefined && !isHazard(code)) continue;
      if (code === undefined && rest.length > 0) {
        await this.#runQuoted(person, rest.join(" && holdfast "));
      }
      return;
    }
    this.report("A quoted command does not run");
  }

  /** Reverses what a remedy or a fault did to the secrets, so later commands have more to break. */
  async #putBack({ stored }: State): Promise<void> {
    const now = this.state.stored.secrets;
    const changes = [...new Set([...stored.secrets.keys(), ...now.keys()])].flatMap((name) => {
      const old = stored.secrets.get(name);
      if (old === undefined) return [{ name, action: "delete" }];
      if (old.value === now.get(name)?.value) return [];
      return [
        {
          name,
          action: "put",
          restore: true,
          tags: old.tags,
          versions: [{ secretString: old.value }],
        },
      ];
    });
    if (changes.length === 0) return;
    await this.#company.node.client.changeSecrets({ changes, overrideProtection: true });
    this.#company.transcript.push(
      `  The test puts back ${changes.map(({ name }) => name).join(", ")}`,
    );
    this.state = await observe(this.#company);
  }
}
