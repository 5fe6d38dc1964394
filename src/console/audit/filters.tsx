// The filters of the audit screen. They live in the URL, so a search can be shared.
import Autosuggest from "@cloudscape-design/components/autosuggest";
import Button from "@cloudscape-design/components/button";
import DateRangePicker, {
  type DateRangePickerProps,
} from "@cloudscape-design/components/date-range-picker";
import FormField from "@cloudscape-design/components/form-field";
import type { ReactNode } from "react";
import { useSearchParams } from "react-router";
import { auditOutcomes } from "../../contract/audit-search.ts";
import { callNames } from "../../contract/operations.ts";
import type { RequestOf } from "../api.ts";
import { Choice, TextField } from "../ui/fields.tsx";
import { useParameter, useTypedParameter } from "../ui/search.ts";

export const outcomeLabels = { success: "Success", denied: "Denied", error: "Error" } as const;

const unitMs = { minute: 60_000, hour: 3_600_000, day: 86_400_000 } as const;
type Unit = keyof typeof unitMs;

/** The parameter `time` is a period before now, such as `7-day`, or `start/end` in ISO 8601. */
function rangeOf(time: string): DateRangePickerProps.Value | null {
  const [, amount, unit] = /^(\d{1,6})-(minute|hour|day)$/.exec(time) ?? [];
  if (unit !== undefined) {
    return { type: "relative", key: time, amount: Number(amount), unit: unit as Unit };
  }
  const [startDate = "", endDate = ""] = time.split("/");
  const range = { type: "absolute", startDate, endDate } as const;
  return checkRange(range).valid ? range : null;
}

function checkRange(
  range: DateRangePickerProps.Value | null,
): DateRangePickerProps.ValidationResult {
  if (range?.type === "absolute" && !(Date.parse(range.startDate) <= Date.parse(range.endDate))) {
    return { valid: false, errorMessage: "Choose a start, and an end that is not before it." };
  }
  if (range?.type === "relative" && !/^[1-9]\d{0,5}$/.test(String(range.amount))) {
    return { valid: false, errorMessage: "Enter a whole number from 1 to 999999." };
  }
  return { valid: true };
}

function parameterOf(range: DateRangePickerProps.Value | null): string {
  if (range === null) return "";
  if (range.type === "relative") return `${range.amount}-${range.unit}`;
  return `${range.startDate}/${range.endDate}`;
}

function boundsOf(time: string, now: number): { since?: number; until?: number } {
  const range = rangeOf(time);
  if (range === null) return {};
  if (range.type === "relative") {
    return { since: Math.max(0, now - range.amount * unitMs[range.unit as Unit]) };
  }
  // The picker's end includes its second.
  return { since: Date.parse(range.startDate), until: Date.parse(range.endDate) + 1000 };
}

export function requestOf(search: string, now: number): RequestOf<"SearchAudit"> {
  const parameters = new URLSearchParams(search);
  const [secret, secretName, principal, action] = ["secret", "secretName", "principal", "action"]
    .map((name) => parameters.get(name)?.trim())
    .map((text) => (text === "" ? undefined : text));
  const outcome = auditOutcomes.find((each) => each === parameters.get("outcome"));
  const bounds = boundsOf(parameters.get("time") ?? "", now);
  return { secret, secretName, principal, action, outcome, ...bounds };
}

const operationOptions = callNames.toSorted().map((value) => ({ value }));
const periods = ["15-minute", "1-hour", "1-day", "7-day", "30-day"].map(
  (time) => rangeOf(time) as DateRangePickerProps.RelativeOption,
);

export function Filters(): ReactNode {
  const [parameters, setParameters] = useSearchParams();
  // A link from a secret's page names it exactly.
  const isExact = parameters.has("secretName");
  const secret = useTypedParameter(isExact ? "secretName" : "secret");
  const principal = useTypedParameter("principal");
  const action = useTypedParameter("action");
  const [outcome, setOutcome] = useParameter("outcome");
  const [time, setTime] = useParameter("time");
  return (
    <div className="audit-filters">
      <TextField
        label={isExact ? "Secret (exact name)" : "Secret"}
        placeholder="Part of a name or ARN"
        value={secret.typed}
        onChange={secret.setTyped}
      />
      <TextField
        label="Principal"
        placeholder="Part of an ARN"
        value={principal.typed}
        onChange={principal.setTyped}
      />
      <FormField label="Operation">
        <Autosuggest
          placeholder="Any operation"
          options={operationOptions}
          value={action.typed}
          onChange={({ detail }) => {
            action.setTyped(detail.value);
          }}
        />
      </FormField>
      <FormField label="Outcome">
        <Choice<string>
          options={{ "": "Any outcome", ...outcomeLabels }}
          value={outcome in outcomeLabels ? outcome : ""}
          onChange={setOutcome}
        />
      </FormField>
      <FormField label="Time">
        <DateRangePicker
          placeholder="Any time"
          expandToViewport
          relativeOptions={periods}
          customRelativeRangeUnits={["minute", "hour", "day"]}
          isValidRange={checkRange}
          value={rangeOf(time)}
          onChange={({ detail }) => {
            setTime(parameterOf(detail.value));
          }}
        />
      </FormField>
      <Button
        disabled={parameters.size === 0}
        onClick={() => {
          setParameters({});
        }}
      >
        Clear
      </Button>
    </div>
  );
}
