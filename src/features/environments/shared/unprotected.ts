// Finds production that is not protected, for `doctor`. An upgrade protects no environment.
import type { ApiClient } from "../../../contract/api-client.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { warningOf, type Finding } from "../../../contract/health/finding.ts";
import { fetchEnvironments } from "./read-definitions.ts";
import { isProduction } from "./stages.ts";

/** Never rejects, because the other checks of environments report a failure to list them. */
export async function checkProtection(client: ApiClient): Promise<Finding[]> {
  const environments = await fetchEnvironments(client, {}).catch(() => undefined);
  return [...(environments ?? [])]
    .filter(([folder, { isProtected }]) => isProduction(folder) && !isProtected)
    .map(([folder]) => ({
      check: "environments",
      ...warningOf(
        `${folder} is not protected, so any client's write can stop it.`,
        `Run ${quotedCommand("env update", folder, { protect: true })}.`,
      ),
    }));
}
