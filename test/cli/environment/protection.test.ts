// How the commands check their writes, in a script and on a terminal.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { after, before, beforeEach, describe, it } from "mocha";
import { Writer } from "../../../src/cli/changes/writer.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("a command that writes", () => {
  let node: DevNode;
  let admin: Workspace;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    const { app } = admin;
    await storeAll(node.client, {
      [`${app}/base/db`]: '{"host":"db1"}',
      [`${app}/prod/URL`]: "pg://{{holdfast:./db#host}}",
      [`${app}/prod/PORT`]: "80",
      [`${app}/prod/.environment`]: { include: [`${app}/base/`] },
    });
    admin.write("empty.json", "{}");
    admin.write("store.bin", Uint8Array.of(0xff, 0xfe, 0x41));
    admin.write("changes.json", '[{"name":"APP/base/db","action":"delete"}]');
    admin.write("secrets.json", '{"APP/base/db":"{}"}');
  });

  const served = () => admin.stored("prod/");
  const assertUnchanged = async () => {
    assert.equal(await served(), '{"DB_HOST":"db1","PORT":"80","URL":"pg://db1"}');
  };
  const isProtected = async () => {
    const { environments } = await node.client.listEnvironments({ prefix: `${admin.app}/prod/` });
    return environments[0]?.isProtected === true;
  };
  const protect = () =>
    node.client.setEnvironmentProtection({ name: `${admin.app}/prod/`, isProtected: true });

  /** In 0.7.0, each of these stopped the environment and exited with 0. */
  const breaking = [
    "secret put APP/base/db --value-file empty.json",
    "secret set APP/base/db --unset host",
    "secret create APP/base/STORE --value-file store.bin --binary",
    "secret delete APP/base/db",
  ];
  const importing = "import secrets.json --prefix= --existing overwrite";
  const alsoRejected = [
    "secret update APP/prod/.environment --untag holdfast:environment",
    "apply changes.json",
    importing,
    "unset -e APP/prod/ PORT",
    "env delete APP/prod/",
  ];

  for (const line of breaking) {
    it(`refuses a script, unless it is forced: ${line}`, async () => {
      const { exitCode, output } = await admin.here(`${line} --yes --override-protection`);
      assert.equal(exitCode, 1, output);
      assert.match(output, /^Nothing was changed. APP\/prod\/ would no longer resolve[^]*--force/);
      await assertUnchanged();
      assert.match(await admin.typed(`${line} --force`), /Warning: APP\/prod\/ would no longer/);
      await assert.rejects(served());
    });

    it(`asks on a terminal, and respects a no: ${line}`, async () => {
      const { exitCode, output } = await admin.here(line, "no\n");
      assert.equal(exitCode, 2, output);
      assert.match(output, /APP\/prod\/ would no longer resolve/);
      await assertUnchanged();
    });
  }

  it("asks before it moves the current label to a version that breaks a reference", async () => {
    const secretId = `${admin.app}/base/db`;
    const { versionId: from } = await node.client.getSecretValue({ secretId });
    const request = { secretId, secretString: "{}", versionStages: ["NEXT"] };
    const { versionId: to } = await node.client.putSecretValue(request);
    const line = `secret move-label APP/base/db AWSCURRENT --from ${from} --to ${to}`;
    assert.equal((await admin.here(line, "no\n")).exitCode, 2);
    await assertUnchanged();
  });

  it("asks only once", async () => {
    const { exitCode, output } = await admin.here("secret delete APP/base/db", "yes\n");
    assert.equal(exitCode, 0, output);
    assert.equal(output.match(/Go on anyway/g)?.length, 1);
  });

  it("does not ask about a write that breaks nothing", async () => {
    await protect();
    const { exitCode, output } = await admin.here("secret set APP/base/db host=db2", "");
    assert.equal(exitCode, 0, output);
    assert.match(String(await served()), /pg:\/\/db2/);
  });

  it("refuses an import of secrets that breaks an environment", async () => {
    const { output } = await admin.here(`${importing} --yes`);
    assert.match(output, /APP\/prod\/ would no longer resolve/);
    await assertUnchanged();
  });

  it("refuses a break in an environment that the caller may not see", async () => {
    const owner = await admin.as("owner", "manage APP/base/");
    const { exitCode, output } = await owner.here("unset -e APP/base/ DB_HOST --yes");
    assert.equal(exitCode, 1);
    assert.match(output, /1 environment that you may not see would stop working/);
    assert.doesNotMatch(output, /APP\/prod/);
    await assertUnchanged();
  });

  it("fails a dry run that the server would reject", async () => {
    const { exitCode, output } = await admin.here("unset -e APP/base/ DB_HOST --dry-run");
    assert.equal(exitCode, 1, output);
  });

  it("has the server reject a break that has arisen since the plan", async () => {
    const writer = new Writer(node.client, new Command());
    const change = { name: `${admin.app}/base/db`, action: "delete" } as const;
    await assert.rejects(writer.apply([change]), { code: "environments_broken" });
    await assertUnchanged();
  });

  describe("with a break in a later batch", () => {
    beforeEach(() => {
      const others = Array.from({ length: 500 }, (_, at) => ({ name: `APP/x/${at}`, value: "v" }));
      admin.write("many.json", JSON.stringify([...others, { name: "APP/base/db", value: "{}" }]));
    });

    it("refuses a script before the first batch", async () => {
      const { exitCode, output } = await admin.here("apply many.json --yes");
      assert.equal(exitCode, 1, output);
      assert.match(output, /APP\/prod\/ would no longer resolve/);
      await assert.rejects(admin.stored("x/0"), { code: "secret_not_found" });
    });

    it("asks on a terminal, and respects a no", async () => {
      const { exitCode, output } = await admin.here("apply many.json", "no\n");
      assert.notEqual(exitCode, 0, output);
      await assertUnchanged();
    });
  });

  describe("in a protected environment", () => {
    beforeEach(protect);

    for (const line of [...breaking, ...alsoRejected]) {
      it(`fails in a script, even with --yes: ${line}`, async () => {
        const { exitCode, output } = await admin.here(`${line} --yes`);
        assert.equal(exitCode, 1, output);
        assert.match(output, /protected[^]*--override-protection/);
        await assertUnchanged();
      });

      it(`writes with --override-protection: ${line}`, async () => {
        const { exitCode, output } = await admin.here(`${line} --yes --override-protection`);
        assert.equal(exitCode, 0, output);
        await assert.rejects(assertUnchanged());
      });
    }

    it("is not overridden by --force", async () => {
      const { exitCode } = await admin.here("unset -e APP/base/ DB_HOST --force --yes");
      assert.equal(exitCode, 1);
      await assertUnchanged();
    });

    it("is not overridden by --yes on a terminal", async () => {
      const typed = admin.named("APP/prod\n");
      assert.equal((await admin.here("secret delete APP/base/db --yes", typed)).exitCode, 1);
      await assertUnchanged();
    });

    it("is not overridden by typing yes", async () => {
      const { exitCode, output } = await admin.here("unset -e APP/prod/ PORT", "yes\n");
      assert.equal(exitCode, 2);
      assert.match(
        output,
        /APP\/prod\/ is protected, and PORT would be removed[^]*type APP\/prod:/,
      );
      await assertUnchanged();
    });

    it("is overridden by typing the environment's name", async () => {
      const typed = admin.named("APP/prod\n");
      const { exitCode, output } = await admin.here("unset -e APP/base/ DB_HOST", typed);
      assert.equal(exitCode, 0, output);
      await assert.rejects(served());
    });

    it("asks for an override without the advice for scripts", async () => {
      await admin.typed("key create --alias alias/APP");
      await admin.typed("secret update APP/prod/PORT --kms-key alias/APP");
      const { output } = await admin.here("key alias delete alias/APP", "no\n");
      assert.match(output, /would lose its key\.\n.*\n\S*To override the protection/);
    });

    it("does not say that nothing was changed if only a later change of tags is declined", async () => {
      const line =
        "secret update APP/prod/.environment --description New --untag holdfast:environment";
      const { exitCode, output } = await admin.here(line, "no\n");
      assert.equal(exitCode, 2);
      assert.match(output, /settings were changed, but you declined a change of its tags/);
    });

    it("is overridden by typing that name with its final slash", async () => {
      const typed = admin.named("APP/prod/\n");
      assert.equal((await admin.here("unset -e APP/prod/ PORT", typed)).exitCode, 0);
    });

    it("is overridden by a fixed word if the caller may not see the environment", async () => {
      const owner = await admin.as("owner", "manage APP/base/");
      const { exitCode, output } = await owner.here("secret delete APP/base/db", "override\n");
      assert.equal(exitCode, 0, output);
      assert.doesNotMatch(output, /APP\/prod/);
    });

    it("fails in a dry run", async () => {
      assert.equal((await admin.here("unset -e APP/prod/ PORT --dry-run")).exitCode, 1);
    });

    it("applies none of several batches if a later one would be rejected", async () => {
      const others = Array.from({ length: 500 }, (_, at) => ({ name: `APP/x/${at}`, value: "v" }));
      admin.write("many.json", JSON.stringify([...others, { name: "APP/base/db", value: "{}" }]));
      assert.equal((await admin.here("apply many.json --yes")).exitCode, 1);
      await assert.rejects(admin.stored("x/0"), { code: "secret_not_found" });
    });

    it("lets a removal be proposed, and leaves the override to its approver", async () => {
      const author = await admin.as("author", "read APP/");
      const proposed = await author.here("unset -e APP/prod/ PORT --propose --reason Old");
      const approve = /proposal approve \S+/.exec(proposed.output)?.[0];
      assert.ok(approve, proposed.output);
      assert.equal((await admin.here(`${approve} --yes`)).exitCode, 1);
      await assertUnchanged();
      assert.equal((await admin.here(approve, admin.named("APP/prod\n"))).exitCode, 0);
      assert.doesNotMatch(String(await served()), /PORT/);
    });

    it("includes a folder that it shares in the same command", async () => {
      await admin.store({ "more/FLAG": "on" });
      await admin.as("reader", "read APP/prod/", "read APP/base/");
      const line = "env update APP/prod/ --include APP/more/ --yes";
      assert.equal((await admin.here(line)).exitCode, 1);
      const { exitCode, output } = await admin.here(`${line} --share`);
      assert.equal(exitCode, 0, output);
      assert.ok(await isProtected());
    });

    it("shows the protection in the list of environments", async () => {
      assert.match((await admin.here("env list APP/")).output, /APP\/prod\/ .* true/);
    });
  });

  describe("env update --protect", () => {
    it("turns protection on and off for a manager", async () => {
      const lead = await admin.as("lead", "manage APP/");
      assert.match((await lead.here("env update APP/prod/ --protect")).output, /^Protected/);
      assert.ok(await isProtected());
      assert.equal((await lead.here("env update APP/prod/ --no-protect")).exitCode, 0);
      assert.ok(!(await isProtected()));
    });

    it("is what doctor advises for production", async () => {
      const advice = /APP\/prod\/ is not protected[^]*env update APP\/prod\/ --protect/;
      assert.match((await admin.here("doctor")).output, advice);
      await protect();
      assert.doesNotMatch((await admin.here("doctor")).output, advice);
    });

    it("is denied to a writer", async () => {
      const writer = await admin.as("writer", "write APP/");
      assert.match((await writer.here("env update APP/prod/ --protect")).output, /denied.*manage/);
      assert.ok(!(await isProtected()));
    });

    it("changes nothing in a dry run", async () => {
      assert.match((await admin.here("env update APP/prod/ --protect --dry-run")).output, /^Would/);
      assert.ok(!(await isProtected()));
    });

    it("takes no other change", async () => {
      assert.equal((await admin.here("env update APP/prod/ --protect --offline 1d")).exitCode, 2);
    });
  });

  describe("that defines an environment", () => {
    // With a file of overrides, `setup` would start Git.
    beforeEach(() => {
      admin.write("holdfast.yaml", "version: 3\napplication: APP/new\n");
      admin.write("in.env", "PORT=1\n");
    });
    const listProtected = async () => {
      const { environments } = await node.client.listEnvironments({ prefix: `${admin.app}/` });
      const folders = environments.filter((each) => each.isProtected).map(({ prefix }) => prefix);
      return folders.join().replaceAll(admin.app, "APP");
    };

    for (const [line, folder] of Object.entries({
      "setup APP/new": "APP/new/prod/",
      "env create APP/new/production/": "APP/new/production/",
      "env create APP/new/prod/ --like APP/prod/ --yes": "APP/new/prod/",
      "set -e APP/new/prod-eu/ PORT=1": "APP/new/prod-eu/",
      "import in.env -e APP/new/prod/ --yes": "APP/new/prod/",
    })) {
      it(`protects production, and says so: ${line}`, async () => {
        assert.match(await admin.typed(line), new RegExp(`${folder} gets protection`));
        assert.equal(await listProtected(), folder);
      });
    }

    for (const line of [
      "setup APP/new --no-protect",
      "setup APP/new --dry-run",
      "env create APP/new/prod/ --no-protect",
      "env create APP/new/products/",
      "env create APP/new/previews/prod-fix/",
      "env update APP/prod/ --offline 1d",
    ]) {
      it(`protects nothing: ${line}`, async () => {
        await admin.typed(line);
        assert.equal(await listProtected(), "");
      });
    }

    it("protects production for a caller who may only write", async () => {
      const writer = await admin.as("writer", "write APP/");
      await writer.typed("set -e APP/new/prod/ PORT=1");
      assert.equal(await listProtected(), "APP/new/prod/");
    });
  });

  describe("with a guarded variable", () => {
    const project = "# Ours\nversion: 3\napplication: APP\ndefault: prod\n";
    const projectText = () => readFileSync(join(admin.root, "holdfast.yaml"), "utf8");
    beforeEach(() => {
      admin.write("holdfast.yaml", project);
      admin.write("in.env", "NODE_PATH=lib\n");
    });

    it("starts a program only if the project file allows that name", async () => {
      await admin.store({ "prod/NODE_PATH": "lib" });
      admin.write("holdfast.yaml", `${project}allow: [PYTHONPATH]\n`);
      await admin.fails(["run", "--", "sh", "-c", ":"], /list it under "allow"/);
      admin.write("holdfast.yaml", `${project}allow: [NODE_PATH]\n`);
      assert.equal(
        await admin.ok(["run", "--no-mask", "--", "sh", "-c", "echo $NODE_PATH"]),
        "lib\n",
      );
    });

    it("adds an imported name to the project file if a person agrees", async () => {
      const { exitCode, output } = await admin.here("import in.env", "yes\n", "y\n");
      assert.equal(exitCode, 0, output);
      assert.equal(projectText(), admin.named(`${project}allow: [NODE_PATH]\n`));
    });

    it("imports it into production once the definition and the project file allow it", async () => {
      await protect();
      assert.match((await admin.here("import in.env --yes")).output, /--allow NODE_PATH/);
      await admin.typed("env update prod --allow NODE_PATH");
      assert.match((await admin.here("import in.env --yes")).output, /project file lists it/);
      admin.write("holdfast.yaml", `${project}allow: [NODE_PATH]\n`);
      await admin.typed("import in.env --yes");
    });

    it("only names that line in a script", async () => {
      assert.match(
        (await admin.here("import in.env --yes --force")).output,
        /allow: \[NODE_PATH\]/,
      );
      assert.equal(projectText(), admin.named(project));
    });
  });

  it("suggests a command that delivers a binary value from outside the environment", async () => {
    const create = "secret create APP/prod/STORE --value-file store.bin --binary";
    const { output } = await admin.here(create, "no\n");
    const flags = /"holdfast run (.*?)"/.exec(output)?.[1]?.replace("SECRET", "APP/files/STORE");
    await admin.here(create.replace("prod", "files"));
    const program = ["--", "sh", "-c", 'read -r text < "$STORE"; echo "${text#??}"'];
    const words = ["run", "-e", "APP/prod/", "--no-mask", ...String(flags).split(" "), ...program];
    assert.equal(await admin.ok(words), "A\n");
    await assertUnchanged();
  });
});
