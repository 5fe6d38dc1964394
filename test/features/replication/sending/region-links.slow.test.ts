import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { RegionLinks } from "../../../../src/features/replication/sending/region-links.ts";
import { RegionUnreachable } from "../../../../src/features/replication/region-wire.ts";
import { SetTimers } from "../../../support/set-timers.ts";
import { FleetInProcess, versionToken } from "../fleet-in-process.ts";
import { RegionInProcess } from "../region-in-process.ts";

const [here, there] = ["us-east-1", "eu-west-1"];

describe("the links of a region", () => {
  let fleet: FleetInProcess;
  let america: RegionInProcess;
  let timers: SetTimers;
  let links: RegionLinks;
  let fatal: unknown[];

  beforeEach(async () => {
    fleet = await FleetInProcess.open(here, there);
    america = fleet.region(here);
    timers = new SetTimers();
    fatal = [];
    links = new RegionLinks({
      service: america.service,
      fetchLatest: america.fetchLatest,
      wire: { ask: (to, call, request) => fleet.ask(here, to.region, { call, request }) },
      later: timers.later,
      onJobError: (error) => fatal.push(error),
    });
  });

  afterEach(async () => {
    await links.close();
    assert.deepEqual(fatal, []);
  });

  /** Has the node look, and waits until a round has ended. */
  async function look(): Promise<void> {
    links.poll();
    await timers.run();
  }

  async function createCopied(name: string, kmsKeyId?: string): Promise<void> {
    await america.call("CreateSecret", {
      name,
      kmsKeyId,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: there }],
    });
  }

  function isCopied(name: string): boolean {
    return fleet.region(there).group.view.secret(name) !== undefined;
  }

  it("go on where a node leads again that had lost the lead while one of them waited", async () => {
    fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    await look();
    assert.equal(links.stateOf(there).trouble, "it is away");
    america.group.follow();
    await timers.run();
    assert.deepEqual(timers.waits, []);

    america.group.lead(3);
    fleet.network = (sent, deliver) => deliver(sent.body);
    await createCopied("db");
    await look();

    assert.equal(links.stateOf(there).trouble, undefined);
    assert.ok(isCopied("db"));
  });

  it("sample their lag every ten seconds, and keep an hour of it", async () => {
    const after = async (ms: number) => {
      fleet.clock.advance(ms);
      await look();
      return links
        .lagHistoryOf(there)
        .map(({ behindMs, pending, failing }) => [behindMs, pending, failing]);
    };
    fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    await look();
    await createCopied("db");

    assert.deepEqual(await after(9_000), [[0, 0, false]]);
    assert.deepEqual(await after(1_000), [
      [0, 0, false],
      [10_000, 1, true],
    ]);
    assert.deepEqual(await after(3_595_000), [
      [10_000, 1, true],
      [3_605_000, 1, true],
    ]);
  });

  it("show an answer that cannot be read as their trouble, and ask again", async () => {
    await createCopied("db");
    fleet.network = () => Promise.resolve(Uint8Array.of(0xff));
    await look();
    assert.match(links.stateOf(there).trouble ?? "", /Cannot read another region's answer/);

    fleet.network = (sent, deliver) => deliver(sent.body);
    await timers.run();

    assert.equal(links.stateOf(there).trouble, undefined);
    assert.ok(isCopied("db"));
  });

  for (const conflict of [
    refuseCall("records_changed", {}),
    refuseCall("region_parcel_refused", { reason: "out_of_order" }),
  ]) {
    const rejectBatches = (count: number): void => {
      let left = count;
      fleet.network = (sent, deliver) =>
        sent.call === "deliver" && left-- > 0 ? Promise.reject(conflict) : deliver(sent.body);
    };

    it(`send a batch again after one ${conflict.refusal.code}, and report no error`, async () => {
      await createCopied("db");
      rejectBatches(1);

      await look();

      assert.equal(links.stateOf(there).trouble, undefined);
      assert.ok(isCopied("db"));
    });

    it(`report ${conflict.refusal.code} if it persists`, async () => {
      await createCopied("db");
      rejectBatches(Infinity);

      await look();

      assert.equal(links.stateOf(there).trouble, conflict.message);
    });
  }

  it("retry a failed replica with growing delays until its key is enabled again", async () => {
    const europe = fleet.region(there);
    const keyId = (await europe.call("CreateKey", {})).keyMetadata?.keyId ?? "";
    await europe.call("DisableKey", { keyId });
    await look();
    const addReplicaRegions = [{ region: there, kmsKeyId: keyId }];
    await america.call("CreateSecret", {
      name: "db",
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions,
    });
    const after = async (ms: number): Promise<void> => {
      fleet.clock.advance(ms);
      for (let round = 0; round < 3; round += 1) await look();
    };
    await after(0);
    await after(10_000);
    await europe.call("EnableKey", { keyId });

    await after(10_000);
    assert.ok(!isCopied("db"));
    await after(10_000);
    assert.ok(isCopied("db"));
  });

  it("do not claim contact with a region while this node is sealed", async () => {
    america.lock();

    await look();

    assert.equal(links.stateOf(there).heardAt, undefined);
    assert.match(links.stateOf(there).trouble ?? "", /locked|sealed/);
  });

  it("hand over the last secret although hundreds before it cannot be handed over", async () => {
    const { keyMetadata } = await america.call("CreateKey", {});
    const keyId = keyMetadata?.keyId ?? "";
    const stuck = Array.from({ length: 300 }, (_none, number) => `stuck-${number}`);
    for (const name of stuck) await createCopied(name, keyId);
    await createCopied("free");
    await fleet.settle();
    await america.call("SwitchOver", { to: there });
    // As after a restore from an older backup: it needs the values again, which do not open now.
    const lost = stuck.map((name) => ({ row: "secret", name, record: undefined }) as const);
    fleet.region(there).group.view.absorb(lost);
    await america.call("DisableKey", { keyId });

    for (let round = 0; round < 5; round += 1) await look();

    const taskOf = (name: string) => america.group.view.secret(name)?.placement?.copies[0]?.task;
    assert.deepEqual(["stuck-0", "stuck-299", "free"].map(taskOf), ["lead", "lead", "copy"]);
  });

  it("tell of changes while copies are compared, and compare them again if that fails", async () => {
    const { promise: hungUp, reject: hangUp } = rejectedLater();
    fleet.network = (sent, deliver) => (sent.call === "compare" ? hungUp : deliver(sent.body));
    await look();
    await createCopied("db");
    await look();
    assert.ok(isCopied("db"));
    assert.equal(links.stateOf(there).trouble, undefined);

    hangUp(new RegionUnreachable("it hung up"));
    await timers.run();
    assert.equal(links.stateOf(there).trouble, "it hung up");

    fleet.network = (sent, deliver) => deliver(sent.body);
    fleet.clock.advance(3_700_000);
    await timers.run();
    await timers.run();
    assert.equal(links.stateOf(there).trouble, undefined);
  });

  it("report no error once the region is back from an outage that ended a comparison", async () => {
    const { promise: hungUp, reject: hangUp } = rejectedLater();
    fleet.network = (sent, deliver) => (sent.call === "compare" ? hungUp : deliver(sent.body));
    await look();
    fleet.network = () => hungUp;
    hangUp(new RegionUnreachable("it is away"));
    await look();

    fleet.network = (sent, deliver) => deliver(sent.body);
    await timers.run();

    assert.equal(links.stateOf(there).trouble, undefined);
  });

  it("name a secret that nobody can change, and the command that ends that", async () => {
    await createCopied("db");
    await fleet.settle();
    const backup = fleet.region(there).keep();
    await fleet.region(there).call("FailOver", { from: here });
    await america.call("TagResource", { secretId: "db", tags: [{ key: "team", value: "shop" }] });
    await america.push(there);
    await fleet.introduce(america, await fleet.restore(fleet.region(there), backup));

    for (let round = 0; round < 5; round += 1) await look();

    assert.match(
      links.stateOf(there).trouble ?? "",
      /^1 secrets have no primary region .* such as db\. Run "holdfast region compare eu-west-1 --decide" to make this region their primary\.$/,
    );
  });
});

function rejectedLater() {
  let reject: (reason: Error) => void = () => undefined;
  const promise = new Promise<never>((_resolve, rejects) => {
    reject = rejects;
  });
  return { promise, reject };
}
