// The editors of a value. What is typed is not masked, because a masked field cannot be checked.
import AttributeEditor from "@cloudscape-design/components/attribute-editor";
import FileUpload from "@cloudscape-design/components/file-upload";
import FormField from "@cloudscape-design/components/form-field";
import SegmentedControl from "@cloudscape-design/components/segmented-control";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Textarea from "@cloudscape-design/components/textarea";
import type { ReactNode } from "react";
import { maxValueBytes } from "../../base/import-plan.ts";
import { TextInput } from "../ui/fields.tsx";
import { notifyError } from "../ui/notifications.tsx";
import { plural } from "../ui/time.tsx";
import {
  draftOf,
  emptyFields,
  keyProblem,
  valueOf,
  withLineEnds,
  type Draft,
  type Row,
} from "./draft.ts";

interface ValueAreaProps {
  readonly value: string;
  readonly onChange: (value: string) => void;
  /** It grows with its content. */
  readonly minRows?: number;
  readonly ariaLabel?: string;
}

/** Never a single-line input, which would drop the line breaks of a certificate or a key. */
export function ValueArea({ onChange, minRows = 1, ...area }: ValueAreaProps): ReactNode {
  const lines = area.value.split("\n").length + Math.floor(area.value.length / 120);
  return (
    <div className="mono">
      <Textarea
        {...area}
        value={area.value.replace(/\r\n?/g, "\n")}
        rows={Math.max(minRows, Math.min(lines, 20))}
        autoComplete={false}
        spellcheck={false}
        disableBrowserAutocorrect
        onChange={({ detail }) => {
          onChange(withLineEnds(area.value, detail.value));
        }}
      />
    </div>
  );
}

interface EditorProps {
  readonly draft: Draft;
  readonly onChange: (draft: Draft) => void;
}

export function DraftEditor({ draft, onChange }: EditorProps): ReactNode {
  if (draft.kind === "file") return <FileEditor draft={draft} onChange={onChange} />;
  if (draft.kind === "fields") {
    return (
      <RowsEditor
        rows={draft.rows}
        onChange={(rows) => {
          onChange({ ...draft, rows });
        }}
      />
    );
  }
  return (
    <FormField label="Value" stretch>
      <ValueArea
        minRows={6}
        value={draft.text}
        onChange={(text) => {
          onChange({ kind: "text", text });
        }}
      />
    </FormField>
  );
}

/** With a switch between keys and text. */
export function ValueEditor({ draft, onChange }: EditorProps): ReactNode {
  if (draft.kind === "file") return <DraftEditor draft={draft} onChange={onChange} />;
  const { secretString: text = "" } = valueOf(draft);
  const asFields = text === "" ? emptyFields : draftOf({ secretString: text });
  const hasBadKeys =
    draft.kind === "fields" && draft.rows.some((_, at) => keyProblem(draft.rows, at));
  return (
    <SpaceBetween size="m">
      <SegmentedControl
        label="Editor"
        selectedId={draft.kind}
        options={[
          {
            id: "fields",
            text: "Key/value",
            disabled: asFields.kind !== "fields",
            disabledReason: "The text is not a JSON object.",
          },
          { id: "text", text: "Text", disabled: hasBadKeys, disabledReason: "Correct the keys." },
        ]}
        onChange={({ detail }) => {
          onChange(detail.selectedId === "text" ? { kind: "text", text } : asFields);
        }}
      />
      <DraftEditor draft={draft} onChange={onChange} />
    </SpaceBetween>
  );
}

interface RowsEditorProps {
  readonly rows: readonly Row[];
  readonly onChange: (rows: readonly Row[]) => void;
  /** What a row is. */
  readonly noun?: "key" | "tag";
}

export function RowsEditor({ rows, onChange, noun = "key" }: RowsEditorProps): ReactNode {
  const setter = (at: number, field: "key" | "value") => (text: string) => {
    onChange(rows.map((row, each) => (each === at ? { ...row, [field]: text } : row)));
  };
  const isTag = noun === "tag";
  const ValueInput = isTag ? TextInput : ValueArea;
  return (
    <AttributeEditor<Row>
      items={rows}
      addButtonText={`Add ${noun}`}
      removeButtonText="Remove"
      removeButtonAriaLabel={({ key }) => `Remove ${key}`}
      definition={[
        {
          label: isTag ? "Tag key" : "Key",
          errorText: (_, at) => keyProblem(rows, at),
          control: ({ key }, at) => <TextInput value={key} onChange={setter(at, "key")} />,
        },
        {
          label: isTag ? "Tag value" : "Value",
          control: ({ value }, at) => <ValueInput value={value} onChange={setter(at, "value")} />,
        },
      ]}
      onAddButtonClick={() => {
        onChange([...rows, { key: "", value: "" }]);
      }}
      onRemoveButtonClick={({ detail }) => {
        onChange(rows.toSpliced(detail.itemIndex, 1));
      }}
    />
  );
}

function FileEditor({
  draft,
  onChange,
}: EditorProps & { readonly draft: { kind: "file" } }): ReactNode {
  const choose = async (file: File | undefined): Promise<void> => {
    // One byte beyond the limit is enough to reject it.
    const start = await file?.slice(0, maxValueBytes + 1).arrayBuffer();
    onChange({ kind: "file", ...(file && { file }), bytes: start && new Uint8Array(start) });
  };
  return (
    <FormField label="File" description="It is stored as a binary value, byte for byte.">
      <FileUpload
        showFileSize
        value={draft.file === undefined ? [] : [draft.file]}
        constraintText={`At most ${plural(maxValueBytes, "byte")}.`}
        onChange={({ detail }) => void choose(detail.value[0]).catch(notifyError)}
      />
    </FormField>
  );
}
