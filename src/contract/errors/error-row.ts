// The declaration of one error code: its gRPC status, its AWS exception, its details and its
// message. Messages that come from AWS are exact, because clients match on them.

/** A gRPC status by name, and the AWS exception, which also determines the HTTP status. */
export type ErrorStatus = readonly [grpc: GrpcStatusName, awsType: string];

type GrpcStatusName =
  | "ABORTED"
  | "ALREADY_EXISTS"
  | "DEADLINE_EXCEEDED"
  | "FAILED_PRECONDITION"
  | "INVALID_ARGUMENT"
  | "NOT_FOUND"
  | "OUT_OF_RANGE"
  | "PERMISSION_DENIED"
  | "RESOURCE_EXHAUSTED"
  | "UNAUTHENTICATED"
  | "UNAVAILABLE"
  | "UNIMPLEMENTED"
  | "UNKNOWN";

export interface ErrorRow<Details> {
  readonly status: ErrorStatus;
  readonly message: (details: Details) => string;
  /** AWS clients get this text in place of `message`, which may say more than AWS does. */
  readonly awsMessage?: string;
}

/** `Details` never hold plaintext or key material. */
export function error<Details = Record<string, never>>(
  status: ErrorStatus,
  message: string | ((details: Details) => string),
): ErrorRow<Details> {
  return { status, message: typeof message === "string" ? () => message : message };
}

export const invalidParameter: ErrorStatus = ["INVALID_ARGUMENT", "InvalidParameterException"];
export const invalidState: ErrorStatus = ["FAILED_PRECONDITION", "InvalidRequestException"];
export const notFound: ErrorStatus = ["NOT_FOUND", "ResourceNotFoundException"];
export const alreadyExists: ErrorStatus = ["ALREADY_EXISTS", "ResourceExistsException"];
export const limitExceeded: ErrorStatus = ["RESOURCE_EXHAUSTED", "LimitExceededException"];
export const accessDenied: ErrorStatus = ["PERMISSION_DENIED", "AccessDeniedException"];
/** Nothing was changed, and every SDK retries. */
export const unavailable: ErrorStatus = ["UNAVAILABLE", "ServiceUnavailableException"];

/** The start of a message about one secret of a batch. */
export function secretLabel(name: string): string {
  return `Secret "${name}": `;
}
