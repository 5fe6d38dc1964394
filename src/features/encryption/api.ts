// All that the node and other features may import from this feature, besides its declaration.
export { expectedDecryption } from "./expected-decryption.ts";
export { assessKeys, listUnsentKeys } from "./health.ts";
export { noteLostAlias } from "./lost-alias.ts";
export { markSent, markUnsent, packMaterial, takeFromFollower, takeFromSource } from "./sharing.ts";
export { listPossiblyUsedKeys, listUsedKeys, type UsedKey } from "./used-keys.ts";
