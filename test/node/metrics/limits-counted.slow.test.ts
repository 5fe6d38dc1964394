// Every limit has a counter that moves when somebody runs into it: by real sockets where it is the
// wire's, by what refuses it where it is somebody else's. A limit without a cause does not compile.
import { connect as connectPlain } from "node:net";
import { it } from "mocha";
import assert from "node:assert/strict";
import { utf8 } from "../../../src/base/bytes.ts";
import {
  RefusedError,
  refuseCall,
  type RefusalCode,
  type ErrorDetailsByCode,
} from "../../../src/contract/errors/errors.ts";
import { Proposals, type ProposalLimits } from "../../../src/core/consensus/runtime/proposals.ts";
import { limitNames, type LimitName } from "../../../src/contract/limit-names.ts";
import { LoginThrottle, type FailedLogin } from "../../../src/core/api/auth/login-throttle.ts";
import { callsPerConnection } from "../../../src/core/transport/grpc/server.ts";
import {
  listenForRegions,
  type RegionListenerDeps,
} from "../../../src/features/replication/transport/listen-regions.ts";
import { validateRequest } from "../../../src/contract/validate-request.ts";
import { parseGuardedJson, requestJsonLimits } from "../../../src/contract/guarded-json.ts";
import {
  defaultRequestRates,
  RateLimits,
  type RatedCall,
} from "../../../src/core/services/rate-limits.ts";
import { frame } from "../../fuzz/wire-inputs.ts";
import { describeOverServers, serveRegion, type RegionOptions } from "../../support/grpc-region.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";
import { SetClock } from "../../support/set-clock.ts";
import { bearer, PlainCalls } from "../../core/transport/grpc/plain-call.ts";
import {
  FarEnd,
  fillUp,
  number32,
  opened,
  servePlain,
} from "../../core/transport/http2/far-end.ts";
import {
  signedRequest,
  wireBytes,
  type SigningChoices,
} from "../../core/transport/https/signed-request.ts";
import { openEndpoint, type EndpointChoices } from "../../core/transport/https/test-endpoint.ts";
import { operations } from "../../../src/contract/operations.ts";
import { testPipeline } from "../../support/test-pipeline.ts";

/** What was counted, and who waits for it. */
class Counted {
  readonly #counts = new Map<LimitName, number>();
  readonly #waiting = new Map<LimitName, () => void>();

  readonly hit = (limit: LimitName): void => {
    this.#counts.set(limit, (this.#counts.get(limit) ?? 0) + 1);
    this.#waiting.get(limit)?.();
  };

  /** Fails a request with the error. */
  readonly rejected = (error: unknown, deadline?: number): void => {
    testPipeline({ metrics: { countRequest: () => undefined, countLimit: this.hit } })
      .open({ operation: undefined, origin: {}, accessKeyId: undefined, deadline })
      .fail(error);
  };

  get all(): readonly LimitName[] {
    return [...this.#counts.keys()];
  }

  async until(limit: LimitName): Promise<void> {
    if (this.#counts.has(limit)) return;
    await new Promise<void>((resolve) => this.#waiting.set(limit, resolve));
  }
}

type Cause = (counted: Counted) => Promise<void> | void;

/** Where the limit is, it is refused so: each of these has a test there that meets it. */
function refused<Code extends RefusalCode>(code: Code, facts: ErrorDetailsByCode[Code]): Cause {
  return (counted) => {
    counted.rejected(refuseCall(code, facts));
  };
}

/** What a real part throws. */
function thrown(act: () => unknown): Cause {
  return (counted) => {
    assert.throws(act, (error) => {
      counted.rejected(error);
      return error instanceof RefusedError;
    });
  };
}

function overHttps(
  limit: LimitName,
  choices: EndpointChoices,
  send: (port: number, endpointSends: (bytes: Uint8Array) => void) => Promise<void> | void,
): Cause {
  return async (counted) => {
    const { limits } = choices;
    await using endpoint = await openEndpoint({
      ...choices,
      limits: { ...limits, onLimit: counted.hit },
    });
    await send(endpoint.port, (bytes) => void endpoint.send(bytes));
    await counted.until(limit);
  };
}

function silent(port: number): void {
  connectPlain(port, "127.0.0.1").on("error", () => undefined);
}

const twoConnections = (port: number): void => {
  silent(port);
  silent(port);
};

/** Two strangers call where other regions do, and say nothing. */
function toRegions(limit: LimitName, limits: RegionListenerDeps["limits"]): Cause {
  return async (counted) => {
    const listener = await listenForRegions({
      host: "127.0.0.1",
      port: 0,
      onLimit: counted.hit,
      certificates: { ...(await loopbackCertificate()), ca: "" },
      answer: () => Promise.reject(new Error("nobody is to be answered")),
      onInternalError: counted.rejected,
      limits: { handshakeMs, ...limits },
    });
    twoConnections(listener.port);
    await counted.until(limit);
    await listener.close();
  };
}

function request(limit: LimitName, signing: SigningChoices, choices: EndpointChoices = {}): Cause {
  return overHttps(limit, choices, async (_port, send) => {
    send(wireBytes(await signedRequest(signing)));
  });
}

function overGrpc(
  limit: LimitName,
  options: RegionOptions,
  ask: (calls: PlainCalls) => unknown,
  answer: () => Promise<never> = () => new Promise(() => undefined),
): Cause {
  return async (counted) => {
    await using region = await serveRegion(answer, {
      ...options,
      onLimit: counted.hit,
    });
    using calls = new PlainCalls(region);
    ask(calls);
    await counted.until(limit);
  };
}

const describeSecret = ["SecretsManager", "DescribeSecret"] as const;
const secretId = { secretId: "db" };

type FailedCaller = Pick<FailedLogin, "address" | "accessKeyId">;

/** Of each that fails to sign in, one a minute is answered at once, and eight wait at most. */
function signInsThatFail(...callers: readonly FailedCaller[]): Cause {
  return async (counted) => {
    const signIns = new LoginThrottle({
      clock: new SetClock(),
      settings: { perMinute: 1, delayMs: 1, waiting: 8 },
      pause: () => new Promise(() => undefined),
      onLimit: counted.hit,
    });
    const refused = refuseCall("unrecognized_client", {});
    const answers = callers.map((caller) => signIns.hold({ ...caller, refused }));
    counted.rejected(await Promise.race(answers.toReversed()));
  };
}

const from = (host: number, accessKeyId?: string): FailedCaller => ({
  address: `192.0.2.${host}`,
  accessKeyId,
});

/** What it sends of HTTP/2, our own server is told. */
function overHttp2(limit: LimitName, send: (end: FarEnd) => Promise<void> | void): Cause {
  return async (counted) => {
    await using port = await servePlain(counted.hit);
    using end = await FarEnd.of(port);
    await send(end);
    await counted.until(limit);
  };
}

function tooOften(call: RatedCall): Cause {
  return (counted) => {
    const perSecond = { ...defaultRequestRates, [operations[call].rate]: 1 };
    const rates = new RateLimits({ clock: new SetClock(), perSecond });
    assert.equal(rates.admit("me", call), undefined);
    const refusal = rates.admit("me", call);
    assert.ok(refusal !== undefined);
    counted.rejected(new RefusedError(refusal));
  };
}

function proposed(limits: ProposalLimits, sizeBytes = 1): Cause {
  return thrown(() => {
    new Proposals(limits).add({
      payload: new Uint8Array(sizeBytes),
      deadlineMs: 1,
      resolve: () => undefined,
      reject: () => undefined,
    });
  });
}

/** The end of a test waits for handshakes that never end. */
const handshakeMs = 100;

/** Only another node runs into it: peer-attacks.slow.test.ts does. */
const ofPeers = "peer_message_bytes";
/** These are counted in test/features/installer/limits.test.ts. */
const ofInstaller = [
  "installer_rate",
  "downloads",
  "downloads_per_address",
  "download_time",
] as const;
type CountedHere = Exclude<LimitName, typeof ofPeers | (typeof ofInstaller)[number]>;

function isCountedHere(limit: LimitName): limit is CountedHere {
  return limit !== ofPeers && !ofInstaller.some((each) => each === limit);
}

const causes: Readonly<Record<CountedHere, Cause>> = {
  connections: overHttps(
    "connections",
    { limits: { connections: 1, handshakeMs } },
    twoConnections,
  ),
  connections_per_address: overHttps(
    "connections_per_address",
    { limits: { connectionsPerAddress: 1, handshakeMs } },
    twoConnections,
  ),
  handshakes: overHttps("handshakes", { limits: { handshakes: 1, handshakeMs } }, twoConnections),
  handshake_time: overHttps("handshake_time", { limits: { handshakeMs } }, silent),
  connection_age: overGrpc("connection_age", { connections: { ageMs: 30 } }, (calls) =>
    calls.call(["Cluster", "Status"], {}),
  ),

  region_connections: toRegions("region_connections", { connections: 1 }),
  region_handshakes: toRegions("region_handshakes", { handshakes: 1 }),
  region_handshake_time: toRegions("region_handshake_time", {}),

  header_bytes: request("header_bytes", { headers: { extra: "x".repeat(20_000) } }),
  header_fields: request("header_fields", {
    headers: Object.fromEntries(Array.from({ length: 65 }, (_, at) => [`extra-${at}`, "x"])),
  }),
  body_bytes: request("body_bytes", { body: "x".repeat(600_000) }),
  bodies_bytes: refused("overloaded", { full: "bodies_bytes" }),
  bodies_bytes_per_address: request("bodies_bytes_per_address", {}, { bodiesBytes: 1 }),
  header_time: overHttps("header_time", { limits: { headersMs: 30 } }, (_port, send) => {
    send(Buffer.from("GET /healthz HTTP/1.1\r\n"));
  }),
  request_time: overHttps(
    "request_time",
    { limits: { headersMs: 3_000, requestMs: 3_001 } },
    async (_port, send) => {
      send(wireBytes(await signedRequest({})).subarray(0, -1));
    },
  ),
  idle_time: overHttps("idle_time", { limits: { keepAliveMs: 30 } }, (_port, send) => {
    send(Buffer.from("GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n"));
  }),
  requests_per_connection: request(
    "requests_per_connection",
    {},
    { limits: { requestsPerConnection: 1 } },
  ),

  metadata_bytes: overGrpc("metadata_bytes", {}, (calls) =>
    calls.call(describeSecret, secretId, { headers: { ...bearer, extra: "x".repeat(8_192) } }),
  ),
  request_message_bytes: overGrpc("request_message_bytes", {}, (calls) =>
    calls.call(describeSecret, { secretId: "x".repeat(3 * 2 ** 20) }),
  ),
  reply_message_bytes: overGrpc(
    "reply_message_bytes",
    { status: { nodeId: "x".repeat(2 ** 23), members: [] } },
    (calls) => calls.call(["Cluster", "Status"], {}),
  ),
  calls_per_connection: overGrpc("calls_per_connection", {}, (calls) => {
    for (let at = 0; at < callsPerConnection; at += 1) void calls.call(describeSecret, secretId);
  }),
  held_bytes_per_connection: overHttp2("held_bytes_per_connection", fillUp),
  broken_calls_per_connection: overHttp2("broken_calls_per_connection", (end) => {
    for (let id = 1; id < 2_400; id += 2) {
      end.send(opened(id, "Wait"), frame(3, 0, id, number32(8)));
    }
  }),
  idle_frames_per_connection: overHttp2("idle_frames_per_connection", (end) => {
    for (let at = 0; at < 6_000; at += 1) end.send(frame(6, 0, 0, new Uint8Array(8)));
  }),
  deadline: (counted) => {
    counted.rejected(refuseCall("timed_out", {}), Date.now());
  },
  longest_deadline: overGrpc(
    "longest_deadline",
    {},
    (calls) => calls.call(describeSecret, secretId, { deadline: Date.now() + 60_000 }),
    () => Promise.reject(refuseCall("timed_out", {})),
  ),
  unnamed_deadline: request(
    "unnamed_deadline",
    { operation: "DescribeSecret" },
    { deadlineMs: -490, call: () => new Promise(() => undefined) },
  ),

  get_secret_value_rate: tooOften("GetSecretValue"),
  describe_secret_rate: tooOften("DescribeSecret"),
  batch_get_secret_value_rate: tooOften("BatchGetSecretValue"),
  list_secrets_rate: tooOften("ListSecrets"),
  list_secret_version_ids_rate: tooOften("ListSecretVersionIds"),
  get_random_password_rate: tooOften("GetRandomPassword"),
  encryption_rate: tooOften("GenerateRandom"),
  create_secret_rate: tooOften("CreateSecret"),
  delete_secret_rate: tooOften("DeleteSecret"),
  restore_secret_rate: tooOften("RestoreSecret"),
  change_secret_rate: tooOften("PutSecretValue"),
  batch_change_rate: tooOften("ChangeSecrets"),
  rotate_secret_rate: tooOften("RotateSecret"),
  tag_resource_rate: tooOften("TagResource"),
  resource_policy_rate: tooOften("PutResourcePolicy"),
  cluster_rate: tooOften("ListMembers"),
  access_rate: tooOften("CreatePrincipal"),
  watch_rate: tooOften("Watch"),
  status_rate: tooOften("Status"),
  failed_sign_ins_per_address: signInsThatFail(from(1), from(1)),
  failed_sign_ins_per_access_key: signInsThatFail(from(1, "key"), from(2, "key")),
  waiting_sign_ins: signInsThatFail(
    ...Array.from({ length: 8 }, (_, host) => [from(host), from(host)]).flat(),
    ...[from(8), from(8)],
  ),
  waiting_sign_ins_per_address: signInsThatFail(from(1), from(1), from(1)),

  proposals: proposed({ count: 0, sizeBytes: 1 }),
  proposal_bytes: proposed({ count: 1, sizeBytes: 0 }),
  change_bytes: proposed({ count: 1, sizeBytes: 2 ** 30 }, 2 ** 22),
  reads: refused("overloaded", { full: "reads" }),
  environment_reads: refused("overloaded", { full: "environment_reads" }),
  protected_writes: refused("overloaded", { full: "protected_writes" }),
  rotation_checks: refused("overloaded", { full: "rotation_checks" }),
  backups: refused("backup_under_way", {}),
  watches: refused("too_many_watches", { limit: 1, per: "node" }),
  watches_per_principal: refused("too_many_watches", { limit: 1, per: "principal" }),
  watch_bytes: refused("watcher_too_slow", { limitBytes: 1 }),
  disk_space: refused("low_space", {}),
  policy_cost: refused("access_denied", {
    principal: "me",
    action: "a",
    resource: undefined,
    denial: "too_costly",
  }),

  json_depth: thrown(() => parseGuardedJson(utf8("[".repeat(33)), requestJsonLimits)),
  json_values: thrown(() => parseGuardedJson(utf8(`[${"0,".repeat(10_000)}0]`), requestJsonLimits)),
  value_bytes: thrown(() =>
    validateRequest("CreateSecret", { name: "db", secretString: "x".repeat(65_537) }),
  ),
  name_length: thrown(() => validateRequest("CreateSecret", { name: "x".repeat(513) })),
  description_length: thrown(() =>
    validateRequest("CreateSecret", { name: "db", description: "x".repeat(2_049) }),
  ),
  page_size: thrown(() => validateRequest("ListSecrets", { maxResults: 101 })),
  page_token_age: refused("invalid_next_token", { reason: "expired" }),
  other_member: thrown(() => validateRequest("DescribeSecret", { secretId: "x".repeat(2_049) })),

  secrets: refused("too_many_secrets", { limit: 1 }),
  versions: refused("too_many_versions", { limit: 1 }),
  labels: refused("too_many_labels", { limit: 1 }),
  tags: refused("too_many_tags", { limit: 1 }),
  keys: refused("too_many_of_keys", { limit: 1, of: "keys" }),
  key_aliases: refused("too_many_of_keys", { limit: 1, of: "aliases of a key" }),
  key_versions: refused("too_many_of_keys", { limit: 1, of: "versions of a key" }),
  access_keys: refused("access_limit", { what: "access_keys", limit: 2 }),
  access_tokens: refused("access_limit", { what: "access_tokens", limit: 2 }),
  service_tokens: refused("access_limit", { what: "service_tokens", limit: 2 }),
  syncs: refused("access_limit", { what: "syncs", limit: 2 }),
  sync_destinations: refused("access_limit", { what: "sync_destinations", limit: 2 }),
  attached_policies: refused("access_limit", { what: "attached_policies", limit: 2 }),
  own_policies: refused("access_limit", { what: "own_policies", limit: 2 }),
  groups: refused("access_limit", { what: "groups", limit: 2 }),
  principal_tags: refused("access_limit", { what: "principal_tags", limit: 2 }),
  chained_roles: refused("access_limit", { what: "chained_roles", limit: 2 }),
  session_bytes: refused("access_limit", { what: "session_bytes", limit: 2 }),
  bound_identities: refused("access_limit", { what: "bound_identities", limit: 2 }),
  sign_on_providers: refused("access_limit", { what: "sign_on_providers", limit: 2 }),
  grants: refused("access_limit", { what: "grants", limit: 2 }),
  shares: refused("access_limit", { what: "shares", limit: 2 }),
  approval_rules: refused("access_limit", { what: "approval_rules", limit: 2 }),
  pending_requests: refused("access_limit", { what: "pending_requests", limit: 2 }),
  daily_requests: refused("access_limit", { what: "daily_requests", limit: 2 }),
  proposed_changes: refused("too_many_proposals", { what: "pending", limit: 2 }),
  policy_versions: refused("access_limit", { what: "policy_versions", limit: 2 }),
  join_tokens: refused("too_many_join_tokens", { limit: 1 }),
  lease_holders: refused("lease_limit", { limit: 1 }),
  webhooks: refused("too_many_webhooks", { limit: 20 }),
};

describeOverServers("the counters of limits", () => {
  for (const limit of limitNames.filter(isCountedHere)) {
    it(`counts ${limit}`, async () => {
      const counted = new Counted();
      await causes[limit](counted);
      assert.ok(counted.all.includes(limit), `counted were: ${counted.all.join(", ")}`);
    });
  }

  it("counts none when nothing is refused for a limit", () => {
    const counted = new Counted();
    counted.rejected(refuseCall("secret_not_found", {}));
    counted.rejected(refuseCall("rotation_idle", {}));
    counted.rejected(new Error("something else"));
    assert.deepEqual(counted.all, []);
  });
});
