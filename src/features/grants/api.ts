// All that the node and other features may import from this feature, besides its declaration.
export { addGrant, folderResource, isDeniedSecret, isInForce, mayOnFolder } from "./folders.ts";
export { givenBy, maySeeGrant } from "./given-grants.ts";
export { grantView } from "./list-grants.ts";
export { manageGrantOf } from "./requirements.ts";
