// All that the node and other features may import from this feature, besides its declaration.
export { knownRegions, ownAddresses, requireKnown } from "./known-regions.ts";
export { regionRequirements } from "./operations/requirements.ts";
export { primaryStateOf, RemotePrimaries, type PrimaryState } from "./primary-states.ts";
export type { LinkCallReceived } from "./receiving/serve-link-call.ts";
export { isLinkError, type RegionWire } from "./region-wire.ts";
export { listenForRegions } from "./transport/listen-regions.ts";
