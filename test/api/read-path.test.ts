// How much of the source one read runs through, measured with V8's precise coverage.
import assert from "node:assert/strict";
import { Session } from "node:inspector/promises";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { startWholeNode, type WholeNode } from "../conformance/one-node-region.ts";
import { drafts } from "../services/access/asked-operations.ts";
import { until } from "../system/test-region.ts";
import { bearer, CallerMaker, everything } from "./made-callers.ts";
import { askOverHttps, GrpcWire, methods } from "./public-callers.ts";

/** The present count. Lower it when the path gets shorter. */
const maxFiles = 85;

describe("a warm GetSecretValue on the leader", function () {
  this.timeout(60_000);
  let node: WholeNode;
  let user: Awaited<ReturnType<CallerMaker["user"]>>;

  before(async () => {
    const intervals: NodeJS.Timeout[] = [];
    const { setInterval } = globalThis;
    globalThis.setInterval = ((callback: () => void, ms: number) => {
      intervals.push(setInterval(callback, ms));
      return intervals.at(-1);
    }) as typeof setInterval;
    node = await startWholeNode().finally(() => (globalThis.setInterval = setInterval));
    const { grpc, tls, credentials } = node;
    using client = new HoldfastClient({
      endpoints: [grpc],
      ca: tls.cert,
      token: credentials.token,
    });
    await until("the node is unsealed", async () => {
      return (await client.clusterStatus().catch(() => undefined))?.locked === false;
    });
    await client.createSecret({
      name: drafts.GetSecretValue.secretId ?? "",
      secretString: "hunter2",
    });
    user = await new CallerMaker(node, client).user(everything);
    // Raft's ticks would count as part of a read. A leader that is the only voter needs none.
    intervals.forEach(clearInterval);
  });

  after(() => node[Symbol.asyncDispose]());

  it(`crosses at most ${maxFiles} files over gRPC`, async () => {
    using wire = new GrpcWire(node, bearer(user.token));
    const method = methods.get("GetSecretValue");
    assert.ok(method !== undefined);
    assertShort(await filesCrossed(() => wire.ask(method, drafts.GetSecretValue)));
  });

  it(`crosses at most ${maxFiles} files over the AWS endpoint`, async () => {
    assertShort(await filesCrossed(() => askOverHttps(node, "GetSecretValue", user.key)));
  });
});

function assertShort(files: readonly string[]): void {
  assert.ok(files.includes("api/pipeline.js") && files.includes("audit/chain.js"), "it measures");
  assert.ok(files.length <= maxFiles, `${files.length} files:\n${files.join("\n")}`);
}

/** The files of src/ in which a function runs during each of 20 reads. */
async function filesCrossed(read: () => Promise<string>): Promise<readonly string[]> {
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
  const rounds: string[][] = [];
  while (rounds.length < 20) {
    await session.post("Profiler.takePreciseCoverage");
    assert.equal(await read(), "allowed");
    const { result } = await session.post("Profiler.takePreciseCoverage");
    const ran = result.filter(({ functions }) => functions.some(({ ranges }) => ranges[0]?.count));
    rounds.push(ran.flatMap(({ url }) => url.split("/dist/src/").slice(1)));
  }
  await session.post("Profiler.stopPreciseCoverage");
  session.disconnect();
  const [first = []] = rounds;
  return first.filter((file) => rounds.every((round) => round.includes(file))).sort();
}
