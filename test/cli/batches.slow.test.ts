// Batches at their limits, through gRPC and the log of a whole node at the default rates.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, before, describe, it } from "mocha";
import { sendInBatches, splitIntoBatches, type Change } from "../../src/cli/core/batches.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { grpcFace } from "../conformance/grpc-face.ts";
import { startWholeNode, untilServing, type WholeNode } from "../conformance/one-node-region.ts";
import { hangMs } from "../support/waiting.ts";

const creations = (prefix: string, length: number, secretString: string): Change[] =>
  Array.from({ length }, (_, at) => ({
    name: `${prefix}/${at}`,
    action: "create",
    versions: [{ secretString }],
  }));

describe("batches on a whole node", () => {
  let whole: WholeNode;
  let client: HoldfastClient;

  before(async () => {
    whole = await startWholeNode(10, {});
    const reach = { ca: whole.tls.cert, token: whole.credentials.token };
    await using face = grpcFace(whole.grpc, reach);
    await untilServing(face);
    client = new HoldfastClient({ endpoints: [whole.grpc], deadlineMs: hangMs, ...reach });
  });

  after(async () => {
    client.close();
    await whole[Symbol.asyncDispose]();
  });

  it("take 500 secrets with 2 MiB of values, which a watcher sees once each", async () => {
    const stream = client.watch({ namePrefixes: ["full/"] });
    await stream.next();
    const changes = creations("full", 500, "x".repeat(4_195));
    assert.equal(splitIntoBatches(changes).length, 1);

    await sendInBatches((request) => client.changeSecrets(request), changes);

    const names: unknown[] = [];
    for await (const { event } of stream) {
      if (event !== undefined && names.push(event.name) === 500) break;
    }
    assert.deepEqual(
      names,
      changes.map(({ name }) => name),
    );
  });

  it("fit into a log entry whatever the size of their values", async () => {
    // The most padding, and the most versions.
    for (const size of [4_093, 1]) {
      const versions = () =>
        Array.from({ length: 10 }, () => ({
          versionId: randomUUID(),
          secretString: "x".repeat(size),
        }));
      const changes = creations(`size${size}`, 500, "").map((each) => ({
        ...each,
        versions: versions(),
      }));
      const [first = [], ...rest] = splitIntoBatches(changes);
      assert.notEqual(rest.length, 0);

      assert.equal((await client.changeSecrets({ changes: first })).results.length, first.length);
    }
  });

  it("continue a history that is larger than one batch", async () => {
    const versions = Array.from({ length: 45 }, (_, at) => ({
      versionId: randomUUID(),
      secretString: String(at).padEnd(65_536),
      versionStages: at === 44 ? ["AWSCURRENT"] : [],
      createdDate: 1_000 * at,
    }));
    const change = { name: "long", action: "create", lastChangedDate: 50_000, versions } as const;
    assert.equal(splitIntoBatches([change]).length, 2);

    await sendInBatches((request) => client.changeSecrets(request), [change]);

    const listed = await client.listSecretVersionIds({ secretId: "long", includeDeprecated: true });
    assert.equal(listed.versions.length, 45);
    const described = await client.describeSecret({ secretId: "long" });
    assert.deepEqual(described.versionIdsToStages, {
      [versions[44]?.versionId ?? ""]: ["AWSCURRENT"],
    });
    assert.equal(described.lastChangedDate, 50_000);
  });

  it("reject a date before 1970", async () => {
    const changes = [{ name: "early", action: "create", createdDate: -5_000 }];

    await assert.rejects(client.changeSecrets({ changes }), { message: /1970/ });
  });
});
