// All that the node and other features may import from this feature, besides its declaration.
export type { ConsoleSettings } from "./console-credentials.ts";
