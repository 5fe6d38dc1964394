// The CPU time of whole commands, beside `vault kv get`. Each reads over TLS.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { packageFolder } from "../../src/base/package-folder.ts";
import { systemCas } from "../../src/base/system-cas.ts";
import { builtExecutable } from "../../test/support/built-executable.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { defineEnvironment } from "./environments.ts";
import { quantile } from "./load.ts";
import { runForCpuTime } from "./timed-command.ts";
import { VaultRegion } from "./vault-region.ts";

const trustOneCa = "tls.createSecureContext({ ca: fs.readFileSync(process.env.HOLDFAST_CA_FILE) })";
const get = ["secret", "get", "bench/of30/S0"];

const sizes = [30, 300];
const [ofVault, ofGet, ofRun] = [0, 3, 5];

/** Goals refer to the command at the position `base`. */
interface Command {
  readonly name: string;
  readonly words: readonly string[];
  readonly variables?: NodeJS.ProcessEnv;
  readonly base: number;
  readonly goal?: number;
  readonly maxExtraMs?: number;
}

/** `holdfast` is the executable. */
const commands: readonly Command[] = [
  { name: "vault kv get", words: ["vault", "kv", "get", "secret/bench/0"], base: ofVault },
  {
    name: "Node.js, with one CA and no program",
    words: [process.execPath, "-e", trustOneCa],
    base: ofVault,
  },
  {
    name: "the npm package's secret get",
    words: [process.execPath, join(packageFolder(), "dist/bundled/holdfast.cjs"), ...get],
    base: ofVault,
    goal: 1.3,
  },
  { name: "holdfast secret get", words: ["holdfast", ...get], base: ofVault, goal: 1.05 },
  {
    name: "holdfast secret get with a system CA",
    words: ["holdfast", ...get],
    variables: { HOLDFAST_CA_FILE: undefined, SSL_CERT_FILE: "system.pem" },
    base: ofGet,
    maxExtraMs: 20,
  },
  ...sizes.flatMap((size) =>
    [[], ["--no-mask"]].map((flags) => ({
      name: ["holdfast run", ...flags, `with ${size} variables`].join(" "),
      words: ["holdfast", "run", "-e", `of${size}`, ...flags, "--", "echo", "ready"],
      ...(size === 30 ? { base: ofVault, goal: 1.2 } : { base: ofGet, goal: 1.5 }),
    })),
  ),
  ...sizes.map((size, at) => ({
    name: `holdfast run with ${size} variables and an offline copy`,
    words: ["holdfast", "run", "-e", `kept${size}`, "--", "echo", "ready"],
    base: ofRun + 2 * at,
    goal: 1.05,
  })),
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
    commands.map(
      ({ words, variables }) => runForCpuTime(words, { ...env, ...variables }, region.home).cpuMs,
    ),
  );
  const median = (of: (round: readonly number[]) => number): number =>
    quantile(
      times.map(of).sort((one, other) => one - other),
      0.5,
    );
  console.log(`User and system time of a command, median of ${rounds} rounds:`);
  let exitCode = 0;
  for (const [at, { name, base, goal, maxExtraMs }] of commands.entries()) {
    const ms = median((round) => round[at] ?? NaN);
    const ratio = median((round) => (round[at] ?? NaN) / (round[base] ?? NaN));
    const extraMs = median((round) => (round[at] ?? NaN) - (round[base] ?? NaN));
    const [figure, limit, comparison] =
      maxExtraMs === undefined
        ? [ratio, goal, `${ratio.toFixed(2)} times`]
        : [extraMs, maxExtraMs, `${Math.round(extraMs)} ms more than`];
    const wanted = limit === undefined ? "" : ` (goal: ${limit})`;
    console.log(`  ${name}: ${Math.round(ms)} ms, ${comparison} ${commands[base]?.name}${wanted}`);
    if (figure > (limit ?? Infinity)) exitCode = 1;
  }
  return exitCode;
}

/** Stores the secrets, and returns the commands' environment. */
async function prepare(region: BenchRegion, vault: VaultRegion): Promise<NodeJS.ProcessEnv> {
  using client = region.client();
  for (const size of sizes) {
    await defineEnvironment(client, size);
    await defineEnvironment(client, size, "7d");
  }
  writeFileSync(join(region.home, "holdfast.yaml"), "version: 3\napplication: bench/\n");
  // oxlint-disable-next-line id-denylist -- Vault's name
  await vault.write("secret/data/bench/0", { data: { value: "the-value-of-0" } });
  const variables = region.fleet.environment(regionName);
  // The store of a machine on which the company has installed its CA.
  writeFileSync(join(region.home, "system.pem"), systemCas() + region.access.ca);
  const { bin } = await builtExecutable();
  return {
    ...variables,
    NODE_EXTRA_CA_CERTS: undefined,
    PATH: `${bin}:${process.env["PATH"]}`,
    HOME: region.home,
    VAULT_ADDR: (await vault.leader()).endpoint,
    VAULT_TOKEN: region.access.vaultToken,
    VAULT_CACERT: variables["HOLDFAST_CA_FILE"],
  };
}
