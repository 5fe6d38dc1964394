// All that the node and other features may import from this feature, besides its declaration.
export { onFolder } from "./delegation.ts";
export { findEndingTokens, listToCreateAgain, withEndedAccess } from "./ended-access.ts";
export { findEndingShares } from "./ended-shares.ts";
export { addGrant, folderIn, isDeniedSecret, isInForce, parsePrefix } from "./folders.ts";
export { maySeeGrant } from "./given-grants.ts";
export { grantView } from "./list-grants.ts";
export { listLeftBehind, listSyncsChosenBy, nameSync } from "./left-behind.ts";
export { findMissingSources } from "./missing-sources.ts";
export {
  findGrant,
  findTokenUser,
  listTokenUsers,
  type TokenUser,
} from "./service-token-records.ts";
export { toIssue } from "./service-tokens/requirements.ts";
export { addTokenUser, removeTokenUser, requireRoom } from "./token-users.ts";
export { isShareNeeded } from "./share-needs.ts";
