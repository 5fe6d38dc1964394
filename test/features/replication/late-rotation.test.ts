// A region that may have been replaced starts no scheduled rotation, and no orphan brings a dead
// password back.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { RotationError } from "../../../src/features/rotation/functions/rotation-function.ts";
import { stateFrom } from "../../support/kept-state.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { clientOf } from "./oracle/clients.ts";
import { RotatedAccount, rotatedName as secretId } from "./oracle/rotation-steps.ts";
import { allow, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";
import { findReasonToWait } from "../../../src/features/rotation/objections.ts";
import { callerOf } from "../../core/services/service-node.ts";
import { jobCall } from "../../../src/core/services/background-job.ts";

let regions: ProtectedFleet;
let account: RotatedAccount;

function setLink(state: "cut" | "whole"): void {
  regions.fleet.network = (sent, deliver) =>
    state === "cut" ? Promise.reject(new RegionUnreachable("cut")) : deliver(sent.body);
}

async function rotateNow(region: RegionInProcess): Promise<void> {
  await clientOf(region).rotateSecret({ secretId });
  await account.work(region);
}

async function problemsIn(region: RegionInProcess): Promise<string> {
  const { findings } = await clientOf(region).checkHealth({});
  return JSON.stringify(findings.filter(({ status }) => /warning|error/.test(status ?? "")));
}

const callIn = ({ parts }: RegionInProcess) =>
  jobCall({ services: parts, caller: () => callerOf(regions.fleet.clock) });

const orphansIn = async (region: RegionInProcess) =>
  (await clientOf(region).listOrphans({})).orphans;

describe("a scheduled rotation of a replicated secret", () => {
  beforeEach(async () => {
    [regions, account] = [await ProtectedFleet.open(), new RotatedAccount()];
    await regions.protect();
    await regions.create(secretId, { secretString: "password-0" });
    await regions.rotate(secretId, "random-value");
    await regions.settle();
    await account.work(regions.america);
    await regions.settle();
    regions.fleet.clock.advance(31 * dayMs);
  });

  it("waits if the standby takes over while the other searches run", async () => {
    const { america, europe } = regions;
    const login = america.parts.group.view.secret(secretId) ?? assert.fail();
    const checkTarget = () => europe.call("FailOver", { from }).then(() => []);

    const subject = { call: callIn(america), login, waitsForAll: true };
    const objection = await findReasonToWait(subject, { functionArn: undefined, checkTarget });

    assert.equal(objection?.code, "taken_over");
  });

  it("leaves no orphan by its test, and runs while the standby responds", async () => {
    await account.work(regions.america);

    assert.deepEqual(await orphansIn(regions.europe), []);
    assert.equal(await regions.america.value(secretId), "password-1");
  });

  it("brings its acceptances to the standby", async () => {
    await clientOf(regions.america).acceptObjections({ secretId, keys: ["name job/URL"] });
    await regions.settle();

    assert.deepEqual(regions.europe.group.view.secret(secretId)?.rotation?.accepted, [
      "name job/URL",
    ]);
  });

  it("waits while the standby is silent, says so, and runs on request", async () => {
    setLink("cut");

    await account.work(regions.america);

    assert.equal(await regions.america.value(secretId), "password-0");
    assert.match(
      await problemsIn(regions.america),
      /waits: eu-west-1 does not respond.*secret rotate app\/rotated/,
    );
    await rotateNow(regions.america);
    assert.equal(await regions.america.value(secretId), "password-1");
  });

  it("tells a lead why it waits, but only if the secret is theirs", async () => {
    const { america } = regions;
    const lead = await regions.user("lead", allow("secretsmanager:DescribeSecret"));
    const other = await regions.user("other", allow("secretsmanager:GetRandomPassword"));
    setLink("cut");

    await account.work(america);

    assert.match(JSON.stringify(await america.call("CheckHealth", {}, lead)), /app\/rotated waits/);
    assert.doesNotMatch(JSON.stringify(await america.call("CheckHealth", {}, other)), /waits/);
  });

  it("goes on in the region that has taken over, and not in the one that returns", async () => {
    setLink("cut");
    await regions.fleet.failOver(to, { from });
    regions.fleet.clock.advance(dayMs);
    await account.work(regions.europe);
    setLink("whole");

    await account.work(regions.america);

    assert.match(await problemsIn(regions.america), /eu-west-1 has taken the secret over/);
    await regions.settle();
    assert.equal(await regions.america.value(secretId), "password-1");
    await account.check(regions.europe, { isSettled: true });
  });

  for (const lost of ["its progress", "a tag"]) {
    it(`leaves an orphan only for a write, if a failover loses ${lost}`, async () => {
      const { america, europe } = regions;
      account.meanwhile = async () => {
        account.meanwhile = undefined;
        await regions.settle();
        setLink("cut");
        throw new RotationError("transport", "The database does not respond.");
      };
      await account.work(america);
      if (lost === "a tag") {
        await clientOf(america).tagResource({ secretId, tags: [{ key: "team", value: "a" }] });
      }
      await regions.fleet.failOver(to, { from });
      await account.work(europe);
      setLink("whole");
      await regions.settle();

      assert.equal((await orphansIn(america)).length, lost === "a tag" ? 1 : 0);
      await account.check(europe, { isSettled: true });
    });
  }

  it("is tried when orphans appear, and only the orphan that logs in becomes current", async () => {
    const { america, europe } = regions;
    setLink("cut");
    await regions.fleet.failOver(to, { from });
    await rotateNow(america);
    await rotateNow(america);
    setLink("whole");
    await regions.settle();

    await account.work(america);

    assert.match(await problemsIn(america), /holds a password that its database rejects.*Adopt/);
    const values = (await orphansIn(america)).filter(({ versionId }) => versionId);
    const adopt = (label: string) => {
      const { id } = values.find(({ labels }) => labels.includes(label)) ?? {};
      return outcomeOf(america.call("AdoptOrphan", { id }));
    };
    assert.equal(await adopt("AWSPREVIOUS"), "orphan_login_failed");
    await adopt("AWSCURRENT");
    await account.check(europe, { isSettled: true });
  });

  it("waits in a region whose restore undid a switchover, and a requested one is found", async () => {
    const { fleet, europe } = regions;
    const backup = regions.america.keep();
    await regions.america.call("SwitchOver", { to });
    await regions.settle();
    const america = await fleet.restore(regions.america, backup);

    await account.work(america);
    assert.equal(await america.value(secretId), "password-0");
    assert.match(await problemsIn(america), /has not caught up with eu-west-1/);
    const login = america.parts.group.view.secret(secretId) ?? assert.fail();
    const subject = { call: callIn(america), login, waitsForAll: true };
    const objection = await findReasonToWait(subject, { functionArn: undefined });
    assert.equal(objection?.code, "not_relinked");
    const careful = clientOf(america).rotateSecret({ secretId, requireRelinked: true });
    await assert.rejects(careful, { code: "rotation_not_relinked" });

    fleet.clock.advance(1_000);
    await rotateNow(america);
    assert.equal(await america.value(secretId), "password-1");
    await regions.relink();
    await regions.compare();
    await account.work(america);
    assert.match(await problemsIn(america), /holds a password that its database rejects.*Adopt/);

    const orphan = (await orphansIn(america)).find(({ labels }) => labels.includes("AWSCURRENT"));
    await america.call("AdoptOrphan", { id: orphan?.id });
    await account.check(europe, { isSettled: true });
  });
});

describe("a standby", () => {
  for (const [minutes, side] of [
    [10, "ahead"],
    [-10, "behind"],
  ] as const) {
    it(`is not ready while its clock is ${side}`, async () => {
      regions = await ProtectedFleet.open();
      const differing = async () => {
        const { findings } = await clientOf(regions.america).checkReadiness({ to });
        return findings.flatMap(({ kind, examples }) => (kind === "clock_differs" ? examples : []));
      };
      assert.deepEqual(await differing(), []);

      regions.fleet.timeIn(to).skewMs = minutes * 60_000;

      assert.deepEqual(await differing(), [`${to} is 10 min ${side}`]);
    });
  }

  const all = {
    Effect: "Allow",
    Principal: { AWS: "arn:aws:iam::000000000000:root" },
    Action: "kms:*",
    Resource: "*",
  };
  const deny = { ...all, Effect: "Deny", Action: "kms:Decrypt" };

  /** The primary returns with an older copy of its disk. */
  async function loseKeyPolicy(policy: string): Promise<string> {
    regions = await ProtectedFleet.open();
    const keyId = await regions.createKey();
    await regions.settle();
    const [disk, { view }] = [regions.america.keep(), regions.america.group];
    await regions.america.call("PutKeyPolicy", { keyId, policy });
    await regions.settle();
    await regions.fleet.lead(
      regions.america,
      stateFrom(disk, view.configuration(), disk.keptAt, []),
    );
    await regions.settle();
    await regions.settle();
    return keyId;
  }

  it("gives the primary a Deny in a key policy back", async () => {
    const keyId = await loseKeyPolicy(policyText(all, deny));

    for (const region of [regions.america, regions.europe]) {
      assert.equal((await region.call("GetKeyPolicy", { keyId })).policy, policyText(all, deny));
    }
  });

  it("has such a Deny named if the same change allowed more", async () => {
    const keyId = await loseKeyPolicy(policyText({ ...all, Principal: "*" }, deny));

    assert.match(
      await problemsIn(regions.america),
      RegExp(`holdfast key policy put ${keyId} --file FILE`),
    );
  });
});
