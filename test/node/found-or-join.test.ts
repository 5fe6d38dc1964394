// How a node begins that has no data yet, as far as its configuration decides it.
import { ConfigurationError } from "../../src/base/configuration-error.ts";
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { type Configuration } from "../../src/node/config/config.ts";
import { foundOrJoin, type StartDeps } from "../../src/node/start-raft.ts";
import { SetClock } from "../support/set-clock.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const end = "2026-01-31T12:00:00Z";

/** The parts that are asked before anybody else is. */
function partsAt(dataDir: string, now: string, until: string | undefined = end): StartDeps {
  const clock = new SetClock();
  clock.advance(Date.parse(now) - clock.now());
  const start = { kind: "found", until } as const;
  const configuration = { start, dataDir, nodeId: "n1", lastSeen: [] } as unknown as Configuration;
  return { configuration, clock, log: { notice: () => undefined } } as unknown as StartDeps;
}

describe("foundOrJoin", () => {
  it("founds a region until the time that is said", async () => {
    await using folder = await temporaryFolder();

    const { founders } = await foundOrJoin(partsAt(folder.path, "2026-01-31T11:59:59Z"));

    assert.deepEqual([...founders.voters], ["n1"]);
  });

  it("founds none later: it would be a second one, of a node that lost its data", async () => {
    await using folder = await temporaryFolder();

    const begun = foundOrJoin(partsAt(folder.path, end));

    await assert.rejects(begun, (error: unknown) => {
      assert.ok(error instanceof ConfigurationError);
      assert.match(error.message, /expired at 2026-01-31.*"holdfast cluster add"/);
      return true;
    });
  });

  it("founds none when it is not said until when", async () => {
    await using folder = await temporaryFolder();
    const parts = partsAt(folder.path, end);
    const configuration = { ...parts.configuration, start: { kind: "found" } } as const;

    await assert.rejects(foundOrJoin({ ...parts, configuration }), /has no deadline/);
  });

  it("goes on with the data that is there, whatever the time", async () => {
    await using folder = await temporaryFolder();
    mkdirSync(join(folder.path, "db"));

    await foundOrJoin(partsAt(folder.path, "2036-01-31T12:00:00Z"));
  });
});
