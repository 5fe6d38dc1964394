// The fields of grants and requests that several dialogs have.
import type { Choice, Field } from "../ui/form.tsx";

export const levelField: Field = {
  label: "Level",
  initial: "read",
  choices: [
    { value: "list", label: "List", description: "Names, metadata and history" },
    { value: "read", label: "Read", description: "Also values" },
    { value: "write", label: "Write", description: "Also create, change and delete" },
    { value: "manage", label: "Manage", description: "Also rotate, replicate and grant" },
  ],
};

const durations = Object.entries({
  "15 minutes": 900,
  "30 minutes": 1_800,
  "1 hour": 3_600,
  "2 hours": 7_200,
  "4 hours": 14_400,
  "8 hours": 28_800,
  "1 day": 86_400,
  "7 days": 604_800,
});

/** In seconds. */
export function durationChoices(belowSeconds = Infinity): Choice[] {
  return durations
    .filter(([, seconds]) => seconds < belowSeconds)
    .map(([label, seconds]) => ({ value: String(seconds), label }));
}
