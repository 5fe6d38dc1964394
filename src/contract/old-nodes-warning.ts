/** What each step of a recovery says about the nodes that it leaves behind. */
export const oldNodesWarning = `Nodes of the old cluster may still serve old values and accept revoked credentials. One stops by
itself only if it reaches this cluster, once resumed, at a former member's address and under the
same CA. Disable the others, and take their addresses out of clients and load balancers.`;
