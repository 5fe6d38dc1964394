// A team's day with environments, as real processes against a real node.
import assert from "node:assert/strict";
import { existsSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { parseProject } from "../../../src/cli/run/project-file.ts";
import { until } from "../../support/waiting.ts";
import { Background, holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { TerminalSession } from "../terminal-session.ts";
import { Workspace } from "./workspace.ts";

describe("an environment on the command line", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  async function auditOf(space: Workspace, user: string, filter: object) {
    const { records } = await node.client.searchAudit({
      principal: `user/${user}-${space.app}`,
      ...filter,
    });
    return records.map(({ json = "" }) => json.replaceAll(space.app, "APP"));
  }

  it("goes from nothing to a promotion, for a developer with one write grant", async () => {
    const dev = await new Workspace(node).as("dana", "write APP/");
    dev.write(".env", 'PORT=3000\nFLAGS={"a":"b"}\nDSN=\nPW="a b"\nURL=pg://u:${PW}@db\n');

    await dev.ok("setup APP");
    const plan = await dev.type("import .env", { stdin: "yes\n" });
    await dev.ok("set LOG_LEVEL=debug MAPS_KEY=abc123");
    await dev.ok("promote dev staging", { stdin: "yes\n" });
    assert.equal(await dev.ok("diff dev staging --exit-code"), "No differences.\n");
    await dev.ok("set --env staging PW=other LOG_LEVEL=warn");

    assert.match(plan.stderr, /^create +PORT +setting\n.*FLAGS +secret\n/);
    const common = { PORT: "3000", FLAGS: '{"a":"b"}', DSN: "", MAPS_KEY: "abc123" };
    assert.deepEqual(await dev.variables(), {
      ...common,
      LOG_LEVEL: "debug",
      PW: "a b",
      URL: "pg://u:a b@db",
    });
    assert.deepEqual(await dev.variables("--env=staging"), {
      ...common,
      LOG_LEVEL: "warn",
      PW: "other",
      URL: "pg://u:other@db",
    });
    assert.match(
      await dev.ok("diff dev staging"),
      /LOG_LEVEL +debug +warn +differs\nPW +\*+ +\*+ +differs\nURL .* refers to\n/,
    );
    assert.deepEqual(await auditOf(dev, "dana", { outcome: "denied" }), []);
  });

  it("sets up the folders that the caller sees or may request, and only once", async () => {
    const admin = new Workspace(node);
    await admin.store({ "dev/A": "1", "qa/A": "1", "prod/A": "1", "secret-lab/A": "1" });
    const dev = await admin.as("dana", "write APP/dev/");
    await admin.as("lee");
    await admin.ok(
      "access approval set APP/prod/ --level read --requesters user/dana-APP --approvers user/lee-APP",
    );
    await admin.ok(
      "access approval set APP/secret-lab/ --level read --requesters user/lee-APP --approvers user/dana-APP",
    );

    assert.match(await dev.ok("setup APP/"), /with dev, prod\./);
    const written = readFileSync(join(dev.root, "holdfast.yaml"), "utf8");
    assert.match(await admin.ok("setup APP"), /already set up.*Defined APP\/prod\//s);

    assert.equal(readFileSync(join(dev.root, "holdfast.yaml"), "utf8"), written);
    assert.equal(parseProject(written).application, `${dev.app}/`);
    await dev.fails("setup other", /holdfast.yaml" exists/);
    await dev.fails("setup APP/dev --force", /looks like one environment/);
    for (const line of ["list -e prod", "get -e prod A", "diff dev prod", "run -e prod true"]) {
      const level = line.startsWith("list") ? "list" : "read";
      await dev.fails(line, new RegExp(`holdfast access request ${level} APP/prod/`));
    }
    await dev.fails("list -e prod", /You have no grant on APP\/prod\//);
    await admin.ok("setup APP-next --force");
    assert.match(readFileSync(join(dev.root, "holdfast.yaml"), "utf8"), /application: \S+-next/);
  });

  it("says before it prompts that an environment may only be requested", async () => {
    const admin = Workspace.project(node);
    const dev = await admin.as("dana", "write APP/dev/");
    await admin.as("lee");
    await admin.ok(
      "access approval set APP/prod/ --level write --requesters user/dana-APP --approvers user/lee-APP",
    );
    const start = (line: string) =>
      new TerminalSession([...holdfast, ...line.split(" ")], dev.environment, dev.root);

    await using denied = start("set -e prod KEY");
    await using typed = start("set KEY");
    await typed.shows(/hidden/);
    typed.type("hunter2\r");
    await using pasted = start("set PEM");
    await pasted.shows(/hidden/);
    pasted.type("first\rsecond\r");

    assert.equal(await denied.exitCode, 1);
    assert.match(
      denied.text,
      /^Access denied. You have no grant on \w+\/prod\/, and this needs write. You may request access: holdfast access request write/,
    );
    assert.equal(await typed.exitCode, 0, typed.text);
    assert.doesNotMatch(typed.text, /hunter2/);
    assert.equal(await pasted.exitCode, 2);
    assert.deepEqual(await dev.variables(), { KEY: "hunter2" });
  });

  it("restores what was unset", async () => {
    const admin = Workspace.project(node);
    const dev = await admin.as("dana", "write APP/dev/");
    await dev.ok("set A=1 B", { stdin: "two lines\n\n" });

    await dev.fails("unset A MISSING", /MISSING: there is no such variable/);
    await dev.ok("unset A");
    assert.deepEqual(await dev.variables(), { B: "two lines\n" });
    assert.match(await dev.ok("set A=hunter2"), /^restore +A +secret; now treated as secret/);

    assert.equal(await dev.ok("get A"), "hunter2");
  });

  it("rejects a mistyped command without repeating a value", async () => {
    const space = Workspace.project(node);

    for (const line of [
      "set A hunter2",
      "set A = hunter2",
      "set APP/dev/ A=hunter2",
      "set =hunter2",
    ]) {
      await space.fails(line, /Expected NAME=VALUE/);
    }
    await space.fails("set A=1 B={{holdfast:nowhere/x}}", /nowhere\/x, which would not exist/);
    await space.fails("set -e qa A=1", /no environment "qa"; name one of dev, staging, prod/);
    await space.fails("secret set APP/dev/ A=hunter2", /holdfast set NAME=VALUE -e APP\/dev\//);
    await new Workspace(node).fails("set A=1", /holdfast setup/);

    assert.equal(await space.ok("list"), "dev (APP/dev/) has no variables.\n");
  });

  it("keeps every change of people who set keys of one secret at once", async () => {
    const space = Workspace.project(node);
    await space.store({ "dev/app": '{"A":"0","B":"0","C":"0","D":"0"}' });

    await Promise.all(["A", "B", "C", "D"].map((name) => space.ok(`set ${name}=1 NEW=1`)));

    assert.equal(await space.stored("dev/app"), '{"A":"1","B":"1","C":"1","D":"1"}');
  });

  it("writes to the last folder, and leaves a shared variable to its own", async () => {
    const space = Workspace.project(node, "[APP/shared, APP/prod]");
    await space.store({
      "shared/H": "s",
      "shared/URL": "x://{{holdfast:./H}}",
      "prod/A": "1",
      "prod2/Z": "1",
    });

    await space.fails("unset -e prod URL", /shared folder.*holdfast unset URL -e APP\/shared\//);
    assert.match(await space.ok("set -e prod H=own"), /in place of APP\/shared\/H/);
    assert.deepEqual(await space.variables("-e prod"), { A: "1", H: "own", URL: "x://s" });
    assert.match(await space.ok("unset -e prod H"), /it now comes from APP\/shared\/H/);

    assert.equal(await space.stored("shared/H"), "s");
  });

  it("runs with two logins, and neither changes nor copies a rotated one", async () => {
    const space = Workspace.project(node);
    const login =
      '{"engine":"postgres","host":"127.0.0.1","port":1,"username":"u","password":"hunter2"}';
    await space.store({
      "dev/db": login,
      "dev/cache": '{"password":"c"}',
      "dev/URL": "{{holdfast:APP/dev/db#password}}",
    });
    await rotate(`${space.app}/dev/db`);

    const { DB_PASSWORD, CACHE_PASSWORD } = await space.variables();
    await space.fails("set DB_PASSWORD=x", /which is rotated.*holdfast secret rotate APP\/dev\/db/);
    await space.fails("promote dev staging DB_PASSWORD --yes", /rotated/);
    await space.fails(
      "promote dev staging --yes",
      /cannot +URL +it refers to APP\/staging\/db#password/,
    );
    assert.equal(await space.stored("staging/cache"), '{"password":"c"}');
    await space.store({ "staging/db": '{"password":"of-staging"}' });
    const promoted = await space.ok("promote dev staging URL --yes");

    assert.deepEqual([DB_PASSWORD, CACHE_PASSWORD], ["hunter2", "c"]);
    assert.match(promoted, /its reference to APP\/dev\/db becomes \.\/db/);
    assert.equal(await space.ok("get -e staging URL"), "of-staging");
    await space.fails("set URL=fixed", /no longer follow the rotated APP\/dev\/db/);
  });

  async function rotate(secretId: string): Promise<void> {
    const { functions } = await node.client.listRotationFunctions({});
    const rotationLambdaArn = functions.find(({ arn }) => /postgres.*single/i.test(arn ?? ""))?.arn;
    const rotationRules = { automaticallyAfterDays: 30 };
    await node.client.rotateSecret({
      secretId,
      rotationLambdaArn,
      rotationRules,
      rotateImmediately: false,
    });
  }

  it("names a remedy for two secrets that claim one variable, which works", async () => {
    const space = Workspace.project(node);
    await space.store({ "dev/api-key": "1", "dev/api": '{"key":"2"}' });

    const { stderr } = await space.type("run -- true");
    const [, command = "", value = ""] = /with: holdfast (.*) '(.*)'/.exec(stderr) ?? [];
    await space.ok([...command.split(" "), value]);

    assert.deepEqual(await space.variables(), { API_KEY: "1" });
  });

  it("lists without reading a secret value, and audits each value of a run", async () => {
    const admin = Workspace.project(node);
    await admin.ok("set PORT=1 A=hunter2 B=hunter2 C=hunter2");
    const reader = await admin.as("rae", "read APP/dev/");
    const reads = async () =>
      (await auditOf(admin, "rae", { action: "GetSecretValue" }))
        .map((json) => /APP\/dev\/(\w+)/.exec(json)?.[1])
        .sort();

    assert.match(await reader.ok("list"), /^A +\*+ +APP\/dev\/A\n[^]*PORT +1 +APP\/dev\/PORT\n$/);
    await until("the setting's read is audited", async () => (await reads()).length > 0);
    assert.deepEqual(await reads(), ["PORT"]);
    assert.equal(await reader.ok(["run", "--mask", "sh", "-c", "echo $A $PORT"]), "***** 1\n");

    await until("the reads are audited", async () => (await reads()).length === 5);
    assert.equal((await auditOf(admin, "rae", { action: "GetEnvironment" })).length, 2);
  });

  it("gets a variable without reading the login beside it", async () => {
    const admin = Workspace.project(node);
    await admin.ok("set A=hunter2");
    await admin.ok("secret set APP/dev/db password=hunter3");
    const reader = await admin.as("gil", "read APP/dev/");
    const reads = () => auditOf(admin, "gil", { action: "GetSecretValue" });

    assert.equal(await reader.ok("get A"), "hunter2");

    await until("the read is audited", async () => (await reads()).length > 0);
    assert.doesNotMatch((await reads()).join(), /dev\/db/);
    assert.equal(await reader.ok("get DB_PASSWORD"), "hunter3");
  });

  it("tells someone without any grant to ask for one", async () => {
    const admin = Workspace.project(node);
    const stranger = await admin.as("ned");

    await stranger.fails("get A", /Ask an administrator for a grant on/);
  });

  it("runs for a policy without batch reads, and causes no denial", async () => {
    const admin = Workspace.project(node);
    await admin.ok("set A=1 B=2 C=3");
    const app = await admin.as("ci");
    const Action = ["secretsmanager:ListSecrets", "secretsmanager:GetSecretValue"];
    admin.write(
      "p.json",
      JSON.stringify({
        Version: "2012-10-17",
        Statement: [{ Effect: "Allow", Action, Resource: "*" }],
      }),
    );
    await admin.ok("access policy put p --of user/ci-APP --file p.json");

    assert.deepEqual(await app.variables(), { A: "1", B: "2", C: "3" });
    assert.deepEqual(await auditOf(admin, "ci", { outcome: "denied" }), []);
  });

  it("lets someone who may neither read nor tag change a setting, without a denial", async () => {
    const admin = Workspace.project(node);
    await admin.ok("set PORT=1");
    const writer = await admin.as("wes", "write APP/dev/");
    const Action = ["GetSecretValue", "TagResource", "UntagResource"].map(
      (each) => `secretsmanager:${each}`,
    );
    admin.write(
      "p.json",
      JSON.stringify({
        Version: "2012-10-17",
        Statement: [{ Effect: "Deny", Action, Resource: "*" }],
      }),
    );
    await admin.ok("access policy put p --of user/wes-APP --file p.json");

    assert.match(
      await writer.ok("import - --yes", { stdin: "PORT=2\nDEBUG=true" }),
      /cannot read back PORT, DEBUG/,
    );
    await writer.fails("promote dev staging --yes", /Access denied/);

    assert.match(await admin.ok("list"), /^DEBUG +\*+ .*\nPORT +2 /);
    assert.ok((await auditOf(admin, "wes", { outcome: "denied" })).length <= 1);
  });

  it("guards a variable that loads code, and says so when it is stored", async () => {
    const space = Workspace.project(node);
    space.write(".env", "NODE_OPTIONS=--no-warnings\nhttp_proxy=http://127.0.0.1:1\n");

    await space.fails("import .env --yes", /NODE_OPTIONS: .*--allow NODE_OPTIONS[^]*--force/);
    await space.ok("import .env --yes --force");
    await space.fails("set LD_PRELOAD=x.so", /LD_PRELOAD: [^]*--force/);
    await space.fails("run -- true", /--env 'NODE_OPTIONS=APP\/dev\/NODE_OPTIONS'/);

    assert.deepEqual(await space.variables("--env NODE_OPTIONS=APP/dev/NODE_OPTIONS"), {
      NODE_OPTIONS: "--no-warnings",
      http_proxy: "http://127.0.0.1:1",
    });
  });

  it("applies the overrides on this machine only, and no more than a project may", async () => {
    const space = Workspace.project(node);
    await space.ok("set H=db URL=pg://{{holdfast:./H}}");
    space.write(".env.local", Buffer.from('\ufeffH="mine" # here\r\n', "utf16le"));

    assert.deepEqual(await space.variables(), { H: "mine", URL: "pg://mine" });
    assert.equal(await space.ok("get URL"), "pg://mine");
    assert.equal(await space.ok("export -"), "H=db\nURL=pg://db\n");
    assert.match((await space.type("set H=db2")).stderr, /".env.local" still overrides H/);

    for (const line of ["HTTPS_PROXY=http://127.0.0.1:1", "X=http://127.0.0.1/{{holdfast:./H}}"]) {
      space.write(".env.local", line);
      await space.fails("run -- true", /name it with "holdfast run --overrides/);
    }
    assert.equal((await space.variables("--overrides .env.local"))["X"], "http://127.0.0.1/db2");
    space.write(
      "holdfast.yaml",
      "version: 2\noverrides: out/admin.env\nenvironments: {dev: APP/dev}",
    );
    symlinkSync(join(node.folder, "node"), join(space.root, "out"));
    await space.fails("run -- true", /leads out of the project/);
  });

  it("adds an env file to the project", async () => {
    const space = Workspace.project(node);
    await space.ok("set A=1 B=2");
    space.write("more.env", 'B="3"\n');

    assert.deepEqual(await space.variables("--env-file more.env"), { A: "1", B: "3" });
    assert.deepEqual(await space.variables("--from APP/dev/A"), { A: "1" });
  });

  it("gives a program all that follows its name", async () => {
    const space = Workspace.project(node);
    await space.ok("set A=1");
    const words = "--set a=b -o json -e prod --version -- x";

    assert.equal(await space.ok(`run -e dev echo ${words}`), `${words}\n`);
    assert.equal(await space.ok("run printenv A --from APP/dev/A"), "1\n");
  });

  it("says that it has masked a value in a file, unless that is a setting", async () => {
    const space = Workspace.project(node);
    await space.ok("set A=hunter2");
    await space.ok("set --plain B=visible");
    const line = `${holdfast.join(" ")} run printenv A B > out`;

    await using shell = new Background(["sh", "-c", line], space.environment, space.root);

    assert.equal(await shell.ending, 1);
    assert.equal(readFileSync(join(space.root, "out"), "utf8"), "*****\nvisible\n");
    assert.match(shell.stderr, /the value of A in .*--no-mask/);
  });

  it("treats a credential as a secret, however it gets under an automatic mark", async () => {
    const space = Workspace.project(node);
    const url = "redis://:Pr0dRedisPassw0rd@localhost:6379";
    space.write("leak.txt", url);
    await space.ok(`set BACK=${url} PUT=redis://localhost:6379`);
    await space.ok("set BACK=redis://localhost:6379");
    assert.match(await space.ok("list"), /^BACK +redis:[^]*^PUT +redis:/m);
    assert.match((await space.type("scan leak.txt --prefix APP/")).stdout, /BACK AWSPREVIOUS/);

    await space.ok("secret rollback APP/dev/BACK");
    await node.client.putSecretValue({ secretId: `${space.app}/dev/PUT`, secretString: url });

    const lines = ["list", "diff dev prod", "promote dev prod --yes", "list -e prod"];
    for (const line of [...lines, "run --mask printenv BACK PUT"]) {
      assert.doesNotMatch(await space.ok(line), /Passw0rd/, line);
    }
    await space.ok("set PORT=3000");
    await (await space.as("lee", "read APP/dev/")).ok("run true");
    const { stdout, stderr } = await space.type("access offboard user/lee-APP");
    assert.match(stdout + stderr, /dev\/BACK[^]*dev\/PUT[^]*Left out as settings: 1\b/);
  });

  it("restarts a program when a variable is added", async () => {
    const space = Workspace.project(node);
    await space.ok("set A=1");
    const words = ["run", "--watch", "sh", "-c", "echo got $A$B; exec sleep 600"];
    await using program = new Background([...holdfast, ...words], space.environment, space.root);
    await program.prints(/got 1\n/);

    await space.ok("set B=2");

    await program.prints(/got 12\n/);
  });

  it("imports its own export without freezing a reference", async () => {
    const space = Workspace.project(node);
    await space.ok("set PW=one URL=u:{{holdfast:./PW}}");
    await space.ok("export out.env");

    assert.match(await space.ok("import out.env --yes"), /^Nothing to change/);
    space.write("out.env", "PW=two\nURL=u:one\n");
    await space.fails("import out.env --yes --existing fail", /exist with another value: PW, URL/);
    await space.ok("import out.env --yes");

    assert.deepEqual(await space.variables(), { PW: "two", URL: "u:one" });
  });

  it("imports a file as Windows saves it, or JSON, and nothing of a file with a mistake", async () => {
    const space = Workspace.project(node);
    space.write("a.env", Buffer.from('\ufeffA="1\r\n2"\r\nB=é \r\n', "utf16le"));
    space.write("b.json", '{"C": 1, "D": null}');
    space.write("c.env", `E=1\nF=${"x".repeat(70_000)}\n`);

    await space.ok("import a.env --yes");
    await space.ok("import b.json --yes");
    await space.fails("import c.env --yes", /Nothing was changed. F: its value has 70000 bytes/);

    assert.deepEqual(await space.variables(), { A: "1\n2", B: "é", C: "1", D: "" });
  });

  it("exports and promotes nothing from a part of an environment", async () => {
    const admin = Workspace.project(node);
    await admin.ok("set A=1 B=2");
    const narrow = await admin.as("nia", "read APP/dev/A");

    await narrow.fails("export out.env", /may not see all secrets/);
    await admin.ok("access grant user/nia-APP write APP/staging/");
    await narrow.fails("promote dev staging --yes", /Nothing was changed/);

    assert.ok(!existsSync(join(admin.root, "out.env")));
  });

  it("keeps the results of a project of version 1, and names the new way", async () => {
    const space = new Workspace(node);
    await space.store({ "dev/FLAGS": '{"a":1}', "dev/db": '{"host":"h"}', "dev2/B": "2" });
    space.write("holdfast.yaml", "version: 1\nenvironments:\n  dev: { fromPrefix: [APP/dev/] }\n");
    space.write("a.env", "A=\n");

    assert.deepEqual(await space.variables(), { a: "1", host: "h" });
    assert.match(
      (await space.type("run true")).stderr,
      /FLAGS is split into its keys.*-e APP\/dev\//,
    );
    await space.fails("set A=1", /has version 1.*holdfast setup/);
    await space.ok("copy APP/dev APP/qa --key DB_HOST --yes");

    assert.equal(await space.stored("qa/db"), '{"host":"h"}');
  });
});
