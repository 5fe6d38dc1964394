// The commands of a standby, against scripted responses. standby-setup.slow.test.ts uses real
// nodes.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { encodeToken, standbyMark } from "../../src/contract/peering-token.ts";
import { CommandBench } from "./command-bench.ts";

const issuer = { region: "far\naway", clusterId: "1", authority: "", addresses: ["127.0.0.1:1"] };
const standby = encodeToken({ ...issuer, token: `${standbyMark}x` });

describe("holdfast audit search", () => {
  it("says that it covers one region only if another is linked", async () => {
    const warnings = [];
    for (const regions of [[], ["here"], ["here", "far"]]) {
      await using bench = await CommandBench.open(() => Promise.resolve({ regions }));
      warnings.push((await bench.holdfast("audit search")).stderr);
    }
    assert.deepEqual(warnings.slice(0, 2), ["", ""]);
    assert.match(warnings[2] ?? "", /searched only here, and not far/);
  });
});

describe("holdfast region", () => {
  let bench: CommandBench;
  let response: object;

  before(async () => {
    const status = { members: [], region: "here" };
    bench = await CommandBench.open(() => Promise.resolve(response), { status });
  });

  after(() => bench[Symbol.asyncDispose]());

  /** Every operation responds with those of `fields` that it has. */
  async function run(line: string, fields: object, exitCode: number): Promise<string> {
    response = { region: "here", identityHome: "here", complete: true, ...fields };
    const result = await bench.holdfast(`region ${line}`);
    assert.equal(result.exitCode, exitCode, result.stdout + result.stderr);
    return result.stderr;
  }

  it("join names whom it would replace, and needs consent", async () => {
    const plan = await run(`join ${standby}`, { principals: [{ principal: "user/erika" }] }, 2);
    assert.match(plan, /will be replaced[^]*user\/erika/);
    assert.doesNotMatch(plan, /^away/m);
    assert.ok(!bench.requests.some(([operation]) => operation === "JoinRegion"));
  });

  it("join fails unless the standby is ready", async () => {
    await run(`join ${standby} --yes`, {}, 1);
    await run(`join ${standby} --yes`, { readiness: { ready: false } }, 1);
    await run(`join ${standby} --yes`, { readiness: { ready: true } }, 0);
  });

  it("failover chooses the active region only to continue a takeover", async () => {
    await run("failover --yes", { identityHome: "far" }, 0);
    const regions = [{ region: "far" }];
    await run("failover --yes", { regions, standsInFor: ["far"] }, 0);
    await run("failover --yes", { regions, standsInFor: ["far"], rules: [{ to: "far" }] }, 2);
    await run("failover --yes", { regions, standsInFor: ["retired"], rules: [{ to: "far" }] }, 2);
  });

  it("switchover needs --to unless exactly one region is linked", async () => {
    const regions = [{ region: "far" }, { region: "third" }];
    assert.match(await run("switchover --yes", {}, 2), /No region is linked/);
    assert.match(await run("switchover --yes", { regions }, 2), /--to with one of far, third/);
    await run("switchover --yes", { regions: regions.slice(1) }, 0);
  });
});
