// The way from staged edits to a saved batch, and the ways in which a file becomes staged edits.
import Button from "@cloudscape-design/components/button";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { lazy, Suspense, useEffect, useEffectEvent, useState, type ReactNode } from "react";
import { plural } from "../ui/time.tsx";
import type { SavedBatch } from "./saved.tsx";
import { isOldName, isProposed, type Sheet } from "./sheet.ts";

const Review = lazy(async () => ({ default: (await import("./review.tsx")).Review }));
const Import = lazy(async () => ({ default: (await import("./import.tsx")).Import }));
const Saved = lazy(async () => ({ default: (await import("./saved.tsx")).Saved }));

/** The open dialog: the review, or the import of a file. */
export type Stage = "review" | Blob | undefined;

/** A .env file that is dropped on the page, or pasted outside a field for a value. */
function useFiles(onFile: (source: Blob) => void, onReview: () => void): void {
  const onEvent = useEffectEvent((event: Event) => {
    // The browser would leave the page for a dropped file.
    const isFile = event instanceof DragEvent && event.dataTransfer?.types.includes("Files");
    if (isFile === true) event.preventDefault();
    if (document.querySelector("[role=dialog]")?.checkVisibility() === true) return;
    const isShortcut = event instanceof KeyboardEvent && (event.ctrlKey || event.metaKey);
    if (isShortcut && event.key === "Enter") onReview();
    const source = event instanceof DragEvent ? event.dataTransfer?.files[0] : pasted(event);
    if (source === undefined) return;
    event.preventDefault();
    onFile(source);
  });
  useEffect(() => {
    const listening = new AbortController();
    for (const type of ["keydown", "dragover", "drop", "paste"]) {
      addEventListener(
        type,
        (event) => {
          onEvent(event);
        },
        { signal: listening.signal },
      );
    }
    return () => {
      listening.abort();
    };
  }, []);
}

function pasted(event: Event): Blob | undefined {
  const text = event instanceof ClipboardEvent ? event.clipboardData?.getData("text") : "";
  // The empty add box takes whole lines. Once it has text, a paste continues that text.
  const fields = "textarea, input:read-write:not([name=new-variable]:placeholder-shown)";
  const isField = document.activeElement?.matches(fields) === true;
  return text?.includes("=") === true && !isField ? new Blob([text]) : undefined;
}

interface ChangesProps {
  readonly sheet: Sheet;
  readonly folder: string;
  readonly targets: readonly string[];
  readonly stage: Stage;
  readonly onStage: (stage: Stage) => void;
  readonly children: ReactNode;
}

export function Changes({
  sheet,
  folder,
  targets,
  stage,
  onStage,
  children,
}: ChangesProps): ReactNode {
  const { sides } = sheet.store.use();
  const edited = sides.filter(({ edits }) => edits.size > 0);
  const count = edited.flatMap((side) =>
    [...side.edits.keys()].filter((name) => !isOldName(side, name)),
  ).length;
  const proposes = count > 0 ? edited.every(isProposed) : sides.every(({ may }) => may.propose);
  const [saved, setSaved] = useState<SavedBatch & { readonly id: string }>();
  const stager = (next: Stage) => () => {
    onStage(next);
  };
  useFiles(onStage, stager("review"));
  const onSaved = ({ results }: Pick<SavedBatch, "results">, made: number): void => {
    setSaved({ results, count: made, id: crypto.randomUUID() });
  };
  return (
    <SpaceBetween size="s">
      <div className="row">
        {children}
        <span className="grow" />
        <Button variant={count > 0 ? "primary" : "normal"} onClick={stager("review")}>
          {proposes ? "Propose" : "Review"} {count > 0 ? plural(count, "change") : "changes"}
        </Button>
        <Suspense>
          {stage === "review" && (
            <Review sheet={sheet} onSaved={onSaved} onDismiss={stager(undefined)} />
          )}
          {stage instanceof Blob && targets.length > 0 && (
            <Import
              {...{ sheet, targets }}
              source={stage}
              onStaged={stager("review")}
              onDismiss={stager(undefined)}
            />
          )}
        </Suspense>
      </div>
      {saved && (
        <Suspense>
          <Saved
            key={saved.id}
            {...saved}
            folder={folder}
            onDismiss={() => {
              setSaved(undefined);
            }}
          />
        </Suspense>
      )}
    </SpaceBetween>
  );
}
