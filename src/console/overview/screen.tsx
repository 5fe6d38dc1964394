// The overview: is all well, and what needs attention.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import Container from "@cloudscape-design/components/container";
import Grid from "@cloudscape-design/components/grid";
import List from "@cloudscape-design/components/list";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { ListRotationsResponse, RotationSummary } from "../../generated/public-contract.ts";
import { Environments, FirstApplication, useInside } from "../environment/applications.tsx";
import { RotationLink } from "../rotation/summary.tsx";
import { Redirect } from "../ui/redirect.tsx";
import { folderPath, useMayCreateIn } from "../ui/folders.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { Page } from "../ui/page.tsx";
import { ListPanel, Panel } from "../ui/panels.tsx";
import { PageLink, Secondary } from "../ui/text.tsx";
import { Loading } from "../ui/states.tsx";
import { formatDuration, plural, Time } from "../ui/time.tsx";
import { useHealth, type Check, type Health } from "./checks.ts";

const looks = {
  error: ["error", "Problem"],
  warning: ["warning", "Warning"],
  skipped: ["stopped", "Not checked"],
  loading: ["loading", "Checking"],
  ok: ["success", "Passed"],
} as const;

/** A user who does not look after the region starts with the secrets. */
export function Screen(): ReactNode {
  const isOperator = useCan("ListMembers");
  const status = useCall("Status", {}).data;
  if (isOperator === false) return <Redirect to="/secrets" />;
  // Without a leader, the check fails only after its timeout.
  const isLeaderless = status !== undefined && status.leader === undefined;
  return isOperator || isLeaderless ? <Overview /> : <Loading />;
}

function Overview(): ReactNode {
  const health = useHealth();
  const isEmpty = useIsEmpty();
  const mayList = useCan("ListSecrets");
  const { status, upcoming } = health;
  const withStatus = (...wanted: readonly Check["status"][]): Check[] =>
    wanted.flatMap((each) => health.checks.filter((check) => check.status === each));
  const attention = withStatus("error", "warning");
  const scheduled = upcoming?.rotations.filter(({ dueDate }) => dueDate !== undefined);
  const columns = scheduled === undefined ? [12] : [7, 5];
  return (
    <Page
      title="Overview"
      description={status && `Region ${status.region ?? ""}, as seen from ${status.nodeId ?? ""}`}
    >
      {isEmpty && (
        <Container>
          <FirstApplication />
        </Container>
      )}
      <div role="status">
        <Verdict {...health} />
      </div>
      {mayList && <Applications />}
      <Figures {...health} />
      {attention.length > 0 && (
        <Panel title="Needs attention">
          <Attention checks={attention} />
        </Panel>
      )}
      <Grid gridDefinition={columns.map((span) => ({ colspan: { default: 12, s: span } }))}>
        <Panel title="Checks">
          <Checks checks={withStatus("skipped", "loading", "ok")} />
        </Panel>
        {scheduled && <Upcoming rotations={scheduled} />}
      </Grid>
    </Page>
  );
}

function useIsEmpty(): boolean {
  const enabled = [useCan("ListSecrets"), useMayCreateIn("")].every(Boolean);
  const page = useCall("ListSecrets", { maxResults: 1 }, { enabled }).data;
  return page?.secretList.length === 0 && page.nextToken === undefined;
}

/** Names the linked regions with which nothing is exchanged now. */
function listCutOff({ regions }: Health): string {
  const links = regions?.regions ?? [];
  const broken = links.filter(({ trouble, silentSince }) => (trouble ?? silentSince) !== undefined);
  return broken.map(({ region }) => region).join(", ");
}

function Verdict(health: Health): ReactNode {
  const { checks } = health;
  const count = (status: Check["status"]): number =>
    checks.filter((each) => each.status === status).length;
  const [errors, warnings, skipped] = [count("error"), count("warning"), count("skipped")];
  const unknown = skipped > 0 && `${plural(skipped, "check")} could not run.`;
  const found = [
    errors > 0 && plural(errors, "problem"),
    warnings > 0 && plural(warnings, "warning"),
  ]
    .filter(Boolean)
    .join(" and ");
  if (listCutOff(health) !== "") {
    return (
      <Alert type="error" header={`Replication with ${listCutOff(health)} has stopped`}>
        {found && `${found}.`} {unknown}
      </Alert>
    );
  }
  if (found !== "") {
    return (
      <Alert type={errors > 0 ? "error" : "warning"} header={found}>
        {unknown}
      </Alert>
    );
  }
  if (count("loading") > 0) return <Alert header="Checking" />;
  return skipped > 0 ? (
    <Alert header="The state is not fully known">{unknown}</Alert>
  ) : (
    <Alert type="success" header="All checks passed" />
  );
}

type Metric = readonly [value: string, note: ReactNode] | undefined;

function nodesMetric({ status }: Health): Metric {
  if (status === undefined) return undefined;
  const serving = status.members.filter(
    ({ reachable, sealed }) => reachable === true && sealed !== true,
  );
  const leader = status.leader === undefined ? "There is no leader" : `${status.leader} leads`;
  return [`${serving.length} of ${status.members.length}`, leader];
}

function countOf({ rotations, nextToken }: ListRotationsResponse): string {
  return `${rotations.length}${nextToken === undefined ? "" : "+"}`;
}

function rotationsMetric({ failed, overdue }: Health): Metric {
  return failed && overdue && [countOf(failed), `${countOf(overdue)} overdue`];
}

function lagMetric(health: Health): Metric {
  const { regions } = health;
  if (regions === undefined) return undefined;
  if (listCutOff(health) !== "") return ["Stopped", `With ${listCutOff(health)}`];
  const [worst] = regions.regions.toSorted(
    (one, other) => (other.behindSeconds ?? 0) - (one.behindSeconds ?? 0),
  );
  if (worst === undefined) return ["–", "No linked region"];
  const { region = "", behindSeconds = 0 } = worst;
  return [
    behindSeconds === 0 ? "< 1 second" : formatDuration(behindSeconds * 1000),
    `To ${region}`,
  ];
}

function backupMetric({ status }: Health): Metric {
  if (status === undefined) return undefined;
  const { ageSeconds, intervalSeconds } = status.backup ?? {};
  return [
    ageSeconds === undefined ? "None" : `${formatDuration(Math.max(1, ageSeconds) * 1000)} ago`,
    intervalSeconds === undefined
      ? "None are scheduled"
      : `Due every ${formatDuration(intervalSeconds * 1000)}`,
  ];
}

const metrics = {
  "Nodes up and unsealed": nodesMetric,
  "Failed rotations": rotationsMetric,
  "Replication lag": lagMetric,
  "Last verified backup": backupMetric,
};

function Figures(health: Health): ReactNode {
  return (
    <Container>
      <ColumnLayout columns={4} variant="text-grid" minColumnWidth={170}>
        {Object.entries(metrics).map(([label, metricOf]) => {
          const [value, note] = metricOf(health) ?? ["–", "Not known"];
          return (
            <div key={label}>
              <Box variant="awsui-key-label">{label}</Box>
              <Box fontSize="heading-xl" padding={{ vertical: "xxs" }}>
                {value}
              </Box>
              <Secondary>{note}</Secondary>
            </div>
          );
        })}
      </ColumnLayout>
    </Container>
  );
}

function iconOf({ status }: Check): ReactNode {
  return <StatusIndicator type={looks[status][0]} iconAriaLabel={looks[status][1]} />;
}

function Attention({ checks }: { readonly checks: readonly Check[] }): ReactNode {
  return (
    <List
      ariaLabel="Needs attention"
      items={checks}
      renderItem={(check) => ({
        id: check.area + check.message,
        icon: iconOf(check),
        content: (
          <span className="wrap">
            {check.path === undefined ? (
              check.message
            ) : (
              <PageLink to={check.path}>{check.message}</PageLink>
            )}
          </span>
        ),
        secondaryContent: check.remedy !== undefined && <Secondary>{check.remedy}</Secondary>,
        actions: (
          <span className="unbroken">
            <Secondary>{check.area}</Secondary>
          </span>
        ),
      })}
    />
  );
}

function Checks({ checks }: { readonly checks: readonly Check[] }): ReactNode {
  return (
    <List
      ariaLabel="Checks"
      items={checks}
      renderItem={(check) => ({
        id: check.area + check.message,
        icon: iconOf(check),
        content: (
          <div className="labelled">
            <b>{check.area}</b>
            <span className="wrap">{check.message}</span>
          </div>
        ),
      })}
    />
  );
}

function Upcoming({ rotations }: { readonly rotations: readonly RotationSummary[] }): ReactNode {
  return (
    <Panel title="Next rotations" actions={<PageLink to="/rotation">All rotations</PageLink>}>
      {rotations.length === 0 ? (
        <Secondary>None is scheduled.</Secondary>
      ) : (
        <List
          ariaLabel="Next rotations"
          items={rotations.slice(0, 8)}
          renderItem={({ name = "", dueDate }) => ({
            id: name,
            content: <RotationLink name={name} />,
            actions: (
              <span className="unbroken">
                <Time at={dueDate} />
              </span>
            ),
          })}
        />
      )}
    </Panel>
  );
}

/** The first few, or nothing if there is none. */
function Applications(): ReactNode {
  const { folders = [] } = useInside("").data ?? {};
  return (
    folders.length > 0 && (
      <ListPanel
        title="Applications"
        actions={<PageLink to="/secrets">All secrets</PageLink>}
        items={folders.toSorted().slice(0, 7)}
        textOf={String}
        empty=""
        columns={{
          Name: (folder) => <PageLink to={folderPath(folder)}>{folder}</PageLink>,
          Environments: (folder) => <Environments folder={folder} />,
        }}
      />
    )
  );
}
