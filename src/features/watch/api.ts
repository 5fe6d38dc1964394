// All that the node and other features may import from this feature, besides its declaration.
export { usualWatchLimits } from "./watch-secrets.ts";
