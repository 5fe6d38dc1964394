// The folders that a write defines or leaves plain, and the ways in which another person's
// reference could pass through a lead's command.
import assert from "node:assert/strict";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("a write of variables", () => {
  const reference = "{{holdfast:APP/vault/KEY}}";
  let node: DevNode;
  let lead: Workspace;

  async function definitionOf(folder: string): Promise<unknown> {
    const text = await lead.stored(`${folder}.environment`).catch(() => undefined);
    return text && JSON.parse(text);
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  beforeEach(async () => {
    lead = new Workspace(node);
    await lead.store({ "vault/KEY": "hunter2" });
  });

  describe("defines its folder", () => {
    it("by import and promote, but not in a dry run or by unset", async () => {
      lead.write(".env", "A=1\n");
      await lead.store({ "old/A": "1", "old/B": "2" });
      assert.match(await lead.typed("import .env -e APP/dev/ --dry-run"), /define +APP\/dev\//);
      await lead.typed("unset -e APP/old/ A --yes");
      assert.equal(await definitionOf("dev/"), undefined);
      assert.equal(await definitionOf("old/"), undefined);

      await lead.typed("import .env -e APP/dev/ --yes");
      await lead.typed("promote APP/dev/ APP/qa/ --yes");
      assert.equal(await lead.stored("qa/"), '{"A":"1"}');
      assert.deepEqual(await definitionOf("dev/"), {});
    });

    it("for a caller who may only write it", async () => {
      const writer = await lead.as("writer", "write APP/dev/");
      await writer.typed("set -e APP/dev/ A=1");

      assert.equal(await lead.stored("dev/"), '{"A":"1"}');
    });

    it("once, if several first writes race", async () => {
      const names = ["A", "B", "C", "D"];
      for (const name of names) lead.write(`${name}.env`, `${name}=1\n`);
      await Promise.all(names.map((name) => lead.ok(`import ${name}.env -e APP/dev/ --yes`)));

      assert.equal(await lead.stored("dev/"), '{"A":"1","B":"1","C":"1","D":"1"}');
    });

    it("and the holder of a grant on one secret still reads and sets it", async () => {
      await lead.store({ "dev/A": "1" });
      const holder = await lead.as("holder", "write APP/dev/A");
      await holder.typed("set -e APP/dev/ A=2");
      await lead.typed("set -e APP/dev/ B=1");
      await holder.typed("set -e APP/dev/ A=3");

      assert.deepEqual(await definitionOf("dev/"), {});
      assert.match(await holder.typed("get -e APP/dev/ A"), /^3$/m);
    });
  });

  it("still lets a caller set whose policy lists all secrets, but names only one", async () => {
    await lead.typed("set -e APP/dev/ A=1");
    const caller = await lead.as("caller");
    const Statement = [
      { Effect: "Allow", Action: "secretsmanager:ListSecrets", Resource: "*" },
      { Effect: "Allow", Action: "secretsmanager:*", Resource: "arn:*:*:*:*:secret:APP/dev/A-*" },
    ];
    lead.write("policy.json", JSON.stringify({ Version: "2012-10-17", Statement }));
    await lead.typed("access policy put APP --file policy.json");
    await lead.typed("access policy attach APP user/caller-APP");

    await caller.typed("set -e APP/dev/ A=2");
  });

  describe("leaves a folder plain", () => {
    it("that an environment includes as a subfolder, also a hidden one", async () => {
      await lead.typed("env create APP/prod/ --include APP/vault/");
      const writer = await lead.as("writer", "write APP/vault/eu/");
      await writer.typed("set -e APP/vault/eu/ A=1");
      await lead.typed("set -e APP/vault/us/ A=2");

      assert.equal(await lead.stored("prod/"), '{"KEY":"hunter2","eu_A":"1","us_A":"2"}');
    });

    it("whose readers get the variables of an environment inside it", async () => {
      await lead.typed("set -e APP/all/eu/ A=1");
      await lead.typed("set -e APP/all/ B=2");

      assert.equal(await definitionOf("all/"), undefined);
    });

    it("that a project file of version 2 lists after others", async () => {
      lead.write("holdfast.yaml", "version: 2\nenvironments: {dev: [APP/vault/, APP/dev/]}");
      await lead.store({ "vault/URL": "//{{holdfast:./KEY}}", "dev/KEY": "own" });
      await lead.typed("set A=1");

      assert.equal(await definitionOf("dev/"), undefined);
      assert.equal((await lead.variables())["URL"], "//hunter2");
    });

    it("that would need a guarded variable allowed, or whose definition was deleted", async () => {
      await lead.store({ "dev/NODE_OPTIONS": "--x" });
      await lead.typed("set -e APP/dev/ A=1");
      await lead.typed("env create APP/gone/");
      await lead.typed("env delete APP/gone/ --yes");
      await lead.typed("set -e APP/gone/ A=1");

      assert.equal(await definitionOf("dev/"), undefined);
      assert.equal(await definitionOf("gone/"), undefined);
    });
  });

  describe("does not declare another person's reference", () => {
    function editWith(script: string): ReturnType<Workspace["type"]> {
      lead.write("editor", `#!/bin/sh\nfor f; do :; done\nsed -i '${script}' "$f"\n`);
      chmodSync(join(lead.root, "editor"), 0o755);
      const environment = { EDITOR: join(lead.root, "editor") };
      return lead.type("edit -e APP/dev/ --yes --force", { environment });
    }

    beforeEach(async () => {
      await lead.typed("env create APP/dev/");
      await lead.typed("env create APP/qa/");
      await lead.store({ "dev/BANNER": reference });
    });

    const attempts: Record<string, () => Promise<unknown>> = {
      "by set of the same text": () => lead.here(`set -e APP/dev/ BANNER=${reference} --yes`),
      "by set from a pipe": () => lead.type("set -e APP/qa/ A", { stdin: lead.named(reference) }),
      "by an edit of another row": async () => {
        assert.match((await editWith(`$aMINE=${reference}`)).stdout, /Changed 1 variable/);
      },
      "by an edit of its row": async () => {
        assert.match((await editWith("s/^BANNER/TITLE/")).stdout, /Changed 2 variables/);
      },
      "by promote": () => lead.here("promote APP/dev/ APP/qa/ --yes --force"),
      "by promote to a new folder": () => lead.here("promote APP/dev/ APP/new/ --yes --force"),
      "by rename": () => lead.here("rename BANNER TITLE -e APP/dev/ --yes --force"),
      "by import": () => {
        lead.write(".env", `BANNER='${reference}'\nOTHER='${reference}'\n`);
        return lead.here("import .env -e APP/dev/ --yes --force");
      },
      "by the first definition": async () => {
        await lead.store({ "new/BANNER": reference });
        await lead.here(`set -e APP/new/ MINE=${reference} --force`);
        await lead.here("env create APP/new/ --yes --force");
      },
      "by the conversion of a project file": async () => {
        await lead.store({ "new/BANNER": reference });
        lead.write("holdfast.yaml", "version: 2\nenvironments: {new: APP/new/}");
        await lead.here("setup APP --yes");
      },
      "by a proposal": async () => {
        const proposer = await lead.as("proposer", "read APP/");
        const line = `set -e APP/dev/ MINE=${reference} --propose --reason why`;
        assert.match((await proposer.here(line)).output, /Nothing was changed.*--use/s);
      },
    };
    for (const [way, attempt] of Object.entries(attempts)) {
      it(way, async () => {
        await attempt();

        const { environments } = await node.client.listEnvironments({ prefix: `${lead.app}/` });
        assert.deepEqual(
          environments.flatMap(({ definition }) => definition?.uses),
          [],
        );
      });
    }
  });
});

describe("holdfast setup", () => {
  let node: DevNode;

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  it("defines what the caller may, and ignores the overrides once", async () => {
    const lead = new Workspace(node);
    await lead.store({ "dev/A": "1", "prod/A": "2" });
    const developer = await lead.as("developer", "write APP/dev/", "list APP/prod/");

    assert.match(await developer.typed("setup APP"), /No definition was made for prod/);
    await developer.typed("setup APP");
    assert.deepEqual(await developer.variables(), { A: "1" });
    assert.equal(readFileSync(join(lead.root, ".gitignore"), "utf8"), ".env.local\n");
  });
});
