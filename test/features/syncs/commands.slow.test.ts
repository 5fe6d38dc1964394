// The sync commands against a node in its own process, with every destination on a loopback socket.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { ownFleet, type FleetInUse } from "../../support/fleets.ts";
import { until } from "../../support/waiting.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { searchFiles, searchText } from "../../system/leak-search.ts";
import { describeGitHub, describeVercel } from "./stand-ins/descriptions.ts";
import { startMoto } from "./moto.ts";
import { GitHubStandIn } from "./stand-ins/github.ts";
import { serve, type Served } from "./stand-ins/stand-in.ts";
import { VercelStandIn } from "./stand-ins/vercel.ts";
import { AwsStandIn } from "./stand-ins/aws.ts";

const [home, other] = ["us-east-1", "eu-west-1"];

describe("the sync commands", () => {
  let inUse: FleetInUse;

  /** Returns all that the command has printed. */
  async function type(line: string, { exitCode = 0, stdin = "", region = home } = {}) {
    const environment = inUse.fleet.environment(region);
    const run = await runHoldfast(line.split(" "), { environment, stdin });
    const printed = run.stdout + run.stderr;
    assert.equal(run.exitCode, exitCode, `${line}: ${printed}`);
    return printed;
  }

  const fails = (line: string, stdin = ""): Promise<string> => type(line, { exitCode: 1, stdin });

  async function allow(account: string, { url, ca }: Pick<Served, "url" | "ca">): Promise<string> {
    const file = join(inUse.fleet.home, "trusted.pem");
    writeFileSync(file, ca);
    return await type(`sync allow ${account} --url ${url} --trust ${file}`);
  }

  async function define(folder: string, assignments: string): Promise<void> {
    await type(`env create ${folder} --yes`);
    await type(`set -e ${folder} ${assignments}`);
  }

  const toCreate = (folder: string, destination: string, url: string): string =>
    `sync create copy -e ${folder} --to ${destination} --url ${url} --credential-file - --yes`;

  before(async () => {
    inUse = await ownFleet(
      { regions: [home, other], nodesPerRegion: 1 },
      { logLevel: "debug", outbound: { syncHosts: ["127.0.0.1"] } },
    );
  });

  after(() => inUse[Symbol.asyncDispose]());

  for (const [kind, describeKind] of [
    ["github", describeGitHub],
    ["vercel", describeVercel],
  ] as const) {
    describe(`with ${kind}, whose description every exchange must fit`, () => {
      const folder = `${kind}/prod/`;
      const named = `copy -e ${folder}`;
      let standIn: GitHubStandIn | VercelStandIn;
      let served: Served;
      let create: string;
      let stdin: string;
      const held = () => Object.fromEntries(standIn.values());
      const countWrites = () => served.requests.filter(({ method }) => method !== "GET").length;

      before(async function () {
        const described = await describeKind(this);
        ({ standIn } = described);
        served = await serve(standIn, described.check);
        create = toCreate(folder, standIn.destination, served.url);
        stdin = `${standIn.credential}\n`;
        await define(folder, "A=one B=twö");
        standIn.edit("B", "theirs");
        standIn.edit("FOREIGN", "theirs");
      });

      after(() => (served as Served | undefined)?.[Symbol.asyncDispose]());

      it("sends nothing until an administrator allows the destination", async () => {
        assert.match(await fails(create, stdin), new RegExp(`sync allow ${kind}:acme --url`));
        const asking = await type(create.replace(" --credential-file -", ""), { exitCode: 2 });
        assert.match(asking, /no entry that allows this destination/);
        assert.deepEqual(served.requests, []);
        assert.match(await allow(`${kind}:acme`, served), /Allowed destinations: .*:acme at https/);
      });

      it("stops at a foreign name, and writes nothing for a plan", async () => {
        assert.match(await fails(create, stdin), /already has B, .* add --adopt/);
        const plan = await type(`${create} --adopt --dry-run`, { stdin });
        assert.match(plan, /take over +B\n +create +A\n +leave alone +FOREIGN/);
        assert.equal(countWrites(), 0);
      });

      it("returns when the first copy has arrived", async () => {
        assert.match(await type(`${create} --adopt`, { stdin }), /is current/);
        assert.deepEqual(held(), { A: "one", B: "twö", FOREIGN: "theirs" });
      });

      it("writes nothing when the command is repeated", async () => {
        const writes = countWrites();
        assert.match(await type(create, { stdin }), /is current/);
        assert.equal(countWrites(), writes);
      });

      it("lists and shows the sync", async () => {
        assert.match(await type(`sync list -e ${folder}`), /copy +\S+\/production +current +\d{4}/);
        assert.match(await type(`sync show ${named}`), /Variables\W+All\b/);
        const shown = JSON.parse(await type(`sync show ${named} -o json`)) as { Copies: string[] };
        assert.deepEqual(shown.Copies, ["A", "B"]);
      });

      it("is refused by the token commands", async () => {
        for (const line of [`create ${named}`, `renew ${named}`, `revoke ${named} --yes`]) {
          assert.match(await fails(`token ${line}`), /sync/);
        }
      });

      it("copies a change by itself, and repairs an edit when it is run", async () => {
        await type(`set -e ${folder} A=changed`);
        await until("the change arrives", () => held()["A"] === "changed");
        // The pass that has brought the change must end first, or it would make the repair.
        await type(`sync run ${named}`);
        await using receiver = await WebhookReceiver.start();
        await type(`webhook create ${kind} --url ${receiver.url} --event sync.repaired`);
        standIn.edit("B", undefined);
        assert.match(await type(`sync run ${named}`), /is current. It has undone an edit of B/);
        assert.equal(held()["B"], "twö");
        await until("the repair is announced", () =>
          receiver.deliveries.some(({ body }) => body.includes(`changed B at ${kind}:`)),
        );
        await type(`webhook delete ${kind} --yes`);
      });

      it("holds a change back while it is paused", async () => {
        await type(`sync pause ${named}`);
        await type(`set -e ${folder} A=later`);
        assert.match(await fails(`sync run ${named}`), /paused/);
        assert.equal(held()["A"], "changed");
        assert.match(await type(`sync resume ${named} --yes`), /is current[^]*change +A/);
        assert.equal(held()["A"], "later");
      });

      it("says how to replace an expired credential", async () => {
        standIn.credential = "the_second_token";
        assert.match(await fails(`sync run ${named}`), /expired.*sync update copy/);
        const update = `sync update ${named} --credential-file - --yes`;
        assert.match(await type(update, { stdin: standIn.credential }), /is current/);
      });

      it("deletes a copy that is no longer selected", async () => {
        assert.match(await type(`sync update ${named} --except B --yes`), /delete +B/);
        assert.deepEqual(held(), { A: "later", FOREIGN: "theirs" });
      });

      it("stops a rename until the new name is left out too", async () => {
        const rename = `rename B C -e ${folder} --yes`;
        assert.match(await fails(rename), /would send C to[^]*sync update", with the new name/);

        await type(`sync update ${named} --except B C --yes --force`);
        await type(`${rename} --override-protection`);

        assert.match(await type(`sync run ${named}`), /is current/);
        assert.deepEqual(held(), { A: "later", FOREIGN: "theirs" });
      });

      it("says how to move the sync to another environment", async () => {
        await define(`${kind}/next/`, "A=next");
        const second = toCreate(`${kind}/next/`, standIn.destination, served.url);
        assert.match(await fails(second, standIn.credential), /delete that sync.*--adopt/);
      });

      it("stops when the destination is disallowed", async () => {
        const printed = await type(`sync disallow ${kind}:acme --url ${served.url}`);
        assert.match(printed, /have stopped: 1/);
        const sent = served.requests.length;
        assert.match(await fails(`sync run ${named}`), /sync allow/);
        assert.equal(served.requests.length, sent);
      });

      it("lists the copies that its deletion leaves", async () => {
        assert.match(await type(`sync delete ${named} --yes`), /stay at \S+: A\. So does the/);
        assert.match(await type(`sync list -e ${folder}`), /no syncs/);
        assert.deepEqual(held(), { A: "later", FOREIGN: "theirs" });
      });
    });
  }

  interface AwsServer {
    readonly url: string;
    readonly credential: string;
    readonly read: () => Promise<string>;
    readonly edit: (value: string) => Promise<unknown>;
  }

  async function exerciseAws(folder: string, { url, credential, read, edit }: AwsServer) {
    const create = toCreate(folder, `aws:${other}/shop/prod`, url);
    await define(folder, "A=one B=twö");
    assert.match(await type(create, { stdin: credential }), /is current/);
    assert.deepEqual(JSON.parse(await read()), { A: "one", B: "twö" });

    await type(`set -e ${folder} A=changed`);
    await until("the change arrives", async () => (await read()).includes("changed"));
    await edit('{"A":"edited","B":"twö"}');
    await type(`sync run copy -e ${folder}`);
    assert.deepEqual(JSON.parse(await read()), { A: "changed", B: "twö" });

    const foreign = '{"A":"changed","B":"twö","C":"theirs"}';
    await edit(foreign);
    assert.match(await fails(`sync run copy -e ${folder}`), /has keys that/);
    assert.equal(await read(), foreign);
  }

  it("stops a rename in a shared folder whose writer may not see the sync", async () => {
    const standIn = new GitHubStandIn();
    await using served = await serve(standIn);
    await allow("github:acme", served);
    await type("set -e common/ KEY=left-out HOST=copied");
    await type("env create hidden/prod/ --include common/ --share --yes");
    const create = toCreate("hidden/prod/", standIn.destination, served.url);
    await type(`${create} --except KEY`, { stdin: standIn.credential });
    await type("access create user/writer");
    await type("access grant user/writer write common/");
    const [HOLDFAST_TOKEN = ""] =
      /hft_\S+/.exec(await type("access token create user/writer")) ?? [];
    const environment = { ...inUse.fleet.environment(home), HOLDFAST_TOKEN };

    const run = await runHoldfast("rename KEY NEW -e common/ --yes".split(" "), { environment });

    assert.match(run.stderr, /1 sync that you may not see might copy only one of a removed/);
    assert.equal(run.exitCode, 1);
    await type("sync delete copy -e hidden/prod/ --yes");
  });

  it("keeps a secret of moto current", async function () {
    await using moto = await startMoto(this, other);
    await type(`sync allow aws:123456789012 --url ${moto.url}`);
    await exerciseAws("moto/prod/", moto);
  });

  it("keeps a secret of another Holdfast region current", async () => {
    const theirs = inUse.fleet.environment(other);
    const url = String(theirs["AWS_ENDPOINT_URL_SECRETS_MANAGER"]);
    await allow("aws", { url, ca: readFileSync(String(theirs["HOLDFAST_CA_FILE"]), "utf8") });
    await exerciseAws("region/prod/", {
      url,
      credential: `${theirs["AWS_ACCESS_KEY_ID"]} ${theirs["AWS_SECRET_ACCESS_KEY"]}`,
      read: () => type("secret get shop/prod --value-only", { region: other }),
      edit: (stdin) => type("secret put shop/prod --value-stdin", { region: other, stdin }),
    });
  });

  it("repeats no value or credential, even if a destination does", async () => {
    const [value, token] = ["Zq8vK2mXw7LpR4tYb9NcJ3hF", "Gd5sW1eUo6AiT0yHn8MxB2kV"];
    const echo = `${value} ${token}`;
    const json = { message: echo, __type: echo, error: { code: echo, message: echo } };
    const headers = { location: `https://127.0.0.1/${value}`, "x-request-id": token };
    const [github, vercel, aws] = [new GitHubStandIn(), new VercelStandIn(), new AwsStandIn()];
    github.credential = token;
    vercel.credential = token;
    await using ofGitHub = await serve(github);
    await using ofVercel = await serve(vercel);
    await using ofAws = await serve(aws);
    const destinations = [
      [github, ofGitHub, token],
      [vercel, ofVercel, token],
      [aws, ofAws, `AKIAOFTHETEST0000000 ${token}`],
    ] as const;
    await using receiver = await WebhookReceiver.start();
    await type(`webhook create echoes --url ${receiver.url} --event sync.failing`);
    const printed: string[] = [];

    for (const [standIn, served, stdin] of destinations) {
      const [kind = ""] = standIn.destination.split(":");
      const folder = `echo/${kind}/`;
      await allow(kind, served);
      await define(folder, `A=${value}`);
      const create = toCreate(folder, standIn.destination, served.url);
      for (const status of [200, 301, 400, 401, 500]) {
        served.intercept = () => ({ status, headers, json });
        printed.push(await fails(create, stdin));
      }
      // Now only the request that carries the value fails.
      served.intercept = ({ method, body }) =>
        method === "PUT" || body.includes(value) ? { status: 422, headers, json } : undefined;
      printed.push(await fails(create, stdin));
      assert.match(String(printed.at(-1)), /is failing.*HTTP 422/);
      printed.push(await type(`sync show copy -e ${folder} -o json`));
    }

    const doctor = await runHoldfast(["doctor"], { environment: inUse.fleet.environment(home) });
    assert.match(doctor.stdout, /HTTP 422/);
    printed.push(doctor.stdout, doctor.stderr);
    const countEvents = () =>
      receiver.deliveries.filter(({ body }) => body.includes("HTTP 422")).length;
    await until("each failure is announced", () => countEvents() >= destinations.length);
    printed.push(await type("sync list"), ...receiver.attempts.map(({ body }) => body));
    const sought = Object.entries({ value, token }).map(([name, text]) => ({
      name,
      bytes: Buffer.from(text),
    }));
    assert.deepEqual(searchText("output", printed.join("\n"), sought), []);
    assert.deepEqual(searchFiles(inUse.fleet.home, sought), []);
    // The search does read the audit log, which names the operation.
    const control = [{ name: "operation", bytes: Buffer.from("CreateSyncCreateSync") }];
    assert.ok(searchFiles(inUse.fleet.home, control).some(({ file }) => file.includes("-audit")));
  });
});
