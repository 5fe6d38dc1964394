// The activity of a folder that is no environment: who changed which secret when, and undo.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Table, { type TableProps } from "@cloudscape-design/components/table";
import { useState, type ReactNode } from "react";
import { isUndoable } from "../../features/undo/shared/planner.ts";
import { useChecks } from "../ui/can.ts";
import { secretPath, withQuery } from "../ui/links.ts";
import { PageLink } from "../ui/text.tsx";
import { Empty, ErrorAlert } from "../ui/states.tsx";
import { plural, Time } from "../ui/time.tsx";
import { useActivity, type Activity, type Batch } from "./batches.ts";
import { ChangedKeys, changeOf } from "./entry.tsx";
import { principalOf } from "../ui/principal.tsx";
import { UndoDialog } from "./undo-dialog.tsx";

function namesIn({ changes }: Batch): string[] {
  return changes.filter(({ entry }) => isUndoable(entry)).map(({ history }) => history.name ?? "");
}

/** Those that the user may both read and write. */
function useUndoable(batches: readonly Batch[]): ReadonlySet<string> {
  const names = [...new Set(batches.flatMap(namesIn))];
  const mayRead = useChecks(names.map((name) => ["GetSecretValue", name]));
  const mayWrite = useChecks(names.map((name) => ["PutSecretValue", name]));
  return new Set(names.filter((_, at) => mayRead[at] && mayWrite[at]));
}

/** `at` is the row's position in its batch. */
type Row = Batch["changes"][number] & { readonly batch: Batch; readonly at: number };

function columnsIn(
  folder: string,
  deleted: Activity["deleted"],
): TableProps.ColumnDefinition<Row>[] {
  return [
    {
      header: "When",
      cell: ({ entry, at }) =>
        at === 0 && (
          <>
            <Time at={entry.date} /> <span className="mono">{entry.changeId}</span>
            <Box variant="small" display="block">
              {principalOf(entry)}
            </Box>
          </>
        ),
    },
    {
      header: "Secret",
      isRowHeader: true,
      cell: ({ history: { name = "" } }) => (
        <PageLink to={withQuery(secretPath(name), { tab: "history" })}>
          {name.slice(folder.length) || name}
        </PageLink>
      ),
    },
    {
      header: "Change",
      cell: ({ history, entry }) => (
        <>
          {changeOf(entry)}
          {!deleted.has(history.name) && <ChangedKeys history={history} entry={entry} />}
        </>
      ),
    },
  ];
}

export function SecretActivity({ folder }: { readonly folder: string }): ReactNode {
  const { batches, deleted, gaps, isLoading, error } = useActivity(folder);
  const permitted = useUndoable(batches);
  const [open, setOpen] = useState<Batch | "folder">();
  const opener = (dialog: typeof open) => () => {
    setOpen(dialog);
  };
  const undo = (batch: Batch): ReactNode =>
    namesIn(batch).some((name) => permitted.has(name)) && (
      <Button variant="inline-link" wrapText={false} onClick={opener(batch)}>
        {batch.changes.length === 1 ? "Undo" : `Undo ${plural(batch.changes.length, "change")}`}
      </Button>
    );
  const rows = batches.flatMap((batch) =>
    batch.changes.map((change, at) => ({ ...change, batch, at })),
  );
  return (
    <SpaceBetween size="m">
      {gaps.length > 0 && <Alert>{gaps.join(" ")} A secret's page has its history.</Alert>}
      {error !== undefined && <ErrorAlert error={error} />}
      <Table
        key="changes"
        wrapLines
        ariaLabels={{ tableLabel: "Activity" }}
        header={
          <Header
            description="Showing a change reads both versions, and each read is audited."
            actions={
              permitted.size > 0 && <Button onClick={opener("folder")}>Restore to a time</Button>
            }
          >
            Activity
          </Header>
        }
        loading={isLoading && rows.length === 0}
        loadingText="Loading activity"
        items={rows}
        trackBy={({ history, entry }) => JSON.stringify([history.arn, entry])}
        empty={<Empty title="No recorded changes" />}
        columnDefinitions={[
          ...columnsIn(folder, deleted),
          {
            header: "Actions",
            cell: ({ batch, at }) => at === 0 && undo(batch),
          },
        ]}
      />
      {open && (
        <UndoDialog
          key="undo"
          folder={folder}
          scope={open === "folder" ? { kind: "folder" } : { kind: "change", change: open }}
          onClose={opener(undefined)}
        />
      )}
    </SpaceBetween>
  );
}
