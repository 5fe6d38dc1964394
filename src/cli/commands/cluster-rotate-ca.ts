// `holdfast cluster rotate-ca`: replaces the region's CA in steps, while the region serves.
import { X509Certificate } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { Argument, type Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { caPhase, nextCaStep, type CaPhase, type CaStep } from "../../contract/ca-phases.ts";
import type { CaLaggard, DescribeCaResponse } from "../../generated/public-contract.ts";
import { collect, command } from "../core/command.ts";
import { clientOptionsOf } from "../core/connection.ts";
import { UsageError } from "../core/errors.ts";
import { reply, type Output } from "../core/output.ts";
import { seconds } from "../core/time.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";

interface Options {
  readonly wait?: number;
  readonly skipRegion?: readonly string[];
  readonly bundleFile?: string;
}

const pollMs = 500;
/** Allows for a member that does not respond. */
const timeout = { deadlineMs: 15_000 };

const summaries: Readonly<Record<CaPhase, string>> = {
  none: "The region has its first CA.",
  prepared: "Both CAs are trusted, and the old one signs. Give every client the bundle.",
  switched: "Both CAs are trusted, and the new one signs.",
  finished: "The region has dropped the old CA. Remove it from the clients.",
  aborting: "Both CAs are trusted, and the old one signs again.",
  aborted: "The region has dropped the new CA.",
};

const steps: Readonly<Record<CaStep | "status", string>> = {
  prepare: "create a new CA, trust both, and print the bundle for clients",
  switch: "reissue the nodes' certificates from the new CA",
  finish: "drop the old CA and close its connections",
  abort: "return to the old CA and drop the new one",
  status: "show the phase and who is behind",
};

export const rotateCaCommand = command(
  "cluster rotate-ca",
  "replace the region's CA in steps, while it serves",
  "prepare --bundle-file ca.pem",
  "status",
)
  .addArgument(new Argument("<step>", "what to do").choices(Object.keys(steps)))
  .option("--bundle-file <file>", "replace this file with the CA bundle for clients")
  .option(
    "--wait <duration>",
    "exit with 1 if a member or region is behind after this long",
    seconds,
    30,
  )
  .option("--skip-region <region>", "do not wait for this linked region; repeatable", collect)
  .details(
    Object.entries(steps)
      .map(([step, effect]) => `${step.padEnd(9)}${effect}`)
      .join("\n"),
  )
  .call(async (client, step: CaStep | "status", options: Options, self: Command) => {
    // A caller who may not see the outcome is denied before anything changes.
    const before = await client.describeCa({});
    if (step === "status") return report(before, options);
    if (step === "switch" && before.phase === "prepared") requireOwnTrust(before, self);
    const take = async (): Promise<DescribeCaResponse> => {
      await client.rotateCa({ step, skipRegions: [...(options.skipRegion ?? [])] });
      return onceConfirmed(client, options);
    };
    const state = await take();
    const isHalfway =
      step === "abort" && state.phase === "aborting" && awaited(state, options).length === 0;
    return report(isHalfway ? await take() : state, options);
  }, timeout);

/** A command line that trusts only the old CA could not even abort after the switch. */
function requireOwnTrust(state: DescribeCaResponse, self: Command): void {
  const compact = (pem: string): string => pem.replace(/\s/g, "");
  const own = compact(clientOptionsOf(self).ca ?? "");
  const [hasOld, hasNew] = authoritiesOf(state).map((pem) => own.includes(compact(pem)));
  if (hasOld !== true || hasNew === true) return;
  throw new UsageError(
    `Your own CA file lacks the new CA, so the switch would lock you out. Update it, and that of every client, with ${quotedCommand("cluster rotate-ca", "status", { bundleFile: "FILE" })}`,
  );
}

function authoritiesOf({ bundle = "" }: DescribeCaResponse): readonly string[] {
  return bundle.split(/(?=-----BEGIN)/);
}

function awaited(
  { behind }: DescribeCaResponse,
  { skipRegion = [] }: Options,
): readonly CaLaggard[] {
  return behind.filter(({ kind, name = "" }) => kind === "member" || !skipRegion.includes(name));
}

async function onceConfirmed(
  client: HoldfastClient,
  options: Options,
): Promise<DescribeCaResponse> {
  const end = performance.now() + (options.wait ?? 0) * 1_000;
  for (let round = 0; ; round++) {
    const state = await client.describeCa({});
    const names = awaited(state, options).map(({ name }) => name);
    if (names.length === 0 || performance.now() >= end) return state;
    if (round === 4) printErr(`Waiting for ${oneLine(names.join(", "))}...\n`);
    await pause(pollMs);
  }
}

function report(state: DescribeCaResponse, options: Options): Output {
  const { bundle = "", behind } = state;
  const phase = caPhase(state.phase);
  if (options.bundleFile !== undefined) writeBundle(options.bundleFile, state);
  const next = nextCaStep[phase];
  const lines = [
    `Phase: ${phase}. ${summaries[phase]}`,
    ...authoritiesOf(state).map(
      (pem, at) =>
        `${at === 0 ? "Signs" : "Also trusted"}: SHA-256 ${new X509Certificate(pem).fingerprint256}`,
    ),
    ...behind.map(({ message = "" }) => `Behind: ${oneLine(message)}`),
    ...(next === "prepare" ? [] : [`Next: ${commandLine("cluster rotate-ca", next)}`]),
    phase === "prepared" && options.bundleFile === undefined ? `\n${bundle}` : "",
  ];
  const isFailure = awaited(state, options).length > 0;
  return reply("DescribeCaResponse", state, { text: lines.join("\n"), isFailure });
}

function writeBundle(file: string, { bundle = "", phase }: DescribeCaResponse): void {
  try {
    writeDurableFile(file, bundle, "everybody");
  } catch (error) {
    const { code = "failed" } = error as NodeJS.ErrnoException;
    throw new UsageError(
      `The phase is "${caPhase(phase)}", but "${file}" cannot be written (${code}). Run this again with another --bundle-file`,
    );
  }
}
