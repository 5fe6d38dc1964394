// The links to other regions: their backlog, the lag over time, and the readiness of each.
import Alert from "@cloudscape-design/components/alert";
import LineChart from "@cloudscape-design/components/line-chart";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { LagSample, RegionLink } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton, ShownOnce } from "../ui/change-button.tsx";
import { ListPanel, Panel } from "../ui/panels.tsx";
import { PageLink, Secondary } from "../ui/text.tsx";
import { Loaded } from "../ui/states.tsx";
import { plural, Time } from "../ui/time.tsx";
import { linkState } from "./link-state.ts";
import { Readiness } from "./readiness.tsx";
import { describeWaysToDecide } from "../../features/replication/shared/region-moves.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export function Replication(): ReactNode {
  const canCheck = useCan("CheckReadiness") === true;
  return (
    <Loaded query={useCall("ListRegions", { history: true })}>
      {({ regions: links }) => (
        <SpaceBetween size="l">
          <Links links={links} actions={<Linking />} />
          {links.length > 0 && (
            <PageLink to="/compare?by=regions">The replicas of each secret</PageLink>
          )}
          {links.length > 0 && <Lag links={links} />}
          {canCheck && links.map(({ region = "" }) => <Readiness key={region} to={region} />)}
        </SpaceBetween>
      )}
    </Loaded>
  );
}

/** Without `actions`, the rows have none either. */
export function Links({
  links,
  actions,
}: {
  readonly links: readonly RegionLink[];
  readonly actions?: ReactNode;
}): ReactNode {
  return (
    <ListPanel<RegionLink>
      title="Links"
      actions={actions}
      items={links}
      textOf={({ region = "" }) => region}
      empty="To link two regions, invite in one and join in the other."
      columns={{
        Region: ({ region }) => <span className="unbroken">{region}</span>,
        State: (link) => {
          const { type, text } = linkState(link);
          return (
            <>
              <StatusIndicator type={type}>{text}</StatusIndicator>
              <Secondary>{link.trouble}</Secondary>
            </>
          );
        },
        "Pending secrets": ({ owed }) => owed,
        "Failed replicas": ({ failed }) => failed,
        "Last contact": ({ heardAt }) => <Time at={heardAt} />,
        ...(actions !== undefined && {
          Actions: ({ region = "" }) => <LinkActions region={region} />,
        }),
      }}
    />
  );
}

function Linking(): ReactNode {
  return (
    <>
      <ChangeButton
        operation="InviteRegion"
        label="Invite a region"
        request={() => ({})}
        result={({ ticket }) => <ShownOnce values={{ "Peering token": ticket }} />}
      >
        This creates a peering token with which one region can link to this one within an hour.
      </ChangeButton>
      <ChangeButton
        operation="JoinRegion"
        label="Join a region"
        success={({ region = "" }) => `Linked with ${region}.`}
        fields={{
          ticket: {
            label: "Peering token",
            description: "From the other region's invitation",
            kind: "multiline",
          },
        }}
        request={({ ticket }) => ({ ticket: ticket.trim() })}
      />
    </>
  );
}

function LinkActions({ region }: { readonly region: string }): ReactNode {
  const shared = { variant: "inline-link", request: () => ({ region }) } as const;
  return (
    <>
      <ChangeButton
        {...shared}
        operation="CompareRegion"
        label="Repair"
        title={`Repair the replicas in ${region}`}
        result={({ repaired = 0, stranded, undecided, unchecked }) => (
          <SpaceBetween size="s">
            <div>{plural(repaired, "replica")} differed.</div>
            {stranded.length > 0 && (
              <Alert type="warning" header="Replicas that receive no updates">
                {stranded.join(", ")}
              </Alert>
            )}
            {undecided.length > 0 && (
              <Alert type="warning" header="Secrets that no region can change">
                {undecided.join(", ")}.{" "}
                {unchecked.length > 0
                  ? describeWaysToDecide(region, unchecked)
                  : `Run ${quotedCommand("region compare", region, { decide: true })}.`}
              </Alert>
            )}
          </SpaceBetween>
        )}
      >
        Every replica there is compared with its primary, and sent again if it differs or has
        failed.
      </ChangeButton>
      <ChangeButton
        {...shared}
        operation="ForgetRegion"
        label="Forget"
        title={`Forget ${region}`}
        phrase={region}
        success={`Forgot ${region}.`}
      >
        Only for a region that is permanently lost. The link, its rules and the record of its
        replicas are deleted, and policies that name only {region} stop applying.
      </ChangeButton>
    </>
  );
}

/** Longer than a round that times out: this node was not the leader meanwhile. */
const maxGapMs = 120_000;
const clock = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });

/** A line across a gap would claim measurements that nobody made. */
function sinceLastGap(samples: readonly LagSample[]): readonly LagSample[] {
  const start = samples.findLastIndex(
    ({ at = 0 }, index) => at - (samples[index - 1]?.at ?? 0) > maxGapMs,
  );
  return samples.slice(Math.max(0, start));
}

function seconds(value: number): string {
  return `${Number(value.toFixed(2))} s`;
}

function Lag({ links }: { readonly links: readonly RegionLink[] }): ReactNode {
  const lines = links.map(({ region = "", lagHistory }) => ({
    region,
    samples: sinceLastGap(lagHistory),
  }));
  const all = lines.flatMap(({ samples }) => samples);
  const series = lines
    .filter(({ samples }) => samples.length > 1)
    .map(({ region, samples }) => ({
      type: "line" as const,
      title: region,
      valueFormatter: seconds,
      ["data"]: samples.map(({ at = 0, behindMs = 0 }) => ({
        x: new Date(at),
        y: behindMs / 1000,
      })),
    }));
  const times = all.map(({ at = 0 }) => at);
  return (
    <Panel
      title="Replication lag"
      description="The age of the oldest pending change in the last hour, as far as the current leader measured it."
    >
      <LineChart
        series={series}
        xScaleType="time"
        xDomain={[new Date(Math.min(Date.now(), ...times)), new Date(Math.max(0, ...times))]}
        yDomain={[0, Math.max(1, ...all.map(({ behindMs = 0 }) => behindMs / 900))]}
        xTickFormatter={(at) => clock.format(at)}
        yTickFormatter={seconds}
        height={160}
        hideFilter
        ariaLabel="Replication lag"
        empty="The leader measures every 10 seconds. The first values appear shortly."
      />
      {lines.map(({ region, samples }) => {
        const failing = samples.filter((each) => each.failing === true).length;
        return (
          failing > 0 && (
            <Secondary key={region}>
              The link to {region} was failing at {failing} of {samples.length} measurements.
            </Secondary>
          )
        );
      })}
    </Panel>
  );
}
