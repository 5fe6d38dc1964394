// `holdfast history`, `--at`, `undo`, `restore -e` and stale readers, as a lead types them.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { after, before, beforeEach, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("an environment's past on the command line", () => {
  let node: DevNode;
  let admin: Workspace;
  let lead: Workspace;
  let then: string;

  /** Returns a time between the last change and the next. */
  async function mark(): Promise<string> {
    const start = Date.now();
    while (Date.now() < start + 2) await pause(1);
    return new Date(start + 1).toISOString();
  }

  async function lastChange(): Promise<string> {
    const { changes } = await node.client.getEnvironmentHistory({ name: `${lead.app}/prod/` });
    return String(changes[0]?.changeId);
  }

  async function served(): Promise<Record<string, string>> {
    const { secretString = "" } = await node.client.getSecretValue({
      secretId: `${lead.app}/prod/`,
    });
    return JSON.parse(secretString) as Record<string, string>;
  }

  async function fails(line: string, message: RegExp): Promise<string> {
    const { exitCode, output } = await lead.here(line);
    assert.match(output, message);
    assert.notEqual(exitCode, 0);
    return output;
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    const { app } = admin;
    const principal = `user/lead-${app}`;
    await node.client.createPrincipal({ principal });
    await node.client.putGrant({ holder: principal, level: "own", prefix: `${app}/` });
    lead = new Workspace(node, admin.root, (await node.client.createToken({ principal })).token);
    lead.write("holdfast.yaml", "version: 3\napplication: APP\n");
    await storeAll(node.client, {
      [`${app}/shared/MAIL`]: "mail-1",
      [`${app}/prod/KEY`]: "key-1",
      [`${app}/prod/URL`]: "pg://{{holdfast:./KEY}}",
      [`${app}/prod/.environment`]: { include: [`${app}/shared/`] },
    });
    await lead.typed("set -e prod PORT=3000");
    then = await mark();
  });

  it("lists own and inherited changes, also as CSV", async () => {
    await lead.typed("set -e prod PORT=8080");
    await admin.store({ "shared/MAIL": "mail-2" });

    const printed = await lead.typed("history -e prod");
    const csv = await lead.typed(`history -e prod --since ${then} --csv`);

    assert.match(
      printed,
      /^CHANGE +WHEN +WHO +WHAT\n\w{8} +\d+ s ago .* MAIL changed in APP\/shared\/\n/,
    );
    assert.match(printed, /user\/lead-APP +PORT: 3000 -> 8080\n/);
    assert.doesNotMatch(printed, /mail-|key-1/);
    assert.match(
      csv,
      /^Environment,.*\n.*MAIL changed.*\nAPP\/prod\/,\w{8},20.*Z,user\/lead-APP,,PORT: 3000 -> 8080\n$/,
    );
  });

  it("shows a removed variable by name, and exports all or nothing", async () => {
    await admin.store({ "prod/KEY": "key-2", "prod/NEW": "n" });
    assert.match(await lead.typed(`export - -e prod --at ${then}`), /^URL=.?pg:\/\/key-1/m);
    await lead.typed("unset -e prod PORT --yes");

    assert.match(
      await lead.typed(`list -e prod --at ${then}`),
      /PORT +\*+ +APP\/prod\/PORT \(removed since\)/,
    );
    const differences = await lead.typed(`diff prod --at ${then}`);
    assert.match(
      differences,
      /KEY .* changed\nNEW .* added since\nPORT .* removed since\nURL .* changed\n$/,
    );
    assert.doesNotMatch(differences, /key-/);
    await fails(
      `export old.env -e prod --at ${then}`,
      /PORT would be missing[^]*holdfast secret restore APP\/prod\/PORT/,
    );
    assert.ok(!existsSync(join(lead.root, "old.env")));
  });

  it("undoes one row, and stops if its secrets have changed again", async () => {
    await admin.store({ "prod/KEY": "key-2", "prod/NEW": "n" });
    const change = await lastChange();
    await mark();
    await admin.store({ "prod/KEY": "key-3" });

    await fails(`undo ${change} -e prod --yes`, /APP\/prod\/KEY was changed again[^]*--force/);
    await lead.typed(`undo ${change} -e prod --yes --force`);

    assert.deepEqual(await served(), {
      KEY: "key-1",
      MAIL: "mail-1",
      PORT: "3000",
      URL: "pg://key-1",
    });
    assert.match(await lead.typed(`undo ${change} -e prod --yes`), /Nothing to change/);
  });

  it("tells a person who may only list to ask for an undo", async () => {
    await admin.store({ "prod/KEY": "key-2" });
    const change = await lastChange();
    const holder = `user/lead-${lead.app}`;
    await node.client.putGrant({ holder, level: "list", prefix: `${lead.app}/` });

    for (const line of [`undo ${change}`, `restore --at ${then}`]) {
      await fails(`${line} -e prod --yes`, /^Nothing was changed: you may not change APP\/prod\//);
    }
  });

  it("sends an inherited row to its folder, and so does a restore", async () => {
    await admin.store({ "shared/MAIL": "mail-2" });
    const advice = new RegExp(`"holdfast (undo ${await lastChange()} -e APP/shared/)"`);

    await fails(`undo ${await lastChange()} -e prod --yes`, advice);
    assert.match(await lead.typed(`restore --prefix APP/prod/ --at ${then} --yes`), advice);
    const output = await fails(`restore -e prod --at ${then} --yes`, advice);
    await lead.typed(`${advice.exec(output)?.[1]} --yes`);

    assert.match(await lead.typed(`restore -e prod --at ${then} --yes`), /Nothing to change/);
    assert.equal((await served())["MAIL"], "mail-1");
  });

  it("keeps newer variables, but fails if one hides an inherited value", async () => {
    await admin.store({ "prod/NEW": "n", "prod/KEY": "key-2" });
    assert.match(await lead.typed(`restore -e prod --at ${then} --yes`), /keep +APP\/prod\/NEW/);
    await admin.store({ "prod/MAIL": "own" });

    await fails(`restore -e prod --at ${then} --yes`, /because of the newer APP\/prod\/MAIL/);
    await lead.typed(`restore -e prod --at ${then} --delete-new --yes`);

    assert.deepEqual(await served(), {
      KEY: "key-1",
      MAIL: "mail-1",
      PORT: "3000",
      URL: "pg://key-1",
    });
  });

  it("fails if it keeps a newer definition that brings variables", async () => {
    await admin.store({ "bare/A": "1" });
    const bare = await mark();
    await storeAll(node.client, {
      [`${lead.app}/bare/.environment`]: { include: [`${lead.app}/shared/`] },
    });

    await fails(
      `restore -e APP/bare/ --at ${bare} --yes`,
      /because of the newer APP\/bare\/\.environment/,
    );
  });

  it("leaves a subfolder alone that has become an environment", async () => {
    await admin.store({ "prod/eu/B": "1" });
    const [change, flat] = [await lastChange(), await mark()];
    await storeAll(node.client, {
      [`${lead.app}/prod/eu/.environment`]: {},
      [`${lead.app}/prod/eu/B`]: "2",
    });

    await fails(`restore -e prod --at ${flat} --yes`, /undo \w+ -e APP\/prod\/eu\//);
    await fails(`undo ${change} -e prod --yes --force`, /not made in APP\/prod\//);

    assert.equal(await admin.stored("prod/eu/B"), "2");
  });

  it("warns of a shared folder of a project file of version 2", async () => {
    lead.write("holdfast.yaml", "version: 2\nenvironments:\n  old: [APP/shared/, APP/old/]\n");
    await admin.store({ "old/A": "1" });
    const old = await mark();
    await admin.store({ "shared/MAIL": "mail-2" });

    assert.match(await lead.typed(`restore --prefix APP/old/ --at ${old}`), /of APP\/shared\/MAIL/);
  });

  it("reports a reader as stale when the previous version is another", async () => {
    await admin.store({
      "prod/KEY": "key-2",
      "prod/OLD": "{{resolve:secretsmanager:APP/prod/KEY:SecretString::AWSPREVIOUS}}",
    });
    await served();
    await mark();
    await admin.store({ "prod/KEY": "key-3" });

    await fails("secret readers APP/prod/OLD --fail-if-stale", /user\/admin/);
  });

  it("does not bring a password back as a setting", async () => {
    await lead.typed("set -e prod KEY=none --plain");

    await lead.typed(`undo ${await lastChange()} -e prod --yes`);

    assert.match(await lead.typed("list -e prod"), /^KEY +\*+ /m);
  });

  it("rejects what it cannot undo, and a mistyped change", async () => {
    await lead.typed("set -e prod KEY --keep-value --expires 2040-01-01");

    await fails(`undo ${await lastChange()} -e prod`, /brings back only values and definitions/);
    await fails("undo 00000000 -e prod", /has no change 00000000/);
    await fails("undo PORT -e prod", /expected an ID from "holdfast history -e prod"/);
    await fails(`restore --at ${then}`, /with -e or --prefix/);
  });

  it("audits the settings that it shows, but makes nobody a stale reader", async () => {
    await admin.store({ "prod/PORT": "8080" });
    await lead.typed("history -e prod");

    const found = await admin.typed("audit search --secret APP/prod/PORT --action GetSecretValue");
    assert.equal(found.match(/lead-APP/g)?.length, 2);
    assert.doesNotMatch(await admin.typed("secret readers APP/prod/PORT --fail-if-stale"), /lead/);
  });

  it("reports a reader as stale until it has fetched every link", async () => {
    using program = new HoldfastClient(optionsFromEnvironment(lead.environment));
    const fetch = async (name: string) => {
      await program.getSecretValue({ secretId: `${lead.app}/prod/${name}` });
      await mark();
    };
    const isStale = async () =>
      (await lead.here("secret readers APP/prod/URL --fail-if-stale")).exitCode === 1;
    await fetch("");
    assert.equal(await isStale(), false);

    await admin.store({ "prod/KEY": "key-2" });
    assert.equal(await isStale(), true);
    await fetch("URL");
    assert.equal(await isStale(), true);
    await fetch("KEY");
    assert.equal(await isStale(), false);
  });

  it("shows an owner who read their secrets and when, and nothing of another team", async () => {
    const other = new Workspace(node);
    await other.store({ "prod/KEY": "theirs" });
    await other.stored("prod/KEY");
    await served();

    assert.match(await lead.typed("env list"), /APP\/prod\/.*\d{4}-\d\d-\d\d/);
    const found = await lead.typed("audit search --action GetSecretValue");
    assert.match(found, /user\/admin.*APP\/prod\/KEY/);
    assert.ok(!found.includes(other.app), found);
    await fails(`secret readers ${other.app}/prod/KEY`, /not authorized|may not|no grant/i);
    using owner = new HoldfastClient(optionsFromEnvironment(lead.environment));
    const verdicts = owner.findStaleReaders({ secretName: `${other.app}/prod/KEY` });
    await assert.rejects(verdicts, { code: "access_denied" });
  });

  it("says nothing of what a person who never read the secret has fetched", async () => {
    const lastDate = Date.parse(then);
    await admin.store({ "prod/KEY": "key-2" });
    await lead.typed("secret get APP/prod/KEY");
    const readers = [{ person: `user/lead-${lead.app}`, lastDate }];

    const { stalePersons } = await node.client.findStaleReaders({
      secretName: `${lead.app}/prod/URL`,
      readers,
    });

    assert.equal(stalePersons.length, 1);
  });

  it("undoes one variable of a change, by the ID in that variable's history", async () => {
    await lead.typed("set -e prod KEY=key-2 PORT=8080");
    const [id] = (await lead.typed("history PORT -e prod -o text")).split("\t");
    await fails("history PROT -e prod", /no variable PROT/);

    await fails(`undo ${id} MAIL -e prod --yes`, /did not change MAIL/);
    await lead.typed(`undo ${id} PORT -e prod --yes`);

    const { KEY, PORT } = await served();
    assert.deepEqual({ KEY, PORT }, { KEY: "key-2", PORT: "3000" });
  });

  it("does not undo one variable alone if its secret has others that changed", async () => {
    await lead.store({ "prod/db": '{"USER":"u1","PASS":"p1"}' });
    await mark();
    await lead.store({ "prod/db": '{"USER":"u2","PASS":"p2"}' });

    await fails(`undo ${await lastChange()} PASS -e prod --yes`, /one secret holds PASS and/);
  });

  it("undoes the change of a secret that no environment has", async () => {
    await lead.store({ alone: "first" });
    await mark();
    await lead.store({ alone: "second" });
    const findId = async () =>
      (await node.client.getSecretHistory({ secretId: `${lead.app}/alone` })).entries[0]?.changeId;
    const id = await findId();
    await mark();
    await lead.typed("secret update APP/alone --tag team=web");

    await fails(`undo ${await findId()} --secret APP/alone --yes`, /brings back only values/);
    await fails("undo 00000000 --secret APP/alone --yes", /has no change 00000000/);
    await lead.typed(`undo ${id} --secret APP/alone --yes`);

    assert.equal(await lead.stored("alone"), "first");
  });

  it("names the instant to which a plan goes back", async () => {
    await lead.typed("set -e prod PORT=8080");

    for (const line of [
      "restore -e prod",
      "restore --prefix APP/",
      "secret rollback APP/prod/PORT",
    ]) {
      const plan = await lead.typed(`${line} --at ${then} --dry-run`);
      assert.match(plan, new RegExp(`^Back to ${then}:\nrestore `, "m"));
    }
  });

  it("shows a rename as one row, and undoes it by either name", async () => {
    await lead.typed("rename PORT HTTP_PORT -e prod --yes");

    assert.match(await lead.typed("history -e prod"), /^\w{8} .* PORT renamed to HTTP_PORT$/m);
    await lead.typed(`undo ${await lastChange()} HTTP_PORT -e prod --yes`);

    const { PORT, HTTP_PORT } = await served();
    assert.deepEqual([PORT, HTTP_PORT], ["3000", undefined]);
  });

  it("exports the time before two renames, but not once the value is deleted", async () => {
    await lead.typed("rename KEY API_KEY -e prod --yes");
    await mark();
    await lead.typed("rename API_KEY TOKEN -e prod --yes");
    const line = `export - -e prod --at ${then}`;

    assert.match(await lead.typed(line), /^KEY=key-1\n[^]*^URL=pg:\/\/key-1$/m);

    await lead.typed("unset -e prod URL TOKEN --yes");
    assert.doesNotMatch(await fails(line, /KEY has been deleted since/), /key-1/);
  });

  it("keeps a deleted value unreadable if its batch has added another value", async () => {
    await storeAll(node.client, {
      [`${lead.app}/prod/PORT`]: undefined,
      [`${lead.app}/prod/OTHER`]: "other",
    });

    assert.match(await lead.typed("history -e prod"), /OTHER added; PORT removed/);
    await fails(`export - -e prod --at ${then}`, /PORT has been deleted since/);
  });

  for (const way of ["restore --prefix APP/", "secret rollback APP/prod/.environment"]) {
    it(`does not bring back an entry of uses through ${way}`, async () => {
      await lead.store({ "keys/PAY": "pay-1" });
      await lead.typed("env update prod --use APP/keys/PAY --yes");
      const at = await mark();
      await lead.typed("env update prod --remove-use APP/keys/PAY --yes");

      await fails(`${way} --at ${at} --yes`, /it would let values refer to APP\/keys\/PAY again/);

      assert.doesNotMatch(String(await lead.stored("prod/.environment")), /PAY/);
    });
  }
});
