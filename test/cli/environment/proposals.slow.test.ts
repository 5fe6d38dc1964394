// `--propose` and the `proposal` commands, for a developer who may only list production, one who
// may read it, and a lead who may write it.
import assert from "node:assert/strict";
import { chmodSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import type { RunOptions } from "../run-holdfast.ts";
import { TerminalSession } from "../terminal-session.ts";
import { Workspace } from "./workspace.ts";

const propose = "--propose --reason Monday";
const start = { DB_HOST: "db", DB_PASSWORD: "hunter2-db", KEY: "hunter2-old", PORT: "80" };

function idIn(text: string): string {
  return /proposal approve ([\w-]+)/.exec(text)?.[1] ?? assert.fail(text);
}

async function proposed(who: Workspace, line: string, options?: RunOptions): Promise<string> {
  const printed = await who.ok(`${line} ${propose} -o json`, options);
  return (JSON.parse(printed) as { ProposalId: string }).ProposalId;
}

function terminal(who: Workspace, line: string, more?: RunOptions): TerminalSession {
  const environment = { ...who.environment, ...more?.environment };
  return new TerminalSession([...holdfast, ...line.split(" ")], environment, who.root);
}

describe("proposals on the command line", () => {
  let node: DevNode;
  let admin: Workspace;
  let dana: Workspace;
  let lee: Workspace;

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    await admin.ok("setup APP");
    await admin.ok("set -e prod KEY=hunter2-old PORT=80");
    await admin.store({ "prod/db": '{"host":"db","password":"hunter2-db"}' });
    dana = await admin.as("dana", "write APP/dev/", "list APP/prod/");
    lee = await admin.as("lee", "write APP/");
  });

  async function prod(): Promise<unknown> {
    return JSON.parse((await admin.stored("prod/")) ?? "");
  }

  function editor(script: string): RunOptions {
    admin.write("editor", `#!/bin/sh\nfor f; do :; done\n${script}\n`);
    chmodSync(join(admin.root, "editor"), 0o755);
    return { environment: { EDITOR: join(admin.root, "editor") } };
  }

  it("changes nothing until a lead approves, and an undo reverses that", async () => {
    const line = `set -e prod KEY PORT=81 DEBUG=true ${propose}`;
    const printed = await dana.ok(line, { stdin: "hunter2-new" });
    const id = idIn(printed);
    const at = new Date().toJSON();

    assert.match(printed, /Nothing has changed yet/);
    assert.deepEqual(await prod(), start);
    assert.match(await lee.ok("proposal list -e prod"), /pending.*dana.*Monday/);
    assert.doesNotMatch(await lee.ok("proposal list -e dev"), /Monday/);
    const review = await lee.ok(`proposal show ${id}`);
    assert.match(review, /PORT\n +- "80"\n +\+ "81"\n[^]*--show-values/);
    assert.doesNotMatch(review + (await lee.ok(`proposal show ${id} -o json`)), /hunter2/);
    const values = `proposal show ${id} --show-values`;
    assert.match(await lee.ok(values), /- "hunter2-old"\n +\+ "hunter2-new"/);
    const own = await dana.ok(values);
    assert.doesNotMatch(own, /hunter2|"80"|You may not/);
    assert.equal(own.match(/You proposed these values/g)?.length, 1);
    const denials = { principal: `user/dana-${dana.app}`, outcome: "denied" };
    assert.deepEqual((await node.client.searchAudit(denials)).records, []);
    await dana.fails(`proposal approve ${id} -o json`, /own_proposal/);

    await lee.ok(`proposal approve ${id}`);
    assert.deepEqual(await prod(), { ...start, KEY: "hunter2-new", PORT: "81", DEBUG: "true" });
    assert.match(await lee.ok("list -e prod"), /^DEBUG +true /m);
    await lee.ok(`restore --prefix APP/prod/ --at ${at} --delete-new --yes --override-protection`);
    assert.deepEqual(await prod(), start);
  });

  it("proposes from every command without reading, and keeps what it cannot see", async () => {
    dana.write(".env", "KEY=hunter2-old\nIMPORTED=i\n");
    await dana.ok("set PROMOTED=p");

    const imported = await dana.ok(`import .env -e prod --yes ${propose}`);
    const ids = [
      idIn(imported),
      await proposed(dana, "edit -e prod --yes", editor('echo EDITED=e > "$f"')),
      await proposed(dana, "promote dev prod PROMOTED --yes"),
      await proposed(dana, "unset -e prod PORT"),
      await proposed(dana, "env update prod --include dev"),
    ];

    assert.match(imported, /^update +KEY .*you cannot read/);
    assert.doesNotMatch(imported, /unchanged|read back/);
    assert.deepEqual(await prod(), start);
    assert.match(await lee.ok(`proposal show ${ids.at(-1)}`), /\+ \{"include":\["APP\/dev\/"\]\}/);
    for (const id of ids) await lee.ok(`proposal approve ${id} --override-protection`);
    const { PORT: _, ...kept } = start;
    assert.deepEqual(await prod(), { ...kept, IMPORTED: "i", EDITED: "e", PROMOTED: "p" });
  });

  it("shows changed keys, references and invisible characters, and a reason as text", async () => {
    const reader = await admin.as("rita", "read APP/prod/");
    const values = ["DB_HOST=db\u200b", "EMPTY=", "URL={{holdfast:./KEY}}"];
    const flags = ["-e", "prod", "--propose", "--reason", "a\nStatus: \u001b[2Jfine"];
    const id = idIn(await reader.ok(["set", ...values, ...flags]));

    const review = await lee.ok(`proposal show ${id} --show-values`);

    assert.match(review, /DB_HOST .*db#host\n +- "db"\n +\+ "db\\u200b"\n/);
    assert.match(review, /EMPTY\n +\+ ""\n/);
    assert.match(review, /a\\x0aStatus: \\x1b\[2Jfine/);
    assert.doesNotMatch(review, /hunter2/);
    assert.match(await lee.ok(`proposal show ${id}`), /Reaches: +APP\/prod\/[^]*Note: .*KEY/);
    assert.match(await reader.ok(`set -e prod PORT=80 ${propose}`), /^Nothing to change/);
  });

  it("shows the proposer a rejection, a withdrawal and an outdated proposal", async () => {
    const next = () => proposed(dana, "set -e prod PORT=81");
    const [rejected, withdrawn, outdated] = [await next(), await next(), await next()];

    await lee.ok(`proposal reject ${rejected} --reason Tuesday`);
    await dana.ok(`proposal withdraw ${withdrawn}`);
    await lee.ok("set -e prod PORT=82");

    await lee.fails(`proposal approve ${withdrawn} -o json`, /proposal_closed/);
    await lee.fails(`proposal approve ${outdated} -o json`, /proposal_outdated/);
    assert.match(await dana.ok(`proposal show ${rejected}`), /rejected by .*lee.*Tuesday[^]*PORT/);
    assert.doesNotMatch(await dana.ok("proposal list"), /Monday/);
    assert.match(await dana.ok("proposal list --all"), /outdated[^]*withdrawn[^]*rejected/);
  });

  it("does not take a variable of an unread secret for a new one", async () => {
    await admin.store({ "prod/mail-key": "hunter2-mail" });
    dana.write(".env", "MAIL_KEY=placeholder\n");

    for (const name of ["DB_PASSWORD", "MAIL_KEY"]) {
      const printed = await dana.ok(`set -e prod ${name}=older ${propose}`);
      await lee.fails(`proposal approve ${idIn(printed)}`, /would hide a variable of APP\/prod/);
      assert.match(printed, /cannot be approved if APP\/prod\/(db|mail-key)/);
    }

    await dana.fails(`import .env -e prod --existing skip --yes ${propose}`, /not known which/);
    await dana.fails(`unset -e prod MAIL_KEY ${propose}`, /mail-key/);
    assert.deepEqual(await prod(), { ...start, MAIL_KEY: "hunter2-mail" });
  });

  it("tells the reviewer what takes the place of a removed variable", async () => {
    await admin.store({ "prod/DB_HOST": "other" });

    const id = await proposed(dana, "unset -e prod DB_HOST");

    assert.match(await lee.ok(`proposal show ${id}`), /DB_HOST will then come from APP\/prod\/db/);
    await lee.ok(`proposal approve ${id}`);
    assert.deepEqual(await prod(), start);
  });

  it("warns the reviewer of a new source's writers, and of the readers that it locks out", async () => {
    await admin.as("app", "read APP/prod/");
    await dana.ok("set A=1");

    const id = await proposed(dana, "env update prod --include dev");

    const shown = await lee.type(`proposal show ${id}`);
    assert.match(shown.stdout, /Anyone who may write it .* without review/);
    assert.match(shown.stdout, /unless they can also read APP\//);
    await lee.fails(`proposal approve ${id} --show-values`, /Nothing was changed.*proposal show/);
    assert.match(
      (await admin.type(`proposal approve ${id}`)).stderr,
      /user\/app.* will be locked out/,
    );
  });

  it("stores nothing for a dry run, or for what a proposal cannot do", async () => {
    const reader = await admin.as("rita", "read APP/prod/");
    await admin.ok("secret update APP/prod/KEY --tag team=pay");
    const rename = editor('sed -i s/^KEY=/NEW=/ "$f"');

    assert.match(await dana.ok("set -e prod A=1 --propose --dry-run"), /Would propose/);
    await dana.fails(`set -e prod A=1 ${propose} --force`, /cannot be used with .*--force/);
    await dana.fails("set -e prod A=1 --propose", /needs --reason/);
    await lee.fails("set -e prod A=1 --reason why", /goes with --propose/);
    await lee.fails(`import .env --prefix APP/prod/ ${propose}`, /only .* an environment/);
    await reader.fails(`edit -e prod --yes ${propose}`, /cannot carry[^]*are kept/, rename);

    assert.doesNotMatch(await lee.ok("proposal list --all"), /APP/);
    assert.deepEqual(await prod(), start);
  });

  it("fails a denied script, and names --propose only if that would work", async () => {
    const { exitCode, stderr } = await dana.type("set -e prod A=1 -o json");

    assert.equal(exitCode, 1);
    assert.match(stderr, /"Code":"access_denied".*"Hint":"[^.]*--propose.*"DecisionId"/);
    await dana.fails("env update prod --include dev", /^Access denied\. [^.]*--propose/);
    assert.doesNotMatch((await dana.type("set -e APP/other/ A=1")).stderr, /propose/);
  });

  it("offers at a terminal to propose what was typed, and confirms an approval", async () => {
    await using set = terminal(dana, "set -e prod KEY");
    await using edit = terminal(dana, "edit -e prod", editor('echo DEBUG=true >> "$f"'));
    await using declined = terminal(dana, "unset -e prod PORT");
    await set.shows(/hidden/);
    set.type("hunter2-new\r");
    for (const each of [set, edit, declined]) {
      await each.shows(/Reason.*: /);
      each.type(each === declined ? "\r" : "Monday\r");
    }
    await edit.shows(/DEBUG +setting[^]*Type yes/);
    edit.type("yes\r");
    assert.deepEqual([await set.exitCode, await edit.exitCode, await declined.exitCode], [0, 0, 1]);
    assert.deepEqual(readdirSync(join(dana.root, ".config/holdfast/drafts")), []);

    await using approval = terminal(lee, `proposal approve ${idIn(set.text)}`);
    await approval.shows(/Monday[^]*update +KEY[^]*Type yes/);
    assert.deepEqual(await prod(), start);
    approval.type("yes\r");
    assert.equal(await approval.exitCode, 0, approval.text);
    await lee.ok(`proposal approve ${idIn(edit.text)}`);
    assert.deepEqual(await prod(), { ...start, KEY: "hunter2-new", DEBUG: "true" });
  });

  it("makes leads review each other, with a policy that has holdfast:Reviewed", async () => {
    const policy = readFileSync(new URL("reviewed-policy.json", import.meta.url), "utf8");
    admin.write("reviewed.json", policy.replaceAll("shop/", "APP/"));
    const [kim, max] = [await admin.as("kim", "read APP/"), await admin.as("max", "read APP/")];
    await admin.ok("access policy put reviewed --file reviewed.json");
    for (const name of ["kim", "max"]) {
      await admin.ok(`access policy attach reviewed user/${name}-APP`);
    }

    const { keyMetadata } = await node.client.createKey({});
    await node.client.updateSecret({
      secretId: `${admin.app}/prod/KEY`,
      kmsKeyId: keyMetadata?.keyId,
    });

    for (const line of ["set PORT=81 DEBUG=true", "unset KEY", "set KEY=back"]) {
      await kim.fails(`${line} -e prod`, /^Access denied\. [^.]*--propose/);
      const id = await proposed(kim, `${line} -e prod`);
      await kim.fails(`proposal approve ${id} -o json`, /own_proposal/);
      await max.ok(`proposal approve ${id} --override-protection`);
    }

    assert.deepEqual(await prod(), { ...start, PORT: "81", DEBUG: "true", KEY: "back" });
  });

  it("proposes in the region that has the environment, and finds the proposal there", async () => {
    await using near = await startDevNode();
    const from = (who: Workspace): RunOptions => {
      const settings = Object.entries(who.environment).map((entry) => entry.join("="));
      who.write("far.env", settings.join("\n"));
      const far = { HOLDFAST_OTHER_REGIONS: join(who.root, "far.env") };
      return { environment: { ...near.environment, ...far } };
    };

    const id = await proposed(dana, "set -e prod PORT=81", from(dana));

    for (const line of ["list", "list -e prod", `show ${id}`, `approve ${id}`]) {
      assert.ok((await lee.ok(`proposal ${line}`, from(lee))).includes(id), line);
    }
    assert.deepEqual(await prod(), { ...start, PORT: "81" });
    await lee.fails("proposal show none -o json", /proposal_not_found/, from(lee));
  });
});
