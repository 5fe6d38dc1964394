// The core is a whole node by itself, and a feature needs nothing but its place in the list.
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { changeRecords } from "../../src/core/services/change-records.ts";
import { core } from "../../src/node/core.ts";
import { features } from "../../src/node/features.ts";
import { webhooks } from "../../src/features/webhooks/feature.ts";
import { until, hangMs } from "../support/waiting.ts";
import { startWholeNode } from "../conformance/one-node-region.ts";
import { recordTable } from "../../src/core/storage/codecs/record-table.ts";
import { defineFeature, type NodeParts } from "../../src/core/feature/feature.ts";
import { onRegion } from "../../src/core/services/requirements.ts";
import { allOf } from "../../src/core/services/all-records.ts";
import { BackgroundJob, onLeader, jobCall } from "../../src/core/services/background-job.ts";
import type { HandlersFor } from "../../src/core/services/operation-call.ts";
import { warningOf } from "../../src/contract/health/finding.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";

describe("a node with the core alone", () => {
  it("keeps, authorizes and audits a secret", async () => {
    await using whole = await startWholeNode(10, undefined, undefined, [core]);
    const place = { endpoints: [whole.grpc], ca: whole.tls.cert, deadlineMs: hangMs };
    using admin = new HoldfastClient({ ...place, token: whole.credentials.token });
    await until("the node serves", () => admin.whoAmI({}).then(Boolean, () => false));
    await admin.createSecret({ name: "db", secretString: "kept" });
    await admin.createPrincipal({ principal: "user/eve" });
    const { token = "" } = await admin.createToken({ principal: "user/eve" });
    using eve = new HoldfastClient({ ...place, token });
    await whole.restart(() => undefined);
    await until("it serves again", () => admin.whoAmI({}).then(Boolean, () => false));

    assert.equal((await admin.getSecretValue({ secretId: "db" })).secretString, "kept");
    await assert.rejects(eve.getSecretValue({ secretId: "db" }), { code: "access_denied" });
    await assert.rejects(admin.listWebhooks({}), { code: "operation_unimplemented" });
    const { records } = await admin.searchAudit({ action: "GetSecretValue" });
    assert.deepEqual(
      records.map(({ json = "" }) => json.includes("user/eve")),
      [true, false],
    );
  });
});

// An operation is a row of the contract, so this feature borrows two from webhooks and replaces it.
const notes = recordTable("note", "FollowUp", "followUps", "keep");
const note = (message: string) => ({
  message,
  remedy: "",
  isError: false,
  regions: [],
  compared: [],
});

const noticeboard = defineFeature({
  name: "noticeboard",
  dependents: {},
  requirements: { CreateWebhook: onRegion, ListWebhooks: onRegion },
  tables: { notes },
  start(node: NodeParts) {
    const names = async () => (await allOf(node.services.group.view, notes)).map(([, id]) => id);
    const job = new BackgroundJob(node, {
      name: "noticeboard",
      conditions: { ...onLeader(node.services), needsKeys: true },
      firstMs: 0,
      retryMs: 10,
      async round() {
        await changeRecords(jobCall(node), (records) => {
          records.put(notes, "by-job", note("A job wrote this."));
        });
        return Infinity;
      },
    });
    const handlers: HandlersFor<"CreateWebhook" | "ListWebhooks"> = {
      async CreateWebhook(call, { name }) {
        await changeRecords(call, (records) => {
          records.put(notes, name, note("A caller wrote this."));
        });
        return {};
      },
      ListWebhooks: async () => ({ webhooks: (await names()).map((name) => ({ name })) }),
    };
    return {
      handlers,
      checks: async () => ({
        noticeboard: [(await names()).map((name) => warningOf(`${name} is unread.`)), "None."],
      }),
      close: () => job.close(),
    };
  },
});

describe("a feature that is only added to the list", () => {
  it("is served, authorized, audited, reported, backed up and restored", async () => {
    const list = [...features.filter((each) => each !== webhooks), noticeboard];
    await using node = await startDevNode({ features: list });
    const request = { name: "by-caller", url: "https://127.0.0.1/" };
    const listed = async ({ client }: DevNode) =>
      (await client.listWebhooks({})).webhooks.map(({ name }) => name);

    await node.client.createWebhook(request);
    await assert.rejects((await node.user("eve")).createWebhook(request), {
      code: "access_denied",
    });
    await until("the job has run", async () => (await listed(node)).length === 2);
    assert.equal((await node.client.searchAudit({ action: "CreateWebhook" })).records.length, 2);
    assert.match(await node.holdfast("doctor"), /noticeboard\W+by-caller is unread/);
    assert.ok((await node.client.clusterStatus()).jobs?.some(({ name }) => name === "noticeboard"));

    const file = join(node.folder, "backup.hfb");
    await node.holdfast(`backup create ${file}`);
    const restore = { file, unsealFile: join(node.folder, "node/unseal.key") };
    await using restored = await startDevNode({ features: list, restore });
    assert.deepEqual(await listed(restored), ["by-caller", "by-job"]);
  });
});
