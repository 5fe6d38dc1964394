// A planned move whose load balancer follows it after the first request, against scripted
// responses. test/system/haproxy.slow.test.ts uses the real HAProxy.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { listDirectConsoles } from "../../src/features/replication/shared/region-moves.ts";
import { CommandBench } from "./command-bench.ts";

const isMove = (operation: string) => operation === "SwitchOver" || operation === "FailBack";

function failStatus(): never {
  throw refuseCall("unrecognized_client", {});
}

async function move(line: string, { isSourceReachable = true, hasStatus = true } = {}) {
  const rest = { to: ["far"], secrets: 2, complete: true };
  await using source = await CommandBench.open(async () => rest);
  const members = isSourceReachable ? [{ nodeId: "n1", grpcAddress: source.region.endpoint }] : [];
  const status = { region: "here", members };
  await using balancer = await CommandBench.open(
    async (operation, request) => {
      if (!isMove(operation)) return {};
      if (status.region === "far") {
        if (!hasStatus) Object.defineProperty(status, "members", { get: failStatus });
        if (operation === "FailBack") return { to: [], complete: true };
        throw refuseCall("region_unknown", { region: "far", isOwn: true });
      }
      if (!("dryRun" in request)) status.region = "far";
      return { to: ["far"], secrets: 1, complete: false };
    },
    { status },
  );
  return await balancer.holdfast(`region ${line} --yes`);
}

describe("a move that the load balancer follows before its end", () => {
  for (const line of ["switchover --to far", "failback"]) {
    it(`${line} moves the rest through the nodes of the first region`, async () => {
      const { exitCode, stdout, stderr } = await move(line);

      assert.equal(exitCode, 0, stderr);
      assert.match(stdout, /Secrets moved to far: 3/);
    });

    it(`${line} says how to finish if it cannot reach those nodes`, async () => {
      const { exitCode, stderr } = await move(line, { isSourceReachable: false });

      assert.equal(exitCode, 1);
      assert.match(stderr, /secrets may be left in here[^]*--endpoint set to a node of here/);
    });
  }

  it("does not take an empty failback for complete if the endpoint gives no status", async () => {
    const { stdout } = await move("failback", { hasStatus: false });

    assert.match(stdout, /Secrets moved to far: 3/);
  });
});

describe("the consoles to which a planned move is referred", () => {
  const members = [{ httpsAddress: "https://127.0.0.11:443" }];
  const standby = { activeRegion: "here", otherRegions: ["far"] };

  it("are those of the nodes, at any other address", () => {
    const consoles = listDirectConsoles({ members, standby }, "https://127.0.0.5");

    assert.deepEqual(consoles, ["https://127.0.0.11/console/"]);
  });

  it("are none at a node's own address", () => {
    assert.deepEqual(listDirectConsoles({ members, standby }, "https://127.0.0.11"), []);
  });

  it("are none in a region without a standby", () => {
    assert.deepEqual(listDirectConsoles({ members }, "https://127.0.0.5"), []);
  });
});

describe("a change of an environment during a move", () => {
  /** The region has only a replica at the first listing, and is its primary at the next. */
  async function set(status: object) {
    let listings = 0;
    await using bench = await CommandBench.open(
      async (operation) => {
        if (operation === "DescribeSecret" || operation === "GetSecretValue") {
          throw refuseCall("secret_not_found", {});
        }
        if (operation === "ChangeSecrets") return { effect: { hiddenBreaks: 0 } };
        if (operation !== "GetEnvironment") return {};
        listings += 1;
        const primaryRegion = listings === 1 ? "far" : "here";
        const secrets = [{ name: "shop/prod/PORT", primaryRegion }];
        return { folders: [{ prefix: "shop/prod/", secrets }] };
      },
      { status: { members: [], region: "here", ...status } },
    );
    const { stderr } = await bench.holdfast("set -e shop/prod/ NEW=1 --dry-run");
    return stderr;
  }

  const waited = /^Warning: Waiting for a move[^\n]*\n$/;

  it("waits for its secrets in a region that has just become active", async () => {
    assert.match(await set({ hasJustMoved: true }), waited);
  });

  it("waits in an active region that has begun to hand its secrets over", async () => {
    const standby = { activeRegion: "here", otherRegions: ["far"] };

    assert.match(await set({ standby }), waited);
  });

  it("is rejected immediately in a standby at other times", async () => {
    const standby = { activeRegion: "far", otherRegions: ["far"] };

    assert.match(await set({ standby }), /only replicas/);
  });
});
