// A rotation function that a team serves over gRPC: proto/holdfast/v1/rotation_function.proto.
import { Client, credentials, status, type ServiceError, type StatusObject } from "@grpc/grpc-js";
import type { LookupAddress } from "node:dns";
import { checkServerIdentity } from "node:tls";
import { systemCas } from "../../../base/system-cas.ts";
import { assert } from "../../../base/assert.ts";
import { publicService } from "../../../contract/public-services.ts";
import { serverNameOf } from "../../../base/host-and-port.ts";
import type { FunctionAddress } from "../../../core/services/outbound-hosts.ts";
import { RotationError, type RotationFailure } from "../functions/rotation-function.ts";
import type { StepName, TokenCall } from "./external-function.ts";

export interface GrpcPlace extends FunctionAddress {
  /** The host's checked addresses. It is not resolved again, which prevents DNS rebinding. */
  readonly addresses: readonly LookupAddress[];
  readonly authorities: string | undefined;
}

/** The statuses that the contract defines. Any other is a `transport` failure, and is retried. */
const failures: ReadonlyMap<status, RotationFailure> = new Map([
  [status.INVALID_ARGUMENT, "refused"],
  [status.FAILED_PRECONDITION, "misconfigured"],
  [status.UNIMPLEMENTED, "misconfigured"],
]);

/** Throws `RotationError`, without the function's error message, which may contain a secret. */
export async function invokeGrpc(place: GrpcPlace, step: StepName, call: TokenCall): Promise<void> {
  let code: status = status.UNAVAILABLE;
  for (const target of targetsOf(place)) {
    const client = clientOf(target, place);
    try {
      await rotate(client, step, call);
      return;
    } catch (error) {
      ({ code } = error as Pick<StatusObject, "code">);
      if (code !== status.UNAVAILABLE) break;
    } finally {
      client.close();
    }
  }
  const failure = failures.get(code) ?? "transport";
  throw new RotationError(
    failure,
    `The function failed in ${step}: ${status[code]}. See the function's log.`,
  );
}

/** One target per address family: a gRPC name cannot mix them (gRPC: "Name Resolution"). */
function targetsOf({ addresses, port }: GrpcPlace): readonly string[] {
  return Array.from(new Set(addresses.map(({ family }) => family)), (family) => {
    const own = addresses.filter((each) => each.family === family);
    return `ipv${family}:${own.map(({ address }) => withPort(address, port)).join(",")}`;
  });
}

function withPort(host: string, port: number): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

function clientOf(target: string, { host, port, isPlain, authorities }: GrpcPlace): Client {
  const ca = systemCas() + (authorities ?? "");
  const channel = isPlain
    ? credentials.createInsecure()
    : credentials.createSsl(Buffer.from(ca), null, null, {
        checkServerIdentity: (_shown, certificate) => checkServerIdentity(host, certificate),
      });
  return new Client(target, channel, {
    "grpc.default_authority": withPort(host, port),
    "grpc.ssl_target_name_override": serverNameOf(host),
    "grpc.max_receive_message_length": 65_536,
    "grpc.enable_retries": 0,
    "grpc.enable_http_proxy": 0,
  });
}

function rotate(client: Client, step: StepName, call: TokenCall): Promise<void> {
  const method = publicService("RotationFunction")["Rotate"];
  assert(method !== undefined, "proto/ has the service that teams implement");
  const request = {
    step,
    secretId: call.secretArn,
    clientRequestToken: call.clientRequestToken,
    rotationToken: call.rotationToken,
  };
  const { path, requestSerialize, responseDeserialize } = method;
  return new Promise((resolve, reject) => {
    const ended = (error: ServiceError | null): void => {
      call.signal.removeEventListener("abort", cancel);
      if (error === null) resolve();
      else reject(error);
    };
    const sent = client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      ended,
    );
    const cancel = (): void => {
      sent.cancel();
    };
    call.signal.addEventListener("abort", cancel, { once: true });
    if (call.signal.aborted) cancel();
  });
}
