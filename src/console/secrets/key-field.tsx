// The choice of the key that encrypts a secret. A user who may not list keys can type one.
import Autosuggest from "@cloudscape-design/components/autosuggest";
import FormField from "@cloudscape-design/components/form-field";
import type { ReactNode } from "react";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";

interface KeyFieldProps {
  readonly value: string;
  readonly onChange: (value: string) => void;
}

/** A name that is no ID and no ARN is an alias, so `payments` means `alias/payments`. */
export function toKeyId(typed: string): string {
  const name = typed.trim();
  return /^(?:$|alias\/|arn:|mrk-|[\da-f-]{36}$)/.test(name) ? name : `alias/${name}`;
}

export function KeyField({ value, onChange }: KeyFieldProps): ReactNode {
  const keys = useCall("ListKeys", {}, { enabled: useCan("ListKeys") === true }).data?.keys ?? [];
  const options = keys
    .filter(({ keyState, keyManager }) => keyState === "Enabled" && keyManager === "CUSTOMER")
    .map(({ aliases, keyId = "", description = "" }) => ({
      value: aliases[0] ?? keyId,
      description,
    }));
  return (
    <FormField
      label="Encryption key"
      constraintText="An alias, ID or ARN. Empty for the default key."
    >
      <Autosuggest
        expandToViewport
        placeholder="Default key"
        options={options}
        empty="No other keys"
        value={value}
        onChange={({ detail }) => {
          onChange(detail.value);
        }}
      />
    </FormField>
  );
}
