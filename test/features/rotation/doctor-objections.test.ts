// Each objection that `rotation check` finds also reaches `doctor`, before the rotation is due.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { refuseCall } from "../../../src/contract/errors/errors.ts";
import { hourMs } from "../../../src/core/secrets/rotation-window.ts";
import { checkHandlers } from "../../../src/features/rotation/check-rotation.ts";
import {
  objectionMeanings,
  type ObjectionCode,
} from "../../../src/features/rotation/shared/objections.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { callerOf } from "../../core/services/service-node.ts";
import {
  copy,
  dueInMs,
  heir,
  minuteMs,
  reference,
  scheduled,
  secretId,
} from "./scheduled-login.ts";
import { loginWith, password, urlAt, type Values } from "./stored-login.ts";

type Login = Awaited<ReturnType<typeof scheduled>>;

const pooled = { [secretId]: loginWith({ sameServer: ["127.0.0.1:6432"] }) };
const redis = { [secretId]: loginWith({ sameServer: [], engine: "redis", port: 6379 }) };

/** Returns a counter of the logins at the target. */
function objectAtTarget({ target }: Login, code: ObjectionCode): { count: number } {
  const logins = { count: 0 };
  target.check = async () => {
    logins.count += 1;
    return [{ verdict: "fails", sentence: "The target objects.", objection: { code } }];
  };
  return logins;
}

/** Runs `rotation check` at the leader, with the scripted target. Returns the objections' codes. */
async function check({ node, leader, target }: Login): Promise<string[]> {
  const handlers = checkHandlers(
    () => target.checked,
    (outcome) => {
      leader.upkeep.noteCheck(outcome);
    },
  );
  const dispatcher = new Dispatcher(node.parts, handlers);
  const response = await dispatcher.call("CheckRotation", callerOf(node.clock), { secretId });
  return response.findings?.flatMap(({ objection }) => objection?.code ?? []) ?? [];
}

async function atTarget(values: Values, code: ObjectionCode): Promise<Login> {
  const login = await scheduled(values);
  objectAtTarget(login, code);
  return login;
}

/** A string names the health check that reports the objection instead. */
const causes: Record<ObjectionCode, (() => Promise<Login>) | string> = {
  copy: () => scheduled(copy),
  fixed_user: () =>
    scheduled({
      [secretId]: loginWith({ sameServer: [], masterarn: "admin" }),
      "job/URL": urlAt("127.0.0.1", reference),
    }),
  other_address: () => scheduled(heir),
  unusable_address: () => atTarget(pooled, "unusable_address"),
  redis_persistence: () => atTarget(redis, "redis_persistence"),
  redis_sentinel: () => atTarget(redis, "redis_sentinel"),
  stopped_sync: "syncs",
  lost_fields: () => scheduled({ [secretId]: JSON.stringify({ token: password }) }),
  owner_denied: async () => {
    const login = await scheduled({}, { hidden: "other/" });
    await login.node.call("UpdatePrincipal", { principal: "user/limited", disabled: true });
    return login;
  },
  taken_back: "rotations",
  taken_over: "replication",
  standby_silent: "replication",
  not_relinked: "follow-ups",
  index_rebuilding: "deadlines",
};

describe("doctor, before a rotation is due", () => {
  for (const [code, cause] of Object.entries(causes)) {
    if (typeof cause === "string") continue;
    it(`warns of the objection ${code}, which the check finds`, async () => {
      const login = await cause();

      await login.leader.surveyAfter(hourMs);

      const meaning = objectionMeanings[code as ObjectionCode].cause;
      assert.ok((await login.leader.report()).includes(meaning), await login.leader.report());
      assert.ok((await check(login)).includes(code));
    });
  }

  it("warns of a copy in the folder of a secret that is no database login, as the check does", async () => {
    const values = { [secretId]: password, "app/COPY": password };
    const login = await scheduled(values, { isOlder: true });

    await login.leader.surveyAfter(hourMs);

    assert.match(
      await login.leader.report(),
      /may lock a program out: another secret holds a copy/,
    );
    assert.deepEqual(await check(login), ["copy"]);
  });

  it("ignores an equal value in another folder of such a secret, as the check does", async () => {
    const login = await scheduled({ [secretId]: password, "job/KEY": password }, { isOlder: true });

    await login.leader.surveyAfter(hourMs);

    assert.doesNotMatch(await login.leader.report(), /next rotation/);
    assert.deepEqual(await check(login), []);
  });

  it("warns of a new copy as soon as a check has found it", async () => {
    const login = await scheduled({});
    await login.leader.surveyAfter(hourMs);
    await login.put("job/URL", copy["job/URL"]);

    await check(login);
    await login.leader.surveyAfter(1_000);

    assert.match(await login.leader.report(), /will wait: another secret holds a copy/);
  });

  it("warns of a copy that a check has found, although the password is newer than the hourly pass", async () => {
    const login = await scheduled({});
    await login.leader.surveyAfter(hourMs);
    await login.put(secretId, loginWith({ sameServer: [], password: "second-password" }));
    await login.put("job/URL", urlAt("127.0.0.1", "second-password"));

    await check(login);
    await login.leader.surveyAfter(1_000);

    assert.match(await login.leader.report(), /will wait: another secret holds a copy/);
  });

  it("ends its warning as soon as a check has found the pooler repaired", async () => {
    const login = await atTarget(pooled, "unusable_address");
    await login.leader.surveyAfter(hourMs);
    assert.match(await login.leader.report(), /next rotation/);
    login.target.check = async () => [];

    await check(login);
    await login.leader.surveyAfter(1_000);

    assert.doesNotMatch(await login.leader.report(), /next rotation/);
  });

  it("tries a login that fails only once an hour, so that the account is not locked", async () => {
    const login = await scheduled(pooled);
    const logins = objectAtTarget(login, "unusable_address");

    for (let step = 0; step < 13; step += 1) await login.leader.surveyAfter(10 * minuteMs);

    assert.equal(logins.count, 2);
  });

  it("tries a login that works only once a day", async () => {
    const { leader, target } = await scheduled(pooled);
    let count = 0;
    target.check = async () => ((count += 1), []);

    for (let step = 0; step < 3; step += 1) await leader.surveyAfter(hourMs);

    assert.equal(count, 1);
  });

  const ranges = { "hourly pass": "namesByOrder", "search for one login": "indexed" } as const;
  for (const [what, read] of Object.entries(ranges)) {
    it(`says "not checked" while the ${what} fails, and warns once it works`, async () => {
      const { node, leader } = await scheduled(copy);
      const { view } = node.group;
      const working = view[read].bind(view) as (range: object) => Promise<never>;
      view[read] = (range: object): Promise<never> =>
        "index" in range && String(range.index).startsWith("rotation")
          ? working(range)
          : Promise.reject(refuseCall("timed_out", {}));

      await leader.surveyAfter(hourMs);
      assert.match(await leader.report(), /Not checked: the search for objections/);
      assert.deepEqual(leader.fatal, []);

      view[read] = working;
      await leader.surveyAfter(minuteMs);
      assert.doesNotMatch(await leader.report(), /Not checked/);
      assert.match(await leader.report(), /will wait: another secret holds a copy/);
    });
  }
});

describe("a login whose key is disabled", () => {
  async function withDisabledKey() {
    const login = await scheduled(copy);
    const { node } = login;
    const keyId = (await node.call("CreateKey", {})).keyMetadata?.keyId;
    const clientRequestToken = node.parts.entropy.uuid();
    await node.call("UpdateSecret", { secretId, kmsKeyId: keyId, clientRequestToken });
    await node.call("DisableKey", { keyId });
    return { ...login, keyId };
  }

  it("has a check that says that its copies were not searched", async () => {
    const { findings = [] } = await (await withDisabledKey()).check();

    assert.ok(findings.some(({ sentence }) => sentence?.includes("could not be decrypted")));
  });

  it("is not rotated on the strength of a pass that could not read its password", async () => {
    const { node, leader, keyId, hasRotated } = await withDisabledKey();
    await leader.surveyAfter(dueInMs(node) - 10 * minuteMs);

    await node.call("EnableKey", { keyId });
    await leader.after(20 * minuteMs);

    assert.equal(hasRotated(), false);
  });
});
