// A dialog with one action: a small form, or a confirmation. It is open while it is rendered.
import Button from "@cloudscape-design/components/button";
import Modal, { type ModalProps } from "@cloudscape-design/components/modal";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useEffect, useId, useRef, useState, type ReactNode } from "react";
import { TextField } from "./fields.tsx";
import { Actions } from "./page.tsx";
import { ErrorAlert } from "./states.tsx";

interface DialogProps {
  readonly title: string;
  /** The label of the button, such as "Delete". */
  readonly action: string;
  /** What the user must type first, for an action that is hard to undo. */
  readonly phrase?: string | undefined;
  readonly disabled?: boolean;
  /** Makes Cancel the primary button. A harmful `effect` does that too. */
  readonly isHarmful?: boolean;
  /** Of `useChange` with `errors: "inline"`. */
  readonly change?: { readonly isPending: boolean; readonly error: Error | null };
  /** A failure that is not the error of `change`. */
  readonly failure?: ReactNode;
  readonly effect?: Readonly<
    { view?: ReactNode; question: ReactNode } & Record<"isCleared" | "isHarmful", boolean>
  >;
  readonly size?: ModalProps.Size;
  readonly onConfirm: () => void;
  readonly onDismiss: () => void;
  readonly children: ReactNode;
}

export function Dialog(props: DialogProps): ReactNode {
  const { title, action, phrase, change, effect, size = "medium", onConfirm, onDismiss } = props;
  const form = useId();
  const [typed, setTyped] = useState("");
  const isReady =
    props.disabled !== true && effect?.isCleared !== false && (phrase ?? typed) === typed;
  const isHarmful = props.isHarmful === true || effect?.isHarmful === true;
  const isPending = change?.isPending === true;
  const failure = change?.error ? <ErrorAlert error={change.error} /> : props.failure;
  // The footer stays on screen, however long the content is. So a question there would cover the
  // rows of a large dialog's plan, and comes before them instead.
  const asksFirst = size === "large";
  const footer = (
    <div className="stack">
      {Boolean(failure) && (
        <div className="bounded" tabIndex={0}>
          {failure}
        </div>
      )}
      {!asksFirst && effect?.question}
      <Actions>
        <span className="grow" />
        <Button variant={isHarmful ? "primary" : "link"} formAction="none" onClick={onDismiss}>
          Cancel
        </Button>
        <Button
          variant={isHarmful ? "normal" : "primary"}
          form={form}
          disabled={!isReady}
          loading={isPending}
        >
          {action}
        </Button>
      </Actions>
    </div>
  );
  return (
    <Modal
      visible
      header={title}
      size={size}
      footer={footer}
      onDismiss={({ detail }) => {
        // A stray click must not discard what was typed.
        if (detail.reason !== "overlay") onDismiss();
      }}
    >
      <form
        id={form}
        onSubmit={(event) => {
          event.preventDefault();
          // React passes the event on to a form that rendered this dialog.
          event.stopPropagation();
          if (isReady && !isPending) onConfirm();
        }}
      >
        <FocusFirstField>
          <SpaceBetween size="m">
            {asksFirst && effect?.question}
            {props.children}
            {effect?.view}
            {phrase !== undefined && (
              <TextField label={`To confirm, type ${phrase}`} value={typed} onChange={setTyped} />
            )}
          </SpaceBetween>
        </FocusFirstField>
      </form>
    </Modal>
  );
}

/** A field with suggestions is left alone, because they would open over the dialog. */
const textFields = "input[type=search], input[type=text]:not([role=combobox]), textarea";

/** A modal focuses its close button after its content has mounted, which defeats `autoFocus`. */
export function FocusFirstField({ children }: { readonly children: ReactNode }): ReactNode {
  const content = useRef<HTMLDivElement>(null);
  useEffect(() => {
    queueMicrotask(() => content.current?.querySelector<HTMLElement>(textFields)?.focus());
  }, []);
  return <div ref={content}>{children}</div>;
}
