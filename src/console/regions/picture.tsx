// This region with its nodes, and its links to other regions.
import Badge from "@cloudscape-design/components/badge";
import Box from "@cloudscape-design/components/box";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import {
  colorTextStatusError,
  colorTextStatusInactive,
  colorTextStatusSuccess,
  colorTextStatusWarning,
} from "@cloudscape-design/design-tokens";
import type { ReactNode } from "react";
import type { ClusterMember, RegionLink, StatusResponse } from "../../generated/public-contract.ts";
import { Secondary } from "../ui/text.tsx";
import { plural, Time } from "../ui/time.tsx";
import { linkState } from "./link-state.ts";
import "./picture.css";

const colors = {
  success: colorTextStatusSuccess,
  warning: colorTextStatusWarning,
  error: colorTextStatusError,
  pending: colorTextStatusInactive,
};

const activeBadge = <Badge color="green">Active</Badge>;

export function NodeState({
  member,
  leader,
}: {
  readonly member: ClusterMember;
  readonly leader: string | undefined;
}): ReactNode {
  if (member.reachable !== true) return <StatusIndicator type="error">Unreachable</StatusIndicator>;
  if (member.sealed === true) return <StatusIndicator type="error">Sealed</StatusIndicator>;
  if (member.lowSpace === true) {
    return <StatusIndicator type="warning">Disk nearly full</StatusIndicator>;
  }
  if (leader === undefined) return <StatusIndicator type="warning">No leader</StatusIndicator>;
  const role = member.standing === "learner" ? "Learner" : "Follower";
  return <StatusIndicator>{member.nodeId === leader ? <b>Leader</b> : role}</StatusIndicator>;
}

interface PictureProps {
  readonly status: StatusResponse;
  readonly links: readonly RegionLink[];
  /** The region that manages identities. Undefined if this one shares them with no other. */
  readonly active: string | undefined;
  /** Shown if there are no links. */
  readonly absence: string;
}

export function Picture({ status, links, active, absence }: PictureProps): ReactNode {
  return (
    <div className="picture">
      <section
        className="region own"
        aria-label={status.region}
        style={{ gridRow: `span ${Math.max(1, links.length)}` }}
      >
        <Box variant="h3" tagOverride="h2" padding="n">
          {status.region} {status.region === active && activeBadge}
        </Box>
        <Secondary>This region, {plural(status.members.length, "node")}</Secondary>
        <ul className="nodes">
          {status.members.map((member) => (
            <li key={member.nodeId}>
              <div>{member.nodeId}</div>
              <NodeState member={member} leader={status.leader} />
            </li>
          ))}
        </ul>
      </section>
      {links.map((link) => (
        <Linked key={link.region} link={link} active={active} />
      ))}
      {links.length === 0 && (
        <>
          <div />
          <div className="region absent">
            <Secondary>{absence}</Secondary>
          </div>
        </>
      )}
    </div>
  );
}

function Linked({
  link,
  active,
}: { readonly link: RegionLink } & Pick<PictureProps, "active">): ReactNode {
  const { type, text } = linkState(link);
  return (
    <>
      <div className="link">
        <div>
          <StatusIndicator type={type}>{text}</StatusIndicator>
        </div>
        <div
          className={type === "error" ? "line broken" : "line"}
          style={{ color: colors[type] }}
        />
        <Secondary>
          {link.heardAt !== undefined && (
            <>
              Last contact <Time at={link.heardAt} />
            </>
          )}
        </Secondary>
      </div>
      <section className="region" aria-label={link.region}>
        <Box variant="h3" tagOverride="h2" padding="n">
          {link.region} {link.region === active && activeBadge}
        </Box>
        <Secondary>Linked region, {plural(link.addresses.length, "node")}</Secondary>
        <ul className="nodes">
          {link.addresses.map((address) => (
            <li key={address}>
              <Secondary>{address}</Secondary>
            </li>
          ))}
        </ul>
      </section>
    </>
  );
}
