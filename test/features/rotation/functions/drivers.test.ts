// Where our clients depart from their drivers' defaults. The second tier has the real servers.
import assert from "node:assert/strict";
import { rootCertificates } from "node:tls";
import { describe, it } from "mocha";
// What it loads puts helpers among the globals: before the tests, so that none is blamed for them.
import "tedious";
import { openMysql } from "../../../../src/features/rotation/engines/mysql-client.ts";
import {
  openRedis,
  secureContextOf,
} from "../../../../src/features/rotation/engines/redis-client.ts";
import { openSqlServer } from "../../../../src/features/rotation/engines/sql-server-client.ts";
import { tdsServer } from "../../../support/tds-server.ts";
import { login, mysqlGreeting, mysqlOk, mysqlPacket, target } from "./scripted-target.ts";

const { signal } = new AbortController();

describe("the MySQL client", () => {
  for (const [name, collation] of Object.entries({ "UTF-8": 33, GBK: 28 })) {
    it(`keeps the session of an expired password on a server whose default is ${name}`, async () => {
      const expired = mysqlPacket(1, [0xff, 0x1c, 0x07], "#HY000You must reset your password");
      await using server = await target((socket) => {
        socket.write(mysqlGreeting({ collation }));
        socket.once("data", () => {
          socket.write(mysqlOk(2));
          socket.on("data", (query) =>
            socket.write(query.includes("SELECT") ? expired : mysqlOk(1)),
          );
        });
      });

      const client = await openMysql({ ...login, port: server.port }, signal);
      await client.run("SET PASSWORD = 'second'");

      assert.equal(client.isExpired, true);
      assert.match(server.heard(), /SET NAMES utf8mb4.*SET PASSWORD/s);
    });
  }

  it("requests the server's public key if the secret allows a login without TLS", async () => {
    const fullAuthentication = mysqlPacket(2, [1, 4]);
    await using server = await target((socket) => {
      socket.write(mysqlGreeting({ plugin: "caching_sha2_password" }));
      socket.once("data", () => {
        socket.write(fullAuthentication);
        socket.once("data", () => socket.end());
      });
    });

    await assert.rejects(openMysql({ ...login, port: server.port }, signal));

    const keyRequest = mysqlPacket(3, [2]).toString("latin1");
    assert.equal(server.heard().slice(-keyRequest.length), keyRequest);
  });
});

describe("the Redis client", () => {
  async function readHandshake(host: string): Promise<string> {
    await using server = await target((socket) => socket.once("data", () => socket.destroy()));
    await assert.rejects(openRedis({ ...login, host, port: server.port, tls: "verified" }, signal));
    return server.heard();
  }

  it("names the host in its TLS handshake", async () => {
    // The resolver reads this as 127.0.0.1, and TLS counts it as a name.
    assert.ok((await readHandshake("127.0.1")).includes("127.0.1"));
  });

  it("sends no IP address as the server's name, which TLS forbids", async () => {
    const handshake = await readHandshake("127.0.0.1");

    assert.ok(handshake.startsWith("\x16"));
    assert.ok(!handshake.includes("127.0.0.1"));
  });

  it("shares a TLS context only between logins that trust the same CA", () => {
    const [one, other] = rootCertificates;
    const context = secureContextOf({ ...login, authority: one });

    assert.equal(secureContextOf({ ...login, port: 2, authority: one }), context);
    assert.notEqual(secureContextOf({ ...login, authority: other }), context);
  });
});

describe("the SQL Server client", () => {
  it("names the secret's setting, not the driver's, if the server has no TLS", async () => {
    await using server = await tdsServer({ admits: () => true, answer: () => [] });

    await assert.rejects(openSqlServer({ ...login, port: server.port, tls: "verified" }, signal), {
      failure: "misconfigured",
      message: /does not support TLS.*"ssl": false/,
    });
  });
});
