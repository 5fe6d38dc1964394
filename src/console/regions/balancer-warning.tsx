// Warns before a planned move that would be sent through a load balancer.
//
// A move takes several requests, and the active region changes with the first. A balancer then
// sends this page to the successor, which does not accept its session and cannot fetch the secrets
// that are left. The command line goes on at the nodes' own addresses, but a browser cannot.
import Alert from "@cloudscape-design/components/alert";
import type { ReactNode } from "react";
import { listDirectConsoles } from "../../features/replication/shared/region-moves.ts";
import { useCall } from "../ui/calls.ts";

export function BalancerWarning({ command }: { readonly command: string }): ReactNode {
  const status = useCall("Status", {}).data;
  const consoles = status === undefined ? [] : listDirectConsoles(status, location.origin);
  if (consoles.length === 0) return null;
  return (
    <Alert type="warning" header="A load balancer can interrupt this move">
      {location.host} is not the address of a node. If it follows the active region, you will be
      signed out during the move, and the secrets that have not moved yet cannot be changed through
      it. Run <code className="mono">{command}</code> instead, or sign in at a node:{" "}
      {consoles.join(", ")}
    </Alert>
  );
}
