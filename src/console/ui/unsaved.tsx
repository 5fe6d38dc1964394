// The warning before leaving unsaved edits, by a link, the back button or closing the tab.
import { useEffect, type ReactNode } from "react";
import { useBeforeUnload, useBlocker } from "react-router";
import { Dialog } from "./dialog.tsx";

const editors = new Set<object>();

/** Warns while `edits` is "unsaved". */
export function useUnsaved(edits: "unsaved" | "none"): void {
  useEffect(() => {
    const editor = {};
    if (edits === "unsaved") editors.add(editor);
    return () => void editors.delete(editor);
  }, [edits]);
}

/** Call it between saving and navigating away. */
export function markSaved(): void {
  editors.clear();
}

export function hasUnsaved(): boolean {
  return editors.size > 0;
}

function warn(event: BeforeUnloadEvent): void {
  if (hasUnsaved()) event.preventDefault();
}

/** The frame renders it once, because the router supports one blocker. */
export function UnsavedWarning(): ReactNode {
  const blocker = useBlocker(hasUnsaved);
  useBeforeUnload(warn);
  if (blocker.state !== "blocked") return null;
  return (
    <Dialog
      title="Leave without saving?"
      action="Discard changes"
      onConfirm={blocker.proceed}
      onDismiss={blocker.reset}
    >
      Your changes on this page have not been saved.
    </Dialog>
  );
}
