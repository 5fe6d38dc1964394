// Encodes the principal and origin (source IP, user agent) that accompany a request which one node
// forwards to another.
import { utf8, textOf } from "../../base/bytes.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { Principal, Session } from "../access/principal.ts";
import type { Origin } from "./authorization/caller.ts";
import { jsonIfAny } from "../../base/json-object.ts";

export function encodePrincipal(
  principal: Principal,
  { sourceIp, userAgent }: Origin = {},
): Uint8Array {
  return utf8(JSON.stringify({ ...principal, sourceIp, userAgent }));
}

/** For a record that acts later, such as a rotation: it outlives the caller's credential. */
export function storedPrincipal(principal: Principal): Principal {
  return { ...principal, credential: undefined, console: undefined };
}

/** Throws `malformed_request`. An unknown kind decodes, but this node would not authorize it. */
export function decodePrincipal(bytes: Uint8Array): Principal {
  const principal = principalIn(bytes);
  if (principal === undefined) {
    throw refuseCall("malformed_request", { reason: "A forwarded request names no principal." });
  }
  return principal;
}

/** Undefined if the bytes do not encode a principal. */
export function principalIn(bytes: Uint8Array): Principal | undefined {
  const principal = parsed(bytes);
  if (!isPrincipal(principal)) return undefined;
  const { arn, account, kind, userId, credential, session, signedFor, console, person } = principal;
  const optional = {
    ...(signedFor && { signedFor }),
    ...(console && { console }),
    ...(person && { person }),
    ...(principal.workload && { workload: principal.workload }),
  };
  return { arn, account, kind, userId, credential, session, ...optional };
}

/** The request's source IP and user agent. */
export function decodeOrigin(bytes: Uint8Array): Origin {
  const fields = (parsed(bytes) ?? {}) as Readonly<Record<string, unknown>>;
  const textAt = (name: string): string | undefined =>
    typeof fields[name] === "string" ? fields[name] : undefined;
  return { sourceIp: textAt("sourceIp"), userAgent: textAt("userAgent") };
}

function parsed(bytes: Uint8Array): unknown {
  // Invalid JSON is treated as a missing principal, which the caller rejects.
  return jsonIfAny(textOf(bytes) ?? "");
}

function isPrincipal(value: unknown): value is Principal {
  if (typeof value !== "object" || value === null) return false;
  const fields = value as Readonly<Record<string, unknown>>;
  return (
    ["arn", "account", "kind"].every((name) => typeof fields[name] === "string") &&
    ["userId", "credential", "signedFor"].every((name) =>
      ["string", "undefined"].includes(typeof fields[name]),
    ) &&
    (fields["kind"] === "session") === isSession(fields["session"])
  );
}

/** A shallow check: only the region's nodes encode a session, which authentication validated. */
function isSession(value: unknown): value is Session {
  return typeof value === "object" && value !== null && "role" in value;
}
