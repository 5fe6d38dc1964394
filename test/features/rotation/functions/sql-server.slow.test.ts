import assert from "node:assert/strict";
import { describe, it } from "mocha";
// What it loads puts helpers among the globals: before the tests, so that none is blamed for them.
import "tedious";
import { tdsServer, type TdsServer } from "../../../support/tds-server.ts";
import { loopbackCertificate } from "../../../support/test-certificates.ts";
import { RotatedSecret } from "./rotated-secret.ts";

const username = "o'brien];--Ü";
const quoted = "[o'brien]];--Ü";

interface Target extends TdsServer {
  readonly passwords: Map<string, string>;
  readonly batches: string[];
}

/** Knows the two statements that set passwords, and keeps all others. */
async function target(): Promise<Target> {
  const passwords = new Map([
    [username, "first"],
    ["sa", "root"],
  ]);
  const batches: string[] = [];
  const server = await tdsServer({
    admits: (user, password) => passwords.get(user) === password,
    answer: (batch, user) => {
      const change = /^(?:ALTER|CREATE) LOGIN \[(.*)\] WITH PASSWORD = N'(.*?)'/.exec(batch);
      const [, name = "", password = ""] = change ?? [];
      if (password.length === 4) {
        throw Object.assign(new Error("Password validation failed. It is too short."), {
          number: 15_116,
        });
      }
      if (change) passwords.set(name.replaceAll("]]", "]"), password);
      else if (user === "sa") batches.push(batch);
      if (batch.includes("sys.server_permissions")) return ["GRANT CONNECT SQL TO [o'x]"];
      return batch.startsWith("SELECT CASE state") ? ["GRANT SELECT ON SCHEMA::[shop] TO [x]"] : [];
    },
  });
  return { ...server, passwords, batches };
}

function secretFor(strategy: string, port: number, host = "127.0.0.1"): RotatedSecret {
  const place = { engine: "sqlserver", host, port, ssl: false, masterarn: "superuser" };
  const current = { ...place, username, password: "first" };
  const secret = new RotatedSecret(`sqlserver-${strategy}`, current);
  const superuser = { ...place, username: "sa", password: "root" };
  secret.secrets.others.set("superuser", JSON.stringify(superuser));
  return secret;
}

describe("a SQL Server login", () => {
  it("changes its own password", async () => {
    await using server = await target();
    const secret = secretFor("single-user", server.port);

    await secret.rotate();

    assert.equal(server.passwords.get(username), secret.valueAt("AWSCURRENT").password);
  });

  it("takes turns with a second one, which is given the same rights", async () => {
    await using server = await target();
    const secret = secretFor("alternating-users", server.port);

    await secret.rotate();

    const { username: second, password } = secret.valueAt("AWSCURRENT");
    assert.equal(second, `${username}_clone`);
    assert.equal(server.passwords.get(second), password);
    assert(server.batches.includes("GRANT SELECT ON SCHEMA::[shop] TO [x]"));
    assert(server.batches.some((batch) => batch.includes("SUSER_ID(N'o''brien];--Ü')")));
    assert(server.batches.some((batch) => batch.includes("sid = SUSER_SID(N'o''brien];--Ü')")));
    assert(!server.batches.join().includes(quoted));
  });

  it("has its twin granted rights on the server in master, where alone that can be done", async () => {
    await using server = await target();

    await secretFor("alternating-users", server.port).rotate();

    const grants = server.batches.filter((batch) => batch.includes("CONNECT SQL"));
    assert.deepEqual(grants, ["EXEC master.sys.sp_executesql N'GRANT CONNECT SQL TO [o''x]'"]);
  });

  it("that a contained database keeps changes its password as ALTER USER wants it", async () => {
    const batches: string[] = [];
    await using server = await tdsServer({
      admits: (_user, password) => password === "first",
      answer: (batch) => {
        batches.push(batch);
        return batch.includes("authentication_type = 2") ? [username] : [];
      },
    });
    const secret = secretFor("single-user", server.port);
    secret.begin({ ...secret.valueAt("AWSCURRENT"), password: "next" });

    await secret.run("setSecret");

    assert.equal(
      batches.at(-1),
      `ALTER USER ${quoted}] WITH PASSWORD = N'next' OLD_PASSWORD = N'first'`,
    );
  });

  it("may do with another password when the policy refuses one", async () => {
    await using server = await target();
    const secret = secretFor("single-user", server.port);
    const { port } = server;
    const place = { engine: "sqlserver", host: "127.0.0.1", port, ssl: false };
    secret.begin({ ...place, username, password: "weak" });

    await assert.rejects(secret.run("setSecret"), { failure: "refused", message: /too short/ });
  });

  it("is told that its database cannot be opened, and is not retried", async () => {
    const cause = [4060, 'Cannot open database "shop" requested by the login.'] as const;
    await using server = await tdsServer({ admits: () => false, answer: () => [], cause });

    await assert.rejects(secretFor("single-user", server.port).rotate(), {
      failure: "misconfigured",
      message: /\d: Cannot open database "shop"/,
    });
  });

  it("sends its password to an IP address only under TLS with a certificate for it", async () => {
    const right = await loopbackCertificate();
    const misnamed = await loopbackCertificate([{ type: "dns", value: "ip-address.invalid" }]);
    const rows = [
      [right, right, undefined],
      [misnamed, misnamed, /certificate was rejected: .*127.0.0.1/],
      [right, misnamed, /certificate was rejected: .*SELF_SIGNED/],
      [undefined, right, /does not support TLS/],
    ] as const;
    for (const [certificate, trusted, problem] of rows) {
      const heard: string[] = [];
      const admits = (_user: string, password: string) => heard.push(password) > 0;
      await using server = await tdsServer({
        admits,
        answer: () => [],
        ...(certificate && { certificate }),
      });
      const place = {
        engine: "sqlserver",
        host: "127.0.0.1",
        port: server.port,
        sslrootcert: trusted.cert,
      };
      const secret = new RotatedSecret("sqlserver-single-user", {
        ...place,
        username,
        password: "first",
      });

      assert.match((await secret.problem()) ?? "", problem ?? /^$/);
      assert.equal(heard.includes("first"), problem === undefined);
    }
  });

  it("is not used over the network without TLS", async () => {
    await assert.rejects(secretFor("single-user", 1433, "db.example").rotate(), {
      failure: "misconfigured",
      message: /would receive the password unencrypted/,
    });
  });
});
