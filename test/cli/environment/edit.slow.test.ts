// `holdfast edit`, with shell scripts as editors.
import assert from "node:assert/strict";
import { chmodSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { TerminalSession } from "../terminal-session.ts";
import { Workspace } from "./workspace.ts";

describe("holdfast edit", () => {
  let node: DevNode;
  let space: Workspace;
  const start = { A: "1", B: "2", PEM: "x\n#: y\r\n'z'", URL: "u:1" };

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    space = Workspace.project(node);
    await space.store({
      "dev/A": "1",
      "dev/B": "2",
      "dev/PEM": start.PEM,
      "dev/URL": "u:{{holdfast:./A}}",
    });
  });

  /** The script has the file in $f, and `holdfast` is a colleague's. */
  function editor(script: string, name = "editor") {
    const colleague = `holdfast() { ${holdfast.join(" ")} "$@" >/dev/null; }`;
    space.write(name, `#!/bin/sh\n${colleague}\nfor f; do :; done\ncp "$f" seen\n${script}\n`);
    chmodSync(join(space.root, name), 0o755);
    return { environment: { EDITOR: join(space.root, name) } };
  }

  const seen = () => readFileSync(join(space.root, "seen"), "utf8");
  const drafts = () => join(space.root, ".config/holdfast/drafts");

  it("adds, changes and removes variables after one plan", async () => {
    const script = `sed -i 's/^A=1/A="a b" # c/; /^B=/d' "$f"; echo 'C=\${A}#1' >> "$f"`;

    const { stderr } = await space.type("edit", { ...editor(script), stdin: "yes\n" });

    assert.match(
      stderr,
      /^define .*\nupdate +A .*\ncreate +C .*\ndelete +B\nWould change 3 variables/,
    );
    assert.deepEqual(await space.variables(), {
      A: "a b",
      C: "a b#1",
      PEM: start.PEM,
      URL: "u:a b",
    });
    assert.match(seen(), /^URL="u:\$\{A\}"$/m);
    assert.deepEqual(readdirSync(drafts()), []);
  });

  it("does not move a value past its resource policy while its name gets another", async () => {
    await space.ok("set GUARDED=42");
    const Statement = {
      Effect: "Deny",
      Principal: "*",
      Action: "secretsmanager:RotateSecret",
      Resource: "*",
    };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await node.client.putResourcePolicy({ secretId: `${space.app}/dev/GUARDED`, resourcePolicy });
    const chain = editor(`sed -i s/^GUARDED=/FORMER=/ "$f"; echo GUARDED=next >> "$f"`);

    await space.fails("edit --yes", /GUARDED has a resource policy/, chain);
  });

  it("renames with the key, tags and description, and not past a resource policy", async () => {
    const { client } = node;
    const secretId = `${space.app}/dev/OLD_KEY`;
    await client.createKey({ aliasName: "alias/edit" });
    const kept = { kmsKeyId: "alias/edit", description: "Signs", tags: [{ key: "a", value: "b" }] };
    await client.createSecret({ name: secretId, secretString: "hunter2", ...kept });
    const Statement = {
      Effect: "Deny",
      Principal: "*",
      Action: "secretsmanager:RotateSecret",
      Resource: "*",
    };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await client.putResourcePolicy({ secretId, resourcePolicy });
    const rename = () => editor(`sed -i s/^.*=hunter2$/NEW_KEY=hunter2/ "$f"`);

    await space.fails("edit --yes", /OLD_KEY has a resource policy/, rename());
    await space.ok("set TAKEN=other");
    // The editor opens again with the changes that were rejected.
    const replace = `sed -i -e /^TAKEN=other/d -e s/^NEW_KEY=/TAKEN=/ "$f"`;
    await space.fails("edit --yes", /OLD_KEY has a resource policy/, editor(replace));
    await client.deleteResourcePolicy({ secretId });
    await space.fails("edit --yes", /would lose its key or tags/, editor(replace));
    assert.match(
      await space.ok("edit --yes", rename()),
      /was OLD_KEY; .* do not apply to the new name/,
    );

    const { kmsKeyId, description, tags } = await client.describeSecret({
      secretId: `${space.app}/dev/NEW_KEY`,
    });
    assert.deepEqual({ kmsKeyId, description, tags }, kept);
  });

  for (const encoding of ["UTF-8", "UTF-16LE"]) {
    it(`sees only the real change in a file that is saved as Windows does, in ${encoding}`, async () => {
      const script = `{ printf '\\357\\273\\277'; sed 's/^B=2/B=é/; s/$/\\r/' seen; } | iconv -f UTF-8 -t ${encoding} > "$f"`;

      assert.match(
        await space.ok("edit --yes", editor(script)),
        /^define .*\nupdate +B .*\nChanged 1 variable/,
      );
      assert.deepEqual(await space.variables(), { ...start, B: "é" });
    });
  }

  it("rolls a value over to a variable that has the same protection", async () => {
    const Statement = {
      Effect: "Deny",
      Principal: "*",
      Action: "secretsmanager:RotateSecret",
      Resource: "*",
    };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    for (const [key, secretString] of Object.entries({ KEY: "k2", LAST_KEY: "k1" })) {
      const name = `${space.app}/dev/${key}`;
      await node.client.createSecret({ name, secretString, tags: [{ key: "a", value: "b" }] });
      await node.client.putResourcePolicy({ secretId: name, resourcePolicy });
    }

    await space.ok("edit --yes", editor(`sed -i 's/=k2/=k3/; s/=k1/=k2/' "$f"`));
    assert.equal(await space.stored("dev/LAST_KEY"), "k2");

    const secretId = `${space.app}/dev/KEY`;
    await node.client.tagResource({ secretId, tags: [{ key: "a", value: "c" }] });
    const again = editor(`sed -i 's/=k3/=k4/; s/=k2/=k3/' "$f"`);
    await space.fails("edit --yes", /lose its key or tags.*holdfast set LAST_KEY/, again);
  });

  it("keeps what a colleague changes in another variable meanwhile", async () => {
    await space.ok("edit --yes", editor(`holdfast set B=theirs N=new; sed -i s/^A=1/A=mine/ "$f"`));

    assert.deepEqual(await space.variables(), {
      ...start,
      A: "mine",
      B: "theirs",
      N: "new",
      URL: "u:mine",
    });
  });

  it("keeps a renamed setting a setting, unless its name suggests a credential", async () => {
    await space.ok("set REGION=eu-west-1 TITLE=production");

    const plan = await space.ok(
      "edit --yes",
      editor(`sed -i 's/^REGION/AREA/; s/^TITLE/PASS/' "$f"`),
    );

    assert.match(plan, /create +AREA\W+setting/);
    assert.match(plan, /create +PASS\W+secret/);
  });

  it("stops at a conflict, and shows both values in the next edit", async () => {
    const both = editor(`holdfast set B=theirs; sed -i s/^B=2/B=mine/ "$f"; echo C=3 >> "$f"`);
    await space.fails("edit --yes", /someone else has changed B[^]*Your changes are kept/, both);
    assert.deepEqual(await space.variables(), { ...start, B: "theirs" });

    await space.ok("edit --yes", editor(":"));

    assert.match(seen(), /#: Stored now: B=theirs\nB=mine\nC=3\n$/);
    assert.deepEqual(await space.variables(), { ...start, B: "mine", C: "3" });
  });

  it("keeps only the typed lines of a file with a mistake, privately", async () => {
    await space.fails(
      "edit --yes",
      /line 10 is not NAME=VALUE/,
      editor(`echo 'C="hunter2' >> "$f"`),
    );
    const [file = ""] = readdirSync(drafts()).map((name) => join(drafts(), name));
    assert.equal(readFileSync(file, "utf8"), '#: Replaces:\nC="hunter2\n');
    assert.equal(statSync(file).mode & 0o777, 0o600);
    await space.ok("set B=later");

    await space.ok("edit --yes", editor(`sed -i 's/hunter2/&"/' "$f"`));

    assert.deepEqual(await space.variables(), { ...start, B: "later", C: "hunter2" });
  });

  it("opens the editor again on a terminal", async () => {
    const script = `if grep -q oops "$f"; then sed -i s/oops/C=3/ "$f"; else echo oops >> "$f"; fi`;
    const environment = { ...space.environment, ...editor(script).environment };
    await using terminal = new TerminalSession([...holdfast, "edit"], environment, space.root);

    await terminal.shows(/Edit it again/);
    terminal.type("\n");
    await terminal.shows(/Type yes/);
    terminal.type("yes\n");

    assert.equal(await terminal.exitCode, 0, terminal.text);
    assert.match(seen(), /^#: Not saved: .*is not NAME=VALUE/m);
    assert.equal(await space.stored("dev/C"), "3");
  });

  it("keeps the changes of someone who may only read, for after the request", async () => {
    const reader = await space.as("rae", "read APP/dev/");
    await reader.fails("edit --yes", /Access denied[^]*are kept/, editor(`echo C=3 >> "$f"`));
    await space.ok("access grant user/rae-APP write APP/dev/");

    await reader.ok("edit --yes", editor(":"));

    assert.equal(await space.stored("dev/C"), "3");
  });

  it("keeps a removal if access ends while the editor is open", async () => {
    const temp = await space.as("tem", "write APP/dev/", "read APP/staging/");
    const revoke = `HOLDFAST_TOKEN=${node.environment["HOLDFAST_TOKEN"]} holdfast access revoke user/tem-APP APP/dev/`;

    await temp.fails(
      "edit --yes",
      /may not see all[^]*are kept/,
      editor(`${revoke}; sed -i /^B=/d "$f"`),
    );
    await space.ok("edit --yes", editor(":"));

    assert.equal((await space.variables())["B"], undefined);
  });

  it("removes nothing for an emptied file", async () => {
    await space.fails("edit --yes", /the file is empty/, editor(`: > "$f"`));

    assert.match(await space.ok("edit --yes", editor(":")), /^Nothing to change/);
    assert.deepEqual(await space.variables(), start);
  });

  it("makes a known editor wait for its window, and says that another did not", async () => {
    const script = `[ "$1" != --wait ] || echo C=3 >> "$f"`;

    assert.match((await space.type("edit --yes", editor(script))).stderr, /add --wait/);
    await space.ok("edit --yes", editor(script, "code"));

    assert.equal(await space.stored("dev/C"), "3");
  });
});
