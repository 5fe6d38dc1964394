// The fields with which a command asks the server to check a write.
import { isGuardedMethod } from "../../src/features/environments/shared/guarded-writes.ts";

export function checksOf(operation: string): object {
  const method = operation.replace(/^./, (first) => first.toLowerCase());
  const checks = isGuardedMethod(method) ? { rejectBreaks: true, overrideProtection: false } : {};
  if (operation === "ScheduleKeyDeletion") return { ...checks, rejectBreaks: false };
  return operation === "RotateSecret" ? { ...checks, requireRelinked: true } : checks;
}
