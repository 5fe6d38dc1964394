import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:http2";
import { join } from "node:path";
import { describe, it } from "mocha";
import { originOf } from "../../../src/core/api/auth/client-address.ts";
import { openRequest } from "../../../src/base/outbound-http.ts";
import { grpcFace } from "../../conformance/grpc-face.ts";
import { startWholeNode, untilServing } from "../../conformance/one-node-region.ts";
import { eventually, hangMs } from "../../support/waiting.ts";

const trace = (digit: string) => `00-${digit.repeat(32)}-00f067aa0ba902b7-01`;

describe("traceparent", () => {
  it("is kept only if it is well-formed", () => {
    const kept = (header: string) => originOf("", "", header).traceparent;
    const rest = trace("a").slice(2);
    const zeroParent = trace("a").replace("00f067aa0ba902b7", "0".repeat(16));
    for (const header of [
      "",
      trace("0"),
      trace("A"),
      zeroParent,
      `ff${rest}`,
      `00${rest}-x`,
      `01${rest}x`,
    ]) {
      assert.equal(kept(header), undefined, header);
    }
    assert.equal(kept(`01${rest}-more`), `01${rest}`);
  });

  it("is recorded from gRPC, the AWS-compatible API and the console", async () => {
    await using whole = await startWholeNode();
    const [ca, { token }] = [whole.tls.cert, whole.credentials];
    await using face = grpcFace(whole.grpc, { ca, token });
    await untilServing(face);
    const session = connect(`https://${whole.grpc}`, { ca });
    for (const digit of ["1", "2"]) {
      const call = session.request({
        ":method": "POST",
        ":path": "/holdfast.v1.SecretsManager/ListSecrets",
        "content-type": "application/grpc",
        authorization: `Bearer ${token}`,
        traceparent: trace(digit),
      });
      await once(call.end(Buffer.alloc(5)).resume(), "close");
    }
    session.close();
    for (const [digit, path] of [
      ["3", ""],
      ["4", "console/api/call/ListSecrets"],
    ] as const) {
      const origin = `https://localhost:${whole.httpsPort}`;
      const headers = {
        "content-type": "application/x-amz-json-1.1",
        "x-amz-target": "secretsmanager.ListSecrets",
        traceparent: trace(digit),
      };
      (
        await openRequest(`${origin}/${path}`, {
          method: "POST",
          headers,
          body: Buffer.from("{}"),
          ca,
          signal: AbortSignal.timeout(hangMs),
        })
      ).resume();
    }

    const log = () =>
      readFileSync(join(whole.folder, "rows-audit/audit-n1-00000001.jsonl"), "utf8");
    const missing = () =>
      ["1", "2", "3", "4"].filter((digit) => !log().includes(`"traceparent":"${trace(digit)}"`));
    await eventually(
      () => missing().length === 0,
      () => missing().join(),
    );
    assert.match(log(), /"allowedBy".*"traceparent":"00-2/);
  });
});
