// Offboarding and the report after a theft, against a model of who knows which credential.
// SEED chooses other teams.
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { Team } from "./credential-model.ts";

const first = Number(process.env["SEED"] ?? 1) * 100;
const teams = (): Team[] => Array.from({ length: 24 }, (_, at) => new Team(first + at));

interface Report {
  readonly Verdict: string;
  readonly Problems: readonly string[];
  readonly Secrets: readonly { Name: string }[];
  readonly Exposures: readonly { Kind: string; Name: string }[];
  readonly Credentials: readonly { Seen: string[]; How: string[]; StillIn: string[] }[];
}

async function reportOf({ environment }: Pick<DevNode, "environment">, line: string) {
  const { stdout, stderr, exitCode } = await runHoldfast(`${line} -o json`.split(" "), {
    environment,
  });
  assert.notEqual(stdout, "", stderr);
  return { ...(JSON.parse(stdout) as Report), exitCode };
}

describe("what a leaver knows", () => {
  it("is listed wherever it is, and nothing that was replaced", async () => {
    await using node = await startDevNode();
    const verdicts = new Set<string>();
    for (const [at, team] of teams().entries()) {
      const leaver = await node.user(`leaver${at}`);
      await node.holdfast(`access grant leaver${at} write ${team.folder}`);
      const purges = at % 3 === 0;
      for (let step = 0; step < 40; step += 1) {
        await team.step(node.client, { purges, ...(step < 30 && { leaver }) });
      }
      for (const round of ["as they left it", "after the changes"]) {
        const report = await reportOf(node, `access offboard user/leaver${at}`);
        const listed = report.Secrets.map(({ Name }) => Name);
        const said = `${team.folder} ${round}: ${team.steps.join(", ")}\n${JSON.stringify(report)}`;
        verdicts.add(report.Verdict);
        if (report.Verdict === "incomplete") {
          assert.ok(purges, said);
          assert.match(report.Problems.join(), RegExp(`is gone.*${team.folder}`), said);
        } else {
          assert.deepEqual(listed, team.exposed, said);
          assert.equal(report.Verdict === "clear", team.exposed.length === 0, said);
        }
        await team.replaceExposed(node.client);
      }
    }
    assert.deepEqual([...verdicts].sort(), ["clear", "findings", "incomplete"]);
  });

  it("is one row for each credential, and is compared only for someone who may read", async () => {
    await using node = await startDevNode();
    const [leaver, password] = [await node.user("leaver"), "Shared-Passw0rd-4711"];
    await node.holdfast("access grant leaver read shop/dev/");
    await node.holdfast(`set URL=pg://app:${password}@db/shop -e shop/dev/`);
    await leaver.getSecretValue({ secretId: "shop/dev/URL" });
    await node.holdfast(`set URL=pg://app:${password}@db/shop?sslmode=require -e shop/dev/`);
    await node.holdfast(`secret set shop/prod/db password=${password}`);
    await node.holdfast("access create user/officer");
    const policyDocument = policyText(
      { Effect: "Allow", Action: "*", Resource: "*" },
      { Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource: "*" },
    );
    await node.client.putPolicy({ holder: "user/officer", policyName: "own", policyDocument });
    const { token = "" } = await node.client.createToken({ principal: "user/officer" });
    const officer = { environment: { ...node.environment, HOLDFAST_TOKEN: token } };

    const blind = await reportOf(officer, "access offboard user/leaver --dry-run");
    const { Credentials } = await reportOf(node, "access offboard user/leaver --dry-run");

    assert.deepEqual(
      Credentials.map(({ Seen, How, StillIn }) => [Seen, How, StillIn]),
      [[["shop/dev/URL"], ["read"], ["shop/dev/URL", "shop/prod/db#password"]]],
    );
    assert.equal(blind.Verdict, "incomplete");
    assert.match(blind.Problems.join(), /Copies were not searched/);
    assert.doesNotMatch(JSON.stringify(blind), /shop\/prod/);
  });
});

describe("what a thief knows", () => {
  it("is listed wherever it is, and nothing that was replaced", async () => {
    const all = teams();
    await using robbed = await startDevNode();
    for (const team of all) {
      for (let step = 0; step < 15; step += 1) await team.step(robbed.client, { purges: false });
      team.steal();
    }
    const [file, unsealFile] = [
      join(robbed.folder, "backup"),
      join(robbed.folder, "node/unseal.key"),
    ];
    await robbed.holdfast(`backup create ${file}`);
    await using node = await startDevNode({ restore: { file, unsealFile, newKeys: true } });
    await node.holdfast("cluster resume --yes");

    for (const round of ["edited", "edited again", "replaced"]) {
      for (const team of all) {
        for (let step = 0; step < 12; step += 1) await team.step(node.client, { purges: true });
        if (round === "replaced") await team.replaceExposed(node.client);
      }
      const { Exposures } = await reportOf(node, "cluster exposed");
      const listed = Exposures.filter(({ Kind }) => Kind === "secret").map(({ Name }) => Name);
      assert.deepEqual(listed.sort(), all.flatMap(({ exposed }) => exposed).sort(), round);
    }
  });
});
