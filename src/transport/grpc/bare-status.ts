// What grpc-js refuses by itself, such as a message that is too long, it refuses in one bare
// sentence: here it is given the details that every other refusal has.
import { status, type Metadata, type ServerInterceptingCallInterface } from "@grpc/grpc-js";
import type { Entropy } from "../../base/entropy.ts";
import { internalError, wireStatus } from "../../api/wire-status.ts";
import { detailsTrailer, statusDetails, statusMessage } from "./status-details.ts";
import { trailer } from "./unary.ts";

export type BareStatus = Parameters<ServerInterceptingCallInterface["sendStatus"]>[0];

/** Where grpc-js, or the health service, refuses: the name of the exception for each code. */
const reasons: ReadonlyMap<status, string> = new Map([
  [status.UNIMPLEMENTED, wireStatus.unknown_operation.awsType],
  [status.RESOURCE_EXHAUSTED, wireStatus.request_too_large.awsType],
  [status.DEADLINE_EXCEEDED, wireStatus.timed_out.awsType],
  [status.NOT_FOUND, wireStatus.secret_not_found.awsType],
]);

/** The same status, with the details that every refusal has, whoever refuses. */
export function inFull(bare: BareStatus, entropy: Pick<Entropy, "uuid">): BareStatus {
  const { code } = bare;
  if (code === status.OK) return bare;
  const details = statusMessage(bare.details);
  const hasDetails = (bare.metadata?.get(detailsTrailer).length ?? 0) > 0;
  if (hasDetails) return { ...bare, details };
  return { ...bare, details, metadata: detailed(code, details, entropy.uuid()) };
}

function detailed(code: status, message: string, requestId: string): Metadata {
  const reason = reasons.get(code) ?? internalError.awsType;
  const metadata = trailer(requestId);
  const refusal = undefined;
  metadata.set(detailsTrailer, statusDetails({ code, message, reason, requestId, refusal }));
  metadata.set("holdfast-error", reason);
  return metadata;
}
