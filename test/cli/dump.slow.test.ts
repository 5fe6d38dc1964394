// A real pg_dump under `holdfast run`: the dump is whole, or the exit code is not 0.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { after, before, describe, it } from "mocha";
import { sharedPostgres } from "../support/postgres-server.ts";
import { Background, holdfast } from "./background.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";

describe("pg_dump under holdfast run", () => {
  const user = "dumped_shop";
  const opened: AsyncDisposable[] = [];
  let node: DevNode;
  let variables: object;

  /** In the script, `run` is `holdfast run` with the database's login. */
  async function shell(script: string, more: object = {}) {
    const run = `run() { ${holdfast.join(" ")} run --from login "$@"; }`;
    const words = ["bash", "-o", "pipefail", "-c", `${run}\n${script}`];
    await using bash = new Background(words, { ...variables, ...more }, node.folder);
    return { ending: await bash.ending, stdout: bash.stdout, stderr: bash.stderr };
  }

  before(async function () {
    const { place, superuser } = await sharedPostgres(this);
    opened.push((node = await startDevNode()));
    const secretString = JSON.stringify({ PGUSER: user, PGPASSWORD: "password-of-the-shop" });
    await node.client.createSecret({ name: "login", secretString });
    variables = { ...node.environment, PGHOST: place.host, PGPORT: place.port, PGDATABASE: "dump" };
    const { ending, stderr } = await shell(
      `psql -d postgres -c "CREATE ROLE ${user} LOGIN PASSWORD 'password-of-the-shop'" \\
        -c "CREATE DATABASE dump OWNER ${user}" && run -- psql -c "CREATE TABLE orders (id int)"`,
      { PGUSER: superuser.username, PGPASSWORD: superuser.password },
    );
    assert.equal(ending, 0, stderr);
  });

  after(() => Promise.all(opened.map((each) => each[Symbol.asyncDispose]())));

  for (const script of [
    "run -- pg_dump | gzip > dump.gz",
    "run -- pg_dump > dump.sql",
    "dump=$(run -- pg_dump)",
    "run --watch -- pg_dump | gzip > dump.gz",
    "run -- sh -c 'pg_dump 2>&1' | gzip > dump.gz",
  ]) {
    it(`fails, and names the variable, in: ${script}`, async () => {
      const { ending, stderr } = await shell(script);

      assert.equal(ending, 1);
      assert.match(stderr, /the value of PGUSER .*--no-mask.*--mask/);
      assert.ok(!stderr.includes(user));
    });
  }

  it("fails if the dump is written after the program has exited", async () => {
    const { ending, stderr } = await shell(`mkfifo go
      { run -- sh -c '(read -r x < go; pg_dump) &'; code=$?; echo > go; exit $code; } | gzip > dump.gz`);

    assert.equal(ending, 1);
    assert.match(stderr, /still holds its standard output.*--no-mask.*--mask/);
  });

  it("does not take the word of an outer run that the output is a log", async () => {
    const inner = `${holdfast.join(" ")} run --from login -- pg_dump > dump.sql`;

    const { ending, stderr } = await shell(`echo "$HOLDFAST_TOKEN" > token
      HOLDFAST_MASK=1 run -- sh -c 'HOLDFAST_TOKEN=$(cat token) ${inner}'`);

    assert.equal(ending, 1);
    assert.match(stderr, /the value of PGUSER /);
  });

  it("is whole with --no-mask, whatever HOLDFAST_MASK says", async () => {
    const script = "HOLDFAST_MASK=1 run --no-mask -- pg_dump | gzip > dump.gz";

    assert.equal((await shell(script)).ending, 0);

    const dump = gunzipSync(readFileSync(join(node.folder, "dump.gz"))).toString();
    assert.ok(dump.includes(`ALTER TABLE public.orders OWNER TO ${user};`));
  });

  for (const script of [
    "run --mask -- pg_dump",
    "HOLDFAST_MASK=1 run -- pg_dump",
    // One socket for both streams is what systemd gives a service.
    "run -- pg_dump 2>&1",
    "run -- pg_dump &> log && cat log",
    "run -- sh -c 'pg_dump >&2'",
  ]) {
    it(`succeeds, and shows no value, in the log of: ${script}`, async () => {
      const { ending, stdout, stderr } = await shell(script);

      assert.equal(ending, 0, stderr);
      assert.match(stdout + stderr, /orders OWNER TO \*{5};/);
      assert.ok(!(stdout + stderr).includes(user));
    });
  }

  it("succeeds if nothing was replaced, or if the output is discarded", async () => {
    const script = "run -- pg_dump --data-only --no-owner > dump.sql && run -- pg_dump > /dev/null";

    assert.equal((await shell(script)).ending, 0);
  });
});
