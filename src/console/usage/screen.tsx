// The usage screen: stored secrets and calls per month, and the secrets that are no longer read.
import { pagesOf } from "../../contract/pages.ts";
import Alert from "@cloudscape-design/components/alert";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import Link from "@cloudscape-design/components/link";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Table from "@cloudscape-design/components/table";
import Tabs from "@cloudscape-design/components/tabs";
import type { ReactNode } from "react";
import { useSearchParams } from "react-router";
import { unusedCsv, usageCsv } from "../../features/usage/shared/usage-csv.ts";
import type { GetUsageResponse, UnusedSecret } from "../../generated/public-contract.ts";
import { read, useCall, usePaged } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { CsvButton } from "../ui/csv-button.tsx";
import { Choice } from "../ui/fields.tsx";
import { href, secretPath } from "../ui/links.ts";
import { Actions, Page, PermittedPage } from "../ui/page.tsx";
import { PagedTable } from "../ui/paged-table.tsx";
import { useParameter } from "../ui/search.ts";
import { Empty, Loaded, Loading } from "../ui/states.tsx";
import { plural, Time } from "../ui/time.tsx";
import { CountCharts, CountTable, exact } from "./counts.tsx";

export function Screen(): ReactNode {
  return (
    <PermittedPage title="Usage" if={useCan("GetUsage")} to="see usage">
      <Reports />
    </PermittedPage>
  );
}

function Reports(): ReactNode {
  const [parameters, setParameters] = useSearchParams();
  const canList = useCan("ListUnusedSecrets");
  const tabs = [
    { id: "month", label: "By month", content: <Usage by="month" /> },
    { id: "principal", label: "By principal", content: <Usage by="principal" /> },
    ...(canList
      ? [
          { id: "tag", label: "By tag", content: <Usage by="tag" /> },
          { id: "unused", label: "Unused secrets", content: <Unused /> },
        ]
      : []),
  ];
  const month = parameters.get("month");
  if (canList === undefined) return <Loading />;
  return (
    <Page title="Usage" description="Stored secrets and API calls in this region, by month in UTC.">
      <Tabs
        ariaLabel="Reports"
        tabs={tabs}
        activeTabId={tabs.find(({ id }) => id === parameters.get("tab"))?.id ?? "month"}
        onChange={({ detail }) => {
          setParameters({ tab: detail.activeTabId, ...(month !== null && { month }) });
        }}
      />
    </Page>
  );
}

function Usage({ by }: { readonly by: "month" | "principal" | "tag" }): ReactNode {
  const [month] = useParameter("month");
  const isValid = /^\d{4}-(0[1-9]|1[0-2])$/.test(month);
  const query = useCall("GetUsage", isValid ? { month } : {}, { refetchMs: 60_000 });
  return (
    <Loaded query={query}>
      {(usage) => (
        <SpaceBetween size="l">
          {usage.missingNodes.length > 0 && (
            <Alert type="warning" header="The latest calls may be missing">
              {usage.missingNodes.map(({ message }) => message).join(". ")}.
            </Alert>
          )}
          {by === "month" ? <Months usage={usage} /> : <Breakdown usage={usage} by={by} />}
        </SpaceBetween>
      )}
    </Loaded>
  );
}

function monthName(month = ""): string {
  return new Date(month).toLocaleString("en", { month: "long", year: "numeric", timeZone: "UTC" });
}

function Months({ usage }: { readonly usage: GetUsageResponse }): ReactNode {
  const last = new Date(usage.months.at(-1)?.month ?? Date.now());
  // Always a year, so that the first month is not one bar of the chart's width.
  const rows = Array.from({ length: 12 }, (_, at) => {
    const start = new Date(Date.UTC(last.getUTCFullYear(), last.getUTCMonth() - 11 + at));
    const month = start.toISOString().slice(0, 7);
    const name = start.toLocaleString("en", { month: "short", timeZone: "UTC" });
    return { ...usage.months.find((row) => row.month === month), name };
  });
  return (
    <Container
      header={
        <Header actions={<CsvButton name="usage-by-month" csv={() => usageCsv(usage, "month")} />}>
          All months
        </Header>
      }
    >
      <SpaceBetween size="l">
        <CountCharts rows={rows} noun="month" />
        <Table
          variant="embedded"
          ariaLabels={{ tableLabel: "Usage by month" }}
          items={usage.months.toReversed()}
          columnDefinitions={[
            {
              header: "Month",
              isRowHeader: true,
              cell: ({ month = "" }) => (
                <Link href={href(`/usage?tab=principal&month=${month}`)}>{monthName(month)}</Link>
              ),
            },
            { header: "Calls", cell: ({ calls }) => exact(calls) },
            { header: "Secrets stored", cell: ({ secrets }) => exact(secrets) },
            {
              header: "Secrets counted",
              cell: ({ countedDate }) => <Time at={countedDate} format="exact" />,
            },
          ]}
        />
      </SpaceBetween>
    </Container>
  );
}

const explanations = {
  principal: "A secret counts for its creator, and a role's sessions count as the role.",
  tag: "A secret and its calls count for each of its tags.",
};

interface BreakdownProps {
  readonly usage: GetUsageResponse;
  readonly by: keyof typeof explanations;
}

function Breakdown({ usage, by }: BreakdownProps): ReactNode {
  const [, setMonth] = useParameter("month");
  const { month = "", months } = usage;
  const rows = by === "tag" ? usage.tags : usage.principals;
  const options = months
    .toReversed()
    .map(({ month: each = "" }) => [each, monthName(each)] as const);
  const actions = (
    <Actions>
      <Choice
        ariaLabel="Month"
        options={Object.fromEntries([...options, [month, monthName(month)]])}
        value={month}
        onChange={setMonth}
      />
      <CsvButton name={`usage-by-${by}-${month}`} csv={() => usageCsv(usage, by)} />
    </Actions>
  );
  return (
    <Container
      header={
        <Header description={explanations[by]} actions={actions}>
          {monthName(month)}
        </Header>
      }
    >
      <SpaceBetween size="l">
        <CountCharts rows={rows} noun={by} />
        <CountTable rows={rows} noun={by} />
      </SpaceBetween>
    </Container>
  );
}

function Unused(): ReactNode {
  const [chosen, setDays] = useParameter("days");
  const days = /^\d{1,3}$/.test(chosen) ? Number(chosen) : 90;
  const paged = usePaged("ListUnusedSecrets", { days, maxResults: 50 }, (page) => page.secretList);
  const options = [30, 90, 180, 365, days].map((each) => [each, plural(each, "day")] as const);
  const actions = (
    <Actions>
      <Choice
        ariaLabel="Not read for"
        options={Object.fromEntries(options)}
        value={String(days)}
        onChange={setDays}
      />
      <CsvButton name="unused-secrets" csv={async () => unusedCsv(await allUnused(days))} />
    </Actions>
  );
  return (
    <PagedTable
      paged={paged}
      label="unused secrets"
      trackBy={({ name = "" }) => name}
      wrapLines
      header={
        <Header description="Reads of replicas in other regions do not count." actions={actions}>
          Not read for {plural(days, "day")}
        </Header>
      }
      columnDefinitions={[
        {
          header: "Secret",
          isRowHeader: true,
          cell: ({ name = "" }) => <Link href={href(secretPath(name))}>{name}</Link>,
        },
        {
          header: "Last read",
          cell: ({ lastAccessedDate: at }) =>
            at === undefined ? "Never" : <Time at={at} format="day" />,
        },
        { header: "Created", cell: ({ createdDate }) => <Time at={createdDate} format="day" /> },
      ]}
      empty={
        <Empty title="No unused secrets">
          Every secret was read or created in the last {plural(days, "day")}.
        </Empty>
      }
    />
  );
}

async function allUnused(days: number): Promise<UnusedSecret[]> {
  const secrets: UnusedSecret[] = [];
  for await (const page of pagesOf((nextToken) =>
    read("ListUnusedSecrets", { days, maxResults: 1000, nextToken }),
  )) {
    secrets.push(...page.secretList);
  }
  return secrets;
}
