// `holdfast cluster wait`: the step between two restarts of a rolling upgrade.
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { oneLine, printErr, printOut } from "../../base/terminal.ts";
import { isOutage, HoldfastError } from "../../client/call-errors.ts";
import type { ClientOptions } from "../../client/client.ts";
import { AnsweredNo } from "../answered-no.ts";
import { wholeNumber } from "../argument-values.ts";
import { surveyRegion, type MemberSurvey, type RegionSurvey } from "../region-survey.ts";
import { clientOptionsOf, type GlobalOptions } from "../run-command.ts";

const pollMs = 250;

export function addWait(cluster: Command): void {
  cluster
    .command("wait")
    .description(
      "wait until every member responds, is unsealed, knows the leader and has caught up",
    )
    .option("--timeout <seconds>", "exit with 1 after this long", wholeNumber, 120)
    .action(async ({ timeout }: { readonly timeout: number }, command: Command) => {
      const waiting = await waitUntilReady(clientOptionsOf(command), timeout * 1_000);
      const isReady = waiting.length === 0;
      if (command.optsWithGlobals<GlobalOptions>().output === "json") {
        await printOut(`${JSON.stringify({ Ready: isReady, Waiting: waiting }, undefined, 2)}\n`);
      } else if (isReady) await printOut("Every member is ready.\n");
      else printErr(`Not ready after ${timeout} s. Do not restart another member.\n`);
      if (!isReady) throw new AnsweredNo();
    });
}

/** What was still missing at the end. Each reason goes to standard error when it first appears. */
async function waitUntilReady(options: ClientOptions, timeoutMs: number): Promise<string[]> {
  const deadline = performance.now() + timeoutMs;
  let earlier: string[] = [];
  for (;;) {
    const waiting = await surveyRegion(options).then(reasonsToWait, (error: unknown) => {
      // The endpoint may be the member that is restarting. A wrong token does not get better.
      if (!(error instanceof HoldfastError) || !isOutage(error.code)) throw error;
      return [`${options.endpoints.join(", ")} does not respond`];
    });
    for (const reason of waiting.filter((each) => !earlier.includes(each))) {
      printErr(`Waiting: ${oneLine(reason)}.\n`);
    }
    if (waiting.length === 0 || performance.now() >= deadline) return waiting;
    earlier = waiting;
    await pause(pollMs);
  }
}

function reasonsToWait({ members }: RegionSurvey): string[] {
  if (members.length === 0) return ["the node has not joined a region yet"];
  const indexes = members.map(({ status }) => status?.appliedIndex ?? 0);
  return members.flatMap((each) => reasonToWait(each, Math.max(...indexes)) ?? []);
}

/** The members are asked at slightly different moments, while writes go on. */
const toleratedLag = 1_000;

function reasonToWait({ member, status }: MemberSurvey, furthest: number): string | undefined {
  const { nodeId = "", grpcAddress = "an unknown address" } = member;
  if (status === undefined) return `${nodeId} does not respond at ${grpcAddress}`;
  if (status.locked === true) return `${nodeId} is sealed`;
  if (status.leader === undefined) return `${nodeId} knows no leader`;
  return furthest - (status.appliedIndex ?? 0) > toleratedLag
    ? `${nodeId} is catching up`
    : undefined;
}
