// A button whose dialog asks for one new name.
import Button from "@cloudscape-design/components/button";
import { useState, type ReactNode } from "react";
import { Dialog } from "../ui/dialog.tsx";
import { TextField } from "../ui/fields.tsx";

interface Props {
  readonly label: string;
  readonly description: string;
  readonly initial?: string;
  readonly problemOf: (name: string) => string | false;
  readonly onName: (name: string) => void;
}

export function folderProblem(name: string): string | false {
  return (
    !/^\w[\w.-]{0,63}$/.test(name) &&
    "Use up to 64 letters, digits and characters of _.- and do not start with . or -"
  );
}

export function NameButton(props: Props): ReactNode {
  const { label, description, initial = "", problemOf, onName } = props;
  const [typed, setTyped] = useState<string>();
  const name = typed?.trim() ?? "";
  const setter = (text: string | undefined) => () => {
    setTyped(text);
  };
  return (
    <>
      <Button onClick={setter(initial)}>{label}</Button>
      {typed !== undefined && (
        <Dialog
          title={label}
          action={label}
          disabled={name === initial || problemOf(name) !== false}
          onConfirm={() => {
            setTyped(undefined);
            onName(name);
          }}
          onDismiss={setter(undefined)}
        >
          <TextField
            label="Name"
            description={description}
            errorText={name !== initial && problemOf(name)}
            value={typed}
            onChange={setTyped}
          />
        </Dialog>
      )}
    </>
  );
}
