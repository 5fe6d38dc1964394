// A button for one operation, with its dialog. It is hidden from users who may not call it.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button, { type ButtonProps } from "@cloudscape-design/components/button";
import CopyToClipboard from "@cloudscape-design/components/copy-to-clipboard";
import KeyValuePairs from "@cloudscape-design/components/key-value-pairs";
import Modal, { type ModalProps } from "@cloudscape-design/components/modal";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useCallback, useEffect, useState, type ReactNode } from "react";
import type { Operation, RequestOf, ResponseOf } from "../api.ts";
import { breakable } from "./breakable.tsx";
import { useCan, type Check } from "./can.ts";
import { useChange, type ChangeOptions, type Pending } from "./change.ts";
import { Dialog } from "./dialog.tsx";
import { passHazards } from "./consent.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { useForm, type Field, type Values } from "./form.tsx";

export interface ChangeButtonProps<Op extends Operation, Key extends string> extends Omit<
  ChangeOptions<Op>,
  "errors"
> {
  readonly operation: Op;
  /** As for `useCan`. */
  readonly resource?: string | undefined;
  readonly label: string;
  /** The dialog's heading, which also names a button in a table's row. Default: the label. */
  readonly title?: string;
  readonly variant?: ButtonProps.Variant;
  /** What the user must type first. */
  readonly phrase?: string;
  readonly fields?: Readonly<Record<Key, Field>>;
  readonly request: (values: Values<Key>) => Pending<Op>;
  /** The user must accept these before the request is sent. */
  readonly findHazards?: (values: Values<Key>) => Promise<readonly Hazard[]> | readonly Hazard[];
  /** Shown after the call until the user closes it. Nothing else keeps the response. */
  readonly result?: (response: ResponseOf<Op>) => ReactNode;
  /** Closes the result after this time. */
  readonly resultMs?: number;
  readonly resultSize?: ModalProps.Size;
  /** Makes Cancel the primary button, always or for certain choices in the form. */
  readonly isHarmful?: true | ((values: Values<Key>) => boolean);
  /** The consequences. */
  readonly children?: ReactNode;
}

export function ChangeButton<Op extends Operation, Key extends string = never>(
  props: ChangeButtonProps<Op, Key>,
): ReactNode {
  const { label, title = label, variant = "normal" } = props;
  const [isOpen, setOpen] = useState(false);
  const isAllowed = useCan(...checkOf(props)) === true;
  const close = useCallback(() => {
    setOpen(false);
  }, []);
  return (
    <>
      {isAllowed && (
        <Button
          variant={variant}
          formAction="none"
          wrapText={false}
          ariaLabel={variant === "inline-link" ? title : label}
          onClick={() => {
            setOpen(true);
          }}
        >
          {label}
        </Button>
      )}
      {isOpen && <ChangeSteps {...props} onClose={close} />}
    </>
  );
}

/** Shows the dialog and then its result, for a caller that has a button of its own. */
export function ChangeSteps<Op extends Operation, Key extends string = never>(
  props: ChangeButtonProps<Op, Key> & { readonly onClose: () => void },
): ReactNode {
  const { label, title = label, result, resultMs, resultSize = "medium", onClose } = props;
  const [shown, setShown] = useState<{ readonly response: ResponseOf<Op> }>();
  useEffect(() => {
    if (shown === undefined || resultMs === undefined) return undefined;
    const timer = setTimeout(onClose, resultMs);
    return () => {
      clearTimeout(timer);
    };
  }, [shown, resultMs, onClose]);
  const onSuccess = (response: ResponseOf<Op>, request: RequestOf<Op>): void => {
    if (result === undefined) onClose();
    else setShown({ response });
    props.onSuccess?.(response, request);
  };
  if (shown === undefined) {
    return <ChangeDialog {...props} title={title} onSuccess={onSuccess} onDismiss={onClose} />;
  }
  const done = (
    <Box float="right">
      <Button variant="primary" onClick={onClose}>
        Done
      </Button>
    </Box>
  );
  return (
    <Modal
      visible
      header={title}
      size={resultSize}
      footer={done}
      onDismiss={({ detail }) => {
        if (detail.reason !== "overlay") onClose();
      }}
    >
      {result?.(shown.response)}
    </Modal>
  );
}

/** Without a resource or a form, the request is already known, and its fields may decide. */
function checkOf<Op extends Operation, Key extends string>(
  props: ChangeButtonProps<Op, Key>,
): Check {
  const { operation, resource, fields, request } = props;
  const isKnown = resource === undefined && fields === undefined;
  return [operation, resource, isKnown ? request({} as Values<Key>) : undefined];
}

function ChangeDialog<Op extends Operation, Key extends string>(
  props: ChangeButtonProps<Op, Key> & { readonly title: string; readonly onDismiss: () => void },
): ReactNode {
  const { operation, title, label, phrase, request, children, onDismiss } = props;
  const form = useForm(props.fields ?? ({} as Record<Key, Field>));
  const change = useChange(operation, { ...props, errors: "inline" });
  const checkedRequest = async (): Promise<RequestOf<Op>> => {
    await passHazards((await props.findHazards?.(form.values)) ?? []);
    return request(form.values);
  };
  return (
    <Dialog
      title={title}
      action={label === "Edit" ? "Save" : label}
      phrase={phrase}
      isHarmful={props.isHarmful === true || props.isHarmful?.(form.values) === true}
      disabled={!form.isComplete}
      change={change}
      onConfirm={() => void change.run(checkedRequest())}
      onDismiss={onDismiss}
    >
      {children !== undefined && <div className="wrap">{children}</div>}
      {form.inputs}
    </Dialog>
  );
}

/** Text with a button that copies it. */
export function Copyable({
  label,
  text = "",
  isValue = false,
}: {
  readonly label: string;
  readonly text: string | undefined;
  readonly isValue?: boolean;
}): ReactNode {
  return (
    <span className={isValue ? "value" : "wrap"} translate="no">
      <CopyToClipboard
        variant="inline"
        textToCopy={text}
        textToDisplay={isValue ? text : breakable(text)}
        copyButtonAriaLabel={`Copy ${label}`}
        copySuccessText="Copied"
        copyErrorText="The browser did not allow copying"
      />
    </span>
  );
}

/** New credentials, by their labels. */
export function ShownOnce({
  values,
}: {
  readonly values: Readonly<Record<string, string | undefined>>;
}): ReactNode {
  const items = Object.entries(values).map(([label, text]) => ({
    label,
    value: (
      <span className="mono">
        <Copyable label={label} text={text} />
      </span>
    ),
  }));
  return (
    <SpaceBetween size="m">
      <Alert type="warning">Copy it now. It cannot be shown again.</Alert>
      <KeyValuePairs items={items} />
    </SpaceBetween>
  );
}
