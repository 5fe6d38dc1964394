// The library against servers of earlier releases, which do not name their level in a trailer.
import assert from "node:assert/strict";
import {
  Metadata,
  Server,
  ServerCredentials,
  status as grpcStatus,
  type sendUnaryData,
  type ServerWritableStream,
} from "@grpc/grpc-js";
import { promisify } from "node:util";
import { describe, it } from "mocha";
import { toWire } from "../../src/base/message-shape.ts";
import {
  HoldfastClient,
  optionsFromEnvironment,
  type RegionAccess,
} from "../../src/client/client.ts";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { callNames, operations, type CallName } from "../../src/contract/operations.ts";
import { publicService } from "../../src/contract/public-services.ts";
import { messageShapes, type StatusResponse } from "../../src/generated/public-contract.ts";
import { startDevNode } from "../cli/dev-node.ts";
import { describeOverServers, serveRegion, token } from "../support/grpc-region.ts";
import { loopbackCertificate, type TestCertificate } from "../support/test-certificates.ts";
import { until } from "../support/waiting.ts";
import { failureOf } from "./scripted-region.ts";

const of080: StatusResponse = { members: [{ version: "0.8.0", featureLevel: 18 }] };

function of090(...levels: readonly (number | undefined)[]): StatusResponse {
  const members = levels.map((featureLevel) => (featureLevel ? { featureLevel } : {}));
  return { releaseFeatureLevel: 19, members };
}

interface EarlierServer extends RegionAccess, Disposable {
  status: StatusResponse;
  readonly calls: CallName[];
  /** The error code of each operation that fails. */
  readonly errors: Map<CallName, string>;
}

let certificate: Promise<TestCertificate> | undefined;

async function serveEarlier(status: StatusResponse, port = 0): Promise<EarlierServer> {
  const { cert, key } = await (certificate ??= loopbackCertificate());
  const server = new Server();
  const state = { status, calls: [] as CallName[], errors: new Map<CallName, string>() };
  for (const name of callNames) {
    const { service, method, isStream } = operations[name];
    const definition = publicService(service)[method];
    assert.ok(definition);
    const stream = (call: ServerWritableStream<object, object>): void => {
      state.calls.push(name);
      call.write({});
      call.end();
    };
    const unary = (_call: unknown, respond: sendUnaryData<object>): void => {
      state.calls.push(name);
      const code = state.errors.get(name);
      const metadata = Metadata.fromHttp2Headers({ "holdfast-refusal": code ?? "" });
      const reply = name === "Status" ? toWire(messageShapes, "StatusResponse", state.status) : {};
      if (code === undefined) respond(null, reply);
      else respond({ code: grpcStatus.NOT_FOUND, details: code, metadata });
    };
    server.addService({ [method]: definition }, { [method]: isStream ? stream : unary });
  }
  const keys = [{ cert_chain: Buffer.from(cert), private_key: Buffer.from(key) }];
  const bind = promisify(server.bindAsync.bind(server));
  const bound = await bind(`127.0.0.1:${port}`, ServerCredentials.createSsl(null, keys));
  return Object.assign(state, {
    endpoints: [`127.0.0.1:${bound}`],
    ca: cert,
    token,
    [Symbol.dispose]: () => {
      server.forceShutdown();
    },
  });
}

async function assertRefused(call: Promise<unknown>): Promise<void> {
  const { code, message } = await failureOf(call);
  assert.equal(code, "server_too_old");
  assert.match(message, /client of.*Upgrade every node to 0\.9\.0 first.*stop every node/);
}

const read = { secretId: "db" };
const write = { secretId: "db", secretString: "new" };

describe("a client of an older server", () => {
  const older = { "0.8.0": of080, "0.9.0 that is held at level 18": of090(19, 18, 19) };
  for (const [release, status] of Object.entries(older)) {
    it(`sends no write to ${release}`, async () => {
      using server = await serveEarlier(status);
      using client = new HoldfastClient(server);
      await assertRefused(client.putSecretValue(write));
      assert.deepEqual(server.calls, ["Status"]);
    });

    it(`returns no value from ${release}`, async () => {
      using server = await serveEarlier(status);
      using client = new HoldfastClient({ ...server, onAnswer: () => assert.fail() });
      await assertRefused(client.getSecretValue(read));
    });
  }

  it("does not pass on the error of a read", async () => {
    using server = await serveEarlier(of080);
    server.errors.set("GetSecretValue", "secret_not_found");
    using client = new HoldfastClient(server);
    await assertRefused(client.getSecretValue(read));
  });

  it("sends no check that may act on a database", async () => {
    using server = await serveEarlier(of080);
    using client = new HoldfastClient(server);
    await assertRefused(client.checkRotation(read));
    assert.deepEqual(server.calls, ["Status"]);
  });

  it("starts no watch and no backup", async () => {
    using server = await serveEarlier(of080);
    using client = new HoldfastClient(server);
    await assertRefused(client.watch().next());
    await assertRefused(client.createBackup().next());
    assert.deepEqual(server.calls, ["Status", "Status"]);
  });

  it("returns the status, which has the server's version", async () => {
    using server = await serveEarlier(of080);
    using client = new HoldfastClient(server);
    assert.equal((await client.status()).members[0]?.version, "0.8.0");
  });

  it("is served once the region is upgraded", async () => {
    using server = await serveEarlier(of090(18));
    using client = new HoldfastClient(server);
    await assertRefused(client.putSecretValue(write));
    server.status = of090(19);
    await client.putSecretValue(write);
  });

  it("checks another region before it reads from there", async () => {
    using near = await serveEarlier(of090(19));
    using other = await serveEarlier(of080);
    using client = new HoldfastClient({ ...near, otherRegions: [other] });
    await client.getSecretValue(read);
    near.errors.set("GetSecretValue", "no_leader");
    await assertRefused(client.getSecretValue(read));
  });

  it("checks an address again after it has reconnected", async () => {
    using first = await serveEarlier(of090(19));
    using client = new HoldfastClient(first);
    await client.putSecretValue(write);
    first[Symbol.dispose]();
    await failureOf(client.getSecretValue(read));
    using second = await serveEarlier(of080, Number(first.endpoints[0]?.split(":")[1]));
    await assertRefused(client.putSecretValue(write));
    assert.deepEqual(second.calls, ["Status"]);
  });
});

describe("a client of 0.9.0", () => {
  const regions = {
    "at level 19": of090(19, 19, 19),
    "with a member that has announced no level": of090(19, undefined, 19),
    "in which no member has announced a level": of090(undefined),
  };
  for (const [region, status] of Object.entries(regions)) {
    it(`checks a region ${region} once`, async () => {
      using server = await serveEarlier(status);
      using client = new HoldfastClient(server);
      await Promise.all([client.putSecretValue(write), client.putSecretValue(write)]);
      await client.getSecretValue(read);
      assert.deepEqual(server.calls, [
        "Status",
        "PutSecretValue",
        "PutSecretValue",
        "GetSecretValue",
      ]);
    });
  }

  it("neither writes nor returns a value while the check fails", async () => {
    using server = await serveEarlier(of090(19));
    server.errors.set("Status", "internal_error");
    using client = new HoldfastClient(server);
    await failureOf(client.putSecretValue(write));
    await failureOf(client.getSecretValue(read));
    assert.ok(!server.calls.includes("PutSecretValue"));
  });

  it("presents a rejected token only once", async () => {
    using server = await serveEarlier(of090(19));
    server.errors.set("GetSecretValue", "unrecognized_client");
    using client = new HoldfastClient(server);
    assert.equal((await failureOf(client.getSecretValue(read))).code, "unrecognized_client");
    assert.deepEqual(server.calls, ["GetSecretValue"]);
  });

  it("exchanges a workload's token, which may not request a status", async () => {
    using server = await serveEarlier(of090(19));
    using client = new HoldfastClient(server);
    await client.assumeRoleWithWebIdentity({ role: "deploy", sessionName: "job" });
    assert.deepEqual(server.calls, ["AssumeRoleWithWebIdentity"]);
  });
});

describe("a write with a rejected token", () => {
  it("is audited under its own name, although the check before it fails", async () => {
    await using node = await startDevNode();
    using client = new HoldfastClient({ ...optionsFromEnvironment(node.environment), token });

    await failureOf(client.putSecretValue(write));

    // The record of a rejected call may follow its response.
    await until("the write is audited", async () =>
      (await node.holdfast("audit search")).includes("PutSecretValue"),
    );
  });
});

describeOverServers("a client of this release", () => {
  const outcomes = {
    succeeds: () => Promise.resolve({}),
    fails: () => Promise.reject(refuseCall("secret_not_found", {})),
  };
  for (const [outcome, respond] of Object.entries(outcomes)) {
    it(`requests no status for a read that ${outcome}, nor for a write after it`, async () => {
      let statuses = 0;
      await using region = await serveRegion(respond, {
        readStatus: () => Promise.resolve({ members: [], term: (statuses += 1) }),
      });
      using client = new HoldfastClient({ endpoints: [region.endpoint], ca: region.ca, token });
      await Promise.allSettled([client.getSecretValue(read)]);
      await Promise.allSettled([client.putSecretValue(write)]);
      assert.equal(statuses, 0);
    });
  }
});
