import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { describe, it } from "mocha";
import { definitionTag } from "../../../src/contract/environment/definition.ts";
import { functionAt } from "../../../src/features/rotation/function-at.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused, serviceNode, token } from "../../core/services/service-node.ts";
import { mongodbServer } from "../../support/mongodb-server.ts";
import { RotatedSecret } from "./functions/rotated-secret.ts";

describe("CheckRotation", () => {
  it("tries four secrets at a time, and refuses more until one is done", async () => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => sockets.push(socket)).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const place = { engine: "postgres", host: "127.0.0.1", port, ssl: false };
    const node = await serviceNode();
    const secretString = JSON.stringify({ ...place, username: "app", password: "first" });
    const clientRequestToken = token(1);
    await node.call("CreateSecret", { name: "db", clientRequestToken, secretString });
    const rotationLambdaArn = "arn:aws:lambda:us-east-1:000000000000:function:postgres-single-user";
    const check = () => node.call("CheckRotation", { secretId: "db", rotationLambdaArn });

    const four = Promise.all(Array.from({ length: 4 }, check));
    while (sockets.length < 4) await once(server, "connection");
    await assertRefused(check(), "overloaded");

    for (const socket of sockets) socket.destroy();
    server.close();
    for (const { passed } of await four) assert.equal(passed, false);
    assert.equal((await check()).passed, false);
  });

  it("reads the superuser's secret for whoever will answer for the rotation", async () => {
    await using server = await mongodbServer({
      app: { pwd: "first", roles: [] },
      admin: { pwd: "root", roles: ["admin"] },
    });
    const node = await serviceNode();
    const place = { engine: "mongo", host: "127.0.0.1", port: server.port, ssl: false };
    const values = {
      superuser: { ...place, username: "admin", password: "root" },
      db: { ...place, username: "app", password: "first", masterarn: "superuser" },
    };
    for (const [at, [name, value]] of Object.entries(values).entries()) {
      const [clientRequestToken, secretString] = [token(at), JSON.stringify(value)];
      await node.call("CreateSecret", { name, clientRequestToken, secretString });
    }
    const rotationLambdaArn =
      "arn:aws:lambda:us-east-1:000000000000:function:mongodb-alternating-users";
    const resources = ["arn:aws:secretsmanager:*:*:secret:db-*", "arn:aws:lambda:*"];
    const statements = [{ Effect: "Allow", Action: "*", Resource: resources }];
    const { principal: operator } = await addUser(node, "operator", { statements });
    const request = { secretId: "db", clientRequestToken: token(3), rotationLambdaArn };
    await node.call("RotateSecret", { ...request, rotateImmediately: false });

    const asItIs = await node.call("CheckRotation", { secretId: "db" }, operator);
    const anew = await node.call("CheckRotation", { secretId: "db", rotationLambdaArn }, operator);

    assert.deepEqual([asItIs.passed, anew.passed], [true, false]);
    assert.match(JSON.stringify(anew.findings), /masterarn cannot be used/);
  });

  it("takes a function by its listed name, and says when there is none of that name", async () => {
    const node = await serviceNode();
    await node.call("CreateSecret", {
      name: "db",
      clientRequestToken: token(1),
      secretString: "a",
    });
    const check = (rotationLambdaArn: string) =>
      node.call("CheckRotation", { secretId: "db", rotationLambdaArn });

    assert.equal((await check("random-value")).passed, true);
    await assertRefused(check("random"), "rotation_function_unknown", { name: "random" });
  });

  it("is complete only when every step was tried", async () => {
    await using server = await mongodbServer({ app: { pwd: "first", roles: [] } });
    const node = await serviceNode();
    const login = { engine: "mongo", host: "127.0.0.1", port: server.port, ssl: false };
    const rows = [
      ["random-value", { password: "other" }, [true, true]],
      ["random-value", { passwordLength: 3 }, [false, false]],
      ["random-value", undefined, [false, false]],
      ["mongodb-single-user", { ...login, username: "app", password: "first" }, [true, false]],
    ] as const;

    for (const [at, [rotationLambdaArn, value, expected]] of rows.entries()) {
      const [name, secretString] = [`db${at}`, JSON.stringify(value)];
      await node.call("CreateSecret", { name, clientRequestToken: token(at), secretString });
      const result = await node.call("CheckRotation", { secretId: name, rotationLambdaArn });
      assert.deepEqual([result.passed, result.complete], expected, name);
    }
  });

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

    it("learns nothing from a secret that the caller may not read", async () => {
      const { node, request } = await check({
        "hidden/URL": url(`app:${password}`),
        "hidden/HOST": "127.0.0.1",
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

  it("fails for an external function that accepts no connection", async () => {
    const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const external = functionAt(
      { name: "mine", url },
      { plainOnLoopback: true, hosts: undefined, builtIn: [] },
    );
    const call = new RotatedSecret("random-value", {}).call();
    const verdicts = async () => (await external.check?.(call))?.map(({ verdict }) => verdict);

    assert.deepEqual(await verdicts(), ["works", "untried"]);
    await once(server.close(), "close");
    assert.deepEqual(await verdicts(), ["fails"]);
  });

  it("shows policies the ARN of a function that RotateSecret is given by name", async () => {
    const node = await serviceNode();
    await node.call("CreateSecret", { name: "db", clientRequestToken: token(1) });
    const arn = "arn:aws:lambda:us-east-1:000000000000:function:random-value";
    const Condition = { StringEquals: { "secretsmanager:RotationLambdaARN": arn } };
    const statements = [
      { Effect: "Allow", Action: "*", Resource: "*" },
      { Effect: "Deny", Action: "secretsmanager:RotateSecret", Resource: "*", Condition },
    ];
    const { principal } = await addUser(node, "operator", { statements });
    const request = {
      secretId: "db",
      clientRequestToken: token(2),
      rotationLambdaArn: "random-value",
    };

    await assertRefused(node.call("RotateSecret", request, principal), "access_denied");
    await node.call("RotateSecret", request);

    assert.equal((await node.call("DescribeSecret", { secretId: "db" })).rotationLambdaArn, arn);
  });

  it("calls no function for somebody who may not have it called", async () => {
    const node = await serviceNode();
    const statements = [{ Effect: "Allow", Action: "*", Resource: "arn:aws:secretsmanager:*" }];
    const { principal } = await addUser(node, "operator", { statements });
    await node.call("CreateSecret", { name: "db", clientRequestToken: token(1) });
    const rotationLambdaArn = "arn:aws:lambda:us-east-1:000000000000:function:random-value";

    const check = node.call("CheckRotation", { secretId: "db", rotationLambdaArn }, principal);

    await assertRefused(check, "access_denied");
  });
});
