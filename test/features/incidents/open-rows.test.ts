// Rows of a leaver's checklist that must stay open although the secret that they read has changed.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, before, beforeEach, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import type { ChecklistRow } from "../../../src/features/incidents/shared/checklist.ts";
import { neverImplied } from "../../../src/contract/action-sets.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { login } from "./seen-secret.ts";

interface Report {
  readonly Checklist: readonly ChecklistRow[];
  readonly Verdict: string;
}

describe("access offboard", () => {
  let node: DevNode;
  let count = 0;
  let folder: string;
  let leaverName: string;
  let leaver: HoldfastClient;

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    count += 1;
    folder = `app${count}/`;
    leaverName = `user/leaver${count}`;
    leaver = await node.user(`leaver${count}`);
    await node.client.putGrant({ holder: leaverName, level: "write", prefix: folder });
  });

  async function store(name: string, secretString: string): Promise<void> {
    await node.client.createSecret({ name: folder + name, secretString });
  }

  /** Stores a value, lets the leaver read it, and then overwrites it. */
  async function leak(name: string, value: string): Promise<void> {
    const secretId = folder + name;
    await store(name, value);
    await leaver.getSecretValue({ secretId });
    await node.client.putSecretValue({ secretId, secretString: randomUUID() });
  }

  async function offboard(): Promise<Report> {
    const line = ["access", "offboard", leaverName, "-o", "json"];
    const { stdout, stderr } = await runHoldfast(line, { environment: node.environment });
    assert.notEqual(stdout, "", stderr);
    return JSON.parse(stdout) as Report;
  }

  function describeRow({ Checklist }: Report, name: string): string {
    const row = Checklist.find(({ Name }) => Name === folder + name);
    return row ? `${row.State}: ${row.Why}` : "no row";
  }

  it("lists the login to which a password of seven characters has moved", async () => {
    await leak("DB_URL", "postgres://app:x7Kp2mQ@127.0.0.1:5433/shop");
    await store("DB_LOGIN", login("x7Kp2mQ"));
    assert.match(describeRow(await offboard(), "DB_LOGIN"), /^in-use/);
  });

  describe("with a deleted token", () => {
    let principal: string;

    async function callAs<Result>(
      token: string | undefined,
      call: (client: HoldfastClient) => Promise<Result>,
    ): Promise<Result> {
      assert.ok(token);
      const client = new HoldfastClient({ ...optionsFromEnvironment(node.environment), token });
      return call(client).finally(() => {
        client.close();
      });
    }

    async function startSession(token: string | undefined): Promise<string> {
      const request = { role: `role/deploy${count}`, sessionName: "job" };
      return (await callAs(token, (client) => client.assumeRole(request))).token ?? assert.fail();
    }

    beforeEach(async () => {
      principal = `user/ci${count}`;
      const { arn } = (await node.client.createPrincipal({ principal })).principal ?? {};
      const trust = { Effect: "Allow", Action: "sts:AssumeRole", Principal: { AWS: arn } };
      const trustPolicy = policyText(trust);
      await node.client.createPrincipal({ principal: `role/deploy${count}`, trustPolicy });
    });

    async function useAndDeleteToken(): Promise<string> {
      const created = await node.client.createToken({ principal });
      const tokenId = created.tokenId ?? assert.fail();
      await startSession(created.token);
      await node.client.deleteToken({ principal, tokenId });
      return created.token ?? assert.fail();
    }

    it("keeps its row open while a role session that it started under release 0.9.0 may work", async () => {
      await leak("TOKEN", await useAndDeleteToken());
      const report = await offboard();
      assert.match(describeRow(report, "TOKEN"), /^in-use: .*access end-sessions user\/ci/);
      assert.equal(report.Verdict, "incomplete");
    });

    it("closes its row once the sessions have ended, although new ones have started", async () => {
      await leak("TOKEN", await useAndDeleteToken());
      await node.holdfast(`access end-sessions ${principal}`);
      await startSession((await node.client.createToken({ principal })).token);
      const report = await offboard();
      assert.match(describeRow(report, "TOKEN"), /^retired/);
      assert.equal(report.Verdict, "clear");
    });
  });

  it("finds a known value in a colleague's proposal until that is withdrawn", async () => {
    const secretString = randomUUID();
    await leak("KEY", secretString);
    const changes = [{ name: `${folder}COPY`, action: "create", versions: [{ secretString }] }];
    const { proposal } = await node.client.createProposal({ folder, reason: "New", changes });
    const proposalId = proposal?.proposalId ?? assert.fail();
    const pending = await offboard();
    assert.match(describeRow(pending, "COPY"), RegExp(`^in-use: .*${proposalId}`));
    await node.client.withdrawProposal({ proposalId });
    const withdrawn = await offboard();
    assert.equal(describeRow(withdrawn, "COPY"), "no row");
  });

  it("takes a setting of a rejected proposal for no credential, for its author and its viewer", async () => {
    const tags = [{ key: "holdfast:plain", value: "auto" }];
    const values = { PORT: "9090", HOST: "sk_live_4f9c2a61b7d0e358aa71", DOOR: "4711" };
    await node.client.createSecret({ name: `${folder}PORT`, secretString: "80", tags });
    await node.client.createSecret({ name: `${folder}HOST`, secretString: "localhost", tags });
    const changes = Object.entries(values).map(([name, secretString]) => ({
      name: folder + name,
      action: "put",
      versions: [{ secretString }],
    }));
    const viewer = await node.user(`viewer${count}`);
    await node.client.putGrant({ holder: `user/viewer${count}`, level: "write", prefix: folder });
    const { proposal } = await leaver.createProposal({ folder, reason: "New", changes });
    const proposalId = proposal?.proposalId ?? assert.fail();
    await viewer.getProposal({ proposalId, withValues: true });
    await viewer.rejectProposal({ proposalId, reason: "No" });

    for (const name of [leaverName, `user/viewer${count}`]) {
      leaverName = name;
      const report = await offboard();
      assert.match(describeRow(report, "PORT"), /^setting/, name);
      assert.match(describeRow(report, "HOST"), /^replaced/, "a mark alone is not believed");
      assert.match(describeRow(report, "DOOR"), /^replaced/, "nor is the look alone");
    }
  });

  describe("by someone who may not read values", () => {
    async function commandOf(name: string, statement: object) {
      const principal = `user/${name}`;
      const policyDocument = policyText({ Effect: "Allow", Resource: "*", ...statement });
      await node.client.createPrincipal({ principal });
      await node.client.putPolicy({ holder: principal, policyName: "own", policyDocument });
      const { token = "" } = await node.client.createToken({ principal });
      const environment = { ...node.environment, HOLDFAST_TOKEN: token };
      return (line: string) => runHoldfast(line.split(" "), { environment });
    }

    it("names the grant that completes the report", async () => {
      const secretString = randomUUID();
      await leak("KEY", secretString);
      await store("COPY", secretString);
      const run = await commandOf("admin2", { NotAction: neverImplied });
      const line = `access offboard ${leaverName} --dry-run -o json`;

      const partial = await run(line);
      const [, advice = ""] = /report, run \\"holdfast (.*?)\\"/.exec(partial.stderr) ?? [];
      assert.equal(advice, "access grant user/admin2 read '*' --for 1h");
      assert.equal((await run(advice.replaceAll("'", ""))).exitCode, 0);
      const complete = await run(line);

      assert.equal(describeRow(JSON.parse(partial.stdout) as Report, "COPY"), "no row");
      assert.match(describeRow(JSON.parse(complete.stdout) as Report, "COPY"), /^in-use/);
      assert.match(partial.stdout, /"Verdict": "incomplete"/);
      assert.equal(complete.stderr, "");
    });

    it("sends one who may not make that grant to an administrator", async () => {
      const run = await commandOf("clerk", { Action: "holdfast:Offboard" });
      const { stderr } = await run(`access offboard ${leaverName} --dry-run`);
      assert.match(stderr, /have an administrator run "holdfast access grant user\/clerk read/);
    });
  });
});
