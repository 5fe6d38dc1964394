// What the search for objections may claim, also for an older login and for a set-up.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { hourMs } from "../../../src/core/secrets/rotation-window.ts";
import type { RotationRun } from "../../../src/core/secrets/rotation.ts";
import { CopyCandidates } from "../../../src/features/rotation/copy-candidates.ts";
import { wasTakenBack } from "../../../src/features/rotation/strategies/same-server.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { copy, heir, minuteMs, read, reference, scheduled, secretId } from "./scheduled-login.ts";
import { RotatingNode } from "./scripted-rotation.ts";
import { loginWith, nodeWith, password, urlAt, userWithout } from "./stored-login.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";

describe("the search for objections", () => {
  it("does not take a short password for an unknown server for a copy", async () => {
    const short = { [secretId]: loginWith({ sameServer: [], password: "short" }) };
    const { failingCodes } = await scheduled({ ...short, "job/KEY": "short" });

    assert.deepEqual(await failingCodes(), []);
  });

  for (const gap of ["their addresses are not checked", "may not read every environment"]) {
    it(`says "${gap}" if the caller may not read an environment that inherits the login`, async () => {
      const { node, check } = await scheduled({ "pr/.environment": heir["pr/.environment"] });

      const { findings = [] } = await check(await userWithout(node, "*", "pr/"));

      assert.ok(findings.some(({ sentence }) => sentence?.includes(gap)));
    });
  }

  it("covers an environment that connects to an address which the login's own has accepted", async () => {
    const { accept, put, failingCodes } = await scheduled({ ...heir, "app/DB_HOST": "127.0.0.2" });
    await accept("DB_PASSWORD");

    await put("app/DB_HOST", "127.0.0.1");

    assert.deepEqual(await failingCodes(), []);
  });

  it("does not use the hourly pass for a password that is newer than the pass", async () => {
    const { node, put } = await scheduled({});
    const login = () => node.group.view.secret(secretId) ?? assert.fail();
    const candidates = new CopyCandidates();
    const call = { ...callOn(node), keyring: requireKeyring(node.parts.keys) };
    candidates.addLogin(call, login());
    assert.ok(candidates.candidatesFor(call, login()));

    await put(secretId, loginWith({ password: "second-password" }));

    assert.equal(candidates.candidatesFor(call, login()), undefined);
  });

  it("reads the region once when a new leader finds a rotation due", async () => {
    const { node, leader, target } = await scheduled(copy);
    await leader.upkeep.close();
    node.clock.advance(2 * dayMs);
    let searches = 0;
    const namesByOrder = node.group.view.namesByOrder.bind(node.group.view);
    node.group.view.namesByOrder = (range) => ((searches += 1), namesByOrder(range));

    await new RotatingNode(node, target).after(minuteMs);

    assert.equal(searches, 1);
  });

  it("tells a caller who may not read a value nothing about its fields", async () => {
    const node = await nodeWith({ [secretId]: JSON.stringify({ token: password }) });
    const request = { secretId, rotationLambdaArn: "random-value", objectionsOnly: true };

    const caller = await userWithout(node, read);
    const { findings = [] } = await node.call("CheckRotation", request, caller);

    assert.ok(findings.every(({ objection }) => objection === undefined));
  });
});

describe("a login that an earlier release set up", () => {
  const unlisted = { ...heir, [secretId]: loginWith({}) };
  const cases = { "a copy": copy, "an override": heir, "an override without sameServer": unlisted };
  for (const [what, values] of Object.entries(cases)) {
    it(`gets a warning for ${what} before it is due, and rotates`, async () => {
      const { leader, hasRotated } = await scheduled(values, { isOlder: true });
      await leader.after(minuteMs);
      assert.match(await leader.report(), /next rotation of app\/LOGIN may lock a program out/);

      await leader.after(2 * dayMs);

      assert.equal(hasRotated(), true);
    });
  }

  it("has its copy marked as advisory, but not a move of its own database", async () => {
    const moved = { ...copy, "app/DB_HOST": "127.0.0.2" };
    const { findings = [] } = await (await scheduled(moved, { isOlder: true })).check();

    const marks = findings.flatMap(({ objection }) =>
      objection ? [[objection.code, objection.isAdvisory]] : [],
    );
    assert.deepEqual(Object.fromEntries(marks), { copy: true, other_address: undefined });
  });

  it("loses the warning within a minute after the copy is replaced", async () => {
    const { leader, put } = await scheduled(copy, { isOlder: true });
    await leader.after(hourMs);

    await put("job/URL", urlAt("127.0.0.1", reference));
    await leader.after(minuteMs);

    assert.doesNotMatch(await leader.report(), /next rotation/);
  });

  it("still passes its check with an override in another environment", async () => {
    const { check } = await scheduled(heir, { isOlder: true });

    assert.equal((await check()).passed, true);
  });
});

describe("a JSON object", () => {
  for (const [field, code] of Object.entries({ token: "lost_fields", password: undefined })) {
    it(`with the field ${field} gets ${code ?? "no objection"} for random-value`, async () => {
      const node = await nodeWith({ [secretId]: JSON.stringify({ [field]: password }) });
      const request = { secretId, rotationLambdaArn: "random-value", objectionsOnly: true };

      const { findings = [] } = await node.call("CheckRotation", request);

      assert.equal(findings[0]?.objection?.code, code);
    });
  }
});

describe("the check of a set-up", () => {
  const request = { secretId, rotationLambdaArn: "random-value" };
  const secretString = loginWith({ sameServer: [] });
  const variables = [{ name: "app/URL", secretString: urlAt("127.0.0.1", reference) }];
  const setup = { secretString, planned: { variables } };
  const values = { "app/.environment": "{}", "app/URL": urlAt("127.0.0.1") };

  it("sees the variables as they will be", async () => {
    const node = await nodeWith(values);

    assert.equal((await node.call("CheckRotation", { ...request, setup })).passed, true);
  });

  it("requires the permission to write those variables", async () => {
    const node = await nodeWith(values);
    const caller = await userWithout(node, "secretsmanager:PutSecretValue", "app/URL");

    await assertRefused(node.call("CheckRotation", { ...request, setup }, caller), "access_denied");
  });
});

describe("a failed run", () => {
  const run = { state: "failed", problem: "The rotation was taken back, because" } as RotationRun;

  it("that an earlier release took back is known by its message", () => {
    assert.equal(wasTakenBack(run), true);
  });

  it("of this release is known by its field alone", () => {
    assert.equal(wasTakenBack({ ...run, isTakenBack: false }), false);
  });
});
