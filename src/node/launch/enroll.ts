// The joining node's side of enrollment (certificates/enrollment.ts). The token is sent only over a
// connection that the CA named in the token has verified.
import { ConfigurationError } from "../../base/configuration-error.ts";
import { setTimeout as pause } from "node:timers/promises";
import { nearestFirst } from "../../base/nearby-addresses.ts";
import type { JoinToken } from "../../contract/join-token.ts";
import { namedAuthorities } from "../../core/consensus/membership/join-admission.ts";
import type { Enrolled, EnrollmentRequest } from "../certificates/enrollment.ts";
import { post, RejectedCall, trustingNodesOf } from "../discovery/region-port.ts";
import { TemporaryFailure } from "../exit.ts";
import { replacementSteps } from "../preflight.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const retryForMs = 15_000;
const retryAfterMs = 500;

const otherRegion = "it belongs to another region";
const newToken = `get a new one with ${quotedCommand("cluster add")}`;

const rejections: Readonly<Record<string, string>> = {
  unknown: `The region does not know this join token, which is mistyped, replaced or long expired: ${newToken}`,
  expired: `The join token has expired: ${newToken}`,
  revoked: `The join token has ended, because its creator was signed out or lost the permission: ${newToken}`,
  used:
    `The join token has already been used: for a further node ${newToken}; if this node lost ` +
    `its data directory, ${replacementSteps}`,
  no_authority: `The region does not issue certificates: join with ${quotedCommand("server run", { config: "FILE" })}`,
  malformed_request: "The region rejected this node's request: check --advertise and --host-name",
};

/** Throws `ConfigurationError` for a rejected token, `TemporaryFailure` if no member responds. */
export async function enroll(
  { credential, addresses }: JoinToken,
  details: Omit<EnrollmentRequest, "credential">,
): Promise<Enrolled> {
  const end = performance.now() + retryForMs;
  for (;;) {
    const failures: Error[] = [];
    const ordered = await nearestFirst(addresses);
    for (const address of ordered) {
      const enrolled = await enrollAt(address, { ...details, credential })
        .catch(rethrowExplained)
        .catch((error: unknown) => {
          if (error instanceof ConfigurationError) throw error;
          failures.push(error as Error);
        });
      if (enrolled !== undefined) return enrolled;
    }
    // One address may have passed to another region while the others are still right.
    if (failures.every(({ message }) => message === otherRegion)) {
      throw new ConfigurationError(
        `The region at ${addresses.join(", ")} is not the one that issued this join token, or ` +
          `the token is mistyped or older than its CA: ${newToken}`,
      );
    }
    if (performance.now() > end) {
      const causes = failures.map(({ message }, at) => `${ordered[at] ?? ""}: ${message}`);
      throw new TemporaryFailure(
        `Cannot join the region (${causes.join("; ")}): check that a member runs there, is ` +
          "unsealed and has a quorum, and that no firewall blocks the port, then run this again",
      );
    }
    await pause(retryAfterMs);
  }
}

async function enrollAt(address: string, enrollment: EnrollmentRequest): Promise<Enrolled> {
  // Nothing secret is sent, and the response counts only if it matches the token's fingerprint.
  const offered = await post(address, { path: "/authority", rejectUnauthorized: false }, "");
  const ca = namedAuthorities(enrollment.credential, offered);
  if (ca === undefined) throw new Error(otherRegion);
  const options = { path: "/enroll", ...trustingNodesOf(ca) };
  const response = await post(address, options, JSON.stringify(enrollment));
  return JSON.parse(response) as Enrolled;
}

function rethrowExplained(error: unknown): never {
  const refusal = error instanceof RejectedCall ? error.refusal : undefined;
  const rejection =
    refusal?.code === "join_token_refused" ? rejections[refusal.facts.reason] : undefined;
  throw rejection === undefined ? error : new ConfigurationError(rejection);
}
