// What a lead does with `holdfast token`, and what the token then can and cannot do.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, beforeEach, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { holdfastProgram } from "../run-holdfast.ts";
import { Workspace } from "./workspace.ts";
import { post } from "../../support/scripted-provider.ts";

const tokenIn = (output: string) =>
  /^HOLDFAST_TOKEN=(\S+)$/m.exec(output)?.[1] ?? assert.fail(output);

describe("holdfast token", () => {
  let node: DevNode;
  let admin: Workspace;
  let lead: Workspace;

  const clientOf = (token: string) =>
    new HoldfastClient({ ...optionsFromEnvironment(node.environment), token });

  const asToken = (output: string) => new Workspace(node, lead.root, tokenIn(output));

  // The test of the guide to CI runs the step that begins with the installer.
  const settings = { rotation: { plainOnLoopback: true }, installer: { enabled: false } };
  before(async () => (node = await startDevNode({ settings })));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    lead = await admin.as("lead", "own APP/");
    // Without a file of overrides, the command needs no Git, and so no process of its own.
    lead.write("holdfast.yaml", "version: 3\napplication: APP\n");
    await lead.typed("setup APP");
    await lead.typed("set -e prod PORT=3000");
  });

  it("prints a step that needs only the command, if the server has no installer", async () => {
    const output = await lead.typed("token create deploy -e prod");
    const step = lead
      .named(output.slice(output.indexOf("export ")))
      .replace("npm start", "printenv PORT");
    const machine = mkdtempSync(join(node.folder, "machine"));
    const wrapper = `#!/bin/sh\nexec '${process.execPath}' '${holdfastProgram}' "$@"\n`;
    writeFileSync(join(machine, "holdfast"), wrapper, { mode: 0o755 });
    const env = {
      PATH: `${machine}:/usr/bin:/bin`,
      TMPDIR: machine,
      HOME: machine,
      HOLDFAST_TOKEN: tokenIn(output),
    };

    const { stdout } = await promisify(execFile)("sh", ["-ec", step], { env, cwd: machine });

    assert.equal(stdout, "3000\n");
  });

  it("warns of an environment that has nothing in it", async () => {
    assert.match((await lead.here("token create a -e prd")).output, /APP\/prd\/ matches no secret/);
    assert.doesNotMatch((await lead.here("token create b -e dev")).output, /matches no secret/);
  });

  it("sends a manager to an owner", async () => {
    const manager = await admin.as("max", "manage APP/");
    assert.match((await manager.here("token create a -e APP/prod/")).output, /Ask an owner of/);
  });

  it("is followed by a webhook that the owners see, although an administrator made it", async () => {
    await admin.typed("webhook create slack -e APP/prod/ --url https://127.0.0.1:1/");
    assert.match(await lead.typed("webhook list"), /APP\/slack/);
    const { webhook } = await node.client.describeWebhook({ name: `${lead.app}/slack` });
    assert.equal(webhook?.inherited, true);
  });

  it("gives an AWS client its endpoint explicitly", async () => {
    const output = await lead.typed("token create lambda -e prod --aws");
    assert.match(output, /--secret-id APP\/prod\/$/m);
    assert.match(
      output,
      /AWS_SECRET_ACCESS_KEY=\S[^]*AWS_CA_BUNDLE[^]*--endpoint-url https:\/\/127/,
    );
  });

  it("cannot be pasted into the console's sign-in page", async () => {
    const token = tokenIn(await lead.typed("token create ci -e prod"));
    const { body } = await post(
      node.environment,
      "sign-in",
      {},
      { authorization: `Bearer ${token}` },
    );
    assert.match(body, /console_service_token/);
  });

  it("makes a token that neither signs in to the console nor proposes", async () => {
    using program = clientOf(tokenIn(await lead.typed("token create ci -e prod --level write")));
    const changes = [
      { name: `${lead.app}/prod/NEW`, action: "create", versions: [{ secretString: "a" }] },
    ];

    await assert.rejects(program.createConsoleLink(), { code: "access_denied" });
    const proposal = { folder: `${lead.app}/prod/`, reason: "New", changes };
    await assert.rejects(program.createProposal(proposal), { code: "access_denied" });
    await program.changeSecrets({ changes });
  });

  for (const question of ["access who-can APP/prod/", "access who-can APP/prod/ --csv"]) {
    it(`has its own name in ${question}`, async () => {
      await lead.typed("token create deploy -e prod");
      assert.match(await admin.typed(question), /service token deploy of APP\/prod\//);
    });
  }

  it("has its own name in the list of grants, after the columns that scripts read", async () => {
    await lead.typed("token create deploy -e prod");
    const rows = await lead.ok("access grants -o text");
    assert.match(rows, /^APP\/prod\/\tuser\/service-token-\w+\tread\t.*\tdeploy$/m);
  });

  it("is told what it has when it is denied, and not to ask for more", async () => {
    const program = new Workspace(
      node,
      lead.root,
      tokenIn(await lead.typed("token create ci -e dev")),
    );
    const { output } = await program.here("secret get APP/prod/PORT");
    assert.match(output, /This service token has read on APP\/dev\/, and cannot be given more/);
    assert.doesNotMatch(output, /Ask /);
    const proposal = await program.here("set -e dev A=1 --propose --reason x --yes");
    assert.match(proposal.output, /Only a person can do this/);
  });

  it("warns an administrator that a policy gives it nothing", async () => {
    await lead.typed("token create ci -e dev");
    const user = /user\/service-token-\w+/.exec(await lead.ok("access grants -o json"))?.[0];
    admin.write("p.json", policyText({ Effect: "Allow", Action: "sts:AssumeRole", Resource: "*" }));
    const arn = `arn:aws:iam::000000000000:${user}`;

    for (const line of [`attach auditor ${arn}`, `put p --file p.json --of ${user}`]) {
      assert.match((await admin.here(`access policy ${line}`)).output, /only a Deny applies/);
    }
    await node.user("service-token-ci");
    const { output } = await admin.here("access policy attach auditor user/service-token-ci");
    assert.doesNotMatch(output, /Warning/);
  });

  it("tells a manager who revokes its grant how it is replaced", async () => {
    const created = await lead.typed("token create ci -e dev --output json");
    const [principal] = /user\/service-token-\w+/.exec(created) ?? assert.fail(created);
    const manager = await admin.as("max", "manage APP/");
    const { output } = await manager.here(`access revoke ${principal} APP/dev/`);
    assert.match(output, /token ci of APP\/dev\/ now has no access.*token revoke ci/);
  });

  it("tells a manager that own is enough to list webhooks", async () => {
    const manager = await admin.as("max", "manage APP/");
    assert.match(
      (await manager.here("webhook list")).output,
      /The level own on a folder is enough/,
    );
  });

  it("keeps a leaver's report open until the token that they saw is renewed", async () => {
    await lead.typed("token create deploy -e prod");
    const offboard = async () => (await admin.here("access offboard user/lead-APP")).output;
    const [renewal = ""] = /token renew deploy .*0s/.exec(await offboard()) ?? [];

    await admin.typed(renewal);

    assert.doesNotMatch(await offboard(), /service token/);
  });

  it("lists a renewed token with the end of its old credential, until it is revoked", async () => {
    await lead.typed("token create deploy -e prod");
    await lead.typed("token renew deploy -e prod");
    assert.match(
      await lead.typed("token list"),
      /deploy.*renewed; the old credential, which user\/lead-APP received, ends/,
    );

    await lead.typed("token revoke deploy -e prod");

    assert.match(await lead.typed("token list"), /You own no service token/);
  });

  it("prints a step for one secret if an AWS client cannot read the folder whole", async () => {
    await admin.store({ "plain/KEY": "a" });
    const output = await lead.typed("token create lambda -e APP/plain/ --aws");
    assert.match(output, /env create APP\/plain\/[^]*--secret-id APP\/plain\/KEY$/m);
  });

  it("lists every working credential, also one without an end", async () => {
    const created = await lead.typed("token create deploy -e prod --output json");
    const [principal] = /user\/service-token-\w+/.exec(created) ?? assert.fail(created);
    await lead.typed("token renew deploy -e prod");
    const renewed = await lead.typed("token renew deploy -e prod --overlap 7d");
    assert.equal(renewed.match(/The old credential of \S+ works until/g)?.length, 2);
    assert.equal(renewed.match(/no overlap extends it/g)?.length, 1);
    await node.client.createToken({ principal });
    assert.equal((await lead.typed("token list")).match(/the old credential/g)?.length, 3);
  });

  it("has its new credential in the audit record of a renewal", async () => {
    const token = { prefix: `${lead.app}/prod/`, name: "deploy" };
    await node.client.createServiceToken(token);
    const { tokenId = "none" } = await node.client.renewServiceToken(token);
    assert.ok(
      (await admin.typed("audit search --action RenewServiceToken -o json")).includes(tokenId),
    );
  });

  it("is replaced without downtime by a renewal with an overlap", async () => {
    const leaked = asToken(await lead.typed("token create deploy -e prod"));
    await leaked.typed("secret get APP/prod/PORT");

    const replacement = asToken(await lead.typed("token renew deploy -e prod --overlap 15m"));

    for (const each of [leaked, replacement]) await each.typed("secret get APP/prod/PORT");
  });

  it("reads its own environment by default, but writes to it only with -e", async () => {
    lead.write("holdfast.yaml", "version: 3\napplication: APP\ndefault: dev\n");
    const program = asToken(await lead.typed("token create deploy -e prod --level write"));

    assert.match(await program.typed("get PORT"), /Continuing with -e prod[^]*3000/);
    assert.equal((await program.here("get PORT -e dev")).exitCode, 1);
    const { exitCode, output } = await program.here("set PORT=1");
    assert.match(output, /Add -e prod\./);
    assert.doesNotMatch(output, /another credential/);
    assert.deepEqual([exitCode, await admin.stored("prod/PORT")], [1, "3000"]);
    assert.doesNotMatch((await program.here("run --from APP/dev/X -- true")).output, /-e prod/);

    await admin.store({ "dev/PORT": "4000" });
    await lead.typed("access grant readers/APP/prod/ read APP/dev/");
    assert.match(await program.typed("get PORT"), /uses dev.*add -e APP\/prod\/[^]*4000/);
    assert.doesNotMatch(await program.typed("get PORT -e dev"), /service token/);
    assert.doesNotMatch(await lead.typed("get PORT"), /service token/);
  });

  it("gets the variables that the project allows under the full name too", async () => {
    lead.write("holdfast.yaml", "version: 3\napplication: APP\nallow: [NODE_OPTIONS]\n");
    await admin.typed("set -e APP/prod/ NODE_OPTIONS=--no-warnings --override-protection");
    assert.equal((await lead.variables("-e APP/prod/"))["NODE_OPTIONS"], "--no-warnings");
    lead.write("holdfast.yaml", "version: 3\napplication: other\nallow: [NODE_OPTIONS]\n");
    await lead.fails("run -e APP/prod/ -- true", /would set NODE_OPTIONS/);
  });

  it("is told which share a preview lacks", async () => {
    await admin.store({ "shared/MAIL": "a" });
    await lead.typed("env update staging --include APP/shared/ --share --yes");
    await lead.typed("access grant readers/APP/previews/ read APP/staging/");
    const program = asToken(await lead.typed("token create ci -e APP/previews/ --level write"));
    const create = "env create APP/previews/1/ --include APP/staging/ --yes";

    const { output } = await program.here(create);

    assert.doesNotMatch(output, /cannot be given more/);
    await lead.typed(/"holdfast (access grant .*?)"/.exec(output)?.[1] ?? assert.fail(output));
    await program.typed(create);
    lead.write("holdfast.yaml", "version: 3\napplication: APP\ndefault: dev\n");
    assert.match(
      (await program.here("list")).output,
      /^Access denied.*Add -e APP\/previews\/NAME\//,
    );
  });
});
