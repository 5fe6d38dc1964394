// All that the node and other features may import from this feature, besides its declaration.
export { checkBatch } from "./check-batch.ts";
export {
  decrypted,
  findDefinition,
  maySeeDefinition,
  readDefinition,
  toReadEnvironment,
} from "./definitions.ts";
export { effectOf, type Effect, type EffectOptions } from "./effect.ts";
export { loginsOf, movesIn, type FolderLogin } from "./logins.ts";
export { Outline } from "./outline.ts";
export { definitionsReached, reachedBy } from "./planned-batch.ts";
export { Resolution, withSnapshot } from "./resolution.ts";
export { engineAt } from "./shared/engines.ts";
export { contentOf } from "./shared/evaluator.ts";
export { isReservedInProject, powerOf } from "./shared/guarded-names.ts";
export { referencesIn } from "./shared/links.ts";
export { canonicalHost, splitEntry, storedAccount } from "./shared/login-account.ts";
export { minDistinctLength } from "./shared/login-variables.ts";
export { reachedAmong, reachedFolders } from "./shared/reach.ts";
export { isNamedByValue, sourcesIn, type Source } from "./shared/variables.ts";
export type { Target } from "./snapshot.ts";
export { isDescribable, versionIdOf } from "./sources.ts";
