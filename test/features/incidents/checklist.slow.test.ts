// How the rows of a leaver's checklist are closed by people. The issuer's oracle tests the proofs.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import type { ChecklistRow } from "../../../src/features/incidents/shared/checklist.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { until } from "../../support/waiting.ts";

describe("a leaver's checklist", () => {
  let node: DevNode;
  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  const run = (line: string, token = node.environment["HOLDFAST_TOKEN"] ?? "") =>
    runHoldfast(line.split(" "), { environment: { ...node.environment, HOLDFAST_TOKEN: token } });

  async function report(line: string, token?: string) {
    const { stdout, stderr, exitCode } = await run(`access offboard ${line} -o json`, token);
    assert.notEqual(stdout, "", stderr);
    const json = JSON.parse(stdout) as { Checklist: ChecklistRow[]; Verdict: string };
    const states = json.Checklist.map(({ Name, State }) => `${Name} ${State}`);
    return { ...json, exitCode, states };
  }

  /** Creates a user, and secrets in the folder of that name, which the user reads. */
  async function reader(user: string, values: Record<string, string>) {
    const client = await node.user(user);
    await node.client.putGrant({ holder: `user/${user}`, level: "write", prefix: `${user}/` });
    for (const [key, secretString] of Object.entries(values)) {
      await node.client.createSecret({ name: `${user}/${key}`, secretString });
      await client.getSecretValue({ secretId: `${user}/${key}` });
    }
    return client;
  }

  async function administrator(name: string, ...statements: object[]): Promise<string> {
    await node.user(name);
    const policyDocument = policyText(
      { Effect: "Allow", Action: "*", Resource: "*" },
      ...statements,
    );
    await node.client.putPolicy({ holder: `user/${name}`, policyName: "all", policyDocument });
    return (await node.client.createToken({ principal: `user/${name}` })).token ?? "";
  }

  function fileOf(content: string | Buffer): string {
    const path = join(node.folder, randomUUID());
    writeFileSync(path, content);
    return `--accept-file ${path}`;
  }

  it("keeps a replaced or deleted key open, and accepts only those by folder", async () => {
    await reader("ann", { A: randomUUID(), B: randomUUID(), C: randomUUID() });
    await node.client.putSecretValue({ secretId: "ann/B", secretString: "changeme" });
    await node.client.deleteSecret({ secretId: "ann/C", forceDeleteWithoutRecovery: true });
    assert.equal((await report("user/ann --dry-run --accept ann/ --accept ann/A")).exitCode, 1);
    assert.deepEqual((await report("user/ann")).states, [
      "ann/A in-use",
      "ann/B replaced",
      "ann/C replaced",
    ]);
    const { states, exitCode } = await report("user/ann --accept ann/");
    assert.deepEqual([states, exitCode], [["ann/A in-use", "ann/B accepted", "ann/C accepted"], 4]);
    const closed = await run("access offboard user/ann --accept ann/ --accept ann/A");
    assert.equal(closed.exitCode, 0);
    assert.match(
      closed.stdout,
      /^The access of user\/ann has ended.*\nNo credentials need replacing\.[^]*\n0 open, 0 retired by Holdfast, 3 accepted by user\/admin\./,
    );
    assert.doesNotMatch(closed.stdout, /clear/i);
  });

  it("takes the printed lines as people save them, until another version is known", async () => {
    const ben = await reader("ben", { "A@x": randomUUID() });
    const put = (clientRequestToken: string) =>
      ben.putSecretValue({ secretId: "ben/A@x", secretString: randomUUID(), clientRequestToken });
    await put(`a #b\n=${randomUUID()}`);
    const lines =
      (await run("access offboard user/ben --dry-run")).stdout.match(/^(?:#|ben\/).*/gm) ?? [];
    const saved = fileOf(Buffer.from(`\ufeff${lines.join(" \r\n")}`, "utf16le"));
    assert.deepEqual((await report(`user/ben --dry-run ${saved}`)).states, ["ben/A@x accepted"]);
    await put(randomUUID());
    const bad = await run(`access offboard user/ben ${fileOf("\nben/A is fine")}`);
    assert.match(`${bad.exitCode} ${bad.stderr}`, /^2 .*Line 2/);
    await put(randomUUID());
    assert.deepEqual((await report(`user/ben ${saved}`)).states, ["ben/A@x in-use"]);
  });

  it("audits each of 10,000 acceptances, and takes no more", async () => {
    await reader("cy", {});
    const lines = Array.from(
      { length: 10_000 },
      (_, at) => `cy/${at === 0 ? "n".repeat(509) : at}@v`,
    );
    assert.equal((await report(`user/cy ${fileOf(lines.join("\n"))}`)).exitCode, 0);
    const audit = join(node.folder, "node", "audit");
    await until("the audit log has every line", () => {
      const files = readdirSync(audit).filter((name) => name.endsWith(".jsonl"));
      const text = files.map((name) => readFileSync(join(audit, name), "utf8")).join("");
      return new Set(text.match(/"cy\/\w+@v"/g)).size === lines.length;
    });
    const more = await run(`access offboard user/cy ${fileOf([...lines, "x"].join("\n"))}`);
    assert.match(more.stderr, /more than 10,000/);
  });

  it("is whole for an administrator who may not read, and is not the leaver's to accept", async () => {
    await reader("di", { A: randomUUID() });
    const blind = await administrator("blind", {
      Effect: "Deny",
      Action: "secretsmanager:GetSecretValue",
      Resource: "*",
    });
    const { states, Checklist } = await report("user/di", blind);
    assert.deepEqual(states, ["di/A in-use"]);
    const line = `user/di ${fileOf(String(Checklist[0]?.Lines))}`;
    assert.equal((await report(line, blind)).exitCode, 1);
    assert.equal((await report(`${line} --accept search:copies`, blind)).exitCode, 0);
    const own = await run("access offboard user/blind --dry-run --accept di/A", blind);
    assert.match(own.stderr, /nobody accepts their own/);
  });

  it("closes a token once it is deleted, but not another deployment's", async () => {
    await node.user("ci");
    await using other = await startDevNode();
    const { token = "", tokenId = "" } = await node.client.createToken({ principal: "user/ci" });
    await reader("ed", { OURS: token, THEIRS: other.environment["HOLDFAST_TOKEN"] ?? "" });
    await node.holdfast("set -e ed/ OURS=gone THEIRS=gone");
    const { states, Verdict } = await report("user/ed");
    assert.deepEqual([states, Verdict], [["ed/OURS in-use", "ed/THEIRS replaced"], "findings"]);
    await node.client.deleteToken({ principal: "user/ci", tokenId });
    assert.deepEqual((await report("user/ed")).states, ["ed/THEIRS replaced", "ed/OURS retired"]);
  });

  it("counts a viewed proposal while it is pending", async () => {
    const fay = await reader("fay", {});
    const changes = [
      { name: "fay/NEW", action: "create", versions: [{ secretString: randomUUID() }] },
    ];
    const { proposal } = await node.client.createProposal({
      folder: "fay/",
      reason: "New",
      changes,
    });
    const proposalId = proposal?.proposalId ?? "";
    await fay.getProposal({ proposalId, withValues: true });
    const pending = await report("user/fay");
    assert.deepEqual([pending.states, pending.Verdict], [["fay/NEW in-use"], "findings"]);
    await node.client.withdrawProposal({ proposalId });
    const withdrawn = await report("user/fay");
    assert.deepEqual([withdrawn.states, withdrawn.Verdict], [["fay/NEW replaced"], "findings"]);
  });

  it("begins with a summary of one screen, and lists settings apart and no definition", async () => {
    const gus = await reader("gus", {});
    for (const name of ["gus/a/", "gus/b/", "gus/c/"]) {
      const keys = Array.from({ length: 29 }, (_, at) => `KEY_${at}=${randomUUID()}`);
      await node.holdfast(`env create ${name}`);
      await node.holdfast(`set -e ${name} ${keys.join(" ")}`);
      await node.holdfast(`set -e ${name} --plain MODE=fast`);
      await gus.getSecretValue({ secretId: name });
      await gus.getSecretValue({ secretId: `${name}.environment` });
    }
    await node.holdfast("set -e gus/a/ --plain KEY_0=unused MODE=slow");
    const { stdout } = await run("access offboard user/gus");
    const [summary = ""] = stdout.split("\n\n");
    assert.match(
      summary,
      /^87 credentials must be replaced[^]* 29 {2}Still in use: gus\/c\/\n +1 {2}Replaced here/m,
    );
    assert.ok(summary.split("\n").length < 24);
    assert.match(stdout, /^# Settings: gus\/a\/\n# gus\/a\/MODE /m);
    assert.doesNotMatch(stdout, /\.environment/);
  });
});
