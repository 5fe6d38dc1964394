// The gRPC service configuration for clients that consist only of generated code.
import { callNames, operations, type CallName } from "../../src/contract/operations.ts";

export const serviceConfigFile = "proto/service-config.json";

/**
 * gRPC reports a connection that was lost after a write as UNAVAILABLE, like `no_leader`. So an
 * operation is retried only if it is safe to execute twice, whatever its request contains.
 */
const isRepeatable: Record<(typeof operations)[CallName]["retry"], boolean> = {
  read: true,
  // The server rejects a request without a token, and gRPC resends the same message.
  token: true,
  replayed: true,
  // Without a value the token is ignored, and a retry could undo another client's change.
  token_with_value: false,
  once: false,
};

const retryPolicy = {
  // gRPC allows no more. The four delays add up to 11 s, or half of that on average in libraries
  // that choose each one at random. An election starts within 1.5 s by default.
  maxAttempts: 5,
  initialBackoff: "1s",
  maxBackoff: "4s",
  backoffMultiplier: 2,
  // The statuses of `no_leader`, `outcome_unknown` and `timed_out`. ABORTED and RESOURCE_EXHAUSTED
  // are left out because they also report permanent errors, such as a version conflict or a quota.
  retryableStatusCodes: ["UNAVAILABLE", "UNKNOWN", "DEADLINE_EXCEEDED"],
};

/** A read exceeds no storage quota, so its RESOURCE_EXHAUSTED is nearly always throttling. */
const readPolicy = {
  ...retryPolicy,
  retryableStatusCodes: [...retryPolicy.retryableStatusCodes, "RESOURCE_EXHAUSTED"],
};

export function serviceConfig(): string {
  const repeatable = callNames
    // After CancelRotateSecret, the same token starts the rotation again.
    .filter((each) => each !== "RotateSecret")
    .map((each) => operations[each])
    .filter(({ retry }) => isRepeatable[retry]);
  const methodConfig = [retryPolicy, readPolicy].map((policy) => ({
    retryPolicy: policy,
    name: repeatable
      .filter(({ retry }) => policy === (retry === "read" ? readPolicy : retryPolicy))
      .map(({ service, method }) => ({ service: `holdfast.v1.${service}`, method })),
  }));
  const config = {
    loadBalancingConfig: [{ round_robin: {} }],
    methodConfig,
  };
  return `${JSON.stringify(config, undefined, 2)}\n`;
}
