import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess } from "./fleet-in-process.ts";
import { accessEvents } from "../../../src/features/grants/access-events.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [here, there] = ["us-east-1", "eu-west-1"];
const folder = { prefix: "prod/", level: "read" } as const;
const wanted = { ...folder, durationSeconds: 3_600, reason: "Checkout fails" };
const share = { ...folder, holder: "readers/shop/" };
const hourMs = 3_600_000;

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
let dana: Principal;
let lee: Principal;

async function user(principal: string): Promise<Principal> {
  await america.call("CreatePrincipal", { principal });
  const { arn = "", uniqueId } = america.parts.access.known.principal(principal)?.record ?? {};
  return { arn, account: america.parts.identity.account, kind: "user", userId: uniqueId };
}

async function request(region = america, breakGlass = false): Promise<string> {
  return (await region.call("RequestAccess", { ...wanted, breakGlass }, dana)).request?.id ?? "";
}

async function approved(): Promise<string> {
  const id = await request();
  await america.call("ApproveAccessRequest", { id }, lee);
  await fleet.settle();
  return id;
}

/** Dana comes to read production only through a share, in both regions. */
async function shared(): Promise<void> {
  await america.call("PutGrant", { holder: "user/dana", level: "read", prefix: "shop/" });
  await fleet.settle();
  assert.deepEqual(await mayRead(), [false, false]);
  await america.call("PutGrant", share);
  await fleet.settle();
  assert.deepEqual(await mayRead(), [true, true]);
}

/** Whether Dana may read production, in each region. */
function mayRead(): Promise<unknown[]> {
  const checks = [{ action: "secretsmanager:GetSecretValue", resource: "prod/db" }];
  return Promise.all(
    fleet.regions.map(
      async (region) => (await region.call("CheckPermissions", { checks }, dana)).allowed?.[0],
    ),
  );
}

function cutOff(): void {
  fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
}

async function restore(backup: ReturnType<RegionInProcess["keep"]>): Promise<void> {
  america = await fleet.restore(america, backup);
  await fleet.introduce(europe, america);
  await fleet.settle();
}

describe("grants and access requests in two regions", () => {
  beforeEach(async () => {
    fleet = await FleetInProcess.open(here, there);
    [america, europe] = [fleet.region(here), fleet.region(there)];
    [dana, lee] = [await user("user/dana"), await user("user/lee")];
    const parties = { approvers: ["user/lee"], requesters: ["*"], breakGlass: ["user/dana"] };
    await america.call("PutApprovalRule", { ...folder, ...parties });
    await america.call("ShareIdentities", { region: there });
    await europe.call("FollowIdentities", { region: here });
    await fleet.settle();
  });

  it("end on time in both, across a failover and a restore, and without contact", async () => {
    await approved();
    const backup = america.keep();
    await europe.call("FailOver", { from: here });
    fleet.clock.advance(hourMs / 2);
    await restore(backup);
    cutOff();

    fleet.clock.advance(hourMs / 2 - 1_000);
    assert.deepEqual(await mayRead(), [true, true]);
    fleet.clock.advance(1_000);
    assert.deepEqual(await mayRead(), [false, false]);
  });

  it("are decided in the region that took over, and last through the failback", async () => {
    const id = await request();
    await fleet.settle();
    await assertRefused(europe.call("ApproveAccessRequest", { id }, lee), "identities_elsewhere");

    await europe.call("FailOver", { from: here });
    await europe.call("ApproveAccessRequest", { id }, lee);
    await fleet.settle();
    await europe.call("FailBack", {});
    await fleet.settle();

    assert.deepEqual(await mayRead(), [true, true]);
  });

  const endings: Readonly<Record<string, () => Promise<() => Promise<unknown>>>> = {
    "an ended request": async () => {
      const id = await approved();
      return () => america.call("EndAccessRequest", { id }, dana);
    },
    "a revoked grant": async () => {
      await america.call("PutGrant", { ...folder, holder: "user/dana" });
      await fleet.settle();
      return () => america.call("DeleteGrant", { holder: "user/dana", prefix: "prod/" });
    },
    "a lowered grant": async () => {
      await america.call("PutGrant", { ...folder, holder: "user/dana" });
      await fleet.settle();
      return () => america.call("PutGrant", { ...folder, holder: "user/dana", level: "list" });
    },
    "a revoked share": async () => {
      await shared();
      return () => america.call("DeleteGrant", { holder: share.holder, prefix: "prod/" });
    },
    "a lowered share": async () => {
      await shared();
      return () => america.call("PutGrant", { ...share, level: "list" });
    },
  };

  for (const [what, grant] of Object.entries(endings)) {
    it(`stay ended although a failover lost that: ${what}`, async () => {
      await (
        await grant()
      )();
      await europe.call("FailOver", { from: here });
      assert.deepEqual(await mayRead(), [false, true]);

      await fleet.settle();

      assert.deepEqual(await mayRead(), [false, false]);
    });

    it(`stay ended after the restore of an earlier backup: ${what}`, async () => {
      const end = await grant();
      const backup = america.keep();
      await end();
      await fleet.settle();
      fleet.clock.advance(1_000);

      await restore(backup);

      assert.deepEqual(await mayRead(), [false, false]);
    });
  }

  it("keep a grant whose repetition or widening a failover lost", async () => {
    await america.call("PutGrant", { ...folder, holder: "user/dana" });
    await fleet.settle();
    await america.call("PutGrant", { ...folder, holder: "user/dana" });
    await america.call("PutGrant", { ...folder, holder: "user/dana", level: "write" });

    await europe.call("FailOver", { from: here });
    await fleet.settle();

    assert.deepEqual(await mayRead(), [true, true]);
  });

  it("announce the end of a request that was approved after its rejection was lost", async () => {
    const id = await request();
    await fleet.settle();
    await america.call("RejectAccessRequest", { id }, lee);
    await europe.call("FailOver", { from: here });
    await europe.call("ApproveAccessRequest", { id }, lee);

    await fleet.settle();

    const scan = { view: europe.group.view, now: fleet.clock.now(), consoleUrl: undefined };
    const events = await accessEvents({ ...scan, region: there });
    assert.deepEqual(
      events.map(({ detail }) => detail["state"]),
      ["approved", "ended"],
    );
    assert.deepEqual(await mayRead(), [false, false]);
  });

  it("revoke break-glass in the region that follows", async () => {
    await request(europe, true);

    const revoked = await europe.call("DeleteGrant", { holder: "user/dana", prefix: "prod/" });

    assert.deepEqual(await mayRead(), [false, false]);
    assert.match(revoked.warnings?.join() ?? "", /prod\/ still lets user\/dana break the glass/);
  });

  it("show no health finding about other people's secrets", async () => {
    await america.call("PutGrant", { ...folder, holder: "user/dana" });

    const { findings = [] } = await america.call("CheckHealth", {}, dana);

    assert.match(
      findings.find(({ check }) => check === "rotations")?.message ?? "",
      /you lack the permission holdfast:ListRotations/,
    );
  });

  it("break the glass in a region that is cut off, which keeps that after the link returns", async () => {
    cutOff();
    await assertRefused(request(europe), "identities_elsewhere");

    await request(europe, true);
    fleet.network = (sent, deliver) => deliver(sent.body);
    await user("user/new");
    await fleet.settle();

    assert.deepEqual(await mayRead(), [false, true]);
    fleet.clock.advance(hourMs);
    assert.deepEqual(await mayRead(), [false, false]);
  });
});
