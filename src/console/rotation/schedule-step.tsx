// The wizard's schedule: its form, and the next windows as the server computes them.
import Table from "@cloudscape-design/components/table";
import type { UseQueryResult } from "@tanstack/react-query";
import type { ReactNode } from "react";
import type {
  PreviewRotationResponse,
  RotationRules,
  RotationWindow,
} from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useForm, type Field, type Form } from "../ui/form.tsx";
import { columnsOf, Panel } from "../ui/panels.tsx";
import { useDebounced } from "../ui/search.ts";
import { Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";

const modes = [
  { value: "days", label: "Every number of days" },
  { value: "weekly", label: "Weekly" },
  { value: "expression", label: "Schedule expression" },
  { value: "none", label: "Only on demand" },
];
const weekdays = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"].map(
  (label) => ({ label, value: label.slice(0, 3).toUpperCase() }),
);
const hours = Array.from({ length: 24 }, (_, hour) => ({
  value: String(hour),
  label: `${String(hour).padStart(2, "0")}:00`,
}));

function inMode(...wanted: readonly string[]): NonNullable<Field["when"]> {
  return (values) => wanted.includes(values["mode"] ?? "");
}

function modeOf(stored: RotationRules | undefined): string {
  if (stored?.scheduleExpression !== undefined) return "expression";
  return stored === undefined || stored.automaticallyAfterDays !== undefined ? "days" : "none";
}

function fieldsOf(stored: RotationRules | undefined) {
  return {
    mode: { label: "Schedule", choices: modes, initial: modeOf(stored) },
    days: {
      label: "Days",
      description: "1 to 1000, counted from the last new value",
      kind: "number",
      initial: String(stored?.automaticallyAfterDays ?? 30),
      when: inMode("days"),
    },
    weekday: { label: "Day", choices: weekdays, when: inMode("weekly") },
    hour: { label: "Start time (UTC)", choices: hours, initial: "2", when: inMode("weekly") },
    expression: {
      label: "Expression",
      description: "In UTC, such as rate(6 hours) or cron(0 8 1 * ? *)",
      initial: stored?.scheduleExpression,
      when: inMode("expression"),
    },
    duration: {
      label: "Window in hours",
      description: "The rotation and its retries run within it.",
      kind: "number",
      optional: true,
      initial: stored?.duration?.replace("h", ""),
      when: inMode("days", "weekly", "expression"),
    },
    now: {
      label: "Rotate now",
      description: "Otherwise the settings are only tested, with the current value.",
      kind: "checkbox",
      initial: stored === undefined ? "on" : "",
    },
  } satisfies Record<string, Field>;
}

type ScheduleForm = Form<keyof ReturnType<typeof fieldsOf>>;

function rulesOf({
  mode,
  days,
  weekday,
  hour,
  expression,
  duration,
}: ScheduleForm["values"]): RotationRules {
  if (mode === "none") return {};
  const window = duration === "" ? {} : { duration: `${duration}h` };
  if (mode === "days") return { automaticallyAfterDays: Number(days), ...window };
  const scheduleExpression =
    mode === "weekly" ? `cron(0 ${hour} ? * ${weekday} *)` : expression.trim();
  return { scheduleExpression, ...window };
}

export interface Schedule {
  readonly form: ScheduleForm;
  readonly request: { readonly rotationRules: RotationRules; readonly rotateImmediately: boolean };
  readonly preview: UseQueryResult<PreviewRotationResponse>;
  /** The form is complete, and the server has not rejected it. */
  readonly isValid: boolean;
}

export function useSchedule(secretId: string, stored: RotationRules | undefined): Schedule {
  const form = useForm(fieldsOf(stored));
  const request = {
    rotationRules: rulesOf(form.values),
    rotateImmediately: form.values.now === "on",
  };
  const settled = useDebounced(form.isComplete ? JSON.stringify(request) : "", 300);
  const previewed = JSON.parse(settled || "{}") as Partial<typeof request>;
  const preview = useCall(
    "PreviewRotation",
    { secretId, ...previewed },
    { enabled: settled !== "" },
  );
  const isRejected = preview.isError && settled === JSON.stringify(request);
  return { form, request, preview, isValid: form.isComplete && !isRejected };
}

const columns = columnsOf<RotationWindow>({
  From: ({ startDate }) => <Time at={startDate} format="exact" />,
  Until: ({ endDate }) => <Time at={endDate} format="exact" />,
  Starts: ({ startDate }) => <Time at={startDate} />,
});

export function NextDates({ form, preview }: Schedule): ReactNode {
  return (
    <Panel title="Next dates" description="The secret rotates once in each window.">
      {form.isComplete ? (
        <Loaded query={preview}>
          {({ windows }) => (
            <Table
              variant="embedded"
              contentDensity="compact"
              wrapLines
              items={windows}
              columnDefinitions={columns}
              ariaLabels={{ tableLabel: "Next dates" }}
              empty="Without a schedule, it rotates only on request."
            />
          )}
        </Loaded>
      ) : (
        "Complete the schedule to see them."
      )}
    </Panel>
  );
}
