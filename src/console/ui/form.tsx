// A small form from a description of its fields. Every value is a string; a checkbox is "on" or "".
import Checkbox from "@cloudscape-design/components/checkbox";
import FormField from "@cloudscape-design/components/form-field";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import Select from "@cloudscape-design/components/select";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Textarea from "@cloudscape-design/components/textarea";
import { useState, type ComponentType, type ReactNode } from "react";

export interface InputProps {
  readonly value: string;
  readonly onChange: (value: string) => void;
}

export interface Choice {
  readonly value: string;
  readonly label: string;
  readonly description?: string;
  readonly disabled?: boolean;
}

export interface Field {
  readonly label: string;
  readonly description?: string;
  readonly placeholder?: string;
  readonly initial?: string | undefined;
  readonly optional?: true;
  /** `pairs`: one `key=value` on each line, for `pairsIn`. Default: a line of text. */
  readonly kind?: "number" | "multiline" | "pairs" | "checkbox" | "radio" | "password";
  /** Makes it a selection. The first is the initial one. */
  readonly choices?: readonly Choice[];
  readonly input?: ComponentType<InputProps>;
  /** Whether the field applies, given the others. */
  readonly when?: (values: Readonly<Record<string, string>>) => boolean;
}

export type Values<Key extends string> = Readonly<Record<Key, string>>;

export interface Form<Key extends string> {
  readonly values: Values<Key>;
  /** Every required field has a value, and none is malformed. */
  readonly isComplete: boolean;
  readonly isEdited: boolean;
  readonly inputs: ReactNode;
}

export function useForm<Key extends string>(fields: Readonly<Record<Key, Field>>): Form<Key> {
  const [edits, setEdits] = useState<Partial<Values<Key>>>({});
  const all = Object.entries<Field>(fields) as [Key, Field][];
  const values = Object.fromEntries(
    all.map(([key, { initial, choices }]) => [
      key,
      edits[key] ?? initial ?? choices?.[0]?.value ?? "",
    ]),
  ) as Values<Key>;
  const applicable = all.filter(([, { when }]) => when?.(values) ?? true);
  const inputs = applicable.map(([key, field]) => (
    <LabelledInput
      key={key}
      field={field}
      value={values[key]}
      onChange={(value) => {
        setEdits((before) => ({ ...before, [key]: value }));
      }}
    />
  ));
  return {
    values,
    isComplete: applicable.every(([key, field]) => isAcceptable(field, values[key])),
    isEdited: Object.keys(edits).length > 0,
    inputs: inputs.length > 0 && <SpaceBetween size="m">{inputs}</SpaceBetween>,
  };
}

function linesOf(text: string): string[] {
  return text.split("\n").filter((line) => line.trim() !== "");
}

export function pairsIn(text: string): { key: string; value: string }[] {
  return linesOf(text).map((line) => {
    const [key = "", ...value] = line.split("=");
    return { key: key.trim(), value: value.join("=").trim() };
  });
}

function problemOf({ kind }: Field, value: string): string | undefined {
  if (kind === "number" && !/^\d{0,9}$/.test(value)) return "Enter a whole number.";
  if (kind !== "pairs" || linesOf(value).every((line) => /^\s*[^=\s][^=]*=/.test(line))) {
    return undefined;
  }
  return "Write one key=value on each line.";
}

function isAcceptable(field: Field, value: string): boolean {
  if (field.kind === "checkbox") return true;
  if (value.trim() === "" && field.optional !== true) return false;
  return problemOf(field, value) === undefined;
}

type FieldProps = InputProps & { readonly field: Field };

function LabelledInput(props: FieldProps): ReactNode {
  const { field, value, onChange } = props;
  if (field.kind === "checkbox") {
    return (
      <Checkbox
        checked={value === "on"}
        description={field.description}
        onChange={({ detail }) => {
          onChange(detail.checked ? "on" : "");
        }}
      >
        {field.label}
      </Checkbox>
    );
  }
  const label = (
    <>
      {field.label}
      {field.optional && <i> – optional</i>}
    </>
  );
  return (
    <FormField label={label} description={field.description} errorText={problemOf(field, value)}>
      <Control {...props} />
    </FormField>
  );
}

function Control({ field, value, onChange }: FieldProps): ReactNode {
  const { kind, choices, placeholder = "", input: Custom } = field;
  if (Custom !== undefined) return <Custom value={value} onChange={onChange} />;
  if (choices !== undefined && kind === "radio") {
    return (
      <RadioGroup
        items={choices}
        value={value}
        onChange={({ detail }) => {
          onChange(detail.value);
        }}
      />
    );
  }
  if (choices !== undefined) {
    return (
      <Select
        options={choices}
        selectedOption={choices.find((each) => each.value === value) ?? null}
        filteringType={choices.length > 10 ? "auto" : "none"}
        filteringAriaLabel="Filter the choices"
        placeholder={placeholder}
        expandToViewport
        onChange={({ detail }) => {
          onChange(detail.selectedOption.value ?? "");
        }}
      />
    );
  }
  const shared = {
    value,
    placeholder,
    spellcheck: false,
    autoComplete: false,
    onChange: ({ detail }: { readonly detail: { readonly value: string } }) => {
      onChange(detail.value);
    },
  };
  if (kind === "multiline" || kind === "pairs") {
    return (
      <div className="mono">
        <Textarea {...shared} rows={4} />
      </div>
    );
  }
  // Browsers ignore "off" for a password, and could fill in the token with which the user signs in.
  if (kind === "password") return <Input {...shared} type="password" autoComplete="new-password" />;
  return <Input {...shared} inputMode={kind === "number" ? "numeric" : "text"} />;
}
