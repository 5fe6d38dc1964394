// Decides which regions may receive an environment's definition. An older region would fail to
// parse the definition, or would serve it as a variable. The sender, the readiness check and a
// planned move all use this file, so they agree on which regions are too old.
import { featureNeededToParse } from "../../contract/environment-definition.ts";
import { since } from "../../contract/feature-levels.ts";
import { folderOf } from "../../contract/references.ts";
import { isDefinition } from "../../core/secrets/commands/accept-definition.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";

/** Returns the lowest feature level that understands the definition in this secret. */
export function levelNeededBy({ name, definition }: SecretRecord): number {
  if (definition?.isProtected) return since.protectedEnvironments;
  return since[featureNeededToParse([folderOf(name), ...(definition?.sources ?? [])])];
}

export function isTooNewFor(secret: SecretRecord, featureLevel = 0): boolean {
  // An older region would drop the retired holder, and with it the Deny statements that name it.
  if (secret.placement?.retired !== undefined && featureLevel < since.retiredRegions) return true;
  return isDefinition(secret) && featureLevel < levelNeededBy(secret);
}
