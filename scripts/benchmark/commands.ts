// The CPU time of whole commands, beside `vault kv get`. Each reads over TLS with its own CA file.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { holdfastProgram } from "../../test/cli/run-holdfast.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { quantile } from "./load.ts";
import { VaultRegion } from "./vault-region.ts";

const holdfast = [process.execPath, holdfastProgram];
const trustOneCa = "tls.createSecureContext({ ca: fs.readFileSync(process.env.HOLDFAST_CA_FILE) })";

/** A goal is a ratio to the first command. */
const commands = [
  { name: "vault kv get", words: ["vault", "kv", "get", "secret/bench/0"] },
  { name: "Node.js, with one CA and no program", words: [process.execPath, "-e", trustOneCa] },
  { name: "holdfast secret get", words: [...holdfast, "secret", "get", "bench/s0"], goal: 1.3 },
  {
    name: "holdfast run, with 30 secrets",
    words: [...holdfast, "run", "--from-prefix", "bench/", "--", "true"],
    goal: 1.6,
  },
];

/** Prints its figures. Returns the exit code: 1 if a goal is missed or Vault is not installed. */
export async function measureCommands(rounds: number): Promise<number> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  await using vault = await VaultRegion.open(region);
  if (vault === undefined) {
    console.log("The commands were not measured: Vault is not installed.");
    return 1;
  }
  const env = await prepare(region, vault);
  const times = Array.from({ length: rounds }, () =>
    commands.map(({ words }) => cpuMs(words, env)),
  );
  const median = (of: (round: readonly number[]) => number): number =>
    quantile(
      times.map(of).sort((one, other) => one - other),
      0.5,
    );
  console.log(`User and system time of a command, median of ${rounds} rounds:`);
  let exitCode = 0;
  for (const [at, { name, goal }] of commands.entries()) {
    const ms = median((round) => round[at] ?? NaN);
    const ratio = median((round) => (round[at] ?? NaN) / (round[0] ?? NaN));
    const wanted = goal === undefined ? "" : ` (goal: ${goal})`;
    console.log(`  ${name}: ${Math.round(ms)} ms, ${ratio.toFixed(2)} times Vault's${wanted}`);
    if (ratio > (goal ?? Infinity)) exitCode = 1;
  }
  return exitCode;
}

/** Stores the secrets, and returns the commands' environment. */
async function prepare(region: BenchRegion, vault: VaultRegion): Promise<NodeJS.ProcessEnv> {
  using client = region.client();
  for (let at = 0; at < 30; at += 1) {
    await client.createSecret({ name: `bench/s${at}`, secretString: `the-value-of-${at}` });
  }
  // oxlint-disable-next-line id-denylist -- Vault's name
  await vault.write("secret/data/bench/0", { data: { value: "the-value-of-0" } });
  const variables = region.fleet.environment(regionName);
  return {
    ...variables,
    PATH: process.env["PATH"],
    HOME: region.home,
    VAULT_ADDR: (await vault.leader()).endpoint,
    VAULT_TOKEN: region.access.vaultToken,
    VAULT_CACERT: variables["HOLDFAST_CA_FILE"],
  };
}

/** Includes the command's children. Bash reports milliseconds, and GNU time only hundredths. */
function cpuMs(words: readonly string[], env: NodeJS.ProcessEnv): number {
  const args = ["--norc", "-c", 'TIMEFORMAT="%3U %3S"; time "$@"', "bash", ...words];
  const { status, stderr } = spawnSync("bash", args, { env, encoding: "utf8" });
  assert.equal(status, 0, stderr);
  const [user = NaN, system = NaN] = stderr.trim().split(/\s/).slice(-2).map(Number);
  return (user + system) * 1_000;
}
