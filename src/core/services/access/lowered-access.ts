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
  const watchers = reportRemaining === true ? call.deps.extensions.watchAccess : [];
  const reports = watchers.map((watch) => watch(call, holder));
  await change();
  const warnings = (await Promise.all(reports.map((report) => report()))).flat();
  return warnings.length === 0 ? {} : { warnings };
}
