// Two nodes serve the same reads, one with compactAudit and one without.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { after, before, describe, it } from "mocha";
import { isObject } from "../../../src/base/json-object.ts";
import { firstLink } from "../../../src/core/audit/chain.ts";
import { segmentName } from "../../../src/features/audit-shipping/archive.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { until } from "../../support/waiting.ts";
import { reader, reads, tags } from "./application.ts";

type Served = Awaited<ReturnType<typeof serve>>;
const nodes: DevNode[] = [];

async function serve(settings: object) {
  const node = await startDevNode({ settings });
  nodes.push(node);
  for (const name of ["shop/A", "shop/B", "base/C"]) {
    const clientRequestToken = name.slice(-1).repeat(32);
    await node.client.createSecret({ name, secretString: "text", clientRequestToken });
  }
  const secretString = '{"include":["base/"]}';
  await node.client.createSecret({ name: "shop/.environment", secretString, tags });
  const [grpc, aws] = await reader(node, "app");
  const all = Date.now();
  await grpc.getEnvironment({ name: "shop/" });
  const repeats = Date.now() + 1;
  await until("the clock has moved", () => Date.now() > repeats);
  for (const read of Object.values(reads)) await read(grpc, aws, "shop/");
  await grpc.batchGetSecretValue({ secretIdList: ["shop/", "shop/A", "absent"] });
  const log = readFileSync(join(node.folder, "node/audit/audit-us-east-1-n1-00000001.jsonl"));
  const archive = join(node.folder, "audit-archive/us-east-1", firstLink(log)?.chainId ?? "");
  mkdirSync(archive, { recursive: true });
  writeFileSync(join(archive, segmentName(log) ?? ""), gzipSync(log));
  return { node, archive, all, repeats, isCompact: log.includes('"sources":') };
}

/** Removes what differs between any two nodes: times, random IDs and positions in the chain. */
function comparable(text: string): string {
  const sorted: unknown = JSON.parse(text, (_name, value: unknown) =>
    isObject(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => a.localeCompare(b)))
      : value,
  );
  return JSON.stringify(sorted, undefined, 1)
    .replace(/\d{4}-\d\d-\d\dT[\d:.+Z]+|[\da-f-]{32,}(\.\d+)?|holdfast-test-\w+/g, "")
    .replace(/"Name": "\w{20,22}"/g, "")
    .replace(/(secret:[\w/.]+)-\w{6}/g, "$1")
    .replace(/"(seq|accessKeyId)": ?[^,]+/g, "");
}

describe("compactAudit", () => {
  let on: Served;
  let off: Served;
  let earlier: Served;
  before(async () => {
    earlier = await serve({});
    [on, off] = [await serve({}), await serve({ compactAudit: undefined })];
  });
  after(() => Promise.all(nodes.map(async (node) => node[Symbol.asyncDispose]())));

  it("is on in a new region, and off if unset", () => {
    assert.deepEqual([on.isCompact, off.isCompact], [true, false]);
  });

  it("leaves a chain that verifies", async () => {
    await on.node.holdfast(`audit verify ${join(on.node.folder, "node/audit")}`);
  });

  for (const period of ["all", "repeats"] as const) {
    it(`does not change the pages of a search of ${period}`, async () => {
      const search = async (served: Served, filter: object) => {
        const pages = [];
        const ids = [];
        const request = { principal: "user/app", since: served[period], ...filter };
        let nextToken: string | undefined;
        do {
          const page = await served.node.client.searchAudit({ ...request, nextToken });
          pages.push(page.records.map(({ json = "" }) => comparable(json)));
          ids.push(...page.records.map(({ eventId }) => eventId));
          assert.equal(new Set(ids).size, ids.length);
          ({ nextToken } = page);
        } while (nextToken);
        assert.ok(ids.length > 0);
        return pages;
      };
      for (const filter of [
        { maxResults: 3 },
        { action: "GetSecretValue", maxResults: 2 },
        { action: "GetEnvironment" },
        { secret: "000000000000:secret:base/C" },
        { secretName: "shop/B" },
      ]) {
        assert.deepEqual(await search(on, filter), await search(off, filter));
      }
    });

    const reports = [
      "secret readers base/C",
      "access offboard user/app --dry-run",
      "access suggest user/app",
    ];
    for (const line of ["audit search --principal user/app", ...reports]) {
      it(`does not change ${line} for ${period}, also from an archive`, async () => {
        const run = async ({ node: { environment } }: Served, of: Served, ...more: string[]) => {
          const since = ["--since", new Date(of[period]).toISOString()];
          const words = [...line.split(" "), ...since, ...more, "-o", "json"];
          const { stdout, stderr } = await runHoldfast(words, { environment });
          assert.match(stdout, /base\/C|C{32}/, stderr);
          return comparable(stdout);
        };
        assert.equal(await run(on, on), await run(off, off));
        // A node does not count its own archive twice, so an earlier node reads both.
        const flag = reports.includes(line) ? ["--archive"] : [];
        assert.equal(
          await run(earlier, on, ...flag, on.archive),
          await run(earlier, off, ...flag, off.archive),
        );
      });
    }
  }
});
