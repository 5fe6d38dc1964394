// All that the node and other features may import from this feature, besides its declaration.
export { searchVisible } from "./search-visible.ts";
export { namesInOrder } from "./search-walks.ts";
export type { SecretPosition, SortedSearch } from "./sorted-search.ts";
