import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { baseEnvironment, holdfastProgram } from "./run-holdfast.ts";
import { TerminalSession } from "./terminal-session.ts";
import { Background } from "./background.ts";

const values = { OLD: "old-k3y-0f-the-shop", KEY: "new-k3y-0f-the-shop", PW: "p@ss/w0rd+of&db" };

describe("holdfast scan", () => {
  let node: DevNode;
  let cwd: string;

  /** Runs a script, checks its exit code and that it printed no value, and returns its output. */
  async function sh(
    exitCode: number,
    script: string,
    variables: Record<string, string> = {},
  ): Promise<string> {
    const PATH = `${node.folder}:${baseEnvironment.PATH ?? ""}`;
    const env = { ...baseEnvironment, ...node.environment, ...values, ...variables, PATH };
    const shell = new Background(["sh", "-ec", script], env, cwd);
    shell.process.stdin.end();
    const status = await shell.ending;
    const output = shell.stdout + shell.stderr;
    assert.equal(status, exitCode, output);
    for (const value of Object.values(values)) assert.ok(!output.includes(value), output);
    return output;
  }

  async function user(name: string, ...Statement: object[]): Promise<{ HOLDFAST_TOKEN: string }> {
    const principal = `user/${name}`;
    await node.client.createPrincipal({ principal });
    await node.client.putPolicy({
      policyName: name,
      policyDocument: JSON.stringify({ Version: "2012-10-17", Statement }),
    });
    await node.client.attachPolicy({ holder: principal, policyName: name });
    return { HOLDFAST_TOKEN: (await node.client.createToken({ principal })).token ?? "" };
  }

  const readShop = {
    Effect: "Allow",
    Action: "secretsmanager:GetSecretValue",
    Resource: "arn:aws:secretsmanager:*:*:secret:shop/*",
  };
  const gitInit = "git init -q; git config user.name test; git config user.email test@example.com";

  before(async () => {
    node = await startDevNode();
    const launcher = `#!/bin/sh\nexec "${process.execPath}" "${holdfastProgram}" "$@"\n`;
    writeFileSync(join(node.folder, "holdfast"), launcher, { mode: 0o755 });
    const secrets = {
      "shop/key": values.OLD,
      "shop/db": JSON.stringify({ host: "db.example.com", password: values.PW }),
      "other/copy": `${values.PW}\n`,
      "other/short": "1234",
      "other/deleted": "a-deleted-value",
    };
    for (const [name, secretString] of Object.entries(secrets)) {
      await node.client.createSecret({ name, secretString });
    }
    await node.client.putSecretValue({ secretId: "shop/key", secretString: values.KEY });
    await node.client.deleteSecret({ secretId: "other/deleted" });
  });
  beforeEach(async () => {
    cwd = mkdtempSync(join(node.folder, "work-"));
  });
  after(() => node[Symbol.asyncDispose]());

  it("names the file, line, secret and label of each value in a folder", async () => {
    await sh(
      0,
      String.raw`mkdir logs; printf 'A=1\r\nB=%s' "$PW" > .env; echo $OLD | gzip > logs/a.gz
      echo "me:$KEY" | base64 > logs/$KEY.txt; echo $KEY > "$(printf 'z\n\377')"; ln -s . loop; mkfifo pipe`,
    );
    assert.deepEqual((await sh(1, "holdfast scan --prefix shop/")).trimEnd().split("\n"), [
      ".env:2: shop/db AWSCURRENT field password",
      "logs/a.gz:1: shop/key AWSPREVIOUS",
      "logs/*****:1: shop/key AWSCURRENT",
      "z\\x0a\ufffd:1: shop/key AWSCURRENT",
      "Not checked (any value before the previous one): shop/key",
      "Not checked (symbolic link or special file): loop, pipe",
      "Left out as settings: 1. Use --include-plain to include them.",
      "Files read: 4. Secrets read: 2.",
      "Verdict: 4 findings",
    ]);
  });

  it("fails for input that it could not check, and scans the rest", async () => {
    await sh(
      0,
      String.raw`printf 'PK\3\4..' > a.jar; seq 9999 | gzip | head -c 99 > cut.gz; echo hi > ok`,
    );
    const report = JSON.parse(
      await sh(1, "holdfast scan . $KEY - --prefix shop/ --prefix typo/ -o json 2>/dev/null"),
    ) as { NotChecked: object[]; Complete: boolean; Files: number };
    assert.deepEqual(
      report.NotChecked.map((gap) => Object.values(gap).join(" ")),
      [
        "skipped shop/key any value before the previous one",
        "failed typo/* no secret has this prefix",
        "failed a.jar compressed as zip; unpack it, or use --exclude",
        "failed cut.gz damaged gzip stream: unexpected end of file",
        "failed ***** ENOENT",
        "failed (standard input) empty",
      ],
    );
    assert.deepEqual([report.Complete, report.Files], [false, 1]);
    assert.match(
      await sh(0, "holdfast scan --exclude '*.jar' --exclude cut.gz"),
      /deletion\): other\/deleted\n.*before the previous one\): shop\/key\n.*a common word or number.*other\/short/,
    );
    assert.match(await sh(2, "echo $KEY | holdfast scan"), /"-" for standard input/);
    assert.match(await sh(2, "holdfast scan < ok"), /"-" for standard input/);
    assert.match(await sh(2, "holdfast scan --staged"), /not a git repository/);
  });

  it("finds the tokens that a node issues", async () => {
    await user("leaker", readShop);
    const { token, tokenId = "" } = await node.client.createToken({ principal: "user/leaker" });
    const tokens = [
      token,
      (await node.client.createConsoleLink({})).url,
      (await node.client.inviteMember({})).token,
      (await node.client.inviteRegion({})).ticket,
      node.environment["HOLDFAST_TOKEN"],
    ];
    const output = await sh(1, 'echo "$TOKENS" | holdfast scan -', { TOKENS: tokens.join("\n") });
    const kinds = [
      `access token ${tokenId}`,
      "console link",
      "join token",
      "peering token",
      "access token",
    ];
    for (const [at, kind] of kinds.entries()) {
      assert.ok(output.includes(`:${at + 1}: Holdfast ${kind}`), output);
    }
    assert.doesNotMatch(output, /hf._/);
  });

  it("does not echo pasted lines", async () => {
    await using terminal = TerminalSession.holdfast("scan -", node.environment);
    await terminal.shows(/Paste the text/);
    terminal.type(`first\r${values.KEY}\r\u0004`);
    await terminal.shows(/:2: shop\/key AWSCURRENT/);
    assert.equal(await terminal.exitCode, 1);
    assert.ok(!terminal.raw.includes(values.KEY));
  });

  it("leaves out hosts and what is marked as plain, and counts them", async () => {
    await sh(
      0,
      `printf http://localhost:3000 | holdfast secret create site/URL --value-stdin
      printf '{"host":"db.example.org","DOCS":"https://docs.example.org","KEY":"site-0123456789"}' |
        holdfast secret create site/app --value-stdin
      echo http://localhost:3000 https://docs.example.org db.example.org > README.md`,
    );
    assert.match(await sh(1, "holdfast scan --prefix site/"), /Verdict: 2 findings/);

    await sh(
      0,
      "holdfast secret update site/URL --tag holdfast:plain=true; holdfast secret update site/app --tag 'holdfast:plain=PORT DOCS'",
    );

    assert.match(await sh(0, "holdfast scan --prefix site/"), /^Left out as settings: 3\./);
    await sh(0, "holdfast scan --secret site/URL --secret site/app");
    assert.match(
      await sh(1, "holdfast scan --prefix site/ --include-plain"),
      /Verdict: 3 findings/,
    );
    assert.match(await sh(1, "echo site-0123456789 | holdfast scan - --prefix site/"), /field KEY/);
    for (const secretId of ["site/URL", "site/app"]) {
      await node.client.deleteSecret({ secretId, forceDeleteWithoutRecovery: true });
    }
  });

  it("groups equal values", async () => {
    assert.match(
      await sh(1, "holdfast scan --reuse"),
      /^Same value: other\/copy AWSCURRENT, shop\/db AWSCURRENT field password\n/,
    );
    await sh(0, "holdfast scan --reuse --prefix shop/ --prefix shop/db");
  });

  it("reveals nothing about a value that the caller may not read, and makes no denied call", async () => {
    const Condition = { StringEquals: { "secretsmanager:VersionStage": "AWSCURRENT" } };
    const token = await user(
      "lister",
      { ...readShop, Condition },
      { Effect: "Allow", Action: "secretsmanager:ListSecrets", Resource: "*" },
    );
    const output = await sh(1, "echo $OLD | holdfast scan -", token);
    assert.match(
      output,
      /Secrets read: 2.\n.*may not read.*shop\/key AWSPREVIOUS\n.*\nVerdict: incomplete\n/,
    );
    assert.equal(await sh(1, "echo a-wrong-guess | holdfast scan -", token), output);
    await sh(0, "echo hi | holdfast scan - --readable-only", token);
    assert.match(
      await sh(1, "echo hi | holdfast scan - --readable-only --prefix other/", token),
      /no secret was read/,
    );
    const { records } = await node.client.searchAudit({ principal: "user/lister" });
    assert.ok(records.some(({ eventName }) => eventName === "GetSecretValue"));
    assert.deepEqual(
      (await node.client.searchAudit({ principal: "user/lister", outcome: "denied" })).records,
      [],
    );
  });

  it("serves a caller who can list nothing, or only a folder", async () => {
    const token = await user("reader", readShop);
    assert.match(
      await sh(1, "echo hi | holdfast scan - --readable-only", token),
      /may not list.*--secret/s,
    );
    assert.match(
      await sh(1, "echo $OLD | holdfast scan - --secret shop/key", token),
      /:1: shop\/key AWSPREVIOUS\nNot checked \(any value before the previous one\): shop\/key\n.*\nVerdict: 1 finding\n$/,
    );
    await node.client.putGrant({ holder: "user/reader", level: "read", prefix: "shop/" });
    assert.match(await sh(1, "echo hi | holdfast scan -", token), /may not see all/);
    await sh(0, "echo hi | holdfast scan - --prefix shop/", token);
  });

  it("stops a commit with its hook, by what is staged", async () => {
    const project = "version: 1\nenvironments:\n  shop: { fromPrefix: [shop/] }\n";
    writeFileSync(join(cwd, "holdfast.yaml"), project);
    await sh(0, `${gitInit}; holdfast scan --install-hook`);
    writeFileSync(join(cwd, "my ä.ps1"), `\ufeff#\r\n${values.KEY}`, "utf16le");
    assert.match(
      await sh(1, "git add .; echo db.example.com > 'my ä.ps1'; git commit -m one"),
      /^my ä.ps1:2: shop\/key AWSCURRENT/,
    );
    await sh(0, "git add .; echo $KEY > 'my ä.ps1'; git commit -m one");
    assert.match(await sh(1, "git commit -am two"), /^my ä.ps1:1: /);
    await sh(0, "git rm -f *.ps1; git commit -m three");
  });

  it("names the file in a container image", async () => {
    await sh(
      0,
      "mkdir app; printf '\\nK=%s' $KEY > app/env; tar czf layer app; tar cf image layer",
    );

    assert.match(await sh(1, "holdfast scan image"), /^image!layer!app\/env:2: shop\/key/);
  });

  it("passes the manual's line for CI on a clean main, and fails it for a new commit", async () => {
    const manual = readFileSync(join(packageFolder(), "docs/guides/scan.md"), "utf8");
    const [line = "false"] = /holdfast scan --commit origin[^`]*/.exec(manual) ?? [];
    await sh(
      0,
      `${gitInit}; git commit --allow-empty -m one; git update-ref refs/remotes/origin/main HEAD`,
    );

    await sh(0, line);

    await sh(0, "echo $KEY > a; git add a; git commit -m two");
    assert.match(await sh(1, line), /:a:1: shop\/key/);
    assert.match(await sh(1, "holdfast scan --commit HEAD..origin/main"), /no commits/);
  });

  it("finds what a replaced commit or an older stash holds", async () => {
    await sh(
      0,
      `${gitInit}; echo $KEY > a; git add a; git commit -m one; echo gone > a; git commit -am two
      git replace --graft HEAD; git replace $(git --no-replace-objects rev-parse HEAD~:a) $(git rev-parse HEAD:a)
      echo $OLD > a; git stash; echo later > a; git stash`,
    );

    const output = await sh(1, "holdfast scan --history");

    for (const label of ["AWSCURRENT", "AWSPREVIOUS"]) assert.ok(output.includes(`key ${label}`));
  });

  it("scans a commit, a range and all history, from any folder of the repository", async () => {
    await sh(
      0,
      `${gitInit}; mkdir sub; echo $KEY > a; (head -c 9000000 /dev/zero; echo $OLD) > big
      git add .; git commit -m one; git commit --allow-empty -m two -m $KEY; git rm a big; git commit -m three`,
    );
    const [one = "", two = ""] = (await sh(0, "git log --reverse --format=%h --abbrev=12")).split(
      "\n",
    );
    const locations = async (options: string) =>
      (await sh(1, `cd sub; holdfast scan ${options}`)).match(/^.*:\d+(?=: )/gm)?.sort();
    const [files, message] = [[`${one}:a:1`, `${one}:big:1`], `${two}:(commit message):3`];
    await sh(0, "holdfast scan --commit HEAD");
    assert.deepEqual(await locations("--commit HEAD~2"), files);
    assert.deepEqual(await locations("--commit HEAD~2..HEAD"), [message]);
    assert.deepEqual(await locations("--history"), [...files, message].sort());
    assert.match(
      await sh(1, "git tag -am $KEY v1; holdfast scan --history"),
      /\(tag message\):1: /,
    );
    assert.match(await sh(2, "holdfast scan --commit typo"), /bad revision/);
    assert.match(
      await sh(1, 'git clone -q --depth 1 "file://$PWD" sub; cd sub; holdfast scan --history'),
      /shallow clone/,
    );
  });
});
