// Offboarding and the report after a theft, against a model of who knows which credential.
// SEED chooses other teams.
import assert from "node:assert/strict";
import { join } from "node:path";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { Team } from "./credential-model.ts";

const first = Number(process.env["SEED"] ?? 1) * 100;
const teams = (length: number): Team[] => Array.from({ length }, (_, at) => new Team(first + at));

interface Report {
  readonly Verdict: string;
  readonly Problems: readonly string[];
  readonly Secrets: readonly { Name: string }[];
  readonly Exposures: readonly { Kind: string; Name: string }[];
  readonly Credentials: readonly { Seen: string[]; How: string[]; StillIn: string[] }[];
}

export async function reportOf({ environment }: Pick<DevNode, "environment">, line: string) {
  const { stdout, stderr, exitCode } = await runHoldfast(`${line} -o json`.split(" "), {
    environment,
  });
  assert.notEqual(stdout, "", stderr);
  return { ...(JSON.parse(stdout) as Report), exitCode };
}

/** Returns the verdicts that occurred. A value that was only replaced counts as clear here. */
export async function playLeavers(teamCount: number): Promise<string[]> {
  await using node = await startDevNode();
  const verdicts = new Set<string>();
  for (const [at, team] of teams(teamCount).entries()) {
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
      const isRid = report.Verdict !== "incomplete" && listed.length === 0;
      verdicts.add(isRid ? "clear" : report.Verdict);
      if (report.Verdict === "incomplete") {
        assert.ok(purges, said);
        assert.match(report.Problems.join(), RegExp(`is gone.*${team.folder}`), said);
      } else {
        assert.deepEqual(listed, team.exposed, said);
        assert.ok(team.exposed.length === 0 || report.Verdict === "findings", said);
      }
      await team.replaceExposed(node.client);
    }
  }
  return [...verdicts].sort();
}

export async function playTheft(teamCount: number): Promise<void> {
  const all = teams(teamCount);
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
}
