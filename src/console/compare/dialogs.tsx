// Editing one cell of a comparison, and reviewing and saving all staged edits as one batch.
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import FormField from "@cloudscape-design/components/form-field";
import { useState, type ReactNode } from "react";
import { useMayDelete } from "../secrets/bulk.tsx";
import { codeOf } from "../ui/calls.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Actions } from "../ui/page.tsx";
import { plural } from "../ui/time.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { ValueArea } from "../values/editor.tsx";
import { useTask } from "../values/reveal.ts";
import { JsonWarning, RotationWarning, ValueDiff } from "../values/view.tsx";
import {
  planOf,
  rebasedOn,
  withEdit,
  type Cell,
  type Grid,
  type GridRow,
  type PlannedChange,
  type Staged,
} from "./grid.ts";
import { readValues } from "./load.ts";

interface CellDialogProps {
  readonly grid: Grid;
  readonly row: GridRow;
  readonly cell: Cell;
  readonly onStage: (staged: Staged) => void;
  readonly onDismiss: () => void;
}

export function CellDialog({ grid, row, cell, onStage, onDismiss }: CellDialogProps): ReactNode {
  const { name, key } = cell;
  const stored = cell.text ?? "";
  const [text, setText] = useState(stored);
  const mayRemove = useMayDelete(key === undefined ? [name] : []) && cell.state !== "missing";
  useUnsaved(text === stored ? "none" : "unsaved");
  // A new key takes the JSON type that its neighbours have.
  const typed = cell.json === undefined ? row.cells.find(({ json }) => json) : cell;
  const stager =
    (next: string | undefined, source = typed) =>
    () => {
      onStage(withEdit(grid, cell, next, source));
    };
  const copier = (other: Cell, at: number): ReactNode =>
    other.name !== name &&
    other.text !== undefined &&
    other.isBinary !== true && (
      <Button key={other.name} formAction="none" onClick={stager(other.text, other)}>
        Copy from {grid.columns[at]?.prefix}
      </Button>
    );
  return (
    <Dialog
      title={[key, name].filter((part) => part !== undefined).join(" in ")}
      action="Stage change"
      disabled={text === stored || (text === "" && key === undefined)}
      onConfirm={stager(text)}
      onDismiss={onDismiss}
    >
      <FormField label="Value" stretch>
        <ValueArea minRows={2} value={text} onChange={setText} />
      </FormField>
      <Actions>
        {row.cells.map(copier)}
        {mayRemove && (
          <Button formAction="none" onClick={stager(undefined)}>
            {key === undefined ? "Delete the secret" : "Remove the key"}
          </Button>
        )}
      </Actions>
    </Dialog>
  );
}

interface ReviewDialogProps {
  readonly grid: Grid;
  readonly onSaved: () => void;
  readonly onRebased: (grid: Grid) => void;
  readonly onDismiss: () => void;
}

export function ReviewDialog({
  grid,
  onSaved,
  onRebased,
  onDismiss,
}: ReviewDialogProps): ReactNode {
  const plan = planOf(grid);
  const success = `Saved ${plural(plan.length, "secret")} in one batch.`;
  const save = useChange("ChangeSecrets", { success, onSuccess: onSaved, errors: "inline" });
  const task = useTask();
  const rebase = async (): Promise<void> => {
    onRebased(rebasedOn(grid, await readValues(grid.columns)));
    save.reset();
  };
  const isConflict = ["version_conflict", "secret_exists"].includes(codeOf(save.error) ?? "");
  return (
    <Dialog
      title="Review changes"
      action="Save all"
      size="large"
      disabled={isConflict || plan.length === 0}
      change={save}
      onConfirm={() => void save.run({ changes: plan.map(({ change }) => change) })}
      onDismiss={onDismiss}
    >
      <Box>All of these are saved in one batch, or none is.</Box>
      {plan.map((each) => (
        <Planned key={each.change.name} {...each} />
      ))}
      {isConflict && (
        <Button
          formAction="none"
          loading={task.pending !== undefined}
          onClick={() => {
            task.start("rebase", rebase);
          }}
        >
          Continue from the latest versions
        </Button>
      )}
    </Dialog>
  );
}

function Planned({ change, before, after, isRotated }: PlannedChange): ReactNode {
  const { name, action, kmsKeyId } = change;
  return (
    <div>
      <Box variant="h3" fontSize="body-m">
        {action === "create" ? "Create" : action === "update" ? "Update" : "Delete"} {name}
        {kmsKeyId && ` with the key ${kmsKeyId}`}
      </Box>
      {action === "delete" ? (
        "It can be restored for 30 days."
      ) : (
        <>
          <JsonWarning before={before} after={after} />
          <ValueDiff before={before} after={after} />
        </>
      )}
      {isRotated && <RotationWarning />}
    </div>
  );
}
