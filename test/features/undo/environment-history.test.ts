// What the history of an environment says, and each guard of what it may reveal.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { definitionTag } from "../../../src/contract/environment-definition.ts";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { describeItems } from "../../../src/features/undo/shared/change-text.ts";
import type { EnvironmentChange } from "../../../src/generated/public-contract.ts";
import { administrator, token } from "../../core/services/service-node.ts";
import { team, type Team } from "../grants/team.ts";

const home = "app/prod/";
const plain = (value = "true") => ({ tags: [{ key: "holdfast:plain", value }] });

let t: Team;
let serial = 0;

type Value = string | undefined | { readonly include?: string[]; readonly uses?: string[] };

/** Makes one batch a second later, and returns a time just after it. */
async function change(values: Readonly<Record<string, Value>>, more: object = {}): Promise<number> {
  const changes = Object.entries(values).map(([short, value]) => {
    const name = short.includes("/") ? short : home + short;
    if (value === undefined) return { name, action: "delete", ...more };
    const isText = typeof value === "string";
    const versions = [{ secretString: isText ? value : JSON.stringify(value) }];
    const tags = isText ? undefined : [{ key: definitionTag, value: "" }];
    return { name, action: "put", versions, tags, ...more };
  });
  t.node.clock.advance(1_000);
  await t.node.call("ChangeSecrets", { clientRequestToken: token((serial += 1) + 10), changes });
  return t.node.clock.now();
}

async function tag(name: string, key: string, value: string): Promise<void> {
  t.node.clock.advance(1_000);
  await t.node.call("TagResource", { secretId: home + name, tags: [{ key, value }] });
}

const page = (request: DraftOf<"GetEnvironmentHistory"> = {}, caller: Principal = administrator) =>
  t.node.call("GetEnvironmentHistory", { name: home, ...request }, caller);

/** Leaves out the change that has set the environment up. */
async function rows(...call: Parameters<typeof page>): Promise<string[]> {
  const { changes = [] } = await page({ since: begun + 1, ...call[0] }, call[1]);
  return changes.map((each) =>
    describeItems(each as EnvironmentChange, { home, arrow: "->" }).join("; "),
  );
}

async function past(at: number, caller: Principal = administrator, view = "values") {
  const { variables = [], gaps } = await t.node.call(
    "GetPastEnvironment",
    { name: home, at, view },
    caller,
  );
  const entries = variables.map((each) => [
    each.name,
    each.missing ?? each.secretString ?? each.setting,
  ]);
  return { ...Object.fromEntries(entries), ...(gaps?.length && { gaps }) } as Record<
    string,
    unknown
  >;
}

async function member(
  ...grants: readonly (readonly ["list" | "read", string])[]
): Promise<Principal> {
  const caller = await t.user("max");
  for (const [level, prefix] of grants) await t.grant("user/max", level, prefix);
  return caller;
}

let begun: number;

describe("the history of an environment", () => {
  beforeEach(async () => {
    t = await team();
    await change({ "base/HOST": "h1", "keys/MAIL": "m1" });
    begun = await change({
      ".environment": { include: ["base/"], uses: ["keys/MAIL"] },
      KEY: "k1",
    });
  });

  it("has one row for a batch, with the values of settings only", async () => {
    await change({ PORT: "3000" }, plain("auto"));
    await change({ PORT: "8080", KEY: "k2", "base/HOST": "h2" });
    await change({ KEY: undefined });

    assert.deepEqual(await rows(), [
      "KEY removed",
      "KEY changed; PORT: 3000 -> 8080; HOST changed in base/",
      "PORT added (now 3000)",
    ]);
  });

  it("leaves out an inherited change while the variable is overridden", async () => {
    await change({ HOST: "own" });
    await change({ "base/HOST": "h2" });
    await change({ HOST: undefined });

    assert.deepEqual(await rows(), ["HOST inherited again", "HOST overridden"]);
  });

  it("has a used secret only while a value refers to it", async () => {
    await change({ "keys/MAIL": "m2" });
    await change({ URL: "smtp://{{holdfast:keys/MAIL}}" });
    await change({ "keys/MAIL": "m3" });

    assert.deepEqual(await rows(), ["MAIL changed in keys/", "URL added"]);
    assert.deepEqual(await rows({ variable: "URL" }), [
      "URL changed with MAIL in keys/",
      "URL added",
    ]);
  });

  it("has the changes of its definition, and of a folder only while that is included", async () => {
    await change({ "more/A": "1" });
    await change({ ".environment": { include: ["more/"] } });
    await change({ "more/A": "2", "base/HOST": "h2" });

    assert.deepEqual(await rows(), [
      "A changed in more/",
      "now includes more/; no longer includes base/; no longer uses keys/MAIL; A added; HOST removed",
    ]);
  });

  it("names the keys of a JSON value that have changed", async () => {
    await change({ db: '{"host":"a","password":"p1","port":1}' });
    await change({ db: '{"host":"b","password":"p2","port":1}' });

    assert.equal((await rows())[0], "DB_HOST: a -> b; DB_PASSWORD changed");
  });

  it("gives the date of an expiry only for its last change", async () => {
    await tag("KEY", "holdfast:expires-at", "2040-01-01");
    await tag("KEY", "holdfast:expires-at", "2041-04-03");

    assert.deepEqual(await rows(), [
      "KEY expires on 3 April 2041",
      "the expiry date of KEY changed",
    ]);
  });

  it("is filtered by time, person and ID, and comes in pages", async () => {
    await t.grant("user/lee", "write", home);
    const first = await change({ KEY: "k2" });
    t.node.clock.advance(1_000);
    const put = { secretId: `${home}KEY`, secretString: "k3", clientRequestToken: token(1) };
    await t.node.call("PutSecretValue", put, t.lee);
    const { changes: [newest] = [], nextToken } = await page({ maxResults: 1 });
    const { changes: [second] = [] } = await page({ maxResults: 1, nextToken });

    assert.equal(second?.date, first);
    assert.deepEqual((await page({ who: "LEE" })).changes, [newest]);
    assert.deepEqual((await page({ changeId: second.changeId })).changes, [second]);
    assert.deepEqual((await page({ since: first, until: first + 1 })).changes, [second]);
  });

  it("does not show an old value as a setting once the mark has changed", async () => {
    await change({ KEY: "none" }, plain());
    await change({ KEY: "off" });

    assert.deepEqual(await rows(), [
      "KEY: none -> off",
      "KEY changed (now none); KEY marked as a setting",
    ]);
    assert.equal((await past(begun, administrator, "settings"))["KEY"], undefined);
  });

  it("shows nothing of a deleted secret's value, not even its keys", async () => {
    const at = await change(
      { PORT: "3000", db: '{"host":"a"}', URL: "{{holdfast:./KEY}}" },
      plain(),
    );
    await change({ KEY: "k2" });
    await change({ PORT: undefined, db: undefined, URL: undefined });

    assert.doesNotMatch(JSON.stringify(await page()), /"3000"|DB_HOST/);
    assert.deepEqual(await rows({ variable: "URL" }), ["URL removed", "URL added"]);
    const removed = { PORT: "deleted", URL: "deleted", db: "deleted" };
    assert.deepEqual(await past(at), { HOST: "h1", KEY: "k1", ...removed });
  });

  it("names a purged secret, and says that its records have ended", async () => {
    const purgedAt = await change({ KEY: undefined }, { forceDeleteWithoutRecovery: true });

    assert.deepEqual(await rows(), ["KEY removed"]);
    assert.equal((await page()).completeSince, purgedAt);
    assert.deepEqual(await past(begun), { HOST: "h1", KEY: "purged" });
  });

  it("says that it does not follow the references of a variable that the caller may not read", async () => {
    const lister = await member(["list", home], ["list", "base/"], ["list", "keys/"]);

    assert.deepEqual((await page({ variable: "KEY" }, lister)).gaps, [
      "You may not read KEY, so the changes of what it refers to are left out.",
    ]);
    assert.deepEqual((await page({ variable: "KEY" })).gaps, []);
  });

  it("does not say that a new variable has also changed with its reference", async () => {
    await change({ URL: "pg://{{holdfast:./KEY}}", KEY: "k2" });

    assert.deepEqual(await rows({ variable: "URL" }), ["URL added"]);
  });

  it("goes on if a key is disabled", async () => {
    const { keyMetadata } = await t.node.call("CreateKey", {});
    const keyId = String(keyMetadata?.keyId);
    const at = await change({ db: '{"host":"a"}' }, { kmsKeyId: keyId });
    await t.node.call("DisableKey", { keyId });

    assert.deepEqual(await rows(), ["db added"]);
    assert.deepEqual(await past(at), { HOST: "h1", KEY: "k1", db: "undecryptable" });
  });

  it("guesses nothing from before a secret's records begin", async () => {
    for (let count = 0; count < 60; count += 1) {
      await tag("KEY", "a", `${count}`);
      await tag("KEY", "b", `${count}`);
    }

    assert.equal((await past(begun))["KEY"], "unknown");
    assert.ok(
      Number((await page({ variable: "KEY", until: begun + 30_000 })).completeSince) > begun,
    );
  });

  describe("for a caller with few rights", () => {
    it("shows a lister no value, no key, no reference and no earlier definition", async () => {
      const lister = await member(["list", "app/"], ["list", "base/"]);
      await change({ PORT: "3000", db: '{"host":"a"}', URL: "{{holdfast:./KEY}}" }, plain());
      await change({ KEY: "k2", PORT: "3000" });
      await change({ ".environment": { include: ["base/"] } });

      assert.deepEqual(await rows({}, lister), [
        "definition changed",
        "KEY changed; PORT changed",
        "PORT added; URL added; db added",
      ]);
      assert.deepEqual(await rows({ variable: "URL" }, lister), ["URL added"]);
    });

    it("leaves out a hidden source, and says so", async () => {
      const reader = await member(["read", "app/"]);
      await change({ URL: "{{holdfast:keys/MAIL}}" });
      await change({ "base/HOST": "h2", "base/NEW": "n", "keys/MAIL": "m2" });
      await change({ NEW: "own" });
      const { gaps } = await page({}, reader);

      assert.deepEqual(await rows({}, reader), ["NEW added", "URL added"]);
      assert.deepEqual(gaps, [
        "You may not see all secrets of base/.",
        "You may not see a secret that it uses.",
      ]);
      assert.deepEqual(await past(begun, reader), { KEY: "k1", gaps });
    });

    it("does not tell whether an undeclared reference names a hidden secret", async () => {
      const reader = await member(["read", "app/"], ["read", "base/"], ["read", "keys/"]);
      await change({ "other/REAL": "r" });
      const ask = async (name: string) => {
        const at = await change({ URL: `{{holdfast:other/${name}}}` });
        return [(await page({ since: at }, reader)).gaps, await past(at, reader)];
      };

      assert.deepEqual(await ask("FAKE"), await ask("REAL"));
    });

    it("needs no access to a used secret to which nothing refers", async () => {
      const reader = await member(["read", "app/"], ["read", "base/"]);

      assert.deepEqual(await past(begun, reader), { HOST: "h1", KEY: "k1" });
    });

    it("does not name a hidden folder that it included earlier", async () => {
      const lister = await member(["list", "app/"]);
      await change({ ".environment": {} });

      assert.doesNotMatch(
        JSON.stringify([await page({}, lister), await past(begun, lister)]),
        /base|HOST|MAIL/,
      );
    });

    it("hides a purged secret of a folder that the caller may not list", async () => {
      const reader = await member(["read", "app/"]);
      await change({ "base/HOST": undefined }, { forceDeleteWithoutRecovery: true });

      assert.doesNotMatch(
        JSON.stringify([await page({}, reader), await past(begun, reader)]),
        /HOST/,
      );
    });

    it("opens no old version to a policy that allows only the current one", async () => {
      const reader = await member(["read", "app/"], ["read", "base/"], ["list", "keys/"]);
      const Condition = { Null: { "secretsmanager:VersionId": "false" } };
      const deny = {
        Effect: "Deny",
        Action: "secretsmanager:GetSecretValue",
        Resource: "*",
        Condition,
      };
      await t.region.putPolicy("user/max", [deny]);
      const at = await change({ PORT: "3000" }, plain());
      await change({ PORT: "8080" });

      assert.equal((await rows({}, reader))[0], "PORT changed (now 8080)");
      assert.deepEqual(await past(at, reader), { HOST: "h1", KEY: "k1", PORT: "denied" });
    });

    it("obeys a Deny on the environment's own ARN", async () => {
      const reader = await member(["read", "app/"], ["read", "base/"]);
      const Resource = "arn:aws:secretsmanager:*:*:secret:app/prod/-??????";
      await t.region.putPolicy("user/max", [
        { Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource },
      ]);
      await change({ PORT: "3000" }, plain());

      assert.deepEqual(await rows({}, reader), ["PORT added"]);
      await assert.rejects(past(begun, reader), /not authorized/);
    });

    it("names no author to a caller who may not see the secret's history", async () => {
      const reader = await t.user("max");
      await t.region.putPolicy("user/max", [
        { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" },
      ]);
      const { changes = [] } = await page({}, reader);

      assert.deepEqual(
        changes.map(({ principal }) => principal),
        [undefined],
      );
      assert.deepEqual((await page({ who: "arn" }, reader)).changes, []);
    });

    it("names no author to a caller who is denied the versions", async () => {
      const reader = await member(["read", "app/"], ["read", "base/"]);
      await t.region.putPolicy("user/max", [
        { Effect: "Deny", Action: "secretsmanager:ListSecretVersionIds", Resource: "*" },
      ]);

      assert.equal((await page({}, reader)).changes?.[0]?.principal, undefined);
    });

    it("does not name a hidden secret that keeps a restore from being whole", async () => {
      const owner = await member(["read", "app/"]);
      await change({ "base/HOST": "h2" });
      const request = { name: home, at: begun, view: "restore" };
      const { obstacles } = await t.node.call("GetPastEnvironment", request, owner);

      assert.deepEqual(obstacles, [{}]);
    });

    it("is denied without access to the environment", async () => {
      await assert.rejects(page({}, t.dana), /not authorized/);
      await assert.rejects(past(begun, t.dana, "settings"), /not authorized/);
    });
  });
});
