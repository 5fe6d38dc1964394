// Prefixes side by side. It shows names first, reads values on request, and shows those on a
// further request. Edits are staged.
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import Icon from "@cloudscape-design/components/icon";
import Link from "@cloudscape-design/components/link";
import Popover from "@cloudscape-design/components/popover";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Table from "@cloudscape-design/components/table";
import Toggle from "@cloudscape-design/components/toggle";
import { useMemo, useState, type Dispatch, type ReactNode } from "react";
import { breakable } from "../ui/breakable.tsx";
import { nameProblem } from "../../base/import-plan.ts";
import { useChecks } from "../ui/can.ts";
import { href, secretPath } from "../ui/links.ts";
import { Actions } from "../ui/page.tsx";
import { Empty, ErrorDetails } from "../ui/states.tsx";
import { plural } from "../ui/time.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { useAutoHide, useTask } from "../values/reveal.ts";
import { mask } from "../values/view.tsx";
import { CellDialog, ReviewDialog } from "./dialogs.tsx";
import {
  rowsOf,
  verdictOf,
  type Cell,
  type Column,
  type Grid,
  type GridRow,
  type Staged,
  type Values,
} from "./grid.ts";
import { namesIn, readValues } from "./load.ts";

const nothing = new Map<never, never>();
/** Values that were read are dropped after this time, unless edits are staged. */
const keptSeconds = 300;

type Editing = readonly [GridRow, Cell];

export function Comparison({ columns }: { readonly columns: readonly Column[] }): ReactNode {
  const [values, setValues] = useState<Values>(nothing);
  const [staged, setStaged] = useState<Staged>(nothing);
  const [isShown, setShown] = useState(false);
  const [open, setOpen] = useState<Editing | "review">();
  const grid = useMemo(() => ({ columns, values, staged }), [columns, values, staged]);
  const close = (): void => {
    setOpen(undefined);
  };
  const forget = (): void => {
    setValues(nothing);
    setStaged(nothing);
    setShown(false);
    close();
  };
  useUnsaved(staged.size > 0 ? "unsaved" : "none");
  useAutoHide(isShown, () => {
    setShown(false);
  });
  useAutoHide(values.size > 0 && staged.size === 0 && open === undefined, forget, keptSeconds);
  const onStage = (next: Staged): void => {
    setStaged(next);
    close();
  };
  const onRebased = (next: Grid): void => {
    setValues(next.values);
    setStaged(next.staged);
  };
  const actions = (
    <GridActions
      grid={grid}
      isShown={isShown}
      onShow={setShown}
      onRead={setValues}
      onForget={forget}
      onReview={() => {
        setOpen("review");
      }}
    />
  );
  return (
    <>
      <GridTable grid={grid} isShown={isShown} actions={actions} onEdit={setOpen} />
      {typeof open === "object" && (
        <CellDialog grid={grid} row={open[0]} cell={open[1]} onStage={onStage} onDismiss={close} />
      )}
      {open === "review" && (
        <ReviewDialog grid={grid} onSaved={forget} onRebased={onRebased} onDismiss={close} />
      )}
    </>
  );
}

interface GridActionsProps {
  readonly grid: Grid;
  readonly isShown: boolean;
  readonly onShow: Dispatch<boolean>;
  readonly onRead: (values: Values) => void;
  readonly onForget: () => void;
  readonly onReview: () => void;
}

function GridActions({
  grid,
  isShown,
  onShow,
  onRead,
  onForget,
  onReview,
}: GridActionsProps): ReactNode {
  const task = useTask();
  const mayRead = useChecks(namesIn(grid.columns).map((name) => ["GetSecretValue", name])).includes(
    true,
  );
  const { size } = grid.staged;
  if (grid.values.size === 0) {
    const start = (): void => {
      task.start("read", () => readValues(grid.columns).then(onRead));
    };
    return (
      mayRead && (
        <Button variant="primary" loading={task.pending !== undefined} onClick={start}>
          Read and compare values
        </Button>
      )
    );
  }
  return (
    <Actions>
      <Button
        onClick={() => {
          onShow(!isShown);
        }}
      >
        {isShown ? "Hide values" : "Reveal values"}
      </Button>
      <Button onClick={onForget}>{size > 0 ? "Discard changes" : "Forget values"}</Button>
      {size > 0 && (
        <Button variant="primary" onClick={onReview}>
          Review {plural(size, "change")}
        </Button>
      )}
    </Actions>
  );
}

interface GridTableProps {
  readonly grid: Grid;
  readonly isShown: boolean;
  readonly actions: ReactNode;
  readonly onEdit: (editing: Editing) => void;
}

/** The names of the secrets that the user may change or, if they are missing, create. */
function useWritable({ columns }: Grid, rows: readonly GridRow[]): ReadonlySet<string> {
  const existing = new Set(namesIn(columns));
  const all = new Set(rows.flatMap(({ cells }) => cells.map(({ name }) => name)));
  const names = [...all].filter((name) => nameProblem(name) === undefined);
  const outcomes = useChecks(
    names.map((name) => [existing.has(name) ? "PutSecretValue" : "CreateSecret", name]),
  );
  return new Set(names.filter((_, at) => outcomes[at]));
}

function GridTable({ grid, isShown, actions, onEdit }: GridTableProps): ReactNode {
  const [isFiltered, setFiltered] = useState(false);
  const rows = useMemo(() => rowsOf(grid), [grid]);
  const isRead = grid.values.size > 0;
  const writable = useWritable(grid, isRead ? rows : []);
  const isNotable = (row: GridRow): boolean =>
    ["missing", "differs"].includes(verdictOf(row)) || row.cells.some(({ edit }) => edit);
  const cellAt = (at: number) => (row: GridRow) => {
    const cell = row.cells[at];
    const edit = writable.has(cell?.name ?? "") ? onEdit : undefined;
    return cell && <CellView row={row} cell={cell} isShown={isShown} onEdit={edit} />;
  };
  const description = isRead
    ? "Within a row, equal values have the same letter."
    : "No value has been read. Reading is audited, and values stay masked until you reveal them.";
  return (
    <Table
      wrapLines
      contentDensity="compact"
      ariaLabels={{ tableLabel: "Comparison" }}
      header={
        <Header actions={actions} description={description}>
          Secrets and keys
        </Header>
      }
      filter={
        <Toggle
          checked={isFiltered}
          onChange={({ detail }) => {
            setFiltered(detail.checked);
          }}
        >
          Only missing and differing
        </Toggle>
      }
      items={isFiltered ? rows.filter(isNotable) : rows}
      trackBy={({ suffix, key }) => JSON.stringify([suffix, key])}
      empty={
        <Empty title={rows.length > 0 ? "No differences" : "No secrets under these prefixes"} />
      }
      columnDefinitions={[
        { header: "Name", isRowHeader: true, cell: nameOf },
        ...grid.columns.map(({ prefix }, at) => ({
          header: prefix,
          width: `${Math.floor(70 / grid.columns.length)}%`,
          cell: cellAt(at),
        })),
        { header: "Result", width: 110, cell: (row) => verdicts[verdictOf(row)] },
      ]}
    />
  );
}

const verdicts = {
  missing: <StatusIndicator type="error">Missing</StatusIndicator>,
  differs: <StatusIndicator type="warning">Differs</StatusIndicator>,
  same: <StatusIndicator type="success">Same</StatusIndicator>,
  unknown: null,
};

function nameOf({ suffix, key }: GridRow): ReactNode {
  if (key !== undefined) return <div className="mono indented">{breakable(key)}</div>;
  return (
    <div className="row tight name">
      <Icon name="key" variant="subtle" />
      <b>{breakable(suffix.slice(1) || "(the prefix itself)")}</b>
    </div>
  );
}

interface CellViewProps {
  readonly row: GridRow;
  readonly cell: Cell;
  readonly isShown: boolean;
  readonly onEdit: ((editing: Editing) => void) | undefined;
}

function CellView({ row, cell, isShown, onEdit }: CellViewProps): ReactNode {
  const { name, key, state, edit } = cell;
  const isEditable = ["missing", "value", "object"].includes(state) && cell.isBinary !== true;
  return (
    <div className={`row tight cell ${edit ?? ""}`}>
      <div className="grow">{contentOf(row, cell, isShown ? "shown" : "masked")}</div>
      {edit && <Box variant="small">{edit}</Box>}
      {onEdit && isEditable && (
        <Button
          variant="inline-icon"
          iconName={state === "missing" ? "add-plus" : "edit"}
          ariaLabel={`Edit ${[name, key].join(" ").trim()}`}
          onClick={() => {
            onEdit([row, cell]);
          }}
        />
      )}
    </div>
  );
}

function contentOf({ cells }: GridRow, cell: Cell, values: "shown" | "masked"): ReactNode {
  const { name, key, state } = cell;
  // Coloured text has too little contrast on the tint of an edited cell.
  if (cell.edit !== undefined && state !== "value") return state === "missing" ? state : "present";
  if (state === "missing") return <Box color="text-status-error">missing</Box>;
  if (state === "unreadable") {
    return (
      <Popover header="Not readable" content={<ErrorDetails error={cell.error} />}>
        not readable
      </Popover>
    );
  }
  if (state === "unread" && key !== undefined) return "–";
  if (state !== "value") {
    return (
      <Link variant="secondary" href={href(secretPath(name))} ariaLabel={`${name} is present`}>
        present
      </Link>
    );
  }
  return valueOf(cells, cell, values);
}

function valueOf(cells: readonly Cell[], cell: Cell, values: "shown" | "masked"): ReactNode {
  const identities = [...new Set(cells.flatMap(({ identity }) => identity ?? []))];
  const letter = "ABCDE".charAt(identities.indexOf(cell.identity ?? ""));
  return (
    <div className="row tight">
      <span className={`letter letter-${letter}`}>{letter}</span>
      <span className="mono value clamped" translate="no">
        {values === "shown" ? cell.text : mask.slice(4)}
      </span>
    </div>
  );
}
