// Undoing a batch, or restoring a folder to a time: first a preview, then one batch of changes.
import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import { useState, type ReactNode } from "react";
import { timeIn } from "../../base/time-text.ts";
import { useBatchEffect } from "../effects/effect.tsx";
import { useCall } from "../ui/calls.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { PlanTable } from "../ui/plan-table.tsx";
import { TimeField } from "../ui/time-field.tsx";
import { formatTime, plural } from "../ui/time.tsx";
import { useAutoHide, useTask } from "../values/reveal.ts";
import { planScope, type Planned, type Scope } from "./undo-plan.ts";

interface UndoDialogProps {
  readonly folder: string;
  /** A whole folder or environment returns to a time that the user chooses. */
  readonly scope: Scope;
  readonly onClose: () => void;
  /** In place of `onClose`, after the undo. */
  readonly onDone?: () => void;
}

interface Plan extends Planned {
  readonly when: string;
}

function dateOf(scope: Scope): number | undefined {
  if (scope.kind === "batch") return scope.batch.date;
  return scope.kind === "change" ? scope.change.date : undefined;
}

export function UndoDialog({
  folder,
  scope,
  onClose,
  onDone = onClose,
}: UndoDialogProps): ReactNode {
  const region = useCall("Status", {}).data?.region;
  const date = dateOf(scope);
  const [typed, setTyped] = useState("");
  const [deleteNew, setDeleteNew] = useState(date !== undefined);
  const [plan, setPlan] = useState<Plan>();
  const task = useTask();
  const title = date
    ? `Undo the change of ${formatTime(date)}`
    : `Restore ${folder || "all secrets"}`;
  const timeNow = (): number | undefined => (date ? date - 1 : timeIn(typed, Date.now()));
  const preview = async (): Promise<void> => {
    const at = timeNow() ?? 0;
    if (date === undefined && at > Date.now()) throw new Error("Enter a time in the past.");
    const planned = await planScope(scope, { folder, at, region, deleteNew });
    setPlan({ ...planned, when: date ? "just before this change" : formatTime(at) });
  };
  if (plan !== undefined) {
    return <Preview title={title} plan={plan} onClose={onClose} onDone={onDone} />;
  }
  return (
    <Dialog
      title={title}
      action="Preview"
      disabled={timeNow() === undefined}
      change={{
        isPending: task.pending !== undefined,
        error: (task.error as Error | undefined) ?? null,
      }}
      onConfirm={() => {
        task.start("preview", preview);
      }}
      onDismiss={onClose}
    >
      <span className="wrap">
        Secrets in {folder || "all folders"} get their earlier values back, as new versions. The
        preview reads the values that differ, and each read is audited. It changes nothing.
      </span>
      {date === undefined && <TimeField label="Time" value={typed} onChange={setTyped} />}
      {scope.kind !== "change" && (
        <Checkbox
          checked={deleteNew}
          description="They can be restored for 30 days."
          onChange={({ detail }) => {
            setDeleteNew(detail.checked);
          }}
        >
          Delete the secrets that did not exist before
        </Checkbox>
      )}
    </Dialog>
  );
}

/** A plan holds values, so it is dropped after this time. */
const keptSeconds = 300;

function Preview({
  title,
  plan,
  onClose,
  onDone,
}: {
  readonly onDone: () => void;
  readonly title: string;
  readonly plan: Plan;
  readonly onClose: () => void;
}): ReactNode {
  const changes = plan.items.flatMap(({ change }) => change ?? []);
  const hazards = plan.items.flatMap(({ hazard }) => hazard ?? []);
  const count = plural(changes.length, "secret");
  const effect = useBatchEffect({ changes, hazards });
  const change = useChange("ChangeSecrets", {
    consent: effect.consent,
    success: `Changed ${count}.`,
    onSuccess: onDone,
    errors: "inline",
  });
  useAutoHide(plan, onClose, keptSeconds);
  return (
    <Dialog
      title={title}
      action={`Change ${count}`}
      size="large"
      disabled={changes.length === 0}
      change={change}
      effect={effect}
      onConfirm={() => void change.run({ changes })}
      onDismiss={onClose}
    >
      <span>
        Back to {plan.when}, in one batch. If one of these secrets changes meanwhile, nothing is
        written.
      </span>
      {plan.warnings.length > 0 && (
        <Alert type="warning">
          {plan.warnings.map((warning) => (
            <div key={warning} className="wrap">
              {warning}
            </div>
          ))}
        </Alert>
      )}
      <PlanTable items={plan.items} />
    </Dialog>
  );
}
