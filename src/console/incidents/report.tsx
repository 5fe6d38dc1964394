// The result of a question: what it could not cover comes first.
import Header from "@cloudscape-design/components/header";
import Pagination from "@cloudscape-design/components/pagination";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Table from "@cloudscape-design/components/table";
import Textarea from "@cloudscape-design/components/textarea";
import { useState, type ReactNode } from "react";
import { csvText } from "../../contract/csv.ts";
import type { Report, Row } from "../../contract/incidents/inquiry.ts";
import { CsvButton } from "../ui/csv-button.tsx";
import { withLocalTimes } from "../ui/time.tsx";
import { VerdictAlert } from "../ui/verdict.tsx";

const pageSize = 50;

export function ReportView({ report }: { readonly report: Report }): ReactNode {
  const { tables, policy, regions, period, notes, verdict } = report;
  const times = period ? ` from ${period.From} to ${period.Until}` : "";
  return (
    <SpaceBetween size="l">
      <VerdictAlert verdict={verdict} notes={[`Covers ${regions.join(", ")}${times}.`, ...notes]} />
      {policy && (
        <Textarea
          readOnly
          rows={16}
          ariaLabel="Suggested policy"
          value={JSON.stringify(policy, undefined, 2)}
        />
      )}
      {tables.map((table) => table.title !== undefined && <Rows key={table.name} {...table} />)}
    </SpaceBetween>
  );
}

function lines(texts: readonly string[]): ReactNode {
  return texts.map((text, at) => <div key={at}>{withLocalTimes(text)}</div>);
}

function textsOf(cell: Row[string] | undefined): readonly string[] {
  if (typeof cell === "boolean") return [cell ? "Yes" : "No"];
  return [cell ?? []].flat().map(String);
}

function Rows({ name, title = "", rows }: Report["tables"][number]): ReactNode {
  const [page, setPage] = useState(1);
  const fields = Object.keys(rows[0] ?? {});
  const csv = (): string =>
    csvText([fields, ...rows.map((row) => fields.map((each) => textsOf(row[each]).join("; ")))]);
  const header = (
    <Header
      counter={`(${rows.length})`}
      actions={rows.length > 0 && <CsvButton name={name.toLowerCase()} csv={csv} />}
    >
      {title}
    </Header>
  );
  if (rows.length === 0) return header;
  return (
    <Table
      wrapLines
      header={header}
      ariaLabels={{ tableLabel: title }}
      items={rows.slice((page - 1) * pageSize, page * pageSize)}
      columnDefinitions={fields.map((field, at) => ({
        header: field
          .replace(/\B[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
          .replace(/id$/, "ID"),
        isRowHeader: at === 0,
        cell: (row: Row) => lines(textsOf(row[field])),
      }))}
      pagination={
        rows.length > pageSize && (
          <Pagination
            currentPageIndex={page}
            pagesCount={Math.ceil(rows.length / pageSize)}
            onChange={({ detail }) => {
              setPage(detail.currentPageIndex);
            }}
          />
        )
      }
    />
  );
}
