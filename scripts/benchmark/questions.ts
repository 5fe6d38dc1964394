// `secret readers` and `access offboard` over a long audit log, beside `grep -c`. The log continues
// a real node's, with copies of its record of a read: 2,000 people read 1,000 secrets.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { nodePlaces } from "../../cluster/local/places.ts";
import { ChainedLines, readLink, type ChainHead } from "../../src/core/audit/chain.ts";
import { filesOfNode, trailFileName } from "../../src/core/audit/trail-files.ts";
import { holdfastProgram } from "../../test/cli/run-holdfast.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { timeCommand } from "./timed-command.ts";

const [secrets, people, recordsPerFile, goalMiB] = [1_000, 2_000, 50_000, 512];

/** Prints its figures. Returns the exit code: 1 if the goal is missed. */
export async function measureQuestions(records: number): Promise<number> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  using client = region.client();
  const value = { secretString: "value", clientRequestToken: "0".repeat(32) };
  for (let at = 0; at < secrets; at += 1) {
    await client.createSecret({ name: `app/${at}/db`, ...value });
  }
  await client.getSecretValue({ secretId: "app/0/db" });
  const { id } = await region.leader();
  const directory = `${nodePlaces(region.home, regionName, id).dataDir}-audit`;
  const part = { kind: "region", region: regionName } as const;
  await region.fleet.stop(part);
  extendLog(directory, id, records);
  await region.fleet.start(part);
  await region.fleet.waitReady();

  console.log(`${records} audit records, a tenth by one person and a tenth of one secret:`);
  timeCommand("grep -c", ["grep", "-rcF", "user/leaver", directory], {});
  const lines = ["secret readers app/0/db", "access offboard user/leaver --dry-run"];
  const peaks = lines.map((line) => {
    const command = [process.execPath, holdfastProgram, ...line.split(" "), "-o", "json"];
    const { stdout, mib } = timeCommand(line, command, region.fleet.environment(regionName));
    const { Readers, Secrets, Problems, Notes } = JSON.parse(stdout) as Record<string, unknown[]>;
    assert.deepEqual([Problems, Notes], [[], []]);
    console.log(`    ${(Readers ?? Secrets ?? []).length} rows`);
    return mib;
  });
  const status = readFileSync(`/proc/${(await region.leader()).pid}/status`, "utf8");
  const node = Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1024);
  console.log(`  the node: ${node} MiB (goal for each: ${goalMiB} MiB)`);
  return Math.max(node, ...peaks) < goalMiB ? 0 : 1;
}

function extendLog(directory: string, nodeId: string, records: number): void {
  const files = filesOfNode(nodeId, readdirSync(directory));
  const real = readFileSync(join(directory, files.at(-1) ?? ""), "utf8")
    .trimEnd()
    .split("\n");
  const read = real.findLast((line) => line.includes('"GetSecretValue"')) ?? "";
  const event = read.replace('"eventVersion":"1",', "").replace(/,"managementEvent".*/, "}");
  let head: ChainHead = readLink(real.at(-1) ?? "") ?? assert.fail("The log is torn.");
  for (let file = 0; file * recordsPerFile < records; file += 1) {
    const lines = new ChainedLines(head, recordsPerFile * (read.length + 32));
    for (let at = 0; at < recordsPerFile; at += 1) {
      const turn = Math.floor(at / 10);
      const person = at % 10 === 0 ? "user/leaver" : `user/person${turn % people}`;
      const secret = `app/${at % 10 === 1 ? 0 : turn % secrets}/db`;
      lines.add(event.replaceAll("user/administrator", person).replaceAll("app/0/db", secret));
    }
    const name = trailFileName({ nodeId, number: files.length + file + 1 });
    writeFileSync(join(directory, name), lines.bytes);
    ({ head } = lines);
  }
}
