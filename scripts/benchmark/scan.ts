// `holdfast scan` beside `grep -F -f`, on 1 GB of log lines. Needs GNU time for the peak memory.
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { holdfastProgram } from "../../test/cli/run-holdfast.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { timeCommand, type TimedCommand } from "./timed-command.ts";

const logBytes = 1e9;
const goals = { ratio: 10, mib: 512 };

/** Half of the values have a prefix in common, which also occurs in the log. */
function valueOf(number: number): string {
  const random = hash("sha256", `value ${number}`, "base64url").slice(0, 16 + (number % 24));
  return number % 2 === 0 ? random : `postgres://app:${random}@db.internal:5432/shop`;
}

function lineOf(number: number): string {
  const id = hash("sha256", `line ${number}`, "base64url");
  const messages = [
    `GET /search?q=red%20shoes&next=%2Fcart%2F${number} returned 200`,
    'connected to "postgres://app:***@db.internal:5432/shop"',
    "the request has timed out\n    at handle (/srv/shop/checkout.js:41:7)",
  ];
  return `${JSON.stringify({ time: new Date(number * 1e3), id, message: messages[number % 3] })}\n`;
}

/** Prints its figures. Returns the exit code: 1 if a goal is missed. */
export async function measureScan(count: number): Promise<number> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  using client = region.client();
  const values = Array.from({ length: count }, (_, number) => valueOf(number));
  for (let at = 0; at < count; at += 100) {
    const batch = values.slice(at, at + 100);
    await Promise.all(
      batch.map((secretString, n) => client.createSecret({ name: `scan/${at + n}`, secretString })),
    );
  }
  const [log, list] = [join(region.home, "app.log"), join(region.home, "values")];
  writeFileSync(list, values.join("\n"));
  const block = Buffer.from(Array.from({ length: 60_000 }, (_, n) => lineOf(n)).join(""));
  const leaks = Math.ceil(logBytes / block.length);
  for (let leak = 0; leak < leaks; leak += 1) {
    appendFileSync(log, block);
    appendFileSync(log, `leaked ${valueOf((leak * 97) % count)}\n`);
  }
  const measure = (name: string, command: readonly string[]): TimedCommand => {
    const timed = timeCommand(name, command, region.fleet.environment(regionName));
    assert.equal(timed.stdout.match(/app\.log:\d+:/g)?.length, leaks, timed.stderr);
    return timed;
  };
  console.log(`1 GB with ${leaks} leaks, against ${count} values:`);
  const grep = measure("grep -F -f", ["grep", "-HnF", "-f", list, log]);
  const scan = measure("holdfast scan", [process.execPath, holdfastProgram, "scan", log]);
  const ratio = scan.seconds / grep.seconds;
  console.log(`  ${ratio.toFixed(1)} times grep (goals: ${goals.ratio} times, ${goals.mib} MiB)`);
  return ratio <= goals.ratio && scan.mib < goals.mib ? 0 : 1;
}
