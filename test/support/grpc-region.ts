// A real gRPC listener over TLS on loopback, whose operations are whatever the test says.
import { after, before, describe, type Suite } from "mocha";
import type { Principal } from "../../src/core/access/principal.ts";
import type {
  CreateBackupResponse,
  StatusResponse,
  WatchRequest,
  WatchResponse,
} from "../../src/generated/public-contract.ts";
import { grpcServers, type GrpcServer } from "../../src/core/transport/grpc/server.ts";
import { listenGrpc, type GrpcListener } from "../../src/core/transport/grpc/listen.ts";
import type { ConnectionLimits } from "../../src/core/transport/tls-connections.ts";
import type { Caller } from "../../src/core/services/authorization/caller.ts";
import { loopbackCertificate, type TestCertificate } from "./test-certificates.ts";
import { ClientCertificates } from "../../src/core/api/auth/client-certificates.ts";
import type { FailedRequest, PipelineDeps } from "../../src/core/api/pipeline.ts";
import type { OnLimit } from "../../src/contract/limit-names.ts";
import { definedOf, grpcDefaults, testPipeline, type PipelineChoices } from "./test-pipeline.ts";

export const token = "hft_for-tests-only";

export const administrator: Principal = {
  arn: "arn:aws:iam::000000000000:user/administrator",
  account: "000000000000",
  kind: "administrator",
};

/** The operations as a test writes them: any request, any answer. */
export type FakeCall = (operation: string, caller: Caller, request: object) => Promise<object>;

export type WatchSecrets = (caller: Caller, request: WatchRequest) => AsyncIterable<WatchResponse>;

export interface GrpcRegion extends AsyncDisposable {
  readonly endpoint: string;
  readonly port: number;
  readonly ca: string;
  readonly internalErrors: readonly (readonly [error: unknown, failed: FailedRequest])[];
  readonly listener: GrpcListener;
}

export interface RegionOptions {
  readonly port?: number;
  readonly reflection?: "on" | "off";
  readonly status?: StatusResponse;
  /** In place of `status`. */
  readonly readStatus?: (caller: Caller) => Promise<StatusResponse>;
  readonly backup?: (caller: Caller) => AsyncIterable<CreateBackupResponse>;
  readonly watch?: WatchSecrets;
  readonly authenticate?: PipelineChoices["authenticate"];
  readonly server?: GrpcServer;
  readonly failedSignIns?: PipelineDeps["throttle"];
  readonly isLocked?: () => boolean;
  readonly isOnHold?: () => boolean;
  readonly connections?: Partial<ConnectionLimits>;
  readonly oldest?: "TLSv1.2";
  readonly onLimit?: OnLimit;
  readonly audit?: PipelineDeps["audit"];
  readonly misdirected?: PipelineDeps["misdirected"];
}

/** A region that has nothing to back up, and in which nothing happens. */
async function* nothing(): AsyncGenerator<never> {
  yield* [];
}

/** A stream that fails before it has anything to give. */
export async function* failingWith(error: Error): AsyncGenerator<never> {
  yield* [];
  throw error;
}

/** What regions are served with that the tests begin now. */
let current: GrpcServer = "grpc-js";

/** The same tests over each server of gRPC: whoever calls must not be able to tell them apart. */
export function describeOverServers(
  title: string,
  tests: (this: Suite, server: GrpcServer) => void,
): void {
  for (const each of grpcServers) {
    describe(`${title} (${each})`, function () {
      before(() => {
        current = each;
      });
      after(() => {
        current = "grpc-js";
      });
      tests.call(this, each);
    });
  }
}

let certificate: Promise<TestCertificate> | undefined;

/** One for the whole test run: making keys takes longer than most tests. */
function testCertificate(): Promise<TestCertificate> {
  certificate ??= loopbackCertificate();
  return certificate;
}

function ignoreLimit(): void {
  // Most tests count none.
}

function pipelineOf(
  call: FakeCall,
  options: RegionOptions,
  onInternalError: PipelineDeps["onInternalError"],
): ReturnType<typeof testPipeline> {
  const { status = { members: [] }, backup = nothing, watch = nothing, onLimit } = options;
  const { failedSignIns, isLocked, isOnHold, audit, misdirected } = options;
  return testPipeline({
    call,
    status: options.readStatus ?? (() => Promise.resolve(status)),
    streams: { Watch: watch, CreateBackup: backup },
    authenticate:
      options.authenticate ?? ((shown) => (shown === token ? administrator : undefined)),
    metrics: { countRequest: () => undefined, countLimit: onLimit ?? ignoreLimit },
    onInternalError,
    ...definedOf({ throttle: failedSignIns, isSealed: isLocked, isOnHold, audit, misdirected }),
  });
}

export async function serveRegion(
  call: FakeCall,
  options: RegionOptions = {},
): Promise<GrpcRegion> {
  const { port = 0, reflection = "off", connections = {}, oldest, server = current } = options;
  const tls = await testCertificate();
  const internalErrors: (readonly [unknown, FailedRequest])[] = [];
  const listener = await listenGrpc({
    ...grpcDefaults,
    pipeline: pipelineOf(call, options, (...failure) => internalErrors.push(failure)),
    certificates: new ClientCertificates(),
    onLimit: options.onLimit ?? ignoreLimit,
    address: `127.0.0.1:${port}`,
    tls: { ...tls, oldest },
    reflection,
    server,
    connections,
  });
  return {
    endpoint: `127.0.0.1:${listener.port}`,
    port: listener.port,
    ca: tls.cert,
    internalErrors,
    listener,
    [Symbol.asyncDispose]: () => listener[Symbol.asyncDispose](),
  };
}
