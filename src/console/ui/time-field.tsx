// A time in the past, typed as a duration or as a date.
import type { ReactNode } from "react";
import { timeIn } from "../../base/time-text.ts";
import { TextField } from "./fields.tsx";

interface TimeFieldProps {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

export function TimeField(props: TimeFieldProps): ReactNode {
  const isValid = props.value.trim() === "" || timeIn(props.value, Date.now()) !== undefined;
  return (
    <TextField
      {...props}
      placeholder="7d or 2027-01-31"
      errorText={
        !isValid && "Enter 15m, 2h or 7d for that long ago, or a time such as 2027-01-31 14:30."
      }
    />
  );
}
