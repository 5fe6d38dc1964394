// A denial that no policy decided: it can be explained all the same.
import {
  describeRefusal,
  refuseCall,
  type RefusalFacts,
  type RefusedError,
  refuse,
} from "../../contract/errors/errors.ts";
import type { OperationCall } from "../operation-call.ts";

type DenialCode = "access_denied" | "beyond_boundary" | "limited_session";

/** Its sentence says why; it is kept, and the refusal names it. */
export function denyCall<Code extends DenialCode>(
  { parts, caller }: Pick<OperationCall, "parts" | "caller">,
  code: Code,
  facts: RefusalFacts[Code],
): RefusedError {
  const reasons = [describeRefusal(refuse(code, facts).refusal)];
  const decision = parts.access.decisions.keep(caller, { decidedAt: parts.clock.now(), reasons });
  return refuseCall(code, { ...facts, decision });
}
