// A table whose pages come from the server, with its loading, empty and error states.
import Box from "@cloudscape-design/components/box";
import Pagination from "@cloudscape-design/components/pagination";
import Table, { type TableProps } from "@cloudscape-design/components/table";
import type { ReactNode } from "react";
import type { Paged } from "./calls.ts";
import { ErrorAlert } from "./states.tsx";

interface PagedTableProps<Item> extends Omit<TableProps<Item>, "items"> {
  readonly paged: Paged<Item>;
  /** What the rows are, in the plural and in lower case, for screen readers: "secrets". */
  readonly label: string;
  /** Names a row, and identifies it. */
  readonly trackBy: (item: Item) => string;
}

export function PagedTable<Item>({ paged, label, ...table }: PagedTableProps<Item>): ReactNode {
  const { items, page, hasNext, error, goTo } = paged;
  const alert = (
    <Box textAlign="left">
      <ErrorAlert error={error} onRetry={paged.refetch} />
    </Box>
  );
  const pagination = (
    <Pagination
      currentPageIndex={page}
      pagesCount={page}
      openEnd={hasNext}
      onChange={({ detail }) => {
        goTo(detail.currentPageIndex);
      }}
    />
  );
  return (
    <Table
      ariaLabels={{
        tableLabel: label,
        selectionGroupLabel: `Selection of ${label}`,
        allItemsSelectionLabel: () => `Select all ${label} on this page`,
        itemSelectionLabel: (_, item) => `Select ${table.trackBy(item)}`,
      }}
      loadingText={`Loading ${label}`}
      {...table}
      items={error === null ? items : []}
      loading={paged.isLoading || (paged.isStale && items.length === 0)}
      empty={error === null ? table.empty : alert}
      pagination={page > 1 || hasNext ? pagination : undefined}
    />
  );
}
