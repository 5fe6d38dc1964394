// Functions elsewhere, called as the engine calls them, over real sockets.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createSecureServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { Server, ServerCredentials, status, type sendUnaryData } from "@grpc/grpc-js";
import { afterEach, beforeEach, describe, it } from "mocha";
import { publicService } from "../../../src/contract/public-services.ts";
import { invokeGrpc } from "../../../src/features/rotation/external/grpc-function.ts";
import { functionAt } from "../../../src/features/rotation/function-at.ts";
import { token, type ServiceNode } from "../../core/services/service-node.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";
import { RotatedSecret } from "./functions/rotated-secret.ts";
import { RotatingNode, rotatingNode, ScriptedTarget } from "./scripted-rotation.ts";

interface StepEvent {
  readonly Step: string;
  readonly SecretId: string;
  readonly ClientRequestToken: string;
  readonly RotationToken: string;
}

let leader: RotatingNode;
let node: ServiceNode;
let events: StepEvent[];
let close: () => void = () => undefined;
beforeEach(async () => {
  const rotating = await rotatingNode(new ScriptedTarget());
  ({ node } = rotating);
  const { functionRules } = node.parts;
  leader = new RotatingNode(node, new ScriptedTarget(), (place) =>
    functionAt(place, functionRules),
  );
  events = [];
});
afterEach(() => {
  close();
});

/** What AWS's template for rotation functions does, with the calls that it makes. */
async function rotateAsAwsDoes(event: StepEvent): Promise<void> {
  events.push(event);
  const { SecretId: secretId, ClientRequestToken: clientRequestToken, RotationToken } = event;
  const described = await node.call("DescribeSecret", { secretId });
  assert.equal(described.rotationEnabled, true);
  assert.deepEqual(described.versionIdsToStages?.get(clientRequestToken), ["AWSPENDING"]);
  if (event.Step === "createSecret") {
    const secretString = "from elsewhere";
    const pending = { versionStages: ["AWSPENDING"], rotationToken: RotationToken };
    await node.call("PutSecretValue", { secretId, clientRequestToken, secretString, ...pending });
  }
  if (event.Step === "finishSecret") {
    await node.call("UpdateSecretVersionStage", {
      secretId,
      versionStage: "AWSCURRENT",
      moveToVersionId: clientRequestToken,
      removeFromVersionId: token(1),
    });
  }
}

type Answer = (event: StepEvent, response: ServerResponse) => Promise<void>;

async function serveLambda(answer: Answer): Promise<string> {
  const server = createServer((request, response) => {
    void bodyOf(request).then((body) => answer(JSON.parse(body) as StepEvent, response));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  close = () => {
    server.closeAllConnections();
    server.close();
  };
  const { port } = server.address() as AddressInfo;
  return `http://127.0.0.1:${port}/2015-03-31/functions/function/invocations`;
}

async function bodyOf(request: IncomingMessage): Promise<string> {
  let body = "";
  for await (const piece of request) body += String(piece);
  return body;
}

async function rotateBy(place: { readonly url?: string; readonly grpc?: string }) {
  const { arn } = await node.call("RegisterRotationFunction", { name: "mine", ...place });
  const request = { secretId: "db", clientRequestToken: token(7), rotationLambdaArn: arn };
  await node.call("RotateSecret", request);
  await leader.settleWith(
    () =>
      node.group.view.secret("db")?.rotation?.run?.state !== "running" ||
      node.group.view.secret("db")?.rotation?.run?.problem !== undefined,
  );
  return node.group.view.secret("db")?.rotation?.run;
}

describe("a rotation function of AWS's kind", () => {
  it("gets the events that Lambda would get, and rotates", async () => {
    const url = await serveLambda(async (event, response) => {
      await rotateAsAwsDoes(event);
      response.end("null");
    });

    const run = await rotateBy({ url });

    assert.equal(run?.state, "succeeded", run?.problem);
    const steps = events.map(({ Step }) => Step);
    assert.deepEqual(steps, ["createSecret", "setSecret", "testSecret", "finishSecret"]);
    const [first] = events;
    assert.match(first?.SecretId ?? "", /^arn:aws:secretsmanager:.*:secret:db-/);
    assert.deepEqual(Object.keys(first ?? {}), [
      "Step",
      "SecretId",
      "ClientRequestToken",
      "RotationToken",
    ]);
    const { secretString, versionStages } = await node.call("GetSecretValue", { secretId: "db" });
    assert.deepEqual([secretString, versionStages], ["from elsewhere", ["AWSCURRENT"]]);
  });

  const failing: readonly (readonly [string, Answer, RegExp])[] = [
    [
      "an error of its own, whose message may hold anything",
      async (_event, response) => {
        response.setHeader("x-amz-function-error", "Unhandled");
        response.end(JSON.stringify({ errorMessage: "hunter2", errorType: "ValueError" }));
      },
      /createSecret: ValueError\. See the function's log\.$/,
    ],
    [
      "its time running out, which AWS's runtime emulator tells with status 200",
      async (_event, response) => {
        response.end("Task timed out after 300.00 seconds");
      },
      /createSecret: it timed out/,
    ],
    [
      "an error without a type",
      async (_event, response) => {
        response.end(JSON.stringify({ errorMessage: "hunter2" }));
      },
      /createSecret: Unhandled\. See the function's log\.$/,
    ],
    [
      "a redirect, which is not followed",
      async (_event, response) => {
        response.writeHead(307, { location: "http://127.0.0.1:1/" }).end();
      },
      /HTTP status 307/,
    ],
    [
      "an answer without an end",
      async (_event, response) => {
        response.write(Buffer.alloc(100_000));
      },
      /could not be called/,
    ],
    [
      "a broken connection",
      async (_event, response) => {
        response.destroy();
      },
      /could not be called: ECONNRESET/,
    ],
    [
      "success without a current version",
      async (_event, response) => {
        response.end("null");
      },
      /did not move AWSCURRENT to the new version/,
    ],
  ];
  for (const [what, answer, problem] of failing) {
    it(`fails with ${what}, and is to be tried again`, async () => {
      const run = await rotateBy({ url: await serveLambda(answer) });

      assert.equal(run?.state, "running");
      assert.match(run.problem ?? "", problem);
    });
  }
});

describe("a rotation function on this very machine", () => {
  for (const place of [{ url: "https://localhost:1/" }, { grpc: "localhost:1" }]) {
    it(`is not called unless the configuration says so: ${JSON.stringify(place)}`, async () => {
      const rules = { builtIn: [], plainOnLoopback: false, hosts: undefined };
      leader = new RotatingNode(node, new ScriptedTarget(), (found) => functionAt(found, rules));

      const run = await rotateBy(place);

      assert.equal(run?.state, "failed");
      assert.match(run.problem ?? "", /localhost resolves to this machine or a link-local/);
    });
  }
});

describe("a rotation function over gRPC", () => {
  type Rotate = (request: Readonly<Record<string, string>>) => Promise<void>;

  async function serveGrpc(
    rotate: Rotate,
    shown = ServerCredentials.createInsecure(),
  ): Promise<string> {
    const server = new Server();
    server.addService(publicService("RotationFunction"), {
      Rotate: (
        { request }: { readonly request: Readonly<Record<string, string>> },
        answered: sendUnaryData<object>,
      ) => {
        rotate(request).then(
          () => {
            answered(null, {});
          },
          (error: unknown) => {
            answered(error as Error);
          },
        );
      },
    });
    const port = await new Promise<number>((resolve, reject) => {
      server.bindAsync("127.0.0.1:0", shown, (error, bound) => {
        if (error === null) resolve(bound);
        else reject(error);
      });
    });
    close = () => {
      server.forceShutdown();
    };
    return `127.0.0.1:${port}`;
  }

  it("rotates", async () => {
    const grpc = await serveGrpc(async (request) =>
      rotateAsAwsDoes({
        Step: request["step"] ?? "",
        SecretId: request["secretId"] ?? "",
        ClientRequestToken: request["clientRequestToken"] ?? "",
        RotationToken: request["rotationToken"] ?? "",
      }),
    );

    const run = await rotateBy({ grpc });

    assert.equal(run?.state, "succeeded", run?.problem);
    assert.equal(events.length, 4);
  });

  it("is called at the addresses that were checked, and has to prove its name there", async () => {
    const host = "rotation.invalid";
    const { cert, key } = await loopbackCertificate([{ type: "dns", value: host }]);
    const pair = { cert_chain: Buffer.from(cert), private_key: Buffer.from(key) };
    const grpc = await serveGrpc(async () => undefined, ServerCredentials.createSsl(null, [pair]));
    // Nobody listens at the first.
    const addresses = [
      { address: "::1", family: 6 },
      { address: "127.0.0.1", family: 4 },
    ];
    const port = Number(grpc.split(":")[1]);
    const place = { host, port, addresses, isPlain: false, authorities: cert };
    const call = { ...new RotatedSecret("random-value", {}).call(), rotationToken: token(8) };

    await invokeGrpc(place, "testSecret", call);

    const other = invokeGrpc({ ...place, host: "other.invalid" }, "testSecret", call);
    await assert.rejects(other, { failure: "transport" });
  });

  it("has to prove its address where it has no name, and is told none as its name", async () => {
    const { cert, key } = await loopbackCertificate();
    const names: unknown[] = [];
    const server = createSecureServer({ cert, key }).listen(0, "127.0.0.1");
    server.on("secureConnection", (socket) => names.push(Reflect.get(socket, "servername")));
    server.on("stream", (stream: ServerHttp2Stream) => {
      stream.respond({ "grpc-status": status.FAILED_PRECONDITION }, { endStream: true });
    });
    close = () => server.close();
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const addresses = [{ address: "127.0.0.1", family: 4 }];
    const place = { port, addresses, isPlain: false, authorities: cert };
    const call = { ...new RotatedSecret("random-value", {}).call(), rotationToken: token(8) };

    const proven = invokeGrpc({ ...place, host: "127.0.0.1" }, "testSecret", call);
    await assert.rejects(proven, { failure: "misconfigured" });
    assert.deepEqual(names, ["holdfast.invalid"]);

    const other = invokeGrpc({ ...place, host: "127.0.0.2" }, "testSecret", call);
    await assert.rejects(other, { failure: "transport" });
  });

  for (const [code, state, refused] of [
    [status.INVALID_ARGUMENT, "running", 1],
    [status.FAILED_PRECONDITION, "failed", 0],
    [status.UNAVAILABLE, "running", 0],
  ] as const) {
    it(`is ${state} after ${status[code]}, with ${refused} values refused`, async () => {
      const error = Object.assign(new Error("no"), { code, details: "hunter2" });
      const run = await rotateBy({ grpc: await serveGrpc(() => Promise.reject(error)) });

      assert.deepEqual([run?.state, run?.refusedValues], [state, refused]);
      assert.match(
        run?.problem ?? "",
        new RegExp(`in createSecret: ${status[code]}. See the function's log.$`),
      );
    });
  }
});
