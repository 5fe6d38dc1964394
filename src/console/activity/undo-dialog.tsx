// Every way back in the console: first a preview, and then one batch of changes.
import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import { useState, type ReactNode } from "react";
import { timeIn } from "../../base/time-text.ts";
import { toJustBefore } from "../../features/undo/shared/planner.ts";
import { useBatchEffect } from "../effects/effect.tsx";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { PlanTable } from "../ui/plan-table.tsx";
import { TimeField } from "../ui/time-field.tsx";
import { formatTime, plural } from "../ui/time.tsx";
import { useAutoHide, useTask } from "../values/reveal.ts";
import { RotationWarning } from "../values/view.tsx";
import { shortId } from "./entry.tsx";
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

function toTitle(scope: Scope, folder: string): string {
  if (scope.kind === "version") return `Roll back to version ${shortId(scope.versionId)}`;
  if (scope.kind === "change") return `Undo the change of ${formatTime(Number(scope.change.date))}`;
  return `Restore ${folder || "all secrets"}`;
}

export function UndoDialog({
  folder,
  scope,
  onClose,
  onDone = onClose,
}: UndoDialogProps): ReactNode {
  const needsTime = scope.kind === "folder" || scope.kind === "environment";
  const [typed, setTyped] = useState("");
  const [deleteNew, setDeleteNew] = useState(false);
  const [plan, setPlan] = useState<Plan>();
  const task = useTask();
  const title = toTitle(scope, folder);
  const preview = async (): Promise<void> => {
    const at = scope.kind === "deletion" ? scope.at - 1 : (timeIn(typed, Date.now()) ?? 0);
    if (needsTime && at > Date.now()) throw new Error("Enter a time in the past.");
    const to = scope.kind === "change" ? toJustBefore(scope.change) : { at, deleteNew };
    const other = scope.kind === "version" ? "this version" : "just before this change";
    setPlan({ ...(await planScope(scope, folder, to)), when: needsTime ? formatTime(at) : other });
  };
  if (plan !== undefined) {
    return <Preview title={title} plan={plan} onClose={onClose} onDone={onDone} />;
  }
  return (
    <Dialog
      title={title}
      action="Preview"
      disabled={needsTime && timeIn(typed, Date.now()) === undefined}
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
        An earlier value comes back as a new version. The preview reads the values that differ, and
        each read is audited. It changes nothing.
      </span>
      {scope.kind === "version" && scope.secret.rotationEnabled === true && <RotationWarning />}
      {needsTime && <TimeField label="Time" value={typed} onChange={setTyped} />}
      {needsTime && (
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
