// The audit screen: the records of all nodes of the region, newest first.
import { secretNameIn } from "../../base/arn.ts";
import { pagesOf } from "../../contract/pages.ts";
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Link from "@cloudscape-design/components/link";
import Modal from "@cloudscape-design/components/modal";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { TableProps } from "@cloudscape-design/components/table";
import { useMemo, useState, type ReactNode } from "react";
import { useLocation } from "react-router";
import {
  describeAccess,
  isDryRun,
  warnOfAlias,
  type SearchedEvent,
} from "../../contract/audit-search.ts";
import { csvText } from "../../contract/csv.ts";
import type { AuditRecord } from "../../generated/public-contract.ts";
import type { RequestOf, ResponseOf } from "../api.ts";
import { read, usePaged } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { CsvButton } from "../ui/csv-button.tsx";
import { principalOf } from "../ui/principal.tsx";
import { breakable } from "../ui/breakable.tsx";
import { href, secretPath } from "../ui/links.ts";
import { notifyError } from "../ui/notifications.tsx";
import { Page, PermittedPage } from "../ui/page.tsx";
import { PagedTable } from "../ui/paged-table.tsx";
import { useDebounced } from "../ui/search.ts";
import { Empty, WhyLink } from "../ui/states.tsx";
import { formatTime, plural, withLocalTimes } from "../ui/time.tsx";
import "./audit.css";
import { Filters, outcomeLabels, requestOf } from "./filters.tsx";
import { useRoutineFilter, type AuditRow } from "./routine.tsx";
import { Secondary } from "../ui/text.tsx";

export function Screen(): ReactNode {
  const maySearch = useCan("SearchAudit");
  return (
    <PermittedPage title="Audit" if={maySearch} to="search the audit log">
      <Records />
    </PermittedPage>
  );
}

function Records(): ReactNode {
  // Every search is audited and scans files, so it waits for a pause in typing.
  const search = useDebounced(useLocation().search, 400);
  const [refreshedAt, setRefreshedAt] = useState(0);
  const request = useMemo(() => requestOf(search, Date.now()), [search, refreshedAt]);
  const { maxResults, visible, toggle } = useRoutineFilter(request);
  // An empty page is shown too: it says how far back the search has come.
  const pages = usePaged("SearchAudit", { ...request, maxResults }, (page) => [page]);
  const page = pages.error === null ? pages.items[0] : undefined;
  const ofAlias = page && warnOfAlias({ secret: request.secret, keyId: page.keyId });
  // Without a secret's name, this operation needs the right to the whole log.
  const seesAll = useCan("SummarizeAudit");
  const [shown, show] = useState<AuditRecord>();
  const refresh = (): void => {
    setRefreshedAt(Date.now());
    pages.goTo(1);
    pages.refetch();
  };
  return (
    <Page
      title="Audit"
      description={`The requests ${seesAll === false ? "for the secrets that you own in" : "to"} this region, newest first, in your time zone.`}
      actions={
        <>
          <Button iconName="refresh" ariaLabel="Refresh" onClick={refresh} />
          <CsvButton name="audit" csv={() => auditCsv(request)} />
        </>
      }
    >
      {ofAlias !== undefined && <Alert type="warning">{ofAlias}</Alert>}
      {gapsOf(page).length > 0 && (
        <Alert type="warning" header="Some records are missing">
          {gapsOf(page).join(". ")}.
        </Alert>
      )}
      <PagedTable
        paged={{ ...pages, items: visible(page?.records) }}
        label="audit records"
        trackBy={({ eventId = "" }) => eventId}
        header={<Filters />}
        filter={toggle(page?.records)}
        contentDensity="compact"
        wrapLines
        columnDefinitions={columnsOf(show)}
        empty={<Empty title={pages.hasNext ? "No records yet" : "No records match"} />}
        footer={scanNotice(page, () => {
          pages.goTo(pages.page + 1);
        })}
      />
      {shown !== undefined && (
        <Modal
          visible
          size="large"
          header={shown.eventName}
          onDismiss={() => {
            show(undefined);
          }}
        >
          <pre className="code mono value">
            {JSON.stringify(JSON.parse(shown.json ?? "{}"), undefined, 2)}
          </pre>
        </Modal>
      )}
    </Page>
  );
}

function scanNotice(page: ResponseOf<"SearchAudit"> | undefined, goOn: () => void): ReactNode {
  if (page?.scanStoppedAt === undefined) return undefined;
  return (
    <Box textAlign="center">
      Searched back to {formatTime(page.scanStoppedAt)}.{" "}
      <Button variant="inline-link" onClick={goOn}>
        Search older records
      </Button>
    </Box>
  );
}

const shortTime = new Intl.DateTimeFormat("en", {
  month: "short",
  day: "numeric",
  hour: "2-digit",
  minute: "2-digit",
  second: "2-digit",
  hourCycle: "h23",
});

/** Lets a long name wrap after its slashes. */
function columnsOf(show: (record: AuditRecord) => void): TableProps.ColumnDefinition<AuditRow>[] {
  return [
    {
      header: "Time",
      cell: ({ eventTime = 0 }) => (
        <span className="audit-nowrap" title={formatTime(eventTime)}>
          {shortTime.format(eventTime)}
        </span>
      ),
    },
    {
      header: "Operation",
      isRowHeader: true,
      cell: (record) => (
        <span className="audit-nowrap">
          <Button
            variant="inline-link"
            wrapText={false}
            onClick={() => {
              show(record);
            }}
          >
            {record.eventName}
          </Button>
        </span>
      ),
    },
    { header: "Principal", minWidth: 180, cell: principalCell },
    { header: "Secret or access", minWidth: 180, cell: secretCell },
    { header: "Outcome", cell: outcomeCell },
    {
      header: "Source",
      cell: ({ sourceAddress, nodeId = "" }) => (
        <span title={`Recorded by ${nodeId}`}>
          {sourceAddress === nodeId ? "–" : sourceAddress}
        </span>
      ),
    },
  ];
}

function principalCell(record: AuditRecord): ReactNode {
  const { principal = "", nodeId } = record;
  if (principal === "Unknown") return <i>Not authenticated</i>;
  if (principal === "AWSService") return <i>Node {nodeId}</i>;
  // The records of a proposal's creation and review name its proposer too, and approve nothing.
  const { proposedBy, ...caller } = record;
  return (
    <>
      {principalOf(caller)}
      {proposedBy !== undefined && <Secondary>Proposed by {proposedBy}</Secondary>}
    </>
  );
}

function secretCell({ secret, outcome, sourceCount, json = "{}" }: AuditRow): ReactNode {
  const access = describeAccess(JSON.parse(json) as SearchedEvent);
  if (access !== undefined) return <span className="wrap">{withLocalTimes(access)}</span>;
  if (secret === undefined) return "–";
  const name = secretNameIn(secret);
  // A failed request may name anything, and so may an operation of another service.
  const { eventSource } = JSON.parse(json) as { readonly eventSource?: string };
  const isSecret = outcome === "success" && eventSource === "secretsmanager.amazonaws.com";
  const text = breakable(name);
  return (
    <span className="wrap">
      {isSecret ? <Link href={href(secretPath(name))}>{text}</Link> : text}
      {sourceCount !== undefined && ` (${plural(sourceCount, "secret")})`}
    </span>
  );
}

function outcomeCell({ outcome, errorCode = "", decisionId, json = "{}" }: AuditRecord): ReactNode {
  if (outcome === "success" && isDryRun(JSON.parse(json) as Parameters<typeof isDryRun>[0])) {
    return (
      <StatusIndicator type="info" wrapText={false}>
        Dry run
      </StatusIndicator>
    );
  }
  if (outcome === "success") {
    return <StatusIndicator wrapText={false}>{outcomeLabels.success}</StatusIndicator>;
  }
  const isDenied = outcome === "denied";
  return (
    <span className="row tight audit-nowrap" title={errorCode}>
      <StatusIndicator type={isDenied ? "error" : "warning"} wrapText={false}>
        {isDenied ? outcomeLabels.denied : errorCode.replace(/Exception$/, "")}
      </StatusIndicator>
      {decisionId !== undefined && <WhyLink decisionId={decisionId}>Why?</WhyLink>}
    </span>
  );
}

const csvColumns = {
  Operation: "eventName",
  Principal: "principal",
  Secret: "secret",
  Outcome: "outcome",
  Error: "errorCode",
  Decision: "decisionId",
  Source: "sourceAddress",
  Node: "nodeId",
  EventId: "eventId",
  Person: "person",
  ProposedBy: "proposedBy",
} as const;

function gapsOf(page: ResponseOf<"SearchAudit"> | undefined): string[] {
  return page ? [...page.missingNodes, ...page.lostLogs].map(({ message = "" }) => message) : [];
}

/** Each page has up to 1,000 records. */
const maxCsvPages = 20;

async function auditCsv(request: RequestOf<"SearchAudit">): Promise<string> {
  const records: AuditRecord[] = [];
  let count = 0;
  let last: ResponseOf<"SearchAudit"> | undefined;
  for await (const page of pagesOf((nextToken) =>
    read("SearchAudit", { ...request, maxResults: 1000, nextToken }),
  )) {
    records.push(...page.records);
    last = page;
    count += 1;
    if (count === maxCsvPages) break;
  }
  const gaps = gapsOf(last);
  if (last?.nextToken !== undefined) {
    gaps.push(
      `It has the newest ${plural(records.length, "record")}: narrow the search for older ones`,
    );
  }
  if (gaps.length > 0) notifyError(`The file is incomplete. ${gaps.join(". ")}.`);
  return csvText([
    ["Time", ...Object.keys(csvColumns), "Access", "Dry run"],
    ...records.map(toCsvRow),
  ]);
}

function toCsvRow(record: AuditRecord): readonly (string | undefined)[] {
  // A caller may name a secret by its ARN or by its name, but a filter needs one form.
  const fields = { ...record, secret: record.secret && secretNameIn(record.secret) };
  const event = JSON.parse(record.json ?? "{}") as SearchedEvent;
  return [
    new Date(record.eventTime ?? 0).toISOString(),
    ...Object.values(csvColumns).map((field) => fields[field]),
    describeAccess(event),
    isDryRun(event) ? "yes" : undefined,
  ];
}
