// Says what a revocation has achieved, for the command line and the console.
import type { DeleteGrantResponse } from "../../../generated/public-contract.ts";

interface Outcome {
  readonly text: string;
  /** The response's warnings name the ways in which access remains. */
  readonly isFailure: boolean;
}

export function describeRevoked(
  holder: string,
  prefix: string,
  { revoked, warnings, hasRemainingAccess }: DeleteGrantResponse,
): Outcome {
  const what = revoked.length > 0 ? revoked.join(", ") : `the grant on ${prefix}`;
  const done = `Revoked from ${holder}: ${what}.`;
  // A server of 0.9.0 leaves the inner grants, and reports what remains only in its warnings.
  const isFailure = hasRemainingAccess ?? warnings.length > 0;
  const rest = ` But ${holder} may still have access to ${prefix}, in the ways that the warnings name.`;
  return { text: isFailure ? done + rest : done, isFailure };
}
