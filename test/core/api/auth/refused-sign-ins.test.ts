// Whoever is not let in learns nothing of why, and whoever may ask does: by the id that both have.
import assert from "node:assert/strict";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { after, before, describe, it } from "mocha";
import { systemEntropy } from "../../../../src/base/entropy.ts";
import { HoldfastClient } from "../../../../src/client/client.ts";
import { mintAccessKey, mintToken } from "../../../../src/core/crypto/credential-text.ts";
import { searchAudit } from "../../../../src/node/offline/audit-tools.ts";
import { startWholeNode, type WholeNode } from "../../../conformance/one-node-region.ts";
import { signedRequest } from "../../transport/https/signed-request.ts";

describe("a sign-in that is refused", () => {
  let whole: WholeNode;
  let client: HoldfastClient;

  before(async () => {
    whole = await startWholeNode();
    client = clientWith(whole.credentials.token);
    await client.createPrincipal({ principal: "user/alice" });
  });

  after(async () => {
    client.close();
    await whole[Symbol.asyncDispose]();
  });

  function clientWith(token: string): HoldfastClient {
    return new HoldfastClient({ endpoints: [whole.grpc], token, ca: whole.tls.cert });
  }

  /** What a caller hears whose access key it is. */
  async function refusedTo(key: { accessKeyId?: string; secretAccessKey?: string }) {
    const { headers, body } = await signedRequest({ ...key, at: Date.now() });
    const { httpsPort: port, tls } = whole;
    const sent = httpsRequest({
      port,
      host: "127.0.0.1",
      ca: tls.cert,
      method: "POST",
      agent: false,
      headers: Object.fromEntries(headers),
    }).end(body);
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    const decision = response.headers["x-holdfast-decision-id"];
    return { status: response.statusCode, body: await text(response), decision: String(decision) };
  }

  /** Nobody waits for the record of a stranger. */
  async function decisionOnRecord(): Promise<string> {
    const order = { kind: "search_audit", limit: 1, action: "ListSecrets" } as const;
    for (;;) {
      const { lists } = await searchAudit({ ...order, paths: [join(whole.folder, "rows-audit")] });
      const [record] = lists?.["records"] ?? [];
      if (record !== undefined) {
        return (record["additionalEventData"] as { readonly decisionId: string }).decisionId;
      }
      await pause(50);
    }
  }

  async function whyOf(decisionId: string): Promise<string> {
    const { reasons } = await client.explainDecision({ decisionId });
    return reasons.join(" ");
  }

  it("tells the caller only whether the key or its secret is wrong, and is explained by its id", async () => {
    const principal = "user/alice";
    const made = await client.createAccessKey({ principal });
    const { accessKeyId = "", secretAccessKey = "" } = made;
    const unknown = mintAccessKey(systemEntropy);
    const first = whole.credentials.accessKeyId;
    const refusals = [
      [await refusedTo(unknown), `no access key or token ${unknown.accessKeyId}`],
      [
        await refusedTo({ ...unknown, accessKeyId: "wJalrXUtnFEMIsecret" }),
        "access key ID is malformed",
      ],
      [
        await refusedTo({ ...unknown, accessKeyId: first }),
        `${first} belongs to the administrator in`,
      ],
      [
        await refusedTo({ accessKeyId, secretAccessKey: unknown.secretAccessKey }),
        `${accessKeyId} of user/alice is valid, but the secret is wrong`,
      ],
    ] as [Awaited<ReturnType<typeof refusedTo>>, string][];
    await client.updateAccessKey({ principal, accessKeyId, active: false });
    refusals.push([
      await refusedTo({ accessKeyId, secretAccessKey }),
      `${accessKeyId} of user/alice is deactivated`,
    ]);
    await client.updateAccessKey({ principal, accessKeyId, active: true });
    await client.updatePrincipal({ principal, disabled: true });
    refusals.push([await refusedTo({ accessKeyId, secretAccessKey }), "user/alice is disabled"]);

    const [[ofNoKey] = [], , [ofWrongSecret] = []] = refusals;
    assert.match(String(ofNoKey?.body), /UnrecognizedClientException/);
    assert.match(String(ofWrongSecret?.body), /InvalidSignatureException/);
    for (const [at, [refused, why]] of refusals.entries()) {
      const one = [2, 3].includes(at) ? ofWrongSecret : ofNoKey;
      assert.deepEqual({ ...refused, decision: "" }, { ...one, decision: "" });
      assert.match(refused.decision, /^n1\/[0-9a-f]{16}$/);
      assert.ok((await whyOf(refused.decision)).includes(why), await whyOf(refused.decision));
    }
  });

  it("over gRPC has an id as well, and the audit trail has the same", async () => {
    const { token, id } = mintToken(systemEntropy);
    using stranger = clientWith(token);

    await assert.rejects(stranger.listSecrets({}), { code: "unrecognized_client" });

    assert.ok((await whyOf(await decisionOnRecord())).includes(`no access key or token ${id}`));
  });

  it("is explained to nobody who may not ask", async () => {
    await client.createPrincipal({ principal: "user/bob" });
    const { token = "" } = await client.createToken({ principal: "user/bob" });
    using bob = clientWith(token);
    const { decision } = await refusedTo(mintAccessKey(systemEntropy));

    await assert.rejects(bob.explainDecision({ decisionId: decision }), {
      code: "access_denied",
    });
  });
});
