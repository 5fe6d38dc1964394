// Walks every operation through every transport, and checks which guards ran and in which order.
// The transports, the pipeline and the dispatcher are real; the guards' dependencies keep a trace.
// callers.slow.test.ts checks what a whole node decides.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { SingleSignOn } from "../../../src/features/sign-in/single-sign-on.ts";
import { AuditGate } from "../../../src/core/api/audit-gate.ts";
import type { Pipeline } from "../../../src/core/api/pipeline.ts";
import { systemClock as clock } from "../../../src/base/clock.ts";
import { systemEntropy as entropy } from "../../../src/base/entropy.ts";
import {
  callNames,
  operations,
  publicOperationNamed,
  publicOperationNames,
  secretOperationNames,
  type CallName,
} from "../../../src/contract/operations.ts";
import { ConsoleCredentials } from "../../../src/features/sign-in/console-credentials.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { ConsoleGateway } from "../../../src/features/sign-in/console/console-gateway.ts";
import { listenGrpc } from "../../../src/core/transport/grpc/listen.ts";
import { grpcServers } from "../../../src/core/transport/grpc/server.ts";
import { AwsGateway } from "../../../src/core/transport/https/aws-gateway.ts";
import { listenHttps, unrouted } from "../../../src/core/transport/https/listen.ts";
import { askedActions, type AskedName } from "../services/access/asked-actions.ts";
import { drafts } from "../services/access/asked-operations.ts";
import { serviceNode } from "../services/service-node.ts";
import { loopbackCertificate, type TestCertificate } from "../../support/test-certificates.ts";
import { grpcDefaults, noProxies, testPipeline } from "../../support/test-pipeline.ts";
import { requestConsole } from "../../features/sign-in/console-request.ts";
import { administrator, credentials, region } from "../transport/https/signed-request.ts";
import { bearer } from "./made-callers.ts";
import { askOverHttps, GrpcWire, methods, type AwsOperationName } from "./public-callers.ts";

type Situation = "allowed" | "sealed" | "unauthenticated" | "rate-limited" | "invalid" | "no audit";

let situation: Situation;
let trace: string[] = [];

function traced<Result>(step: string, result: Result): Result {
  trace.push(step);
  return result;
}

/** On a follower, so that operations of the leader are forwarded. */
async function tracedPipeline(): Promise<Pipeline> {
  const leader = await serviceNode();
  const follower = await serviceNode({
    peer: leader,
    seed: "follower",
    authorize: () => undefined,
  });
  // The administrator assumes no role, whatever the policies say.
  const kinds = { AssumeRole: "user", AssumeRoleWithWebIdentity: "web_identity" } as const;
  const handle = () => traced("handler", Promise.resolve({}));
  const handlers = Object.fromEntries(publicOperationNames.map((name) => [name, handle]));
  const atLeader = new Dispatcher(leader.parts, handlers);
  follower.group.follow((request) => atLeader.serveForwarded(traced("forward", request)));
  const dispatcher = new Dispatcher(follower.parts, handlers);
  async function* stream(): AsyncGenerator<object> {
    yield await handle();
  }
  const trail = {
    get isWritable() {
      return situation !== "no audit";
    },
    record: () => trace.push("audit rejection"),
    recordFirst: () => traced("audit", Promise.resolve()),
    miss: () => undefined,
  };
  return testPipeline({
    region,
    isSealed: () => situation === "sealed",
    credentials,
    authenticate: (token) => (token === "hft_good" ? administrator : undefined),
    throttle: { hold: ({ refused }) => traced("throttle", Promise.resolve(refused)) },
    rates: {
      admit: () => {
        trace.push("rate limit");
        if (situation !== "rate-limited") return undefined;
        return { code: "rate_exceeded", facts: { of: "cluster" } };
      },
    },
    audit: new AuditGate({
      region,
      account: administrator.account,
      // Each rejection comes a second after the last, so that sampling drops none.
      clock: { now: () => clock.now(), monotonicMs: () => (sampledMs += 1_000) },
      entropy,
      trail,
    }),
    metrics: { countRequest: (_name, outcome) => trace.push(outcome), countLimit: () => undefined },
    call: (name, caller, draft) => {
      const kind = name in kinds ? kinds[name as keyof typeof kinds] : caller.principal.kind;
      return dispatcher.call(
        name,
        { ...caller, principal: { ...caller.principal, kind } },
        situation === "invalid" ? {} : draft,
      );
    },
    status: handle,
    streams: { Watch: stream, CreateBackup: stream },
  });
}

let sampledMs = 0;

function allowedSteps(name: CallName): readonly string[] {
  const { kind, isStream } = operations[name];
  if (name === "Status") return ["rate limit", "handler"];
  const isForwarded = !isStream && (kind === "write" || kind === "lead");
  // The region has no approval rule.
  const isDenied =
    (askedActions as Partial<typeof askedActions>)[name as AskedName]?.[1] === "rule";
  const rest = isDenied ? ["audit", "access_request_denied"] : ["handler", "audit", "ok"];
  return ["rate limit", ...(isForwarded ? ["forward"] : []), ...rest];
}

/** The steps, ending with the outcome that the metrics count. */
function expected(name: CallName): readonly string[] {
  const isOperation = publicOperationNamed(name) !== undefined;
  const { kind, input, isRevealing, isStream } = operations[name];
  const allowed = allowedSteps(name);
  const hasRequired =
    isOperation && Object.values(input).some((field) => field.presence === "required");
  const unaudited = isStream ? ["rate limit", "audit_unavailable"] : ["audit_unavailable"];
  return {
    allowed,
    sealed: name === "Status" ? allowed : ["audit rejection", "node_locked"],
    unauthenticated: ["throttle", "audit rejection", "unrecognized_client"],
    "rate-limited": ["rate limit", isOperation ? "audit" : "audit rejection", "rate_exceeded"],
    invalid: hasRequired ? ["rate limit", "audit", "validation_failed"] : allowed,
    "no audit": kind === "write" || isRevealing || isStream ? unaudited : allowed,
  }[situation];
}

function itGuards(names: readonly CallName[], send: (name: CallName) => Promise<unknown>): void {
  const situations = [
    "allowed",
    "sealed",
    "unauthenticated",
    "rate-limited",
    "invalid",
    "no audit",
  ];
  for (const each of situations as readonly Situation[]) {
    it(`runs the guards of all ${names.length} operations: ${each}`, async () => {
      situation = each;
      for (const name of names) {
        trace = [];
        await send(name);
        assert.deepEqual([name, ...trace], [name, ...expected(name)]);
      }
    });
  }
}

describe("the guards of the pipeline", () => {
  let pipeline: Pipeline;
  let tls: TestCertificate;
  const closers: (() => unknown)[] = [];

  before(async () => {
    pipeline = await tracedPipeline();
    tls = await loopbackCertificate();
  });

  after(() => Promise.all(closers.map((close) => close())));

  for (const server of grpcServers) {
    describe(`over gRPC (${server})`, () => {
      let good: GrpcWire;
      let bad: GrpcWire;

      before(async () => {
        const options = { pipeline, tls, server, address: "127.0.0.1:0" };
        const listener = await listenGrpc({ ...grpcDefaults, ...options, reflection: "off" });
        const node = { grpc: `127.0.0.1:${listener.port}`, tls, folder: "" };
        good = new GrpcWire(node, bearer("hft_good"));
        bad = new GrpcWire(node, bearer("hft_bad"));
        for (const wire of [good, bad]) closers.push(wire[Symbol.dispose].bind(wire));
        closers.push(() => listener.close(0));
      });

      itGuards(callNames, (name) => {
        const method = methods.get(operations[name].method) ?? assert.fail(name);
        const draft = (drafts as Partial<Record<CallName, object>>)[name] ?? {};
        return (situation === "unauthenticated" ? bad : good).ask(method, draft);
      });
    });
  }

  describe("over the console", () => {
    let httpsPort: number;
    let cookieName: string;

    before(async () => {
      const { parts } = await serviceNode();
      const times = { idleMs: 60_000, lifetimeMs: 60_000 };
      const settings = { ...times, enabled: true, url: "", administrator: undefined };
      const log = { warn: () => undefined };
      const { handle } = new ConsoleGateway({
        pipeline,
        proxies: noProxies,
        clock,
        region,
        clusterId: "c",
        hasLeader: () => true,
        credentials: new ConsoleCredentials(parts, settings),
        sso: new SingleSignOn({
          ...parts,
          ...times,
          clients: [],
          redirectUri: "",
          record: () => assert.fail(),
          log,
        }),
      });
      const routing = { routes: new Map(), console: handle, otherwise: unrouted(entropy) };
      const listener = await listenHttps({ host: "127.0.0.1", port: 0, tls, ...routing });
      httpsPort = listener.port;
      closers.push(() => listener.close(0));
      situation = "allowed";
      cookieName = (await signIn()).headers["set-cookie"]?.[0]?.split("=")[0] ?? assert.fail();
    });

    const token = () => (situation === "unauthenticated" ? "hft_bad" : "hft_good");
    const signIn = () =>
      requestConsole({ httpsPort, tls }, "/console/api/sign-in", {
        headers: { authorization: `Bearer ${token()}` },
      });

    itGuards(
      callNames
        .filter((name) => name === "Watch" || !operations[name].isStream)
        .filter((name) => operations[name].rate !== "encryption"),
      (name) =>
        requestConsole(
          { httpsPort, tls },
          `/console/api/${name === "Watch" ? "watch" : `call/${name}`}`,
          {
            headers: { cookie: `${cookieName}=${token()}` },
            body: JSON.stringify((drafts as Partial<Record<CallName, object>>)[name] ?? {}),
          },
        ),
    );

    it("takes no plaintext to encrypt", async () => {
      situation = "allowed";
      trace = [];
      await requestConsole({ httpsPort, tls }, "/console/api/call/Encrypt", {
        headers: { cookie: `${cookieName}=${token()}` },
        body: JSON.stringify({ keyId: "none", plaintext: "AA==" }),
      });
      assert.ok(!trace.includes("handler"), trace.join());
    });

    it("runs the guards of signing in, and sets a cookie only after all of them", async () => {
      for (const [each, ...steps] of [
        ["allowed", "rate limit", "audit", "ok", "cookie"],
        ["sealed", "audit rejection", "node_locked"],
        ["unauthenticated", "throttle", "audit rejection", "unrecognized_client"],
        ["rate-limited", "rate limit", "audit rejection", "rate_exceeded"],
        ["no audit", "rate limit", "audit rejection", "audit_unavailable"],
      ] as const) {
        [situation, trace] = [each, []];
        if ((await signIn()).headers["set-cookie"] !== undefined) trace.push("cookie");
        assert.deepEqual(trace, steps);
      }
    });
  });

  describe("over HTTPS", () => {
    let httpsPort: number;

    before(async () => {
      const gateway = new AwsGateway({
        pipeline,
        hostNames: ["localhost"],
        proxies: noProxies,
        clock,
      });
      const routes = new Map([["POST /", gateway.handle]]);
      const otherwise = unrouted(entropy);
      const listener = await listenHttps({ host: "127.0.0.1", port: 0, tls, routes, otherwise });
      httpsPort = listener.port;
      closers.push(() => listener.close(0));
    });

    const send = (name: CallName) => {
      const action = name === "WhoAmI" ? "GetCallerIdentity" : (name as AwsOperationName);
      const key = situation === "unauthenticated" ? { accessKeyId: "HFKABBBBBBBBBBBBBBBB" } : {};
      return askOverHttps({ httpsPort, tls, folder: "" }, action, key);
    };

    describe("to Secrets Manager", () => {
      itGuards(secretOperationNames, send);
    });

    describe("to STS", () => {
      itGuards(["AssumeRole", "WhoAmI"], send);
    });
  });
});
