// The checklist of `cluster exposed`, in a region that was restored with new keys.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import type { ChecklistRow } from "../../../src/features/incidents/shared/checklist.ts";
import { Inquiry } from "../../../src/features/incidents/shared/inquiry.ts";
import { theft } from "../../../src/features/incidents/shared/theft.ts";
import { pagesOf } from "../../../src/contract/pages.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { until } from "../../support/waiting.ts";
import { postgres } from "../leases/databases/servers.ts";

type Report = Record<"Open" | "Count", number> & {
  Checklist: ChecklistRow[];
  Exposures: { Name: string }[];
  Gaps: string[];
  Verdict: string;
};

async function restoredFrom(robbed: DevNode): Promise<DevNode> {
  const file = join(robbed.folder, "backup");
  await robbed.holdfast(`backup create ${file}`);
  const unsealFile = join(robbed.folder, "node/unseal.key");
  const node = await startDevNode({ restore: { file, unsealFile, newKeys: true } });
  await node.holdfast("cluster resume --yes");
  return node;
}

describe("the checklist of a theft", () => {
  let node: DevNode;
  before(async () => {
    await using robbed = await startDevNode();
    await robbed.client.createPrincipal({ principal: "user/app" });
    const { token } = await robbed.client.createToken({ principal: "user/app" });
    await robbed.holdfast("env create app/prod/");
    for (const key of ["KEPT", "CHANGED", "PURGED", "RECREATED"]) {
      await robbed.client.createSecret({
        name: `app/prod/${key}`,
        secretString: `${key}-9fQ2xL7w`,
      });
    }
    await robbed.holdfast(`set -e app/prod/ PORT=8080 TOKEN=${token} --yes`);
    await robbed.holdfast("set -e app/prod/ PROPOSED=k3Jd82hfLq0Z --propose --reason Why --yes");
    node = await restoredFrom(robbed);
    for (const secretId of ["app/prod/PURGED", "app/prod/RECREATED"]) {
      await node.client.deleteSecret({ secretId, forceDeleteWithoutRecovery: true });
    }
    await node.holdfast("set -e app/prod/ CHANGED=changeme TOKEN=gone NEW=p0Vb61mmTzx4 --yes");
    await node.client.createSecret({ name: "app/prod/RECREATED", secretString: "Zu77qpWn3c" });
    await node.client.createSecret({ name: "app/COPY", secretString: "PURGED-9fQ2xL7w" });
  });
  after(() => node[Symbol.asyncDispose]());

  async function exposed(flags: string, environment = node.environment) {
    const run = await runHoldfast(`cluster exposed ${flags} -o json`.split(/ +/), { environment });
    assert.notEqual(run.stdout, "", run.stderr);
    return { ...(JSON.parse(run.stdout) as Report), ...run };
  }

  function fileOf({ Checklist }: Report, others: readonly string[] = []): string {
    const file = join(node.folder, "accepted");
    writeFileSync(file, [...others, ...Checklist.flatMap(({ Lines }) => Lines)].join("\n"));
    return `--accept-file ${file}`;
  }

  it("has a row for each stolen secret, proposed value and copy", async () => {
    const { Checklist, exitCode } = await exposed("");
    assert.deepEqual(
      Checklist.flatMap(({ Name, State }) => (Name.includes("/") ? `${State} ${Name}` : [])),
      [
        "in-use app/COPY",
        "in-use app/prod/KEPT",
        "in-use app/prod/TOKEN",
        "replaced app/prod/CHANGED",
        "replaced app/prod/PROPOSED",
        "replaced app/prod/PURGED",
        "replaced app/prod/RECREATED",
        "setting app/prod/PORT",
      ],
    );
    assert.equal(exitCode, 1);
  });

  it("counts a working token and a replaced value in the verdict", async () => {
    const { Exposures } = await exposed("");
    const listed = Exposures.map(({ Name }) => `--accept ${Name}`).join(" ");
    assert.equal((await exposed(`${listed} --accept app/`)).exitCode, 1);
    const inUse = `${listed} --accept app/prod/TOKEN`;
    const { Verdict, Open, exitCode } = await exposed(inUse);
    assert.deepEqual([Verdict, Open, exitCode], ["findings", 4, 1]);
    const text = await node.holdfast(`cluster exposed ${inUse} --accept app/`);
    assert.match(text, /^0 open, 0 retired by Holdfast, 9 accepted by user\/admin-\w+\.$/m);
  });

  it("counts the rows beyond --limit, and adds nothing to --output text", async () => {
    const [all, one] = [await exposed(""), await exposed("--limit 1")];
    assert.deepEqual([one.Checklist.length, one.Open], [1, all.Open]);
    const next = await exposed(`--limit 1 ${fileOf(one)}`);
    assert.deepEqual([next.Open, next.exitCode], [all.Open - 1, 1]);
    assert.doesNotMatch(await node.checked("cluster exposed -o text"), /CHANGED|open/i);
  });

  it("audits a file of 10,000 lines, which does not close the rows of another theft", async () => {
    const report = await exposed("");
    const others = Array.from({ length: 10_000 - report.Open }, (_, at) => `n${at}@stolen-1`);
    const flags = fileOf(report, others);
    assert.equal((await exposed(flags)).exitCode, 0);
    await until("every line is audited", async () => {
      let text = "";
      for await (const { records } of pagesOf((nextToken) =>
        node.client.searchAudit({ action: "ListExposures", nextToken }),
      )) {
        text += records.map(({ json }) => json).join();
      }
      return new Set(text.match(/[\w/]+@stolen-/g)).size === 10_000;
    });

    await using again = await restoredFrom(node);
    const { Checklist } = await exposed(fileOf(report), again.environment);
    assert.equal(Checklist.find(({ Name }) => Name === "app/prod/KEPT")?.State, "in-use");
  });

  it("lets a caller who may not read values accept that copies were not searched", async () => {
    const principal = "user/auditor";
    await node.client.createPrincipal({ principal });
    const Action = ["holdfast:List*", "secretsmanager:ListSecrets"];
    const policyDocument = policyText({ Effect: "Allow", Action, Resource: "*" });
    await node.client.putPolicy({ holder: principal, policyName: "list", policyDocument });
    const { token = "" } = await node.client.createToken({ principal });
    const environment = { ...node.environment, HOLDFAST_TOKEN: token };

    const flags = fileOf(await exposed("", environment));
    const { Open, exitCode, Gaps, stdout } = await exposed(flags, environment);
    assert.deepEqual([Open, exitCode], [0, 1]);
    assert.match(Gaps.join(), /--accept search:copies/);
    assert.doesNotMatch(stdout, /COPY/);
    assert.equal((await exposed(`${flags} --accept search:copies`, environment)).exitCode, 0);
  });

  it("retires a stolen login once a rotation has changed its password", async function () {
    await using server = await postgres(this, "Debian's");
    const login = { username: "shop", password: "shop-4711-first", dbname: "postgres" };
    await server.admin(`CREATE USER shop PASSWORD '${login.password}'`);
    await using robbed = await startDevNode();
    const secretString = JSON.stringify({ ...server.place, ...login });
    await robbed.client.createSecret({ name: "db", secretString });
    await using restored = await restoredFrom(robbed);

    await restored.holdfast("secret rotate db --function postgres-single-user --every 30");

    await until("its row is retired", async () =>
      /# Retired by Holdfast.*\n# db /.test(await restored.checked("cluster exposed")),
    );
    await assert.rejects(server.as(login, "SELECT 1"), /password/);
  });

  it("has the rows of a linked region", async () => {
    const responses: Record<string, unknown> = {
      ListExposures: { exposures: [], keysReplacedAt: Date.now() },
      ListRegions: { regions: [{ region: "far", clusterId: "c" }], identityRegions: ["far"] },
      CallRegion: { response: JSON.stringify(await node.client.listExposures({ withRows: true })) },
    };
    const call = async (operation: string) => responses[operation];
    const { checklist } = await theft(new Inquiry({ call, onProgress: () => undefined }), {});
    assert.match(checklist.rows.find(({ Name }) => Name.endsWith("PURGED"))?.Why ?? "", /in far/);
  });
});
