import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { ChainCertificate } from "../../../src/contract/health/finding.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { allow, from } from "../../features/replication/protected-fleet.ts";
import { SimulatedSite } from "./simulated-site.ts";

describe("the check expiry", () => {
  let site: SimulatedSite;
  const principal = "user/ci";
  const pass = (days: number) => {
    site.regions.fleet.clock.advance(days * dayMs);
  };
  const now = () => site.america.parts.clock.now();

  beforeEach(async () => {
    site = await SimulatedSite.open();
    site.america.machine.others = [];
    await site.america.call("CreatePrincipal", { principal });
  });

  async function shown(reader?: Principal): Promise<string> {
    const { findings = [] } = await site.america.call("CheckHealth", {}, reader);
    return findings
      .filter(({ check }) => check === "expiry")
      .map(({ status, message, remedy = "" }) => `${status}: ${message} ${remedy}`)
      .join("\n");
  }

  /** Makes a token, lets time pass, and notes that it was used `unusedDays` ago. */
  async function token({ lifeDays = 90, ageDays = 80, unusedDays = 0 }): Promise<string> {
    const lifetimeSeconds = lifeDays * 86_400;
    const { tokenId = "" } = await site.america.call("CreateToken", { principal, lifetimeSeconds });
    pass(ageDays);
    await site.noteUse(tokenId, unusedDays);
    return tokenId;
  }

  function certificate(role: ChainCertificate["role"], leftDays: number, lifeDays: number): void {
    const until = now() + leftDays * dayMs;
    const validity = { from: until - lifeDays * dayMs, until };
    const place = { use: "peer", file: "ca.pem", isManaged: true, fingerprint: "AB" } as const;
    site.america.machine.report = { certificates: [{ ...place, ...validity, role }] };
  }

  async function expiringSecret(name: string, leftDays: number): Promise<void> {
    const value = new Date(now() + leftDays * dayMs).toISOString();
    await site.regions.create(name, { tags: [{ key: "holdfast:expires-at", value }] });
  }

  it("names a token in use, and the commands that renew it", async () => {
    const id = await token({});

    const expected = `^warning: The token ${id} of user/ci expires at .* token create user/ci --for 90d".* token delete user/ci ${id}"`;
    assert.match(await shown(), new RegExp(expected));
  });

  for (const [name, choices, status] of [
    ["warns 30 days ahead of a long life's end", { lifeDays: 365, ageDays: 336 }, "warning"],
    ["is silent 31 days ahead of a long life's end", { lifeDays: 365, ageDays: 334 }, "ok"],
    ["warns in the last quarter of a short life", { lifeDays: 8, ageDays: 6.1 }, "warning"],
    ["is silent before the last quarter of a short life", { lifeDays: 8, ageDays: 5.9 }, "ok"],
    ["warns 12 hours ahead of a day's end", { lifeDays: 1, ageDays: 0.51 }, "warning"],
    ["is silent in the first half of a day", { lifeDays: 1, ageDays: 0.49 }, "ok"],
    ["is silent in the middle of a life of six hours", { lifeDays: 0.25, ageDays: 0.125 }, "ok"],
    ["warns of a token that was used 30 days ago", { unusedDays: 30 }, "warning"],
    ["is silent about a token that was last used 31 days ago", { unusedDays: 31 }, "ok"],
    ["warns of a token that has just expired", { ageDays: 91 }, "warning"],
    ["forgets a short token soon after its end", { lifeDays: 1, ageDays: 1.3 }, "ok"],
  ] as const) {
    it(name, async () => {
      await token(choices);

      assert.match(await shown(), new RegExp(`^${status}:`));
    });
  }

  it("suggests a life with which the next token is not listed immediately", async () => {
    await token({ lifeDays: 0.5, ageDays: 0 });

    assert.match(await shown(), /token create user\/ci --for 1d"/);
  });

  it("names an access key that ends, as one of a bootstrap file may", async () => {
    const { parts: deps, service } = site.america;
    const { accessKeyId = "" } = await site.america.call("CreateAccessKey", { principal });
    await changeRecords({ deps, caller: service.caller({ deadlineMs: Infinity }) }, (records) => {
      const key = records.get(recordTables.accessKey, accessKeyId);
      assert.ok(key);
      records.put(recordTables.accessKey, accessKeyId, { ...key, expiresAt: now() + dayMs });
    });
    pass(0.9);
    await site.noteUse(accessKeyId);

    assert.match(await shown(), /^warning: The access key .* access key create user\/ci/);
  });

  it("is silent about a token that was never used", async () => {
    await site.america.call("CreateToken", { principal, lifetimeSeconds: 90 * 86_400 });
    pass(80);

    assert.match(await shown(), /^ok:/);
  });

  it("is silent about a disabled token", async () => {
    await site.america.call("UpdateToken", { principal, tokenId: await token({}), active: false });

    assert.match(await shown(), /^ok:/);
  });

  it("is silent about the token of a disabled user", async () => {
    await token({});
    await site.america.call("UpdatePrincipal", { principal, disabled: true });

    assert.match(await shown(), /^ok:/);
  });

  it("names the CA a year ahead, with the steps of its rotation", async () => {
    certificate("ca", 364, 7_300);

    assert.match(await shown(), /^warning: The region's CA expires at .* rotate-ca prepare/);
  });

  it("is silent about a CA with more than a year left", async () => {
    certificate("ca", 366, 7_300);

    assert.match(await shown(), /^ok:/);
  });

  it("says that a member's CA was not checked if its file is unusable", async () => {
    site.america.machine.report = { serverCaProblem: "ca.pem cannot be read" };

    assert.match(await shown(), /^warning: .*Not checked: ca.pem cannot be read/);
  });

  it("names an intermediate CA in the last fifth of its life", async () => {
    certificate("intermediate", 9, 50);

    assert.match(await shown(), /^warning: /);
  });

  it("is silent about a node's certificate that it is about to renew", async () => {
    certificate("own", 44, 90);

    assert.match(await shown(), /^ok:/);
  });

  it("names a secret 30 days ahead, and not earlier", async () => {
    await expiringSecret("soon", 29);
    await expiringSecret("later", 31);

    assert.match(await shown(), /^warning: Secret soon expires at [^\n]*secret update soon[^\n]*$/);
  });

  it("names the nearest twenty of a kind, and counts the rest", async () => {
    for (let days = 22; days > 0; days -= 1) await expiringSecret(`in-${days}`, days);

    const lines = (await shown()).split("\n");

    assert.match(lines[0] ?? "", /Secret in-1 /);
    assert.match(lines.slice(20).join(), /^warning: More secrets that expire soon: 2\./);
  });

  it("names the token that the reader has presented", async () => {
    const id = await token({});
    const reader = { ...(await site.regions.user("guest")), credential: id };

    assert.match(await shown(reader), new RegExp(`^warning: The token ${id}`));
  });

  it("only counts what a reader may not describe", async () => {
    await token({});
    await expiringSecret("hidden", 1);
    await expiringSecret("mine", 1);
    const own = allow("secretsmanager:DescribeSecret", "arn:aws:secretsmanager:*:*:secret:mine-*");

    const text = await shown(await site.regions.user("guest", own));

    assert.doesNotMatch(text, /hidden|user\/ci/);
    assert.match(
      text,
      /tokens that you may not see: 1.*Secret mine .*secrets that you may not see: 1/s,
    );
  });

  it("has a series of the metric for each kind", async () => {
    await token({});
    await expiringSecret("vendor", 1);
    certificate("ca", 100, 7_300);

    const samples = await site.america.health.samples(site.america.parts);

    const counted = samples.filter(([{ check }, count]) => check === "expiry" && count > 0);
    assert.deepEqual(
      counted.map(([{ kind }]) => kind),
      ["token", "secret", "ca"],
    );
  });

  it("tells another region of its CA, but of no secret or token", async () => {
    await token({});
    await expiringSecret("vendor", 1);
    certificate("ca", 100, 7_300);

    const report = JSON.stringify(await site.europe.call("CheckReadiness", { to: from }));

    assert.match(report, /The region's CA expires/);
    assert.doesNotMatch(report, /Secret vendor|The token/);
  });
});
