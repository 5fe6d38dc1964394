// All that the node and other features may import from this feature, besides its declaration.
export { checkBatch } from "./check-batch.ts";
export {
  decryptVersion,
  findDefinition,
  listDefinedFolders,
  maySeeDefinition,
  noteEnvironmentRead,
  readDefinition,
  readIndexPage,
  toReadEnvironment,
  toSeeDefinition,
} from "./definitions.ts";
export { SourceAccess } from "./source-access.ts";
export { isOfPresentEnvironment } from "./reached-syncs.ts";
export { computeEffect, type Effect, type EffectOptions } from "./effect.ts";
export { findLogins, findAddressMismatches, type FolderLogin } from "./logins.ts";
export { findNeeds } from "./needs.ts";
export { Outline } from "./outline.ts";
export {
  cacheIndexPages,
  findReachedDefinitions,
  findReachedEnvironments,
  State,
} from "./planned-batch.ts";
export { isProblem } from "./problems.ts";
export { listSources } from "./protected-sources.ts";
export {
  findMissingFolders,
  requireFolders,
  Resolution,
  withSnapshot,
  type Link,
} from "./resolution.ts";
export { isSameContent } from "./shared/changes.ts";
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
export {
  formatOrigin,
  isNamedByValue,
  isSetting,
  originsIn,
  type Content,
  type Variable,
  type VariableOrigin,
} from "./shared/variables.ts";
export { oldPasswordWarning } from "./shared/visible-syncs.ts";
export { ownFolder, takeSnapshot, type Snapshot, type Target } from "./snapshot.ts";
export { isDescribable, findVersionId, SourceCache, Sources, type Version } from "./sources.ts";
export { deriveVersion, findLastPurge } from "./version.ts";
export { listSyncedVariables } from "./synced-variables.ts";
export { findReviewEnd, mayAsOwner } from "./required-review.ts";
