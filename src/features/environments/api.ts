// All that the node and other features may import from this feature, besides its declaration.
export { checkBatch } from "./check-batch.ts";
export {
  decryptVersion,
  findDefinition,
  maySeeDefinition,
  readDefinition,
  toReadEnvironment,
} from "./definitions.ts";
export { computeEffect, type Effect, type EffectOptions } from "./effect.ts";
export { findLogins, findAddressMismatches, type FolderLogin } from "./logins.ts";
export { findNeeds } from "./needs.ts";
export { Outline } from "./outline.ts";
export { findReachedDefinitions, findReachedEnvironments } from "./planned-batch.ts";
export { listSources } from "./protected-sources.ts";
export { describeMissingFolders, Resolution, withSnapshot } from "./resolution.ts";
export { engineAtPort, engineOf } from "./shared/engines.ts";
export { contentOf } from "./shared/evaluator.ts";
export { isReservedInProject, describeWhatItControls } from "./shared/guarded-names.ts";
export { referencesIn } from "./shared/links.ts";
export {
  endpointsOfAliases,
  canonicalHost,
  splitAlias,
  storedAccount,
} from "./shared/login-account.ts";
export { minDistinctLength } from "./shared/login-variables.ts";
export { enclosingFolders, reachedFolders } from "./shared/reach.ts";
export { isNamedByValue, originsIn, type VariableOrigin } from "./shared/variables.ts";
export type { Target } from "./snapshot.ts";
export { isDescribable, findVersionId } from "./sources.ts";
