// All that the node and other features may import from this feature, besides its declaration.
export { environmentAround, invalidChange } from "./batch.ts";
export { cancelledBy } from "./move-plan.ts";
export { outcomeOf } from "./records.ts";
export { proposalTables } from "./tables.ts";
