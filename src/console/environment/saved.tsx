// The notice of a saved batch, with its undo.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import { useState, type ReactNode } from "react";
import type { SecretChangeResult } from "../../generated/public-contract.ts";
import { UndoDialog } from "../activity/undo-dialog.tsx";
import { useQuery } from "@tanstack/react-query";
import { read } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { plural } from "../ui/time.tsx";

export interface SavedBatch {
  readonly results: readonly SecretChangeResult[];
  /** Of variables. */
  readonly count: number;
}

interface Props extends SavedBatch {
  /** It holds all of the secrets. */
  readonly folder: string;
  readonly onDismiss: () => void;
}

export function Saved({ results, count, folder, onDismiss }: Props): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const { name: secretId = "" } = results[0] ?? {};
  // Only a history has the batch's time. It is read once, before a later change can come first.
  const { data: history } = useQuery({
    queryKey: ["saved", secretId],
    queryFn: () => read("GetSecretHistory", { secretId }),
    enabled: useCan("GetSecretHistory", secretId) === true,
    staleTime: "static",
    gcTime: 0,
  });
  const [change] = history?.entries ?? [];
  const names = new Set(results.map(({ name = "" }) => name));
  const opener = (next: "open" | "closed") => () => {
    setOpen(next === "open");
  };
  return (
    <div role="status">
      <Alert
        type="success"
        dismissible
        onDismiss={onDismiss}
        action={change && <Button onClick={opener("open")}>Undo</Button>}
      >
        Saved {plural(count, "change")}.
      </Alert>
      {isOpen && change && (
        <UndoDialog
          folder={folder}
          scope={{ kind: "change", change, names }}
          onClose={opener("closed")}
          onDone={onDismiss}
        />
      )}
    </div>
  );
}
