// The dialog that makes an environment require a review, or ends that.
import { useState, type ReactNode } from "react";
import { durationMs } from "../../base/time-text.ts";
import { requiresReview } from "../../contract/errors/required-review.ts";
import type { LoadedFolder } from "../../features/environments/shared/load.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { TextField } from "../ui/fields.tsx";

export function ReviewSwitch(props: {
  readonly column: LoadedFolder;
  readonly onClose: () => void;
}): ReactNode {
  const { prefix: name } = props.column;
  const [isOn] = useState(() => requiresReview(props.column));
  const [typed, setTyped] = useState("");
  const reviewSeconds = typed.trim() === "" ? undefined : durationMs(typed.trim()) / 1_000;
  const isValid = reviewSeconds === undefined || reviewSeconds > 0;
  const action = isOn ? "Stop requiring review" : "Require review";
  const change = useChange("SetEnvironmentProtection", {
    success: `${name} ${isOn ? "no longer" : "now"} requires a review.`,
    onSuccess: props.onClose,
    errors: "inline",
  });
  const request = { name, isProtected: true, requiresReview: !isOn, reviewSeconds };
  return (
    <Dialog
      title={`${action} of ${name}?`}
      action={action}
      isHarmful={isOn}
      disabled={!isValid}
      change={change}
      onConfirm={() => void change.run(request)}
      onDismiss={props.onClose}
    >
      <span className="wrap">
        {isOn
          ? `Each writer can then change ${name} alone again. It stays protected, and its webhooks are notified.`
          : `Every change of ${name}, and of what it includes or uses, then needs another person's approval. It is also protected.`}
      </span>
      {!isOn && (
        <TextField
          label="For how long"
          description="Leave it empty to require a review until an owner ends that."
          placeholder="7d"
          errorText={!isValid && "Enter a duration such as 12h or 7d."}
          value={typed}
          onChange={setTyped}
        />
      )}
    </Dialog>
  );
}
