// A file that sops has encrypted outlives its region. The regions are real processes.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { ownFleet } from "../../support/fleets.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { until } from "../../support/waiting.ts";
import { programIn, requireSops } from "./programs.ts";

const [primary, standby] = ["us-east-1", "eu-west-1"];
const plain = "password: hunter2\n";

describe("a file that sops has encrypted in the primary region", () => {
  it("is decrypted by the standby before anyone has failed over, and afterwards", async function () {
    const program = requireSops(this);
    await using own = await ownFleet({ regions: [primary, standby], nodesPerRegion: 1 });
    await using folder = await temporaryFolder();
    const { fleet } = own;
    const holdfast = async (region: string, line: string): Promise<string> => {
      const run = await runHoldfast(line.split(" "), { environment: fleet.environment(region) });
      assert.equal(run.exitCode, 0, run.stdout + run.stderr);
      return run.stdout;
    };
    /** Returns what the standby says when it stops to ask. */
    const warningOf = async (line: string): Promise<string> => {
      const run = await runHoldfast(line.split(" "), { environment: fleet.environment(standby) });
      assert.notEqual(run.exitCode, 0, run.stdout + run.stderr);
      return run.stderr;
    };
    const createKey = async (region: string, alias: string): Promise<string> =>
      (JSON.parse(await holdfast(region, `key create --alias ${alias} -o json`)) as { ARN: string })
        .ARN;
    /** Only the endpoints change, as they do when a DNS name moves. */
    const sopsAt = (region: string) => {
      const endpoints = Object.entries(fleet.environment(region)).filter(([name]) =>
        /^AWS_(?:ENDPOINT|CA)/.test(name),
      );
      const environment = { ...fleet.environment(primary), ...Object.fromEntries(endpoints) };
      return programIn(program, environment, folder.path);
    };
    const encryptAt = async (region: string, arn: string, file: string): Promise<void> => {
      const text = await sopsAt(region)("encrypt", "--kms", arn, "plain.yaml");
      writeFileSync(join(folder.path, file), text);
    };
    writeFileSync(join(folder.path, "plain.yaml"), plain);
    await holdfast(primary, `region identities share ${standby}`);
    await holdfast(standby, `region identities follow ${primary} --yes`);
    await holdfast(primary, `region protect --to ${standby}`);
    await holdfast(standby, `region stand-in enable ${primary}`);
    await encryptAt(primary, await createKey(primary, "alias/sops"), "early.yaml");
    await until("the standby has the key", async () =>
      (await holdfast(primary, "key show alias/sops -o json")).includes('"HasNewestVersion": true'),
    );

    await until("the standby knows that the key is used", async () =>
      (await holdfast(standby, "key list -o json")).includes("LastUsedDate"),
    );
    assert.match(await warningOf(`region stand-in disable ${primary}`), /alias\/sops.* by its ARN/);

    await fleet.stop({ kind: "region", region: primary }, "at_once");

    assert.equal(await sopsAt(standby)("decrypt", "early.yaml"), plain);

    await holdfast(standby, `region failover --from ${primary} --yes`);
    const late = await createKey(standby, "alias/late");
    await encryptAt(standby, late, "late.yaml");
    assert.match(late, new RegExp(`^arn:aws:kms:${primary}:`));
    const shown = await holdfast(standby, "key show alias/late -o json");
    assert.equal((JSON.parse(shown) as { Applications: { ARN: string } }).Applications.ARN, late);
    assert.equal(await sopsAt(standby)("decrypt", "early.yaml"), plain);

    assert.match(await warningOf(`region forget ${primary}`), /alias\/sops.*only us-east-1 has/);

    await fleet.start({ kind: "region", region: primary });
    await until("the primary decrypts what was encrypted in its absence", () =>
      sopsAt(primary)("decrypt", "late.yaml").then(
        (text) => text === plain,
        () => false,
      ),
    );
  });
});
