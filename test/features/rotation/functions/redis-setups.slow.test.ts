// Redis as people run it: with replicas, as a cluster, and with files that cannot be written.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { rootCertificates } from "node:tls";
import { afterEach, describe, it, type Context } from "mocha";
import { createClient } from "@redis/client";
import { freePort } from "../../../support/private-server.ts";
import { redisServer, type RedisServer } from "../../../support/redis-server.ts";
import { RotatedSecret, type Credential } from "./rotated-secret.ts";
import { target } from "./scripted-target.ts";
import { until } from "../../../support/waiting.ts";

const app = { username: "app", password: "first" };
const superuser = { username: "default", password: "root" };

const started: RedisServer[] = [];

async function run(
  { place: { host, port, sslrootcert: ca } }: RedisServer,
  { username, password }: Credential,
  ...words: readonly string[]
) {
  const socket = { host, port, ca, tls: true, reconnectStrategy: false } as const;
  const client = createClient({ username, password, socket, RESP: 2 });
  // What goes wrong is thrown as well.
  client.on("error", () => undefined);
  await client.connect();
  try {
    return [await client.sendCommand(words)].flat().map(String).join(" ");
  } finally {
    client.destroy();
  }
}

/** A server that knows `app`. */
async function node(
  test: Context,
  settings: Readonly<Record<string, string | number>> = {},
): Promise<RedisServer> {
  const server = await redisServer(test, settings);
  started.push(server);
  await run(server, superuser, "ACL", "SETUSER", "app", "on", ">first", "+ping");
  return server;
}

async function replicaOf(
  test: Context,
  primary: RedisServer,
  more: Readonly<Record<string, string | number>> = {},
): Promise<RedisServer> {
  const replica = await node(test, {
    replicaof: `127.0.0.1 ${primary.place.port}`,
    masterauth: "root",
    ...more,
  });
  await until("the replica is in sync", async () =>
    (await run(replica, superuser, "INFO")).includes("link_status:up"),
  );
  return replica;
}

function secretAt(
  { place }: RedisServer,
  strategy: string,
  login: object = { ...app, masterarn: "superuser" },
): RotatedSecret {
  const secret = new RotatedSecret(`redis-${strategy}`, { ...place, ...login });
  secret.secrets.others.set("superuser", JSON.stringify({ ...place, ...superuser }));
  return secret;
}

describe("a Redis deployment", () => {
  afterEach(async () => {
    for (const server of started.splice(0)) await server[Symbol.asyncDispose]();
  });

  for (const strategy of ["single-user", "alternating-users"]) {
    it(`has the new value of ${strategy} on the primary and on chained replicas`, async function () {
      const primary = await node(this);
      const middle = await replicaOf(this, primary);
      await replicaOf(this, middle);
      const secret = secretAt(middle, strategy);

      await secret.checkAndRotate();

      for (const server of started) {
        await run(server, secret.valueAt("AWSCURRENT"), "PING");
        assert.match(readFileSync(server.userFile, "utf8"), /^user app/m);
      }
    });
  }

  it("has the new value on every node of a cluster", async function () {
    const buses = [await freePort(), await freePort(), await freePort()];
    const [seed, ...others] = await Promise.all(
      buses.map((bus) => node(this, { "cluster-enabled": "yes", "cluster-port": bus })),
    );
    assert(seed);
    for (const [index, { place }] of others.entries()) {
      await run(
        seed,
        superuser,
        "CLUSTER",
        "MEET",
        place.host,
        `${place.port}`,
        `${buses[index + 1] ?? 0}`,
      );
    }
    await until(
      "the nodes have met",
      async () => (await run(seed, superuser, "CLUSTER", "NODES")).match(/master/g)?.length === 3,
    );
    const secret = secretAt(seed, "single-user");

    await secret.checkAndRotate();

    for (const server of started) await run(server, secret.valueAt("AWSCURRENT"), "PING");
  });

  it("is rotated with the most nodes allowed, and as many CAs as a system has", async function () {
    const server = await node(this);
    const { host, port, sslrootcert: own } = server.place;
    // Each of these addresses leads to the one server.
    await using others = new AsyncDisposableStack();
    const nodes = [];
    while (nodes.length < 255) {
      const other = await target((socket) => {
        const onward = connect({ host, port, noDelay: true }).on("error", () => socket.destroy());
        socket.setNoDelay().pipe(onward).pipe(socket);
      });
      nodes.push(`${host}:${others.use(other).port}`);
    }
    const place = { ...server.place, nodes, sslrootcert: [own, ...rootCertificates].join("\n") };
    const secret = secretAt({ ...server, place }, "single-user");

    await secret.checkAndRotate();

    await run(server, secret.valueAt("AWSCURRENT"), "PING");
  });

  it("is rejected under the wrong CA, also after a secret with the right CA was used", async function () {
    const server = await node(this);
    const place = { ...server.place, sslrootcert: rootCertificates[0] ?? "" };

    assert.equal(await secretAt(server, "single-user").problem(), undefined);
    assert.match(
      (await secretAt({ ...server, place }, "single-user").problem()) ?? "",
      /certificate/,
    );
  });

  it("names a replica that cannot be changed, and changes no node", async function () {
    const primary = await node(this);
    const replica = await replicaOf(this, primary);
    const secret = secretAt(primary, "single-user");
    const before = await run(primary, superuser, "ACL", "LIST");
    const message = RegExp(`replica.*127.0.0.1:${replica.place.port}`);

    for (const words of [
      ["DELUSER", "app"],
      ["SETUSER", "default", "resetpass", ">other"],
    ]) {
      await run(replica, superuser, "ACL", ...words);

      assert.match((await secret.problem()) ?? "", message);
      await assert.rejects(secret.rotateFirstTime(), { failure: "misconfigured", message });
    }
    assert.equal(await run(primary, superuser, "ACL", "LIST"), before);
  });

  it("sends no password without TLS to another host that only the server names", async function () {
    const [port, replicaPort] = [await freePort(), await freePort()];
    const primary = await node(this, { port });
    const announced = {
      bind: "127.0.0.1 127.0.0.2",
      "replica-announce-ip": "127.0.0.2",
      "replica-announce-port": replicaPort,
    };
    const replica = await replicaOf(this, primary, { port: replicaPort, ...announced });
    const place = { ...primary.place, port, ssl: false };
    const secret = secretAt({ ...primary, place }, "single-user");

    assert.match((await secret.problem()) ?? "", /127.0.0.2.*list it under "nodes"/);
    const nodes = [`127.0.0.2:${replicaPort}`];
    secret.secrets.others.set("superuser", JSON.stringify({ ...place, ...superuser, nodes }));
    await secret.checkAndRotate();

    await run(replica, secret.valueAt("AWSCURRENT"), "PING");
  });

  it("gives a replica the new password with which it logs in to its primary", async function () {
    const primary = await node(this);
    const replica = await replicaOf(this, primary);
    const secret = secretAt(primary, "single-user", superuser);

    await secret.checkAndRotate();

    const current = secret.valueAt("AWSCURRENT");
    assert.equal(
      await run(replica, current, "CONFIG", "GET", "masterauth"),
      `masterauth ${current.password}`,
    );
  });

  it("fails when its ACL file cannot be written, also if it has the new password", async function () {
    const server = await node(this);
    // Unlike a file's mode, this stops root too.
    rmSync(server.userFile);
    mkdirSync(server.userFile);
    const secret = secretAt(server, "single-user");
    const message = /ACL SAVE failed/;

    assert.match((await secret.problem()) ?? "", message);
    await assert.rejects(secret.rotateFirstTime(), { failure: "misconfigured", message });
    await assert.rejects(run(server, secret.valueAt("AWSPENDING"), "PING"), /WRONGPASS/);

    await run(
      server,
      superuser,
      "ACL",
      "SETUSER",
      "app",
      `>${secret.valueAt("AWSPENDING").password}`,
    );
    await assert.rejects(secret.run("setSecret"), { failure: "kept", message });
  });

  it("saves its users in the configuration file when it has no ACL file", async function () {
    const server = await node(this, { aclfile: "", requirepass: "root" });

    await secretAt(server, "single-user").checkAndRotate();

    assert.match(readFileSync(server.configFile, "utf8"), /^user app on .*#\w{64} #\w{64}/m);
  });

  it("rotates a user that is off, and leaves it off", async function () {
    const server = await node(this);
    await run(server, superuser, "ACL", "SETUSER", "app", "off");
    const secret = secretAt(server, "single-user");

    await secret.checkAndRotate();

    await assert.rejects(run(server, secret.valueAt("AWSCURRENT"), "PING"), /WRONGPASS/);
    await run(server, superuser, "ACL", "SETUSER", "app", "on");
    await run(server, secret.valueAt("AWSCURRENT"), "PING");
  });

  it("takes from the clone what the first user has lost, at the next rotation", async function () {
    const server = await node(this);
    const secret = secretAt(server, "alternating-users");
    await secret.rotate();
    await run(server, superuser, "ACL", "SETUSER", "app", "off");
    assert.match((await secret.problem()) ?? "", /"app" is off/);
    await run(server, superuser, "ACL", "SETUSER", "app", "on", "-ping");

    await secret.rotate();

    await assert.rejects(run(server, secret.valueAt("AWSPREVIOUS"), "PING"), /NOPERM/);
  });
});
