// What CheckRotation requires of its caller, gives a rotation function, and reports.
import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { checkHandlers } from "../../../src/features/rotation/check-rotation.ts";
import {
  RotationError,
  type RotationFunction,
} from "../../../src/features/rotation/functions/rotation-function.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import {
  assertRefused,
  callerOf,
  token,
  type ServiceNode,
} from "../../core/services/service-node.ts";
import { serviceHandlers } from "../../support/service-handlers.ts";
import { allow, deny, from, ProtectedFleet, to } from "../replication/protected-fleet.ts";
import { randomValueArn, ScriptedTarget } from "./scripted-rotation.ts";
import { loginWith, nodeWith, password, urlAt, userWithout } from "./stored-login.ts";

const request = { secretId: "app/db", rotationLambdaArn: randomValueArn };

/** Returns CheckRotation on a node whose rotation functions all have `check`. */
function checkerOn(
  { parts, clock }: Pick<ServiceNode, "parts" | "clock">,
  check?: RotationFunction["check"],
) {
  const handlers = checkHandlers(() => ({
    ...new ScriptedTarget().rotates,
    ...(check && { check }),
  }));
  const dispatcher = new Dispatcher(parts, { ...serviceHandlers, ...handlers });
  return (draft: DraftOf<"CheckRotation"> = request, caller?: Principal) =>
    dispatcher.call("CheckRotation", callerOf(clock, caller), draft);
}

describe("the check of an unsaved login", () => {
  const setup = { secretString: loginWith() };

  it("passes without storing the login", async () => {
    const node = await nodeWith({});

    const { passed, isForSetup } = await node.call("CheckRotation", { ...request, setup });

    assert.deepEqual({ passed, isForSetup }, { passed: true, isForSetup: true });
    await assertRefused(node.call("DescribeSecret", { secretId: "app/db" }), "secret_not_found");
  });

  it("finds copies of the unsaved password", async () => {
    const node = await nodeWith({ "app/db": "stored", "job/URL": urlAt("127.0.0.1") });

    assert.equal((await node.call("CheckRotation", { ...request, setup })).passed, false);
  });

  for (const [action, values] of [
    ["secretsmanager:CreateSecret", {}],
    ["secretsmanager:PutSecretValue", { "app/db": "stored" }],
    ["secretsmanager:RotateSecret", {}],
  ] as const) {
    it(`requires ${action}`, async () => {
      const node = await nodeWith(values);
      const caller = await userWithout(node, action);

      await assertRefused(
        node.call("CheckRotation", { ...request, setup }, caller),
        "access_denied",
      );
    });
  }

  const tagged = { ...request, setup: { ...setup, tags: [{ key: "team", value: "shop" }] } };
  const hasTag = { StringEquals: { "aws:ResourceTag/team": "shop" } };

  it("applies a policy on the planned tags of a new secret", async () => {
    const node = await nodeWith({});
    const statements = [allow("*"), deny("holdfast:CheckRotation", "*", hasTag)];
    const { principal } = await addUser(node, "limited", { statements });

    await node.call("CheckRotation", { ...request, setup }, principal);
    await assertRefused(node.call("CheckRotation", tagged, principal), "access_denied");
  });

  it("does not let a planned tag give access to a stored secret", async () => {
    const node = await nodeWith({ "app/db": "stored" });
    const lacksTag = { StringNotEquals: hasTag.StringEquals };
    const read = "secretsmanager:GetSecretValue";
    const statements = [allow("*"), deny(read, "*", lacksTag)];
    const { principal } = await addUser(node, "limited", { statements });
    const findingsFor = async (secretId: string) =>
      JSON.stringify(await node.call("CheckRotation", { ...tagged, secretId }, principal));

    assert.doesNotMatch(await findingsFor("app/new"), /you may not read the secret/);
    assert.match(await findingsFor("app/db"), /you may not read the secret/);
  });

  it("gives the function the unsaved value, and no stored version", async () => {
    const seen: Record<string, unknown> = {};
    const node = await nodeWith({ "app/db": "stored" });
    const check = checkerOn(node, async ({ secrets, secretArn }) => {
      seen["current"] = await secrets.getSecretValue(secretArn, { versionStage: "AWSCURRENT" });
      seen["stored"] = await secrets.getSecretValue(secretArn, { versionId: token(1) });
      return [];
    });

    await check({ ...request, setup });

    assert.deepEqual(seen, { current: setup.secretString, stored: undefined });
  });

  it("calls the function in read-only mode, although the request has copiesOnly", async () => {
    let wasReadOnly: boolean | undefined;
    const check = checkerOn(await nodeWith({}), async ({ isReadOnly }) => {
      wasReadOnly = isReadOnly;
      return [];
    });

    await check({ ...request, copiesOnly: true, setup: { ...setup, readOnly: true } });

    assert.equal(wasReadOnly, true);
  });
});

describe("the check of a stored login", () => {
  let node: ServiceNode;
  before(async () => {
    node = await nodeWith({ "app/db": loginWith(), superuser: "root" });
    await node.call("RotateSecret", { ...request, clientRequestToken: token(2) });
  });

  it("does not lend the owner's access to a function that the caller names", async () => {
    const caller = await userWithout(node, "secretsmanager:GetSecretValue", "superuser");
    const check = checkerOn(node, async ({ secrets }) => {
      assert.equal(await secrets.getSecretValue("superuser"), "root");
      return [];
    });

    await check({ secretId: "app/db" }, caller);
    await assertRefused(check(request, caller), "access_denied");
  });

  it("is incomplete if the function has no check", async () => {
    assert.equal((await checkerOn(node, async () => [])()).complete, true);
    assert.equal((await checkerOn(node)()).complete, false);
  });

  it("fails if the function throws", async () => {
    const check = checkerOn(node, () => Promise.reject(new RotationError("transport", "Timeout")));

    assert.equal((await check()).passed, false);
  });

  it("rejects a fifth check until the first four have ended", async () => {
    let calls = 0;
    const check = checkerOn(node, async () => {
      // Each check starts the next one, so all of them are in progress together.
      calls += 1;
      if (calls < 5) await check();
      return [];
    });

    await assertRefused(check(), "overloaded");

    assert.equal(calls, 4);
    assert.equal((await check()).passed, true);
  });

  it("names the same password for an unknown server as a risk", async () => {
    const copied = await nodeWith({ "app/db": loginWith(), "job/KEY": password });

    const { findings } = await copied.call("CheckRotation", request);

    assert.deepEqual(
      findings?.flatMap(({ risk }) => risk ?? []),
      ["job/KEY"],
    );
  });
});

describe("the check of a replicated login", () => {
  async function replicated() {
    const regions = await ProtectedFleet.open("separate");
    await regions.create("app/db", { addReplicaRegions: [{ region: to }] });
    await regions.settle();
    const { fleet, america } = regions;
    const check = checkerOn({ parts: america.parts, clock: fleet.clock }, async () => []);
    assert.equal((await check()).complete, true);
    return { regions, fleet, check };
  }
  const cut = () => Promise.reject(new RegionUnreachable("cut"));

  it("is incomplete while the standby does not respond", async () => {
    const { fleet, check } = await replicated();

    fleet.network = cut;

    assert.equal((await check()).complete, false);
  });

  it("does not wait for a standby that never received the secret", async () => {
    const { regions, fleet, check } = await replicated();

    fleet.network = cut;
    await regions.create("new/db", { addReplicaRegions: [{ region: to }] });

    assert.equal((await check({ ...request, secretId: "new/db" })).complete, true);
  });

  it("does not wait for a forgotten standby", async () => {
    const { regions, fleet, check } = await replicated();

    fleet.network = cut;
    await regions.america.call("ForgetRegion", { region: to, stolen: true });

    assert.equal((await check()).complete, true);
  });

  it("fails after the standby has taken over", async () => {
    const { fleet, check } = await replicated();

    fleet.network = cut;
    await fleet.failOver(to, { from });
    fleet.network = (sent, deliver) => deliver(sent.body);

    assert.equal((await check()).passed, false);
  });
});
