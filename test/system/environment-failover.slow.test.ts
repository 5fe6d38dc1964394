// The commands for environments in a standby region, during an outage, and after a failover.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { ownFleet } from "../support/fleets.ts";
import { until } from "../support/waiting.ts";

const [primary, standby] = ["us-east-1", "eu-west-1"];

describe("an environment in two regions", () => {
  it("takes changes only in its primary region, wherever that is", async () => {
    await using inUse = await ownFleet({ regions: [primary, standby], nodesPerRegion: 1 });
    const { fleet } = inUse;
    const project = "version: 2\ndefault: dev\nenvironments:\n  dev: p/\n  both: [shared/, p/]\n";
    writeFileSync(join(fleet.home, "holdfast.yaml"), project);
    async function type(region: string, line: string, more = {}): Promise<string> {
      const environment = { ...fleet.environment(region), ...more };
      const run = await runHoldfast(line.split(" "), { environment, cwd: fleet.home });
      return `${run.exitCode} ${run.stdout}${run.stderr}`;
    }
    const alone = { HOLDFAST_OTHER_REGIONS: "" };
    const arrives = (name: string) =>
      until(`${name} is replicated`, async () =>
        (await type(standby, `get ${name}`, alone)).startsWith("0"),
      );
    assert.match(await type(primary, `region identities share ${standby}`), /^0 /);
    assert.match(await type(standby, `region identities follow ${primary} --yes`), /^0 /);
    assert.match(
      await type(primary, `region protect --to ${standby} --prefix p/`),
      /Added the rule/,
    );
    await type(primary, "set -e shared/ S=1");
    await type(primary, "set A=1");
    await arrives("A");

    assert.match(await type(standby, "set B=2", alone), /^1 .*only replicas.* us-east-1/);
    assert.match(await type(standby, "set B=2"), /^0 create/);
    assert.equal(await type(primary, "get B", alone), "0 2");
    for (const line of ["export - -e both", "run -e both true"]) {
      assert.match(
        await type(standby, line),
        /^1 [^]*shared\/ needs a secret or a definition in this region/,
      );
    }

    assert.match(await type(standby, "set -e shared/ S=2"), /^0 update/);
    assert.equal(await type(primary, "get S -e shared/", alone), "0 2");
    assert.match(await type(standby, "set -e new/ N=1", alone), /^0 [^]*new\/ is new in eu-west-1/);

    await type(primary, `region protect --to ${standby} --prefix empty/`);
    assert.match(await type(primary, "env create empty/ --yes"), /^0 /);
    await until("the definition is replicated", async () =>
      (await type(standby, "list -e empty/", alone)).startsWith("0"),
    );
    assert.match(await type(standby, "set -e empty/ E=1"), /^0 create/);
    assert.equal(await type(primary, "get E -e empty/", alone), "0 1");

    await arrives("B");
    await fleet.stop({ kind: "region", region: primary }, "at_once");
    assert.match(await type(primary, "get B"), /^0 2Warning: The nearest region does not serve/);
    assert.match(await type(primary, "set C=3"), /^3 Cannot reach/);
    assert.match(await type(standby, "set C=3"), /^1 .*only replicas.*does not respond/s);
    assert.match(
      await type(standby, `region failover --from ${primary} --to ${standby} --yes`),
      /^0 /,
    );

    assert.match(await type(primary, "set C=3"), /^0 create/);
    assert.match(await type(primary, "export -"), /^0 A=1\nB=2\nC=3\nWarning: Using the region at/);
  });
});
