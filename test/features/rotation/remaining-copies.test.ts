// The copies of a credential that CheckRotation finds. No case reaches a database.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { definitionTag } from "../../../src/contract/environment-definition.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { callerOf, serviceNode, token } from "../../core/services/service-node.ts";

describe("the search for copies", () => {
  it("names each copy of the password in the secret and in its folder", async () => {
    const node = await serviceNode();
    const url = "postgres://app:first-password@db/shop";
    const values = {
      "shop/db": JSON.stringify({ password: "first-password", url }),
      "shop/DATABASE_URL": url,
      "shop/REFERENCE": "postgres://app:{{holdfast:./db#password}}@db/shop",
      "other/DATABASE_URL": url,
    };
    for (const [at, [name, secretString]] of Object.entries(values).entries()) {
      await node.call("CreateSecret", { name, clientRequestToken: token(at), secretString });
    }
    const statements = [
      { Effect: "Allow", Action: "*", NotResource: "arn:aws:secretsmanager:*:*:secret:*URL*" },
    ];
    const { principal } = await addUser(node, "limited", { statements });
    const request = { secretId: "shop/db", rotationLambdaArn: "random-value" };

    const whole = await node.call("CheckRotation", request);
    const limited = await node.call("CheckRotation", request, principal);

    const places = ({ findings = [] }: typeof whole) =>
      findings.filter(({ copy }) => copy).map(({ sentence = "" }) => sentence.split(" ")[0]);
    assert.deepEqual([whole.passed, places(whole)], [false, ["shop/db#url", "shop/DATABASE_URL"]]);
    assert.deepEqual(places(limited), ["shop/db#url"]);
    assert.match(JSON.stringify(limited.findings), /Copies of the credential may be missed/);
  });

  describe("of a database's login", () => {
    const password = "first-password";
    const [toUser, toPassword] = [
      "{{holdfast:web/db#username}}",
      "{{holdfast:web/db#password|url}}",
    ];
    const url = (pair: string, port = 5432) => `postgres://${pair}@127.0.0.1:${port}/shop`;
    const inParts = (folder: string, host: string, user: string, written = password) => ({
      [`${folder}/DB_HOST`]: host,
      [`${folder}/DB_USER`]: user,
      [`${folder}/DB_PASSWORD`]: written,
    });
    const many = (folder: string, length: number, value: string) =>
      Object.fromEntries(Array.from({ length }, (_, at) => [`${folder}/a${at}`, value]));

    async function check(others: Record<string, string>, fields: object = {}) {
      const node = await serviceNode();
      const login = { host: "127.0.0.1", port: 5432, username: "app", password, ...fields };
      const values = Object.entries({ "web/db": JSON.stringify(login), ...others });
      for (const [at, [name, secretString]] of values.entries()) {
        const tags = name.endsWith(".environment") ? [{ key: definitionTag, value: "" }] : [];
        await node.call("CreateSecret", {
          name,
          clientRequestToken: token(at),
          secretString,
          tags,
        });
      }
      const request = { secretId: "web/db", copiesOnly: true };
      const { findings = [] } = await node.call("CheckRotation", request);
      assert.doesNotMatch(JSON.stringify(findings), /first-password/);
      const rows = findings.map(({ verdict, sentence = "" }) => [sentence.split(" ")[0], verdict]);
      return { node, request, findings, verdicts: Object.fromEntries(rows) as object };
    }

    it("finds a copy whose host and user are other variables, after any number of secrets", async () => {
      const { verdicts } = await check({
        ...Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`parts/A${at}`, "1"])),
        ...inParts("parts", "localhost", "app"),
        "built/KEY": password,
        "built/URL": url("app:{{holdfast:./KEY}}"),
        "shared/DB_PASSWORD": password,
        "heir/DB_HOST": "127.0.0.1",
        "heir/.environment": '{"include":["shared/"]}',
      });

      assert.deepEqual(verdicts, {
        "parts/DB_PASSWORD": "fails",
        "built/KEY": "fails",
        "shared/DB_PASSWORD": "fails",
      });
    });

    it("only names the same password for another server or user, or for an unknown one", async () => {
      const { verdicts } = await check({
        "web/OTHER_URL": url(`app:${password}`, 5433),
        ...inParts("host", "127.0.0.2", "app"),
        ...inParts("user", "127.0.0.1", "reports"),
        "alone/DB_PASSWORD": password,
      });

      assert.deepEqual(verdicts, {
        "web/OTHER_URL": "untried",
        "host/DB_PASSWORD": "untried",
        "user/DB_PASSWORD": "untried",
        "alone/DB_PASSWORD": "untried",
      });
    });

    it("requires a reference to the user too, if users alternate", async () => {
      const others = {
        "copy/URL": url(`app:${password}`),
        "half/URL": url(`app:${toPassword}`),
        "whole/URL": url(`${toUser}:${toPassword}`),
        ...inParts("parts", "127.0.0.1", "app", toPassword),
      };

      const { verdicts, findings } = await check(others, { masterarn: "admin" });

      assert.deepEqual(verdicts, {
        "copy/URL": "fails",
        "half/URL": "fails",
        "parts/DB_USER": "fails",
      });
      for (const { sentence = "" } of findings) assert.ok(sentence.includes(toUser), sentence);
      assert.deepEqual((await check(others)).verdicts, { "copy/URL": "fails" });
    });

    it("finds a fixed user beside a variable that a set-up is about to convert", async () => {
      const others = { "web/KEY": password, "half/URL": url("app:{{holdfast:web/KEY}}") };

      const { verdicts } = await check(others, { masterarn: "admin" });

      assert.deepEqual(verdicts, { "web/KEY": "fails", "half/URL": "fails" });
    });

    it("finds a copy that is escaped or in an unknown form, but none in a name", async () => {
      const { verdicts } = await check({
        "escaped/DSN": "host=127.0.0.1 user=app password=first\\-password",
        "unknown/JOB": `dump ${url(`app:${password}`)}`,
        "clone/URL": url(`app_clone:${password}`),
        "web/DB_NAME": password,
      });

      assert.deepEqual(verdicts, {
        "escaped/DSN": "fails",
        "unknown/JOB": "fails",
        "clone/URL": "fails",
      });
    });

    it("finds the previous password, unless its holder is deleted", async () => {
      const { node, request } = await check({ "web/KEY": password });
      const next = { secretId: "web/db", clientRequestToken: token(9), secretString: "second" };
      await node.call("PutSecretValue", next);

      assert.equal((await node.call("CheckRotation", request)).passed, false);
      await node.call("DeleteSecret", { secretId: "web/KEY" });
      assert.equal((await node.call("CheckRotation", request)).passed, true);
    });

    it("does not excuse a copy because of a deleted host or another login's password", async () => {
      const longer = url("app:a{{holdfast:./PGPASSWORD}}", 9);
      const { node, request } = await check({
        "web/PGHOST": "127.0.0.2",
        "web/PGPASSWORD": password,
        "web/URL": longer,
      });
      await node.call("DeleteSecret", { secretId: "web/PGHOST" });

      assert.equal((await node.call("CheckRotation", request)).passed, false);
    });

    it("names at most 50 copies, and first the failures in other folders", async () => {
      const { findings } = await check({
        ...many("web", 50, password),
        "alone/KEY": password,
        "job/URL": url(`app:${password}`),
      });

      assert.deepEqual([findings.length, findings[0]?.copy], [50, "job/URL"]);
    });

    for (const [what, others] of Object.entries({
      "stored text": many("job", 33, "{}".padEnd(65_000)),
      "resolved text": { ...many("job", 33, "{{holdfast:big}}"), big: " ".repeat(65_000) },
    })) {
      it(`reports a folder that exceeds the limit on ${what}`, async () => {
        const { findings } = await check({ ...others, "job/KEY": password });

        assert.match(JSON.stringify(findings), /too many variables to resolve/);
      });
    }

    it("reports a folder that exceeds the limit on secrets", async () => {
      const { node, request } = await check({ "job/KEY": password });
      // Listing many names is much faster than creating them.
      const entries = Array.from({ length: 5_001 }, (_, at) => ({
        name: `job/${at}`,
        term: "",
        order: 1,
      }));
      node.group.view.indexed = ({ prefix }) =>
        Promise.resolve(prefix === "job/" ? entries.splice(0) : []);

      assert.match(JSON.stringify(await node.call("CheckRotation", request)), /too many variables/);
    });

    it("stops searching once it has more than 20,000 copies in memory", async () => {
      const copies = JSON.stringify(many("f", 2_001, password));

      // Without a host, the search covers only the folder, which keeps this test fast.
      const { findings } = await check(many("web", 10, copies), { host: undefined });

      assert.match(JSON.stringify(findings), /the folder is too large/);
    });

    it("finds a password that one environment uses for this server, and one for another", async () => {
      const { verdicts } = await check({
        ...inParts("other", "127.0.0.2", "app"),
        "job/.environment": '{"uses":["other/DB_PASSWORD"]}',
        "job/URL": url("app:{{holdfast:other/DB_PASSWORD}}"),
      });

      assert.deepEqual(verdicts, { "other/DB_PASSWORD": "fails" });
    });

    it("accepts a fixed user for a function with a single user", async () => {
      const { node, request } = await check(
        { "job/URL": url(`app:${toPassword}`) },
        { masterarn: "a" },
      );
      const single = { ...request, rotationLambdaArn: "postgres-single-user" };

      assert.equal((await node.call("CheckRotation", single)).passed, true);
    });

    it("reports an incomplete index, and each phase that runs out of time", async () => {
      const { node, request } = await check({ "web/KEY": password, "web/LAST": "a" });
      const caller = { ...callerOf(node.clock), deadlineMs: Infinity };
      node.group.view.isIndexComplete = () => false;
      // Time stands still until the search has passed the copy, and then flies.
      let [now, step] = [0, 0];
      node.clock.monotonicMs = () => (now += step);
      const secret = node.group.view.secret.bind(node.group.view);
      node.group.view.secret = (name) => {
        if (name === "web/LAST") step = 30_000;
        return secret(name);
      };

      const { findings } = await node.dispatcher.call("CheckRotation", caller, request);

      assert.match(
        JSON.stringify(findings),
        /rebuilt.*folder is too large.*large region.*too many variables/,
      );
    });

    it("stops searching in time to respond before the caller's deadline", async () => {
      const { node, request } = await check(many("job", 30, "a"));
      let now = 0;
      node.clock.monotonicMs = () => (now += 50);

      assert.match(JSON.stringify(await node.call("CheckRotation", request)), /only a part/);
    });

    it("confirms no guess of a caller who may not read the login", async () => {
      const { node, request } = await check({ "web/GUESS": password });
      const statements = [
        { Effect: "Allow", Action: "*", Resource: "*" },
        {
          Effect: "Deny",
          Action: "secretsmanager:GetSecretValue",
          Resource: "arn:aws:secretsmanager:*:*:secret:web/db-*",
        },
      ];
      const { principal } = await addUser(node, "limited", { statements });

      const { passed, complete } = await node.call("CheckRotation", request, principal);

      assert.deepEqual([passed, complete], [true, false]);
    });

    it("learns nothing from a secret that the caller may not read", async () => {
      const { node, request } = await check({
        "hidden/URL": url(`app:${password}`),
        "hidden/HOST": "127.0.0.1",
        "hidden/DB_HOST": "127.0.0.1",
        "heir/.environment": '{"include":["hidden/"]}',
        "heir/DB_PASSWORD": password,
        ...inParts("guess", "{{holdfast:hidden/HOST}}", "app"),
      });
      const NotResource = "arn:aws:secretsmanager:*:*:secret:hidden/*";
      const statements = [{ Effect: "Allow", Action: "*", NotResource }];
      const { principal } = await addUser(node, "limited", { statements });

      const result = await node.call("CheckRotation", request, principal);

      assert.equal(result.passed, true);
      assert.doesNotMatch(JSON.stringify(result), /hidden/);
    });
  });
});
