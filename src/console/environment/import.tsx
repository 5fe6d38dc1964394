// Stages the variables of a .env file. The browser parses it, as `holdfast import` would.
import FormField from "@cloudscape-design/components/form-field";
import RadioGroup, { type RadioGroupProps } from "@cloudscape-design/components/radio-group";
import { useEffect, useEffectEvent, useState, type ReactNode } from "react";
import type { Dialect } from "../../base/dotenv-dialects.ts";
import { requireDotenvName } from "../../base/file-format.ts";
import { decodeText, maxFileBytes, TextError } from "../../base/text.ts";
import { importedDotenv } from "../../features/environments/shared/imported.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Choice } from "../ui/fields.tsx";
import { notify } from "../ui/notifications.tsx";
import { ValueArea } from "../values/editor.tsx";
import type { Sheet } from "./sheet.ts";
import { DialectError } from "../../base/dotenv.ts";

const dialects: Readonly<Record<Dialect | "", string>> = {
  "": "Any of the usual ones",
  dotenv: "dotenv (Node.js)",
  python: "python-dotenv",
  docker: "docker run",
  compose: "Docker Compose",
  systemd: "systemd",
  shell: "Shell",
};

interface Props {
  readonly sheet: Sheet;
  readonly source: Blob;
  /** The folders that the user may change. */
  readonly targets: readonly string[];
  readonly onStaged: () => void;
  readonly onDismiss: () => void;
}

function explained(error: unknown): Error {
  if (!(error instanceof TextError)) return error as Error;
  const terms = { option: "dialect", naming: "as the dialect" };
  const reason =
    error instanceof DialectError ? error.problem + error.advice(terms) : error.message;
  return new Error(`Cannot import the file: ${reason}.`);
}

/** Pasted lines have no name. Throws `TextError`. */
function dialectOf(source: Blob): Dialect | undefined {
  return source instanceof File ? requireDotenvName(source.name) : undefined;
}

async function textIn(source: Blob): Promise<string> {
  dialectOf(source);
  if (source.size > maxFileBytes.dotenv) throw new TextError("it is larger than 1 MiB");
  return decodeText(new Uint8Array(await source.arrayBuffer()));
}

/** It appears only if there is a choice of environments, or a mistake in the file. */
export function Import({ sheet, source, targets, onStaged, onDismiss }: Props): ReactNode {
  const [text, setText] = useState<string>();
  const [target, setTarget] = useState(targets[0] ?? "");
  const [dialect, setDialect] = useState<Dialect | "">("");
  const [error, setError] = useState<Error | null>(null);
  const stage = (all: string): void => {
    try {
      const { wanted, ignoredLines } = importedDotenv(all, dialect || dialectOf(source));
      if (wanted.size === 0) throw new TextError("it has no variables");
      if (ignoredLines.length > 0) notify(`This dialect ignores line ${ignoredLines.join(", ")}.`);
      sheet.stage(target, wanted);
      onStaged();
    } catch (failure) {
      setError(explained(failure));
    }
  };
  const onLoaded = useEffectEvent((loaded: string) => {
    if (text !== undefined) return;
    setText(loaded);
    if (targets.length === 1) stage(loaded);
  });
  useEffect(() => {
    textIn(source).then(onLoaded, (failure: unknown) => {
      setError(explained(failure));
    });
  }, [source]);
  if (text === undefined && error === null) return null;
  return (
    <Dialog
      title="Import a .env file"
      action="Review"
      size="large"
      disabled={text === undefined}
      change={{ isPending: false, error }}
      onConfirm={() => {
        stage(text ?? "");
      }}
      onDismiss={onDismiss}
    >
      <FormField label="Into">
        <RadioGroup
          ref={takeFocus}
          items={targets.map((value) => ({ value, label: value }))}
          value={target}
          onChange={({ detail }) => {
            setTarget(detail.value);
          }}
        />
      </FormField>
      {error !== null && text !== undefined && (
        <>
          <FormField label="Lines" stretch>
            <ValueArea minRows={4} value={text} onChange={setText} />
          </FormField>
          <FormField label="Dialect" constraintText="Programs read quotes, # and $ differently.">
            <Choice options={dialects} value={dialect} onChange={setDialect} />
          </FormField>
        </>
      )}
    </Dialog>
  );
}

/** Enter after a paste must confirm the dialog, and not press its Close button. */
function takeFocus(group: RadioGroupProps.Ref | null): void {
  group?.focus();
}
