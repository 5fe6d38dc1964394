// A dialog with one action: a small form, or a confirmation. It is open while it is rendered.
import Box from "@cloudscape-design/components/box";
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
  /** Of `useChange` with `errors: "inline"`. */
  readonly change?: { readonly isPending: boolean; readonly error: Error | null };
  readonly size?: ModalProps.Size;
  readonly onConfirm: () => void;
  readonly onDismiss: () => void;
  readonly children: ReactNode;
}

export function Dialog(props: DialogProps): ReactNode {
  const { title, action, phrase, change, size = "medium", onConfirm, onDismiss } = props;
  const form = useId();
  const [typed, setTyped] = useState("");
  const isReady = props.disabled !== true && (phrase ?? typed) === typed;
  const isPending = change?.isPending === true;
  const footer = (
    <Box float="right">
      <Actions>
        <Button variant="link" formAction="none" onClick={onDismiss}>
          Cancel
        </Button>
        <Button variant="primary" form={form} disabled={!isReady} loading={isPending}>
          {action}
        </Button>
      </Actions>
    </Box>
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
            {props.children}
            {phrase !== undefined && (
              <TextField label={`To confirm, type ${phrase}`} value={typed} onChange={setTyped} />
            )}
            {change?.error && <ErrorAlert error={change.error} />}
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
