// The nodes of this region, as the responding node sees them.
import type { ReactNode } from "react";
import type { ClusterMember } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { ListPanel } from "../ui/panels.tsx";
import { Secondary } from "../ui/text.tsx";
import { Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { NodeState } from "./picture.tsx";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export function Nodes(): ReactNode {
  return (
    <Loaded query={useCall("Status", {})}>
      {({ nodeId: own = "", leader, members }) => (
        <ListPanel
          title="Nodes"
          items={members}
          textOf={({ nodeId = "" }) => nodeId}
          empty="This node has not joined its region yet."
          description={`As ${own} sees them. To add a node, run ${quotedCommand("cluster add")}.`}
          columns={{
            Node: ({ nodeId, grpcAddress }) => (
              <>
                {nodeId}
                <Secondary>{grpcAddress}</Secondary>
              </>
            ),
            ...(members.some(({ site }) => site) && { Site: siteCell }),
            State: (member) => <NodeState member={member} leader={leader} />,
            Membership: ({ standing, preferredLeader }) => (
              <>
                {standing}
                {preferredLeader === true && <Secondary>Preferred leader</Secondary>}
              </>
            ),
            Version: ({ version }) => version,
            "Clock offset": ({ clockSkewMs }) =>
              clockSkewMs === undefined ? "–" : `${clockSkewMs} ms`,
            "Certificate expires": ({ certificateExpiresAt }) => <Time at={certificateExpiresAt} />,
            Actions: (member) => member.nodeId !== leader && <NodeActions {...member} />,
          }}
        />
      )}
    </Loaded>
  );
}

function siteCell({ site = "–", roundTripMs }: ClusterMember): ReactNode {
  return (
    <>
      {site}
      {roundTripMs !== undefined && <Secondary>{`${roundTripMs} ms to the leader`}</Secondary>}
    </>
  );
}

function NodeActions({ nodeId = "", standing, reachable, sealed }: ClusterMember): ReactNode {
  const shared = { variant: "inline-link", request: () => ({ nodeId }) } as const;
  return (
    <>
      {standing === "voter" && reachable === true && sealed !== true && (
        <ChangeButton
          {...shared}
          operation="TransferLeadership"
          label="Make leader"
          title={`Make leader: ${nodeId}`}
          success={`${nodeId} is the leader.`}
        >
          Writes pause briefly while the leadership moves.
        </ChangeButton>
      )}
      {standing === "learner" && (
        <ChangeButton
          {...shared}
          operation="PromoteMember"
          label="Promote"
          title={`Promote ${nodeId}`}
          success={`${nodeId} is a voter.`}
        >
          It becomes a voter, and counts toward the quorum.
        </ChangeButton>
      )}
      <ChangeButton
        {...shared}
        operation="RemoveMember"
        label="Remove"
        title={`Remove ${nodeId}`}
        phrase={nodeId}
        success={`Removed ${nodeId}.`}
      >
        The node leaves the region permanently, and its ID cannot be used again.
      </ChangeButton>
    </>
  );
}
