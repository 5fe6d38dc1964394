// A proposal in events, history, the audit log, an offboarding and a restore.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { allOf } from "../../../src/core/services/all-records.ts";
import { proposalTables } from "../../../src/features/proposals/tables.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { until } from "../../support/waiting.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";

describe("the traces of a proposal", () => {
  const clock = new MovableClock();
  let node: DevNode;
  before(async () => {
    node = await startDevNode({ clock, settings: { rotation: { plainOnLoopback: true } } });
  });
  after(() => node[Symbol.asyncDispose]());

  async function member(name: string, level: "list" | "read" | "write", prefix: string) {
    const client = await node.user(name);
    await node.client.putGrant({ holder: `user/${name}`, level, prefix });
    return client;
  }

  async function propose(client: HoldfastClient, folder: string, ...names: string[]) {
    const changes = names.map((name) => ({
      name: folder + name,
      action: "create" as const,
      versions: [{ secretString: `hunter-${randomUUID()}` }],
    }));
    const { proposal } = await client.createProposal({ folder, changes, reason: "<!here> *Maps*" });
    return { proposalId: proposal?.proposalId ?? "" };
  }

  it("reach the webhooks whose creators may see it, with both persons and no value", async () => {
    await using slack = await WebhookReceiver.start();
    await using own = await WebhookReceiver.start();
    await using outside = await WebhookReceiver.start();
    const [ann, bob] = [await member("ann", "list", "a/"), await member("bob", "write", "a/")];
    const eve = await member("eve", "list", "a/other/");
    const policyDocument = policyText({ Effect: "Allow", Action: "holdfast:*", Resource: "*" });
    await node.client.putPolicy({ holder: "user/eve", policyName: "own", policyDocument });
    await eve.createWebhook({ name: "outside", url: outside.url });
    await node.client.createWebhook({ name: "slack", url: slack.url, format: "slack" });
    await node.client.createWebhook({ name: "own", url: own.url });

    const applied = await propose(ann, "a/prod/", "KEY", "URL");
    await bob.approveProposal(applied);
    await bob.rejectProposal({ ...(await propose(ann, "a/other/", "KEY")), reason: "Not yet" });
    await until("the rejection has arrived everywhere", () => {
      clock.advance(1_000);
      return [slack, own, outside].every((each) =>
        JSON.stringify(each.deliveries).includes("Not yet"),
      );
    });

    const { proposer, decider, state, folder, url } =
      (await own.next("change.decided")).event.detail ?? {};
    assert.deepEqual(
      [proposer, decider, state, folder],
      ["user/ann", "user/bob", "applied", "a/prod/"],
    );
    assert.ok(String(url).endsWith(`/console/proposals/${applied.proposalId}`));
    const ofProd = () =>
      slack.deliveries.map(({ body }) => body).filter((body) => body.includes("a/prod/"));
    await until("Slack has the batch", () => ofProd().length >= 2);
    const [batch = "", proposed = "", ...others] = ofProd().sort();
    assert.match(batch, /user\/ann changed .* Created: KEY, URL\. Approved by user\/bob\./);
    assert.match(proposed, /Reason: &lt;!here&gt; \*Maps\*.*\|Open the proposal>/);
    assert.deepEqual(others, []);
    assert.doesNotMatch(JSON.stringify([slack.deliveries, own.deliveries]), /hunter/);
    assert.doesNotMatch(JSON.stringify(outside.deliveries), /a\/prod/);
    for (const name of ["slack", "own", "outside"]) await node.client.deleteWebhook({ name });
  });

  it("name both persons in the history and in the audit log's steps", async () => {
    const [cat, dan] = [await member("cat", "list", "b/"), await member("dan", "write", "b/")];
    const proposal = await propose(cat, "b/", "KEY");
    await dan.approveProposal(proposal);
    await dan.approveProposal(proposal);
    await dan.putSecretValue({ secretId: "b/KEY", secretString: "later" });

    const { entries } = await cat.getSecretHistory({ secretId: "b/KEY" });
    assert.deepEqual(
      entries.map(({ proposedBy }) => proposedBy),
      [undefined, "user/cat"],
    );
    assert.match(await node.holdfast("secret history b/KEY"), /user\/cat, approved by user\/dan/);
    for (const principal of ["user/cat", "user/dan"]) {
      const { records } = await node.client.searchAudit({ principal, action: "CreateSecret" });
      assert.equal(records.length, 1);
      assert.ok(JSON.stringify(records).includes(proposal.proposalId));
    }
  });

  it("are cancelled by the offboarding of their proposer, but not by its preview", async () => {
    const [jo, kim] = [await member("jo", "list", "left/"), await member("kim", "list", "left/")];
    const [own, other] = [await propose(jo, "left/", "A"), await propose(kim, "left/", "B")];
    const statusOf = async (id: typeof own) => (await node.client.getProposal(id)).proposal?.status;

    assert.ok((await node.checked("access offboard user/jo --dry-run")).includes(own.proposalId));
    assert.equal(await statusOf(own), "pending");
    await node.checked("access offboard user/jo");

    assert.deepEqual([await statusOf(own), await statusOf(other)], ["cancelled", "pending"]);
  });

  it("credit an applied value to its proposer and viewers, and only name the others", async () => {
    const [fay, gus] = [await member("fay", "list", "c/"), await member("gus", "write", "c/")];
    const viewers = [await member("hal", "read", "c/"), await member("ivy", "list", "c/")];
    const [applied, rejected] = [await propose(fay, "c/", "KEY"), await propose(fay, "c/", "NO")];
    for (const viewer of viewers) {
      for (const each of [applied, rejected]) {
        await viewer.getProposal({ ...each, withValues: true });
      }
    }
    await gus.approveProposal(applied);
    await gus.rejectProposal(rejected);
    await node.client.createSecret({ name: "c/NO", secretString: "another value" });
    const reportOn = async (name: string) => {
      const { stdout } = await runHoldfast(["access", "offboard", `user/${name}`, "-o", "json"], {
        environment: node.environment,
      });
      return JSON.parse(stdout) as Record<"Secrets" | "Remaining", { Name: string }[]> &
        Partial<Record<"Problems" | "Notes", string[]>>;
    };

    for (const [name, hasSeen] of Object.entries({
      fay: true,
      hal: true,
      gus: false,
      ivy: false,
    })) {
      const { Secrets, Remaining, Problems = [], Notes = [] } = await reportOn(name);
      assert.deepEqual(
        [Secrets.map(({ Name }) => Name), Notes.join().includes("c/NO"), Remaining, Problems],
        [hasSeen ? ["c/KEY"] : [], hasSeen, [], []],
      );
    }
    await node.client.deleteSecret({ secretId: "c/KEY", forceDeleteWithoutRecovery: true });
    assert.match(String((await reportOn("fay")).Problems), /may still be in use: c\/KEY/);
  });

  for (const newKeys of [false, true]) {
    it(`do not let a rejected one return with a restore${newKeys ? " under new keys" : ""}`, async () => {
      const proposal = await propose(await member(`jo-${newKeys}`, "list", "d/"), "d/", "KEY");
      const file = join(node.folder, `backup-${newKeys}`);
      await node.holdfast(`backup create ${file}`);
      await node.client.rejectProposal(proposal);

      const restore = {
        file,
        unsealFile: join(node.folder, "node/unseal.key"),
        ...(newKeys && { newKeys }),
      };
      await using restored = await startDevNode({ clock, restore });
      assert.equal((await restored.client.getProposal(proposal)).proposal?.status, "cancelled");
      await restored.holdfast("cluster resume --yes");
      await assert.rejects(restored.client.approveProposal(proposal), /cancelled/);
      await until("its values are erased", async () => {
        clock.advance(60_000);
        const { view } = restored.services.group;
        return (await allOf(view, proposalTables.proposalBatch)).length === 0;
      });
    });
  }
});
