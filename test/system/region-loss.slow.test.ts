import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { giveAmpleLimits } from "../../cluster/local/ample-limits.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { HoldfastError } from "../../src/client/call-errors.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import {
  clientOfRegion,
  holdsVersion,
  isHeard,
  orphanValues,
  writeUntilLost,
  type Written,
} from "./region-recorder.ts";
import { hangMs, until } from "../support/waiting.ts";

const [lost, survivor, bystander] = ["us-east-1", "eu-west-1", "ap-south-1"];
const regionNames = [lost, survivor, bystander];
const secretIds = Array.from({ length: 12 }, (_, number) => `app/${number}`);

describe("a region that is lost while it is written to", () => {
  const home = mkdtempSync(join(tmpdir(), "holdfast-regions-"));
  const acknowledged: Written[] = [];
  let fleet: LocalFleet;
  let clients: Readonly<Record<string, HoldfastClient>> = {};

  const clientOf = (region: string): HoldfastClient => {
    const client = clients[region];
    assert.ok(client !== undefined);
    return client;
  };
  /** With the settings of a shell, which name the other regions too. */
  const clientFrom = (region: string): HoldfastClient =>
    new HoldfastClient(optionsFromEnvironment(fleet.environment(region)));
  const holdfast = async (region: string, ...words: readonly string[]): Promise<unknown> => {
    const environment = fleet.environment(region);
    const run = await runHoldfast(["--output", "json", "region", ...words], { environment });
    assert.equal(run.exitCode, 0, run.stderr);
    return JSON.parse(run.stdout);
  };
  const failover = ["failover", "--from", lost, "--to", survivor, "--yes"];
  const isKnown = async (principal: string, region: string): Promise<boolean> => {
    const { principals } = await clientOf(region).listPrincipals({});
    return principals.some((known) => known.principal === principal);
  };
  const signal = async (region: string, name: NodeJS.Signals): Promise<void> => {
    for (const { pid } of await fleet.nodes({ kind: "region", region })) {
      if (pid !== null) process.kill(pid, name);
    }
  };

  before(async () => {
    giveAmpleLimits(home);
    fleet = await LocalFleet.launch({
      home,
      shape: { regions: regionNames, nodesPerRegion: 1 },
    });
    await fleet.waitReady({ withinMs: hangMs });
    await fleet.introduce();
    for (const region of regionNames) {
      clients = { ...clients, [region]: await clientOfRegion(fleet, region) };
    }
  });

  after(async () => {
    for (const client of Object.values(clients)) client[Symbol.dispose]();
    await fleet[Symbol.asyncDispose]();
    rmSync(home, { recursive: true, force: true });
  });

  it("has its secrets in the other region, a moment after they were written", async () => {
    for (const name of secretIds) {
      const addReplicaRegions = [{ region: survivor }, { region: bystander }];
      await clientOf(lost).createSecret({ name, secretString: "first", addReplicaRegions });
    }
    await clientOf(lost).createPrincipal({ principal: "user/alice" });
    for (const region of [survivor, bystander]) {
      await clientOf(lost).shareIdentities({ region });
      await clientOf(region).followIdentities({ region: lost });
      await until(`${region} knows everybody`, () => isKnown("user/alice", region));
    }
    await until("the survivor knows whom to tell", async () => {
      const { identityRegions } = await clientOf(survivor).listRegions({});
      return identityRegions.includes(bystander);
    });
    await until("every secret is copied", () => isHeard(clientOf(lost)));
    const { secretString } = await clientOf(survivor).getSecretValue({ secretId: "app/3" });
    assert.equal(secretString, "first");
  });

  it("tells who watches a copy of a change, which a client there has made in the home", async () => {
    using client = clientFrom(survivor);
    const { arn: secretId = "" } = await client.describeSecret({ secretId: "app/1" });
    let written: { readonly versionId?: string | undefined } | undefined;

    // A watch begins with a heartbeat.
    for await (const { event } of client.watch({})) {
      written ??= await client.putSecretValue({ secretId, secretString: "from afar" });
      if (event?.versionIdsToStages[written.versionId ?? ""] !== undefined) break;
    }

    const { arn, secretString } = await client.getSecretValue({ secretId });
    assert.deepEqual([arn, secretString], [secretId, "from afar"]);
  });

  it("is taken over from with one command, by a region that had not heard all", async () => {
    const { arn = "" } = await clientOf(lost).describeSecret({ secretId: "app/0" });
    const writing = writeUntilLost(clientOf(lost), secretIds, acknowledged);
    await until("much is written", () => acknowledged.length > 60);
    // The way between the regions breaks first: what comes now is in one of them only.
    await signal(survivor, "SIGSTOP");
    const heard = acknowledged.length;
    await until("more is written", () => acknowledged.length > heard + 40);
    await fleet.stop({ kind: "region", region: lost }, "at_once");
    await signal(survivor, "SIGCONT");
    await writing;
    await fleet.waitReady({ part: { kind: "region", region: survivor } });

    const report = (await holdfast(survivor, ...failover)) as {
      readonly Secrets: number;
      readonly From: string;
    };

    assert.equal(report.Secrets, secretIds.length);
    assert.equal(report.From, lost);
    using ofLost = clientFrom(lost);
    await ofLost.putSecretValue({ secretId: arn, secretString: "after" });
    await clientOf(survivor).createPrincipal({ principal: "user/bob" });
    await until("the third region follows the new home", () => isKnown("user/bob", bystander));
    await until("it has the new value", async () => {
      const { secretString } = await clientOf(bystander).getSecretValue({ secretId: "app/0" });
      return secretString === "after";
    });
  });

  it("comes back as a replica that lists exactly what had not arrived", async () => {
    const missing: string[] = [];
    for (const written of acknowledged) {
      if (!(await holdsVersion(clientOf(survivor), written))) missing.push(written.versionId);
    }
    assert.ok(missing.length > 0 && missing.length < acknowledged.length, `${missing.length}`);

    await fleet.start({ kind: "region", region: lost });
    await fleet.waitReady({ part: { kind: "region", region: lost } });
    await until("all have the same", () => isHeard(clientOf(survivor)));

    const kept = await orphanValues(clientOf(lost));
    const told = acknowledged.map(({ versionId }) => kept.get(versionId));
    const lostValues = acknowledged.map(({ versionId, value }) =>
      missing.includes(versionId) ? value : undefined,
    );
    assert.deepEqual(told, lostValues);
    const { secretString } = await clientOf(lost).getSecretValue({ secretId: "app/0" });
    assert.equal(secretString, "after");
    console.log(`      ${acknowledged.length} writes, ${missing.length} had not arrived`);
  });

  it("gets its secrets back with one command, and the two agree", async () => {
    const back = (await holdfast(survivor, "failback", "--yes")) as { readonly Secrets: number };
    assert.equal(back.Secrets, secretIds.length);
    await until("the old home takes writes again", async () => {
      try {
        await clientOf(lost).putSecretValue({ secretId: "app/0", secretString: "at home" });
        return true;
      } catch (error) {
        assert.ok(error instanceof HoldfastError && error.code === "replica_read_only");
        return false;
      }
    });
    await until("all have the same", () => isHeard(clientOf(lost)));

    for (const region of [survivor, bystander]) {
      const compared = await clientOf(lost).compareRegion({ region });
      assert.deepEqual(compared, { repaired: 0, stranded: [], undecided: [], unchecked: [] });
      const { secretString } = await clientOf(region).getSecretValue({ secretId: "app/0" });
      assert.equal(secretString, "at home");
    }
    await until("its word on identities counts again", async () => {
      const { identityHome } = await clientOf(lost).listRegions({});
      return identityHome === lost && (await isKnown("user/bob", lost));
    });
  });
});
