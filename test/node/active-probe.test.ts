import assert from "node:assert/strict";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { describe, it } from "mocha";
import { jobCall } from "../../src/core/services/background-job.ts";
import { changeRecords } from "../../src/core/services/change-records.ts";
import { recordTables } from "../../src/core/storage/codecs/record-tables.ts";
import { putShared } from "../../src/features/replication/identity-source.ts";
import { features } from "../../src/node/features.ts";
import type { AssembledNode } from "../../src/node/node-context.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { signedRequest } from "../core/transport/https/signed-request.ts";
import { from, ProtectedFleet, to } from "../features/replication/protected-fleet.ts";
import { MovableClock } from "../support/movable-clock.ts";
import { until } from "../support/waiting.ts";

async function send({ environment, services }: DevNode, options: object, body?: Uint8Array) {
  const url = environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"] ?? assert.fail();
  const tls = { ca: services.ownCa(), servername: "localhost", agent: false };
  const sent = request(url, { ...tls, ...options }).end(body);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return response.resume();
}

async function unconfirmedHeader(node: DevNode, secretAccessKey = ""): Promise<unknown> {
  const accessKeyId = node.environment["AWS_ACCESS_KEY_ID"] ?? "";
  const signer = { region: from, accessKeyId, secretAccessKey, at: node.services.clock.now() };
  const { method, headers, body } = await signedRequest(signer);
  const response = await send(node, { method, headers: Object.fromEntries(headers) }, body);
  return response.headers["x-holdfast-unconfirmed"];
}

describe("a node that cannot reach its standby after an outage", () => {
  it("fails /readyz/active, then passes it and warns its callers, until it is sealed", async () => {
    const clock = new MovableClock();
    const started: AssembledNode[] = [];
    const start = (each: AssembledNode) => ({ provides: started.push(each) });
    await using node = await startDevNode({
      clock,
      features: [...features, { name: "spy", dependents: {}, start }],
    });
    const [inside = assert.fail()] = started;
    const { environment } = node;
    const key = environment["AWS_SECRET_ACCESS_KEY"];
    const probe = async () => (await send(node, { path: "/readyz/active" })).statusCode;
    await until("it is active", async () => (await probe()) === 200);
    assert.equal(await unconfirmedHeader(node, key), undefined);
    const standby = (await ProtectedFleet.open("separate")).america.known(to) ?? assert.fail();
    await changeRecords(jobCall(inside), (records) => {
      records.put(recordTables.region, to, { ...standby, addresses: [] });
      putShared(records, from, to);
    });

    clock.advance(10_000);
    assert.equal(await probe(), 503);

    await until("it stops waiting", async () => {
      clock.advance(1_000);
      return (await probe()) === 200;
    });
    assert.equal((await node.client.clusterStatus()).unconfirmed, true);
    assert.equal(await unconfirmedHeader(node, key), "true");
    assert.equal(await unconfirmedHeader(node, "wrong"), undefined);
    const { stderr } = await runHoldfast(["secret", "list"], { environment });
    assert.match(stderr, /no contact with its standby/);

    inside.keys.lock();
    assert.equal(await probe(), 503);
  });
});
