import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { describe, it } from "mocha";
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
