// The Activity tab of an environment: every change that reached it, also from its sources.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useMemo, useState, type ReactNode } from "react";
import { timeIn } from "../../base/time-text.ts";
import { pagesOf } from "../../contract/pages.ts";
import {
  describeEndOfRecords,
  describeItems,
  formatHistoryCsv,
  nameAuthor,
} from "../../features/undo/shared/change-text.ts";
import { findUndoable } from "../../features/undo/shared/planner.ts";
import type { EnvironmentChange } from "../../generated/public-contract.ts";
import type { RequestOf } from "../api.ts";
import { read, usePaged } from "../ui/calls.ts";
import { useCan, useCanAll } from "../ui/can.ts";
import { CsvButton } from "../ui/csv-button.tsx";
import { TextField } from "../ui/fields.tsx";
import { PagedTable } from "../ui/paged-table.tsx";
import { useTypedParameter } from "../ui/search.ts";
import { Empty } from "../ui/states.tsx";
import { Secondary } from "../ui/text.tsx";
import { TimeField } from "../ui/time-field.tsx";
import { formatTime, Time } from "../ui/time.tsx";
import "./activity.css";
import { PastEnvironment } from "./past-environment.tsx";
import { UndoDialog } from "./undo-dialog.tsx";
import type { Scope } from "./undo-plan.ts";

type Filter = RequestOf<"GetEnvironmentHistory">;
type Open = { readonly folder: string; readonly scope: Scope } | { readonly at: number };

interface Props {
  readonly home: string;
  /** An application's tab puts its choice of an environment among the filters. */
  readonly choice?: ReactNode;
}

export function EnvironmentHistory({ home, choice }: Props): ReactNode {
  const { filter, fields } = useFilter(home);
  const pages = usePaged("GetEnvironmentHistory", filter, (page) =>
    page.changes.length > 0 || !page.nextToken ? [page] : [],
  );
  const page = pages.error === null ? pages.items[0] : undefined;
  const notes = [
    ...(page?.gaps.map((gap) => `${gap} Their changes are left out.`) ?? []),
    ...(page?.completeSince === undefined ? [] : [describeEndOfRecords(page.completeSince)]),
  ];
  const mayRestore = useCan("PutSecretValue", `${home}VARIABLE`) === true;
  const [open, setOpen] = useState<Open>();
  const close = (): void => {
    setOpen(undefined);
  };
  const restore = (): void => {
    setOpen({ folder: home, scope: { kind: "environment" } });
  };
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <CsvButton name="history" csv={() => exportAll(filter, home)} />
      {mayRestore && <Button onClick={restore}>Restore to a time</Button>}
    </SpaceBetween>
  );
  return (
    <SpaceBetween size="m">
      {notes.length > 0 && <Alert>{notes.join(" ")}</Alert>}
      <PagedTable
        key="changes"
        wrapLines
        label="changes"
        paged={{ ...pages, items: page?.changes ?? [] }}
        trackBy={({ changeId }) => String(changeId)}
        header={
          <Header
            description={`Every change that reached ${home}, also from what it includes and uses.`}
            actions={actions}
          >
            Activity
          </Header>
        }
        filter={
          <div className="history-filters">
            {choice}
            {fields}
          </div>
        }
        empty={<Empty title="No such changes" />}
        columnDefinitions={[
          { header: "When", isRowHeader: true, cell: (change) => <When {...change} /> },
          { header: "Who", cell: (change) => <Who {...change} /> },
          { header: "What", cell: (change) => <What change={change} home={home} /> },
          {
            header: "Actions",
            cell: (change) => <Actions {...{ change, home }} onOpen={setOpen} />,
          },
        ]}
      />
      {open && "at" in open && (
        <PastEnvironment key="past" home={home} at={open.at} onClose={close} />
      )}
      {open && "scope" in open && <UndoDialog key="undo" {...open} onClose={close} />}
    </SpaceBetween>
  );
}

/** The filters live in the URL. Each search is audited, so it waits for a pause in typing. */
function useFilter(name: string): { readonly filter: Filter; readonly fields: ReactNode } {
  const variable = useTypedParameter("variable");
  const who = useTypedParameter("who");
  const since = useTypedParameter("since");
  const until = useTypedParameter("until");
  const [wanted, author] = [variable.settled.trim(), who.settled.trim()];
  const [from, to] = [since.settled, until.settled];
  const filter = useMemo((): Filter => {
    const now = Date.now();
    const texts = { ...(wanted && { variable: wanted }), ...(author && { who: author }) };
    return { name, ...texts, since: timeIn(from, now), until: timeIn(to, now) };
  }, [name, wanted, author, from, to]);
  const fields = (
    <>
      <TextField
        label="Variable"
        placeholder="Its whole name"
        value={variable.typed}
        onChange={variable.setTyped}
      />
      <TextField
        label="Person"
        placeholder="Part of a name"
        value={who.typed}
        onChange={who.setTyped}
      />
      <TimeField label="Since" value={since.typed} onChange={since.setTyped} />
      <TimeField label="Until" value={until.typed} onChange={until.setTyped} />
    </>
  );
  return { filter, fields };
}

async function exportAll(filter: Filter, home: string): Promise<string> {
  const changes: EnvironmentChange[] = [];
  const request = { ...filter, maxResults: 100 };
  for await (const page of pagesOf((nextToken) =>
    read("GetEnvironmentHistory", { ...request, nextToken }),
  )) {
    changes.push(...page.changes);
  }
  return formatHistoryCsv(changes, home);
}

function When({ date, changeId }: EnvironmentChange): ReactNode {
  return (
    <>
      <Time at={date} />
      <Secondary>
        <span className="mono">{changeId}</span>
      </Secondary>
    </>
  );
}

function Who(change: EnvironmentChange): ReactNode {
  return (
    <>
      <span className="wrap">{nameAuthor(change)}</span>
      {change.proposedBy !== undefined && <Secondary>Proposed by {change.proposedBy}</Secondary>}
    </>
  );
}

/** An import or a new include can change hundreds of variables at once. */
const foldedItems = 5;

function What({
  change,
  home,
}: {
  readonly change: EnvironmentChange;
  readonly home: string;
}): ReactNode {
  const [isUnfolded, setUnfolded] = useState(false);
  const all = describeItems(change, { home, arrow: "→" });
  const shown = isUnfolded || all.length <= foldedItems + 1 ? all : all.slice(0, foldedItems);
  const unfold = (): void => {
    setUnfolded(true);
  };
  return (
    <>
      {shown.map((text) => (
        <div key={text} className="wrap">
          {text}
        </div>
      ))}
      {shown.length < all.length && (
        <Button variant="inline-link" onClick={unfold}>
          Show {all.length - shown.length} more
        </Button>
      )}
    </>
  );
}

interface ActionsProps {
  readonly change: EnvironmentChange;
  readonly home: string;
  readonly onOpen: (open: Open) => void;
}

function Actions({ change, home, onOpen }: ActionsProps): ReactNode {
  const { date: at = 0 } = change;
  const opener = (open: Open) => () => {
    onOpen(open);
  };
  return (
    <div className="history-actions">
      <Button
        variant="inline-link"
        wrapText={false}
        ariaLabel={`View the environment at ${formatTime(at)}`}
        onClick={opener({ at })}
      >
        View
      </Button>
      {Array.from(findUndoable(change), ([folder, names]) => (
        <UndoButton
          key={folder}
          label={folder === home ? "Undo" : `Undo in ${folder}`}
          names={names}
          onClick={opener({ folder, scope: { kind: "change", change, names } })}
        />
      ))}
    </div>
  );
}

function UndoButton(props: {
  readonly label: string;
  readonly names: ReadonlySet<string>;
  readonly onClick: () => void;
}): ReactNode {
  // The preview names the other secrets that the user may not change.
  const [first] = props.names;
  const isAllowed = useCanAll([
    ["GetSecretValue", first],
    ["PutSecretValue", first],
  ]);
  return (
    isAllowed && (
      <Button variant="inline-link" wrapText={false} onClick={props.onClick}>
        {props.label}
      </Button>
    )
  );
}
