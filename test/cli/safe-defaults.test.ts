// What the commands for secrets do when a script gives them no further flag.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { after, before, beforeEach, describe, it } from "mocha";
import { until } from "../support/waiting.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { Workspace } from "./environment/workspace.ts";

describe("the defaults of the commands for secrets", () => {
  let node: DevNode;
  let space: Workspace;

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(() => (space = new Workspace(node)));

  /** Returns a time between the last change and the next. */
  async function mark(): Promise<string> {
    const start = Date.now();
    while (Date.now() < start + 2) await pause(1);
    return new Date(start + 1).toISOString();
  }

  async function assertFails(line: string, message: RegExp): Promise<string> {
    const { exitCode, output } = await space.here(line);
    assert.match(output, message);
    assert.equal(exitCode, 1);
    return output;
  }

  describe("a rotated login", () => {
    let before: string;
    let rotated: string | undefined;

    async function lastChange(): Promise<string | undefined> {
      const { changes } = await node.client.getEnvironmentHistory({ name: `${space.app}/dev/` });
      return changes[0]?.changeId;
    }

    beforeEach(async () => {
      await space.typed("set -e APP/dev/ LOGIN=first-password PORT=3000");
      before = await mark();
      await space.typed("secret rotate APP/dev/LOGIN --function random-value");
      await until(
        "it is rotated",
        async () => (await space.stored("dev/LOGIN")) !== "first-password",
      );
      rotated = await space.stored("dev/LOGIN");
    });

    for (const scope of ["-e", "--prefix"]) {
      it(`keeps its password in restore ${scope}, which restores the rest`, async () => {
        await space.typed("set -e APP/dev/ PORT=1");

        const output = await space.typed(`restore ${scope} APP/dev/ --at ${before} --yes`);

        assert.match(output, /keep +APP\/dev\/LOGIN +it is rotated/);
        assert.equal(await space.stored("dev/LOGIN"), rotated);
        assert.equal(await space.stored("dev/PORT"), "3000");
      });
    }

    it("returns from its deletion with its present password", async () => {
      await space.typed("secret delete APP/dev/LOGIN --force");

      await space.typed(`restore -e APP/dev/ --at ${before} --yes`);

      assert.equal(await space.stored("dev/LOGIN"), rotated);
    });

    it("is not deleted for being newer than the restored time", async () => {
      await space.typed("restore --prefix APP/ --at 1h --delete-new --yes --force");

      assert.equal(await space.stored("dev/LOGIN"), rotated);
    });

    it("has no rotation undone", async () => {
      await assertFails(`undo ${await lastChange()} -e APP/dev/ --yes --force`, /rotated password/);
    });

    it("needs the printed rollback after a change by hand", async () => {
      await mark();
      await space.store({ "dev/LOGIN": "by hand" });

      const output = await assertFails(
        `undo ${await lastChange()} -e APP/dev/ --yes`,
        /is rotated/,
      );
      assert.equal(await space.stored("dev/LOGIN"), "by hand");

      await space.typed(String(/"holdfast (secret rollback .*)"/.exec(output)?.[1]));
      assert.equal(await space.stored("dev/LOGIN"), rotated);
    });

    it("is not rolled back without --to", async () => {
      await assertFails("secret rollback APP/dev/LOGIN --yes", /is rotated.*--to/);
      await assertFails(`secret rollback APP/dev/LOGIN --yes --at ${before}`, /is rotated.*--to/);
    });

    it("is not copied", async () => {
      await assertFails("copy APP/dev/ APP/qa/ --yes", /LOGIN is rotated, so its copy/);
    });

    it("is overwritten by a copy only with --force", async () => {
      await space.store({ other: "copied" });
      const copy = "copy APP/other APP/dev/LOGIN --overwrite --yes";

      await assertFails(copy, /is rotated[^]*--force/);
      await space.typed(`${copy} --force`);

      assert.equal(await space.stored("dev/LOGIN"), "copied");
    });
  });

  describe("a second rollback", () => {
    beforeEach(async () => {
      await space.store({ db: "good" });
      await space.store({ db: "bad" });
      await space.typed("secret rollback APP/db");
    });

    it("is refused in a script", async () => {
      await assertFails("secret rollback APP/db --yes", /reverse that rollback[^]*--force/);

      assert.equal(await space.stored("db"), "good");
    });

    it("is a question on a terminal", async () => {
      await space.typed("secret rollback APP/db", "y\n");

      assert.equal(await space.stored("db"), "bad");
    });
  });

  describe("a prefix without a final slash", () => {
    beforeEach(() => space.store({ "prod/A": "old", "prod-eu/B": "old" }));

    it("restores only that folder, and its siblings with a star", async () => {
      const before = await mark();
      await space.store({ "prod/A": "new", "prod-eu/B": "new" });

      await space.typed(`restore --prefix APP/prod --at ${before} --yes`);
      assert.equal(await space.stored("prod/A"), "old");
      assert.equal(await space.stored("prod-eu/B"), "new");

      await space.typed(`restore --prefix APP/prod* --at ${before} --yes`);
      assert.equal(await space.stored("prod-eu/B"), "old");
    });

    it("exports only that folder", async () => {
      const exported = await space.ok("export - --format json --prefix APP/prod", {
        cwd: undefined,
      });

      assert.deepEqual(JSON.parse(exported), { A: "old" });
    });

    it("gives a program only that folder", async () => {
      assert.deepEqual(await space.variables("--from-prefix APP/prod"), { A: "old" });
    });

    it("imports into that folder", async () => {
      space.write("new.env", "C=imported\n");

      await space.typed("import new.env --prefix APP/prod --yes");

      assert.equal(await space.stored("prod/C"), "imported");
    });

    it("names the star if there is no such folder", async () => {
      await assertFails("restore --prefix APP/pro --at 1m --yes", /unless it ends with \*/);
      await assertFails("export - --format json --prefix APP/pro", /unless it ends with \*/);
    });
  });

  for (const command of ["history -e APP/dev/", "audit search"]) {
    it(`rejects a period that ends before it begins in ${command}`, async () => {
      const { exitCode, output } = await space.here(`${command} --since 1h --until 2h`);

      assert.match(output, /--until must be later than --since/);
      assert.equal(exitCode, 2);
    });
  }

  it("creates a secret beside a folder of that name only with --force", async () => {
    await space.store({ "dev/PORT": "3000" });

    await assertFails("secret set APP/dev PORT=1", /APP\/dev\/ is a folder[^]*--force/);
    await space.typed("secret set APP/dev PORT=1 --force");
  });

  it("refuses a script the deletion of a key in use, and asks a person", async () => {
    await space.typed("key create --alias alias/APP");
    await space.typed("secret create APP/db --kms-key alias/APP");

    await assertFails("key delete alias/APP --yes", /still encrypts APP\/db[^]*--force/);

    assert.match(await space.typed("key delete alias/APP", "y\n"), /PendingDeletion/);
  });

  describe("setup", () => {
    const content = () => readFileSync(join(space.root, "holdfast.yaml"), "utf8");

    it("refuses to replace another application's project file", async () => {
      space.write("holdfast.yaml", "version: 3\napplication: other\n");

      await assertFails("setup APP --yes", /holdfast.yaml" exists[^]*--force/);

      assert.match(content(), /other/);
    });

    it("keeps the application's own project file, also with --force", async () => {
      space.write("holdfast.yaml", "# Ours\nversion: 3\napplication: APP\n");

      await space.typed("setup APP --force");

      assert.match(content(), /^# Ours/);
    });
  });

  describe("secret delete", () => {
    beforeEach(() => space.store({ db: "first" }));

    it("leaves the secret recoverable, also with --force", async () => {
      await space.typed("secret delete APP/db --force");
      await space.typed("secret restore APP/db");

      assert.equal(await space.stored("db"), "first");
    });

    it("frees the name only with --permanently, which the errors name", async () => {
      await space.typed("secret delete APP/db --force");

      for (const line of ["secret create APP/db", "secret delete APP/db --force"]) {
        const { exitCode, output } = await space.here(line);
        assert.match(output, /holdfast secret delete SECRET --permanently/);
        assert.equal(exitCode, 1);
      }
      await space.typed("secret delete APP/db --permanently");
      await space.typed("secret create APP/db");
    });
  });

  describe("a value from a pipe", () => {
    const pipe = (line: string, stdin: string) => space.ok(line, { stdin, cwd: undefined });

    it("loses the final newline of a single line", async () => {
      await space.store({ put: "old" });

      await pipe("secret create APP/create --value-stdin", "one\n");
      await pipe("secret put APP/put --value-stdin", "one\r\n");
      await pipe("secret set APP/keys key", "one\n");

      assert.equal(await space.stored("create"), "one");
      assert.equal(await space.stored("put"), "one");
      assert.equal(await space.stored("keys"), '{"key":"one"}');
    });

    it("keeps the final newline of several lines", async () => {
      await pipe("secret create APP/key --value-stdin", "one\ntwo\n");

      assert.equal(await space.stored("key"), "one\ntwo\n");
    });

    it("is exact with --value-file", async () => {
      space.write("value", "one\n");

      await pipe(`secret create APP/file --value-file ${join(space.root, "value")}`, "");
      await pipe("secret create APP/pipe --value-file -", "one\n");

      assert.equal(await space.stored("file"), "one\n");
      assert.equal(await space.stored("pipe"), "one\n");
    });
  });
});
