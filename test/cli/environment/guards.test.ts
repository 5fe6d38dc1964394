// When the commands for environments and proposals stop, warn or mask, and what a node audits.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { Command } from "commander";
import { after, before, beforeEach, describe, it } from "mocha";
import { findNeededLevel, noteNeededLevel } from "../../../src/cli/core/needed-level.ts";
import { sendProposal } from "../../../src/cli/changes/propose.ts";
import type { Session } from "../../../src/cli/environment/session.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { runInProcess } from "../in-process.ts";
import { baseEnvironment } from "../run-holdfast.ts";
import { Workspace } from "./workspace.ts";

describe("a command for an environment", () => {
  /** Without a working directory, a command runs in the test's process. */
  const inProcess = { cwd: undefined };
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
      [`${app}/keys/MAIL`]: "hunter2",
      [`${app}/base/HOST`]: "base",
      [`${app}/dev/db/URL`]: "{{holdfast:./HOST}}",
      [`${app}/dev/.environment`]: { include: [`${app}/base/`] },
      [`${app}/prod/.environment`]: {},
    });
  });

  /** Returns both streams of a command that must succeed. */
  async function ok(line: string, by = admin, stdin = ""): Promise<string> {
    const { exitCode, stdout, stderr } = await by.type(line, { ...inProcess, stdin });
    assert.equal(exitCode, 0, stderr);
    return stdout + stderr;
  }
  const fails = (line: string, message: RegExp, by = admin, stdin = "") =>
    by.fails(line, message, { ...inProcess, stdin });
  const assertUnchanged = async () => {
    assert.equal(await admin.stored("dev/"), '{"HOST":"base","db_URL":"base"}');
  };
  const proposals = async () => (await node.client.listProposals({ prefix: admin.app })).proposals;

  const rejected = {
    "env update APP/dev/": /Expected a change/,
    "env update APP/dev/ --remove-use APP/keys/MAIL": /does not have/,
    "env update APP/dev/ --offline 31d": /Cannot define/,
    "env update APP/dev/ --remove-include APP/base/": /no longer resolve/,
    "env create APP/dev/db/ --yes": /APP\/dev\/ will no longer get[^]*--force/,
    "env delete APP/dev/": /type "yes"/,
    "unset -e APP/base/ HOST": /APP\/dev\/ would no longer resolve/,
    "unset -e APP/base/ HOST --dry-run": /delete +HOST[^]*APP\/dev\/ would no longer resolve/,
    "set -e APP/dev/ A={{holdfast:./B}} B={{holdfast:./A}}": /no longer resolve.*cycle/,
    "set -e APP/dev/ A={{holdfast:./HOST#user}}": /no longer resolve: A/,
    "set -e APP/dev/ A={{holdfast:": /no longer resolve: A/,
    "promote APP/dev/ APP/dev/": /folders are the same/,
    "promote APP/dev/ APP/prod/ HOST --yes": /is inherited/,
    "promote APP/keys/ APP/dev/ --propose --reason Why": /type "yes"/,
  };
  for (const [line, message] of Object.entries(rejected)) {
    it(`changes nothing: ${line}`, async () => {
      await fails(line, message);
      await assertUnchanged();
    });
  }

  it("accepts --yes anywhere, and ignores it if it asks nothing", async () => {
    assert.equal(await ok("get HOST -e APP/dev/ --yes"), "base");
    await ok("-y list -e APP/dev/");
    await ok("--yes unset -e APP/keys/ MAIL");
    await assert.rejects(admin.stored("keys/MAIL"), /marked for deletion/);
  });

  it("offers to store a shell's variable as a reference, but only on a terminal", async () => {
    const value = "${HOST}:${ABSENT}";
    await admin.typed(`set -e APP/dev/ LINKED=${value}`, "y\n");
    await admin.typed(`set -e APP/dev/ DECLINED=${value}`, "n\n");
    await ok(`set -e APP/dev/ SCRIPTED=${value}`);

    assert.equal(await admin.stored("dev/LINKED"), "{{holdfast:./HOST}}:${ABSENT}");
    assert.equal(await admin.stored("dev/DECLINED"), value);
    assert.equal(await admin.stored("dev/SCRIPTED"), value);
  });

  it("names that environment in the commands that it advises", async () => {
    await fails("promote APP/prod/ APP/dev/", /holdfast set NAME -e APP\/prod\//);
    admin.write("key.pem", "key");
    const { stderr } = await admin.type("set -e APP/prod/ KEY=@key.pem");
    assert.match(stderr, /holdfast set KEY -e APP\/prod\//);
    await admin.store({ "prod/NODE_OPTIONS": "-v" });
    await admin.fails("run -e APP/prod/ -- true", /holdfast unset NODE_OPTIONS -e APP\/prod\//);
  });

  it("names the level that the whole command needs, if the user has no grant", async () => {
    admin.write("holdfast.yaml", "version: 3\napplication: APP/\n");
    await admin.as("lead");
    await admin.typed("access approval set APP/prod/ --level read --approvers user/lead-APP");
    const dana = await admin.as("dana", "write APP/dev/", "read APP/base/");
    // A request is certain to be covered only at the level that the server has checked.
    const command = (level: string) => `holdfast access request ${level} APP/prod/ `;
    const checked = (level: string) => `${level}. You may request access: ${command(level)}`;
    const request = (level: string) =>
      `${level}. Ask a manager of APP/prod/ for that grant. If an approval rule covers ${level}, you can request it: ${command(level)}`;
    const levels = {
      "set -e prod KEY=1": request("write"),
      "env update prod --offline 1d": request("write"),
      "env update prod --protect": request("manage"),
      "rotation setup KEY -e prod": request("manage"),
      "undo 0123abcd -e prod": request("write"),
      "restore -e prod --at 1h": request("write"),
      "promote dev prod": request("write"),
      "promote prod dev": request("read"),
      "diff dev prod": request("read"),
      "diff prod dev": request("read"),
      "diff prod --at 1h": checked("read"),
      "list -e prod --show-values": request("read"),
      "list -e prod --show-values --at 1h": checked("read"),
      "export past.env -e prod --at 1h": checked("read"),
      "export now.env -e prod": checked("read"),
      "set -e prod KEY=1 --propose --reason Why": checked("list"),
      "proposal list -e prod": checked("list"),
      "list -e prod": checked("list"),
    };

    for (const [line, level] of Object.entries(levels)) {
      const { output } = await dana.here(line);
      assert.ok(
        output.startsWith(`Access denied. You have no grant on APP/prod/, and this needs ${level}`),
        output,
      );
    }
    assert.match(
      (await dana.here("env create other")).output,
      /no grant on APP\/other\/, and this needs write\. Ask a manager of APP\/other\/ for that grant\.\n/,
    );
  });

  it("raises only a denial of the listing of its own folder to that level", () => {
    const command = new Command();
    noteNeededLevel(command, "prod/", "write");
    noteNeededLevel(command, "dev/", "read");
    const raised = [
      { needs: "list", needsOn: "prod/" },
      { needs: "list", needsOn: "base/" },
      { needs: "manage", needsOn: "prod/" },
    ].map((denial) => findNeededLevel(command, denial));

    assert.deepEqual(raised, ["write", undefined, undefined]);
  });

  it("changes nothing in a dry run", async () => {
    await ok("env delete APP/dev/ --dry-run");
    await ok("set -e APP/dev/ A=1 --propose --reason Why --dry-run");
    await assertUnchanged();
    assert.deepEqual(await proposals(), []);
  });

  it("does not use an outside secret that it copies, even beside a guarded variable", async () => {
    await admin.store({ "x/K": "{{holdfast:APP/keys/MAIL}}", "x/NODE_OPTIONS": "-v" });
    await admin.typed("env create APP/x/ --use APP/keys/MAIL --allow NODE_OPTIONS --force");
    await fails("promote APP/x/ APP/dev/ --yes", /dev\/ --use APP\/keys\/MAIL/);
  });

  it("names the readers whom a new source locks out", async () => {
    const web = await admin.as("web", "read APP/dev/ APP/base/");
    const writer = await admin.as("writer", "write APP/");
    const line = "env update APP/dev/ --include APP/keys/";
    await fails(`${line} --yes`, /web-APP will be locked out[^]*add --share/);
    assert.match(
      await ok(`${line} --propose --reason Why`, writer),
      /unless they can also read APP\/keys\//,
    );
    assert.match(
      await ok(`proposal show ${(await proposals())[0]?.proposalId}`),
      /will be locked out/,
    );
    await fails("set -e APP/dev/ A={{holdfast:APP/keys/MAIL}}", /will be locked out/);
    await fails("set -e APP/dev/ B=1", /add --propose/, web, "Why\n");
  });

  it("warns of an affected environment that the caller may not see", async () => {
    const owner = await admin.as("owner", "write APP/base/");
    assert.match(await ok("set -e APP/base/ A=1", owner), /1 environment .* may not see/);
    assert.match(await ok("env create APP/base/", owner), /1 environment .* may not see/);
  });

  it("proposes neither more than one batch, nor a rename with a description", async () => {
    const send = (changes: SecretChange[]) => sendProposal({} as Session, changes, {});
    await assert.rejects(
      send(Array.from({ length: 501 }, (_, at) => ({ name: `V${at}`, action: "put" }))),
      /one batch/,
    );
    await assert.rejects(send([{ name: "A", action: "put", description: "kept" }]), /cannot carry/);
  });

  it("fails if a region is missing from the list of proposals", async () => {
    const other = Object.entries({ ...node.environment, HOLDFAST_TOKEN: "hft_unknown" });
    admin.write("other.env", other.map(([name, value]) => `export ${name}='${value}'\n`).join(""));
    await ok("proposal list");
    admin.environment["HOLDFAST_OTHER_REGIONS"] = `${admin.root}/other.env`;
    await fails("proposal list", /is left out/);
  });

  it("reports a region's outage, and not that a proposal does not exist", async () => {
    const other = Object.entries({ ...node.environment, HOLDFAST_ENDPOINT: "127.0.0.1:1" });
    admin.write("other.env", other.map(([name, value]) => `export ${name}='${value}'\n`).join(""));
    admin.environment["HOLDFAST_OTHER_REGIONS"] = `${admin.root}/other.env`;
    await fails("proposal reject 0123456789ab", /Cannot reach/);
  });

  it("asks on a terminal before it approves", async () => {
    const proposer = await admin.as("proposer", "read APP/");
    await ok("set -e APP/keys/ MAIL=new --propose --reason Why", proposer);
    const args = ["proposal", "approve", (await proposals())[0]?.proposalId ?? ""];
    for (const [answer, value] of Object.entries({ no: "hunter2", yes: "new" })) {
      await runInProcess(
        args,
        { ...baseEnvironment, ...node.environment },
        `${answer}\n`,
        "terminal",
      );
      assert.equal(await admin.stored("keys/MAIL"), value);
    }
  });

  describe("with more variables than one batch holds", () => {
    const others = Array.from({ length: 500 }, (_, at) => `V${at}=1`).join(" ");

    it("accepts a reference to a variable of a later batch", async () => {
      await ok(`set -e APP/dev/ A={{holdfast:./Z}} ${others} Z=last`);
      assert.equal(await ok("get A -e APP/dev/"), "last");
    });

    it("refuses a reference to no variable before the first batch", async () => {
      await fails(`set -e APP/dev/ ${others} Z={{holdfast:./NONE}}`, /no longer resolve: Z/);
      await assertUnchanged();
    });
  });

  it("masks a proposed value unless it is asked to show it", async () => {
    await ok("set -e APP/keys/ MAIL=hunter2-new --propose --reason Why");
    const id = (await proposals())[0]?.proposalId;
    assert.doesNotMatch(await ok(`proposal show ${id}`), /hunter2/);
    assert.match(await ok(`proposal show ${id} --show-values`), /hunter2-new/);
    await fails(`proposal approve ${id} --show-values`, /without a prompt/);
  });

  it("leaves an audit record for each value that is read, proposed or reviewed", async () => {
    const name = randomUUID();
    const [client, principal, folder] = [
      await node.user(name),
      `user/${name}`,
      `${admin.app}/base/`,
    ];
    await node.client.putGrant({ holder: principal, level: "read", prefix: `${admin.app}/` });
    const changes = [
      { name: `${folder}HOST`, action: "update", versions: [{ secretString: "new" }] },
    ];

    await client.getSecretValue({ secretId: `${admin.app}/dev/` });
    const { proposal } = await client.createProposal({ folder, changes, reason: "Why" });
    await client.getProposal({ proposalId: proposal?.proposalId ?? "", withValues: true });

    for (const [action, count] of Object.entries({
      GetEnvironment: 1,
      GetSecretValue: 4,
      CreateProposal: 2,
    })) {
      assert.equal(
        (await node.client.searchAudit({ principal, action })).records.length,
        count,
        action,
      );
    }
  });
});
