// There is no Oracle to be had, and its protocol is too large to play: here is what the driver is
// asked for.
import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { describe, it } from "mocha";
import type { Connection } from "oracledb";
import { oracleSession } from "../../../../src/features/rotation/engines/oracle.ts";
import type { Login } from "../../../../src/features/rotation/functions/login.ts";
import { loopbackCertificate } from "../../../support/test-certificates.ts";
import { RotatedSecret } from "./rotated-secret.ts";

const login: Login = {
  host: "db",
  port: 1521,
  username: "APP",
  password: "first",
  dbname: "shop",
  tls: "verified",
  authority: undefined,
};

function recorded(answers: Readonly<Record<string, string>> = {}) {
  const asked: unknown[] = [];
  const connection: Connection = {
    callTimeout: 0,
    execute: async (statement, values) => {
      const known = Object.entries(answers).find(([part]) => statement.includes(part));
      if (!statement.startsWith("SELECT")) asked.push(statement);
      assert(values.every((value) => value !== "first"));
      return { rows: known ? [[known[1]]] : [] };
    },
    changePassword: async (...words) => void asked.push(words),
    close: async () => undefined,
  };
  return { asked, session: oracleSession(connection, login) };
}

describe("an Oracle user", () => {
  it("changes its own password without a statement", async () => {
    const { asked, session } = recorded();

    await session.setPassword({ username: "APP", password: "next", former: "first" });

    assert.deepEqual(asked, [["APP", "first", "next"]]);
  });

  it("has a twin with the same roles and rights", async () => {
    const { asked, session } = recorded({ dba_role_privs: 'GRANT "SHOP" TO "APP_CLONE"' });

    await session.setTwin({ username: "APP_CLONE", password: "next", twin: "APP", rights: "own" });

    assert.match(String(asked.shift()), /^CREATE USER "APP_CLONE" IDENTIFIED BY "A-.{28}"$/);
    assert.deepEqual(asked, [
      'GRANT "SHOP" TO "APP_CLONE"',
      'ALTER USER "APP_CLONE" IDENTIFIED BY "next"',
    ]);
  });

  it("cannot have a quote in its password", async () => {
    const { asked, session } = recorded();
    const change = { username: "B", password: 'a" DEFAULT ROLE ALL', former: "first" };

    await assert.rejects(session.setPassword(change), { failure: "misconfigured" });

    assert.deepEqual(asked, []);
  });

  it("reaches a listener whose certificate sslrootcert vouches for, and no other", async () => {
    const [certificate, other] = [await loopbackCertificate(), await loopbackCertificate()];
    let heard = "";
    const listener = createServer(certificate, (socket) => {
      socket.on("data", (bytes: Buffer) => {
        heard += bytes.toString("latin1");
        socket.destroy();
      });
    }).listen(0, "127.0.0.1");
    await once(listener, "listening");
    const { port } = listener.address() as AddressInfo;
    const value = {
      engine: "oracle-ee",
      host: "127.0.0.1",
      port,
      dbname: "shop",
      username: "app",
      password: "first",
    };
    const problemWith = (sslrootcert: string) =>
      new RotatedSecret("oracle-single-user", { ...value, sslrootcert }).problem();

    try {
      assert.match((await problemWith(other.cert)) ?? "", /self-signed certificate/);
      assert.equal(heard, "");
      await problemWith(certificate.cert);
      assert.equal(heard[4], "\x01", "a CONNECT packet arrived");
    } finally {
      listener.close();
    }
  });

  it("is called in capitals, also the second", async () => {
    const place = { engine: "oracle", host: "db", dbname: "shop" };
    const current = { ...place, username: "app", password: "first" };
    const secret = new RotatedSecret("oracle-alternating-users", current);
    secret.begin();

    await secret.run("createSecret");

    assert.equal(secret.valueAt("AWSPENDING").username, "APP_CLONE");
    assert.match(secret.valueAt("AWSPENDING").password, /^[^/@"'\\]{30}$/);
  });
});
