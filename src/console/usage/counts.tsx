// Stored secrets and calls, by month, principal or tag: as two charts and as a table.
import BarChart from "@cloudscape-design/components/bar-chart";
import Box from "@cloudscape-design/components/box";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import Pagination from "@cloudscape-design/components/pagination";
import Table, { type TableProps } from "@cloudscape-design/components/table";
import TextFilter from "@cloudscape-design/components/text-filter";
import { colorChartsPaletteCategorical3 } from "@cloudscape-design/design-tokens";
import { useState, type ReactNode } from "react";
import type { UsageRow } from "../../generated/public-contract.ts";
import { useParameter, useTypedParameter } from "../ui/search.ts";
import { Empty } from "../ui/states.tsx";

const measures = { calls: "Calls", secrets: "Secrets stored" } as const;
type Measure = keyof typeof measures;

const compact = new Intl.NumberFormat("en", { notation: "compact" });

export function exact(count: number | undefined): string {
  return count?.toLocaleString("en") ?? "–";
}

const withoutAccount = (name = ""): string => name.replace(/^arn:aws:iam::\d+:/, "");

function largestFirst(rows: readonly UsageRow[], measure: Measure): UsageRow[] {
  return rows.toSorted((one, other) => (other[measure] ?? 0) - (one[measure] ?? 0));
}

interface CountsProps {
  readonly rows: readonly UsageRow[];
  /** What a row is: "month", "principal" or "tag". */
  readonly noun: string;
}

const maxBars = 6;

/** Months are in the order of time. Of anything else, the largest are shown. */
export function CountCharts({ rows, noun }: CountsProps): ReactNode {
  const isTimeline = noun === "month";
  const chart = (measure: Measure): ReactNode => {
    const largest = largestFirst(rows, measure).filter((row) => (row[measure] ?? 0) > 0);
    const bars = isTimeline ? rows : largest.slice(0, maxBars);
    const title = `${measures[measure]} by ${noun}`;
    const points = bars.map((row) => ({ x: withoutAccount(row.name), y: row[measure] ?? 0 }));
    const color = measure === "secrets" ? { color: colorChartsPaletteCategorical3 } : {};
    const series = {
      type: "bar",
      title: measures[measure],
      valueFormatter: exact,
      ...color,
    } as const;
    return (
      <div>
        <Box variant="h3" margin={{ bottom: "s" }}>
          {title}
        </Box>
        <BarChart<string>
          ariaLabel={title}
          height={180}
          hideFilter
          hideLegend
          horizontalBars={!isTimeline}
          // oxlint-disable-next-line id-denylist -- Cloudscape's name
          series={largest.length === 0 ? [] : [{ ...series, data: points }]}
          xScaleType="categorical"
          xTickFormatter={(name: string) => (name.length > 28 ? `${name.slice(0, 27)}…` : name)}
          yTickFormatter={(count) => (Number.isInteger(count) ? compact.format(count) : "")}
          empty={<Empty title="Nothing counted" />}
        />
      </div>
    );
  };
  return (
    <ColumnLayout columns={2}>
      {chart("calls")}
      {chart("secrets")}
    </ColumnLayout>
  );
}

const pageSize = 20;

export function CountTable({ rows, noun }: CountsProps): ReactNode {
  const { typed: filter, setTyped: setFilter } = useTypedParameter("filter");
  const [sort, setSort] = useParameter("sort");
  const [chosenPage, setPage] = useState(1);
  const measure = sort === "secrets" ? sort : "calls";
  const matching = largestFirst(rows, measure).filter(({ name = "" }) =>
    name.toLowerCase().includes(filter.toLowerCase()),
  );
  const pagesCount = Math.max(1, Math.ceil(matching.length / pageSize));
  const page = Math.min(chosenPage, pagesCount);
  const columns: TableProps.ColumnDefinition<UsageRow>[] = [
    {
      header: noun === "tag" ? "Tag" : "Principal",
      isRowHeader: true,
      cell: ({ name }) => <span className="wrap">{withoutAccount(name)}</span>,
    },
    ...(["calls", "secrets"] as const).map((each) => ({
      header: measures[each],
      sortingField: each,
      cell: (row: UsageRow) => exact(row[each]),
    })),
  ];
  return (
    <Table
      variant="embedded"
      ariaLabels={{ tableLabel: `Usage by ${noun}` }}
      wrapLines
      columnDefinitions={columns}
      items={matching.slice((page - 1) * pageSize, page * pageSize)}
      sortingColumn={{ sortingField: measure }}
      sortingDescending
      onSortingChange={({ detail }) => {
        setSort(detail.sortingColumn.sortingField ?? "");
      }}
      filter={
        <TextFilter
          filteringText={filter}
          filteringPlaceholder={`Find a ${noun}`}
          filteringAriaLabel={`Find a ${noun}`}
          onChange={({ detail }) => {
            setFilter(detail.filteringText);
          }}
        />
      }
      pagination={
        pagesCount > 1 && (
          <Pagination
            currentPageIndex={page}
            pagesCount={pagesCount}
            onChange={({ detail }) => {
              setPage(detail.currentPageIndex);
            }}
          />
        )
      }
      empty={<Empty title={rows.length === 0 ? "No usage in this month" : `No ${noun} matches`} />}
    />
  );
}
