import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "mocha";
import { createClient } from "@redis/client";
import { redisServer, type RedisServer } from "../../../support/redis-server.ts";
import { RotatedSecret, type Credential } from "./rotated-secret.ts";

let server: RedisServer;
before(async function () {
  server = await redisServer(this);
});
// There is none where the tests were skipped.
after(() => (server as RedisServer | undefined)?.[Symbol.asyncDispose]());

async function as({ username, password }: Credential, ...words: readonly string[]) {
  const { host, port, sslrootcert: ca } = server.place;
  const socket = { host, port, ca, tls: true, reconnectStrategy: false } as const;
  const client = createClient({ username, password, socket });
  // What goes wrong is thrown as well.
  client.on("error", () => undefined);
  await client.connect();
  try {
    return await client.sendCommand(words);
  } finally {
    client.destroy();
  }
}

/** A user that nobody else has, with the secret that lets it in. */
async function userSecret(
  strategy: "single-user" | "alternating-users",
  { username, password }: Credential,
  ...rules: readonly string[]
): Promise<RotatedSecret> {
  const all = ["on", `>${password}`, "~app:*", "-@all", "+get", "+set", ...rules];
  await as(server.superuser, "ACL", "SETUSER", username, ...all);
  const secret = new RotatedSecret(`redis-${strategy}`, {
    ...server.place,
    username,
    password,
    masterarn: "superuser",
  });
  secret.secrets.others.set("superuser", JSON.stringify({ ...server.place, ...server.superuser }));
  return secret;
}

const hostileName = `o'brien"\\;$$~*+@all#>Ü`;

describe("a Redis user whose password changes", () => {
  it("has the new and the former password, until the next rotation", async () => {
    const secret = await userSecret("single-user", { username: "app", password: "first" });

    await secret.rotate();
    const second = secret.valueAt("AWSCURRENT");
    await as({ username: "app", password: "first" }, "GET", "app:1");
    await secret.rotate();

    await as(second, "GET", "app:1");
    await as(secret.valueAt("AWSCURRENT"), "SET", "app:1", "1");
    await assert.rejects(as({ username: "app", password: "first" }), /WRONGPASS/);
  });

  it("may do it alone when it has the right, also with a hostile name", async () => {
    const first = { username: hostileName, password: "first" };
    const secret = await userSecret("single-user", first, "+acl", "+config");
    secret.secrets.others.clear();
    const password = `${hostileName}\n`;

    await secret.rotate({ ...server.place, username: hostileName, password });

    await as({ username: hostileName, password }, "GET", "app:1");
  });

  it("has it after a restart too, for the server writes it down", async () => {
    const secret = await userSecret("single-user", { username: "kept", password: "first" });
    const before = readFileSync(server.userFile, "utf8");

    await secret.rotate();

    const written = readFileSync(server.userFile, "utf8");
    assert(!before.includes("user kept "));
    assert.match(written, /user kept on .*#[0-9a-f]{64} .*#[0-9a-f]{64} /);
  });

  it("has it after a restart too when the server was told, and not yet to write it down", async () => {
    const secret = await userSecret("single-user", { username: "told", password: "first" });
    secret.begin();
    await secret.run("createSecret");
    const { password } = secret.valueAt("AWSPENDING");
    await as(server.superuser, "ACL", "SETUSER", "told", `>${password}`);

    await secret.run("setSecret");

    const hash = createHash("sha256").update(password).digest("hex");
    assert.match(readFileSync(server.userFile, "utf8"), new RegExp(`user told on .*#${hash}`));
  });

  it("is not rotated when any password lets it in", async () => {
    const secret = await userSecret("single-user", { username: "open", password: "x" }, "nopass");

    await assert.rejects(secret.rotate(), {
      failure: "misconfigured",
      message: /accepts any password for "open"/,
    });
  });
});

describe("Redis users that take turns", () => {
  it("both keep working, with exactly the same rights", async () => {
    const first = { username: `turn${hostileName}`, password: "first" };
    const secret = await userSecret("alternating-users", first, "(~other:* +get)");

    await secret.rotate();
    await as(server.superuser, "ACL", "SETUSER", first.username, "-set", "+del");
    await secret.rotate();
    await secret.rotate();

    const second = secret.valueAt("AWSCURRENT");
    assert.equal(second.username, `${first.username}_clone`);
    await as(second, "GET", "other:1");
    await as(second, "DEL", "app:1");
    await assert.rejects(as(second, "SET", "app:1", "1"), /NOPERM/);
    await as(secret.valueAt("AWSPREVIOUS"), "GET", "app:1");
  });
});

describe("a Redis target", () => {
  it("is left as it was by a check", async () => {
    const users = () => as(server.superuser, "ACL", "LIST");
    const single = await userSecret("single-user", { username: "check1", password: "first" });
    const turns = await userSecret("alternating-users", { username: "check2", password: "first" });
    const before = await users();

    const findings = [...(await single.check()), ...(await turns.check())];

    assert.deepEqual(new Set(findings.map(({ verdict }) => verdict)), new Set(["works"]));
    assert.deepEqual(await users(), before);
  });

  it("says what is missing to a user without rights, and without a superuser", async () => {
    const secret = await userSecret("single-user", { username: "alone", password: "first" });
    secret.secrets.others.clear();

    const findings = await secret.check();

    assert.equal(findings.at(-1)?.verdict, "fails");
    assert.match(findings.at(-1)?.sentence ?? "", /masterarn cannot be used/);
  });
});
