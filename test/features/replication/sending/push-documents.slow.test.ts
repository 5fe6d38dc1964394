import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../../src/features/replication/region-wire.ts";
import { assertRefused } from "../../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "../fleet-in-process.ts";
import { RegionInProcess } from "../region-in-process.ts";

const [here, there] = ["us-east-1", "eu-west-1"];
const secrets = 60;

async function createCopied(from: number, to: number): Promise<void> {
  for (let number = from; number < to; number += 1) {
    await america.call("CreateSecret", {
      name: `app/${number}`,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: there }],
    });
  }
}

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open(here, there);
  [america, europe] = [fleet.region(here), fleet.region(there)];
  await createCopied(0, secrets);
});

/** From now on a region needs so long for each secret that it looks at. */
function slowDown({ group }: RegionInProcess, msEach: number): void {
  const { view } = group;
  const secret = view.secret.bind(view);
  view.secret = (name) => {
    fleet.clock.advance(msEach);
    return secret(name);
  };
}

/** How often others had their turn meanwhile. */
async function turnsDuring(work: () => Promise<unknown>): Promise<number> {
  let turns = 0;
  let isDone = false;
  const count = (): void => {
    turns += 1;
    if (!isDone) setImmediate(count);
  };
  setImmediate(count);
  await work();
  isDone = true;
  return turns;
}

describe("a parcel of many secrets", () => {
  it("holds up nobody else where it is offered and packed", async () => {
    slowDown(america, 2);

    const turns = await turnsDuring(() => america.push(there));

    assert.ok(turns >= 1.5 * secrets, `${turns} turns`);
  });

  it("holds up nobody else where it is asked for and opened", async () => {
    slowDown(europe, 2);

    const turns = await turnsDuring(() => america.push(there));

    assert.ok(turns >= 1.5 * secrets, `${turns} turns`);
  });

  it("is not packed by a node that was locked while the other region answered", async () => {
    fleet.network = async (sent, deliver) => {
      const answer = await deliver(sent.body);
      america.lock();
      return answer;
    };

    await assertRefused(america.push(there), "node_locked");
  });

  it("is not taken by a node that is locked while it opens it", async () => {
    const { view } = europe.group;
    const secret = view.secret.bind(view);
    fleet.network = (sent, deliver) => {
      if (sent.call === "deliver") {
        view.secret = (name) => {
          fleet.clock.advance(1);
          if (name === "app/30") {
            setImmediate(() => {
              europe.lock();
            });
          }
          return secret(name);
        };
      }
      return deliver(sent.body);
    };

    await assertRefused(america.push(there), "node_locked");
    assert.equal(europe.group.view.secret("app/1"), undefined);
  });
});

describe("more secrets than one parcel takes", () => {
  beforeEach(() => createCopied(secrets, 600));

  it("are packed while the region takes those before them", async () => {
    const { view } = america.group;
    const sealedValue = view.sealedValue.bind(view);
    let opened = 0;
    view.sealedValue = (...of) => {
      opened += 1;
      return sealedValue(...of);
    };
    const openedBefore: number[] = [];
    const calls: string[] = [];
    fleet.network = async (sent, deliver) => {
      calls.push(sent.call);
      await nextTurn();
      if (sent.call === "deliver") openedBefore.push(opened);
      return deliver(sent.body);
    };

    const { answered } = await america.push(there);

    assert.equal(answered, 600);
    assert.deepEqual(calls, ["offer", "deliver", "deliver", "deliver"]);
    assert.deepEqual(openedBefore, [512, 600, 600]);
  });

  it("are told from where the link broke", async () => {
    let deliveries = 0;
    fleet.network = async (sent, deliver) => {
      if (sent.call === "deliver") deliveries += 1;
      // The second is taken, but its answer does not come.
      const answer = await deliver(sent.body);
      if (deliveries === 2) throw new RegionUnreachable("it hung up");
      return answer;
    };
    await assert.rejects(america.push(there), RegionUnreachable);

    fleet.network = (sent, deliver) => deliver(sent.body);
    const { answered } = await america.push(there);

    assert.equal(answered, 600 - 256);
    assert.equal(await europe.value("app/599"), "first");
  });
});
