// Approvals on three real nodes: races, a killed leader, and what the nodes leave in their files.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { hangMs, until } from "../../support/waiting.ts";
import { searchFiles } from "../../system/leak-search.ts";
import { regionName, TestRegion, untilCaughtUp } from "../../system/test-region.ts";

const folder = "shop/prod/";

describe("proposals on real nodes", () => {
  let region: TestRegion;
  let dev: HoldfastClient;
  let ann: HoldfastClient;
  let bob: HoldfastClient;
  const clients: HoldfastClient[] = [];
  const values: string[] = [];

  function connect(more: object = {}): HoldfastClient {
    const client = new HoldfastClient({
      ...optionsFromEnvironment(region.environment),
      deadlineMs: hangMs,
      ...more,
    });
    clients.push(client);
    return client;
  }

  before(async () => {
    region = await TestRegion.open();
    const admin = connect();
    const user = async (principal: string, level: "list" | "write") => {
      await admin.createPrincipal({ principal });
      await admin.putGrant({ holder: principal, level, prefix: folder });
      return connect({ token: (await admin.createToken({ principal })).token });
    };
    dev = await user("user/dev", "list");
    ann = await user("user/ann", "write");
    bob = await user("user/bob", "write");
    await storeAll(admin, { [`${folder}.environment`]: {} });
  });

  after(async () => {
    for (const client of clients) client[Symbol.dispose]();
    await region[Symbol.asyncDispose]();
  });

  /** Changes two secrets of its own. */
  async function propose() {
    const value = randomBytes(24).toString("base64url");
    values.push(value);
    const names = ["A", "B"].map((name) => `${folder}${name}${values.length}`);
    await storeAll(ann, Object.fromEntries(names.map((name) => [name, "old"])));
    const changes = names.map((name) => ({
      name,
      action: "update",
      versions: [{ secretString: value }],
    }));
    const { proposal } = await dev.createProposal({ folder, reason: "A launch", changes });
    return { id: { proposalId: proposal?.proposalId ?? assert.fail() }, names, value };
  }

  /** Exactly one decision succeeds, and both secrets agree with it. */
  async function assertOneWins(
    { id, names, value }: Awaited<ReturnType<typeof propose>>,
    decisions: readonly Promise<{ readonly proposal?: unknown }>[],
  ): Promise<void> {
    const outcomes = await Promise.allSettled(decisions);
    const { proposal } = await ann.getProposal(id);
    const losers = outcomes
      .filter((each) => each.status === "rejected")
      .map(({ reason }) => (reason as { code: string }).code);
    assert.deepEqual(losers, ["proposal_closed"]);
    const isApplied = proposal?.status === "applied";
    for (const secretId of names) {
      const { versions } = await ann.listSecretVersionIds({ secretId, includeDeprecated: true });
      const { secretString } = await ann.getSecretValue({ secretId });
      assert.deepEqual([versions.length, secretString], isApplied ? [2, value] : [1, "old"]);
    }
  }

  it("are decided once by two people at the same time", async () => {
    for (let round = 0; round < 6; round += 1) {
      const made = await propose();
      const rivals = [
        () => bob.approveProposal(made.id),
        () => bob.rejectProposal(made.id),
        () => dev.withdrawProposal(made.id),
      ];
      await assertOneWins(made, [
        ann.approveProposal(made.id),
        rivals[round % 3]?.() ?? assert.fail(),
      ]);
    }
  });

  it("are applied once although the leader is killed during the approvals", async () => {
    for (let round = 0; round < 2; round += 1) {
      const all = await Promise.all(Array.from({ length: 10 }, propose));
      const leader = await region.fleet.waitLeader(regionName);
      const pid = region.node(leader.id).pid ?? assert.fail();
      const approvals = all.map(({ id }) => [ann.approveProposal(id), bob.approveProposal(id)]);

      await Promise.any(approvals.flat());
      process.kill(pid, "SIGKILL");

      await Promise.allSettled(approvals.flat());
      await until(`${leader.id} runs again`, () => (region.node(leader.id).pid ?? pid) !== pid);
      await untilCaughtUp(region, leader.id);
      await region.fleet.waitLeader(regionName);
      // A client may have given up during the election, so whoever got an error tries again.
      for (const [at, made] of all.entries()) {
        const settled = [ann, bob].map((client, index) =>
          (approvals[at]?.[index] ?? assert.fail()).catch(() => client.approveProposal(made.id)),
        );
        await assertOneWins(made, settled);
      }
    }
  });

  it("leave no value in clear in the data, the logs or the audit log", async () => {
    const { id, names, value } = await propose();
    const { review } = await bob.getProposal({ ...id, withValues: true });
    assert.equal(review[0]?.after?.secretString, value);
    const admin = connect();
    await until("the view is audited for its secret", async () => {
      const { records } = await admin.searchAudit({
        principal: "user/bob",
        secret: names[0] ?? "",
      });
      return records.length > 0;
    });
    await region.fleet.stop();

    const search = (texts: string[]) =>
      searchFiles(
        region.home,
        texts.map((name) => ({ name, bytes: Buffer.from(name) })),
      );
    assert.ok(search([id.proposalId]).some(({ file }) => file.includes("audit")));
    assert.deepEqual(search(values), []);
  });
});
