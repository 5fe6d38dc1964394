// What remains after a principal has left a group or lost a policy.
import type { OperationCall } from "../operation-call.ts";

interface Lowering {
  readonly holder: string;
  readonly reportRemaining?: boolean | undefined;
}

/** Makes the change. If asked to, it names each other way to the secrets that the holder loses. */
export async function lowering(
  call: OperationCall,
  { holder, reportRemaining }: Lowering,
  change: () => Promise<unknown>,
): Promise<{ readonly warnings?: readonly string[] }> {
  const { watchAccess } = call.deps.extensions;
  const report = reportRemaining === true ? watchAccess?.(call, holder) : undefined;
  await change();
  const warnings = (await report?.()) ?? [];
  return warnings.length === 0 ? {} : { warnings };
}
