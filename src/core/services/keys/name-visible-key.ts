// Names a key in a message for a caller who may not be allowed to see that key.
import { isMet, required, type CallerInState } from "../requirements.ts";
import { findKey, keySearch } from "./find-key.ts";
import { keyRequirements } from "./requirements.ts";

/** Returns the key's first alias if the caller may describe the key, and otherwise `keyId`. */
export function nameVisibleKey(call: CallerInState, keyId: string): string {
  const maySee = isMet(call, required(keyRequirements, call, "DescribeKey", { keyId }));
  const key = maySee ? findKey(keySearch(call.deps), keyId) : undefined;
  return key?.aliases[0] ?? keyId;
}
