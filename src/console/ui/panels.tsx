// The boxes that a details page is made of: facts, and tables whose rows are all in memory.
import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import KeyValuePairs from "@cloudscape-design/components/key-value-pairs";
import Pagination from "@cloudscape-design/components/pagination";
import Table, { type TableProps } from "@cloudscape-design/components/table";
import TextFilter from "@cloudscape-design/components/text-filter";
import { useState, type ReactNode } from "react";
import { Actions } from "./page.tsx";
import type { WholeList } from "./whole-list.ts";

interface Heading {
  readonly title: string;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
}

function headerOf({ title, description, actions }: Heading, counter = ""): ReactNode {
  return (
    <Header
      variant="h2"
      counter={counter}
      description={description}
      actions={actions !== undefined && <Actions>{actions}</Actions>}
    >
      {title}
    </Header>
  );
}

export function Panel({
  children,
  ...heading
}: Heading & { readonly children: ReactNode }): ReactNode {
  return <Container header={headerOf(heading)}>{children}</Container>;
}

/** By label. An absent fact is a dash. */
export function Properties({
  of,
  columns = 4,
}: {
  readonly of: Readonly<Record<string, ReactNode>>;
  readonly columns?: number;
}): ReactNode {
  const items = Object.entries(of).map(([label, value]) => ({
    label,
    value: <div className="wrap">{value === "" ? "–" : (value ?? "–")}</div>,
  }));
  return <KeyValuePairs columns={columns} minColumnWidth={200} items={items} />;
}

/** Cells by their heading. The first is the row's header, and `Actions` is kept narrow. */
export type Columns<Item> = Readonly<Record<string, (item: Item) => ReactNode>>;

export function columnsOf<Item>(columns: Columns<Item>): TableProps.ColumnDefinition<Item>[] {
  return Object.entries(columns).map(([header, cell], at) => ({
    id: header,
    header,
    cell: (item) =>
      header === "Actions" ? (
        <div className="row tight spaced">{cell(item)}</div>
      ) : (
        (cell(item) ?? "–")
      ),
    isRowHeader: at === 0,
    ...(header === "Actions" && { width: "1%" }),
    // A status indicator breaks within a word when its column is narrow.
    ...(["State", "Status"].includes(header) && { minWidth: 140 }),
  }));
}

interface ListPanelProps<Item> extends Heading, WholeList<Item> {
  readonly columns: Columns<Item>;
  /** Identifies a row. The filter, which long lists get, searches it. */
  readonly textOf: (item: Item) => string;
  readonly empty: ReactNode;
}

const pageSize = 25;
const filteredFrom = 8;

export function ListPanel<Item>(props: ListPanelProps<Item>): ReactNode {
  const { title, items, isTruncated, columns, textOf, empty } = props;
  const [{ text, page }, setView] = useState({ text: "", page: 1 });
  const matches = items.filter((item) =>
    textOf(item).toLowerCase().includes(text.trim().toLowerCase()),
  );
  const pages = Math.max(1, Math.ceil(matches.length / pageSize));
  const current = Math.min(page, pages);
  const find = `Find ${title.toLowerCase()}`;
  const filter = (
    <TextFilter
      filteringText={text}
      filteringPlaceholder={find}
      filteringAriaLabel={find}
      onChange={({ detail }) => {
        setView({ text: detail.filteringText, page: 1 });
      }}
    />
  );
  const pagination = (
    <Pagination
      currentPageIndex={current}
      pagesCount={pages}
      onChange={({ detail }) => {
        setView({ text, page: detail.currentPageIndex });
      }}
    />
  );
  return (
    <Table
      header={headerOf(props, `(${items.length}${isTruncated === true ? "+" : ""})`)}
      ariaLabels={{ tableLabel: title }}
      items={matches.slice((current - 1) * pageSize, current * pageSize)}
      trackBy={textOf}
      columnDefinitions={columnsOf(columns)}
      wrapLines
      filter={(items.length >= filteredFrom || text !== "") && filter}
      pagination={pages > 1 && pagination}
      footer={
        isTruncated === true &&
        `Only the first ${items.length} were loaded. The command line lists all.`
      }
      empty={
        <Box color="text-body-secondary" padding="s">
          {items.length > 0 ? "Nothing matches the filter." : empty}
        </Box>
      }
    />
  );
}
