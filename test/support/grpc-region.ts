// A real gRPC listener over TLS on loopback, whose operations are whatever the test says.
import { after, before, describe, type Suite } from "mocha";
import type { Principal } from "../../src/access/principal.ts";
import { systemClock } from "../../src/base/clock.ts";
import { systemEntropy } from "../../src/base/entropy.ts";
import type { StatusResponse } from "../../src/generated/public-contract.ts";
import { backupHandlers, type CreateBackup } from "../../src/transport/grpc/backup-handlers.ts";
import { clusterHandlers, type ReadStatus } from "../../src/transport/grpc/cluster-handlers.ts";
import { grpcServers, type GrpcServer } from "../../src/transport/grpc/front-end.ts";
import { listenGrpc, type GrpcListener } from "../../src/transport/grpc/listen.ts";
import {
  operationHandlers,
  type CallOperation,
} from "../../src/transport/grpc/operation-handlers.ts";
import type { FailedCall, UnaryParts } from "../../src/transport/grpc/unary.ts";
import { watchHandlers, type WatchSecrets } from "../../src/transport/grpc/watch-handlers.ts";
import type { ConnectionLimits } from "../../src/transport/tls-connections.ts";
import type { Caller } from "../../src/services/authorization/caller.ts";
import {
  accessOperationNames,
  keyOperationNames,
  backupOperationNames,
  regionOperationNames,
  rotationOperationNames,
  secretOperationNames,
} from "../../src/contract/operations.ts";
import { loopbackCertificate, type TestCertificate } from "./test-certificates.ts";

export const token = "hft_for-tests-only";

export const administrator: Principal = {
  arn: "arn:aws:iam::000000000000:user/administrator",
  account: "000000000000",
  kind: "administrator",
};

/** The operations as a test writes them: any request, any answer. */
export type FakeCall = (operation: string, caller: Caller, request: object) => Promise<object>;

export interface GrpcRegion extends AsyncDisposable {
  readonly endpoint: string;
  readonly port: number;
  readonly ca: string;
  readonly internalErrors: readonly (readonly [error: unknown, failed: FailedCall])[];
  readonly listener: GrpcListener;
}

export interface RegionOptions {
  readonly port?: number;
  readonly reflection?: "on" | "off";
  readonly status?: StatusResponse;
  /** In place of `status`. */
  readonly readStatus?: ReadStatus;
  readonly backup?: CreateBackup;
  readonly watch?: WatchSecrets;
  readonly authenticate?: UnaryParts["authenticate"];
  readonly server?: GrpcServer;
  readonly failedSignIns?: UnaryParts["failedSignIns"];
  readonly isLocked?: () => boolean;
  readonly connections?: Partial<ConnectionLimits>;
  readonly oldest?: "TLSv1.2";
  /** What is told of calls and of limits. */
  readonly told?: Pick<UnaryParts, "onTurnedAway" | "onLimit">;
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

function chosen(server: GrpcServer | undefined): GrpcServer {
  return server ?? current;
}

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

function signInsOf({
  authenticate = (shown) => (shown === token ? administrator : undefined),
  failedSignIns,
}: {
  readonly authenticate: UnaryParts["authenticate"] | undefined;
  readonly failedSignIns: UnaryParts["failedSignIns"] | undefined;
}): Pick<UnaryParts, "authenticate" | "failedSignIns"> {
  return { authenticate, ...(failedSignIns === undefined ? {} : { failedSignIns }) };
}

export async function serveRegion(
  call: FakeCall,
  {
    port = 0,
    reflection = "off",
    status = { members: [] },
    readStatus = () => Promise.resolve(status),
    backup = nothing,
    watch = nothing,
    authenticate,
    failedSignIns,
    isLocked = () => false,
    connections = {},
    oldest,
    told,
    server,
  }: RegionOptions = {},
): Promise<GrpcRegion> {
  const tls = await testCertificate();
  const internalErrors: (readonly [unknown, FailedCall])[] = [];
  const parts: UnaryParts = {
    ...signInsOf({ authenticate, failedSignIns }),
    ...told,
    isLocked,
    clock: systemClock,
    entropy: systemEntropy,
    onInternalError: (error, failed) => {
      internalErrors.push([error, failed]);
    },
  };
  const listener = await listenGrpc({
    address: `127.0.0.1:${port}`,
    tls: { ...tls, oldest },
    secrets: operationHandlers(secretOperationNames, call as CallOperation, parts),
    rotation: operationHandlers(rotationOperationNames, call as CallOperation, parts),
    access: operationHandlers(accessOperationNames, call as CallOperation, parts),
    keys: operationHandlers(keyOperationNames, call as CallOperation, parts),
    cluster: clusterHandlers(readStatus, call as CallOperation, parts),
    regions: operationHandlers(regionOperationNames, call as CallOperation, parts),
    backup: {
      ...backupHandlers(backup, parts),
      ...operationHandlers(backupOperationNames, call as CallOperation, parts),
    },
    watch: watchHandlers(watch, parts),
    reflection,
    calls: parts,
    server: chosen(server),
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
