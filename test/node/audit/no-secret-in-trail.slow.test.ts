import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { utf8 } from "../../../src/base/bytes.ts";
import { epochMs } from "../../../src/base/ids.ts";
import {
  operations,
  publicOperationNames as names,
  type PublicOperationName,
} from "../../../src/contract/operations.ts";
import type { Caller } from "../../../src/core/services/authorization/caller.ts";
import type { Members, Shape } from "../../../src/contract/shape.ts";
import { callerOf, serviceNode, stranger, token } from "../../core/services/service-node.ts";
import { recordedCalls, RecordedTrail } from "./recorded-trail.ts";
import { pipelineCalls } from "../../support/test-pipeline.ts";
import { serveRegion } from "../../support/grpc-region.ts";
import { PlainCalls, rawMethod } from "../../core/transport/grpc/plain-call.ts";
import { signedRequest, wireBytes, withHeader } from "../../core/transport/https/signed-request.ts";
import { openEndpoint } from "../../core/transport/https/test-endpoint.ts";

const canary = "canary-7c1f0b9e";

type AnyCall = (operation: string, caller: Caller, draft: object) => Promise<object>;

/** The trail names a change's secret and versions, as it does for the single operations. */
const batchedChange = {
  name: "db",
  versions: [{ versionId: token(3), secretString: canary }],
  description: canary,
  tags: [{ key: "team", value: canary }],
};

/** A request with the canary wherever the trail is to tell nothing, and `db` elsewhere. */
function draftOf(operation: PublicOperationName): object {
  const input: Members = operations[operation].input;
  const audited: readonly string[] = operations[operation].audit;
  const members = Object.entries(input).map(([name, { shape }]) => {
    if (name === "clientRequestToken") return [name, token(1)];
    if (name === "changes") return [name, [batchedChange]];
    if (name === "tags") return [name, [{ key: "team", value: canary }]];
    return [name, valueOf(shape, audited.includes(name) ? "db" : canary)];
  });
  return Object.fromEntries(members) as object;
}

function valueOf(shape: Shape, text: string): unknown {
  switch (shape.kind) {
    case "string":
      return text;
    case "enum":
      return shape.values[0];
    case "blob":
      return Uint8Array.from(utf8(text));
    case "boolean":
      return false;
    case "integer":
      return 7;
    case "timestamp":
      return epochMs(0);
    case "list":
      return [valueOf(shape.item, text)];
    case "map":
      return new Map([[text, valueOf(shape.value, text)]]);
    case "structure":
      return Object.fromEntries(
        Object.entries(shape.members).map(([name, inner]) => [name, valueOf(inner.shape, text)]),
      );
  }
}

function assertClean({ events }: RecordedTrail): void {
  assert.ok(events.length > 0);
  const written = JSON.stringify(events);
  for (const form of ["utf8", "hex", "base64"] as const) {
    const needle = Buffer.from(canary).toString(form).slice(0, -4);
    assert.ok(!written.includes(needle), `${form} in ${written}`);
  }
}

describe("the audit trail", () => {
  for (const operation of names) {
    it(`has nothing of ${operation} that is not on its list, whatever it comes to`, async () => {
      const node = await serviceNode();
      const trail = new RecordedTrail();
      const calls = recordedCalls(trail, node.clock);
      const call = pipelineCalls({
        audit: calls,
        call: node.dispatcher.call.bind(node.dispatcher),
      }) as AnyCall;
      const broken = pipelineCalls({
        audit: calls,
        call: () => Promise.reject(new Error(canary)),
      }) as AnyCall;
      await node.call("CreateSecret", {
        name: "db",
        clientRequestToken: token(2),
        secretString: canary,
      });

      for (const principal of [undefined, stranger]) {
        for (const change of [{}, { secretBinary: undefined }, { secretId: "" }]) {
          const draft = { ...draftOf(operation), ...change };
          await call(operation, callerOf(node.clock, principal), draft).catch(() => undefined);
        }
      }
      await assert.rejects(broken(operation, callerOf(node.clock), draftOf(operation)));

      assertClean(trail);
    });
  }

  it("has values that were read as little as values that were written", async () => {
    const node = await serviceNode();
    const trail = new RecordedTrail();
    const call = pipelineCalls({
      audit: recordedCalls(trail, node.clock),
      call: node.dispatcher.call.bind(node.dispatcher),
    });
    const created = { name: "db", clientRequestToken: token(1), secretString: canary };
    await call("CreateSecret", callerOf(node.clock), created);

    const { secretString } = await call("GetSecretValue", callerOf(node.clock), { secretId: "db" });
    await call("BatchGetSecretValue", callerOf(node.clock), { secretIdList: ["db"] });

    assert.equal(secretString, canary);
    assertClean(trail);
  });

  it("repeats nothing that a stranger put into the wrong place", async () => {
    const trail = new RecordedTrail();
    const audit = recordedCalls(trail);
    await using endpoint = await openEndpoint({ audit });
    await using region = await serveRegion(() => Promise.resolve({}), { audit });
    using client = new PlainCalls(region);
    const authorization = `AWS4-HMAC-SHA256 Credential=${canary}/20260101/us-east-1/secretsmanager/x`;
    const request = await signedRequest({ operation: canary });

    await endpoint.send(wireBytes(withHeader(request, "authorization", authorization)));
    await client.callPath(rawMethod(`/holdfast.v1.SecretsManager/${canary}`), Buffer.of());

    assert.equal(trail.events.length, 2);
    assertClean(trail);
  });
});
