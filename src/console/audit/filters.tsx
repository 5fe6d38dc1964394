// The filters of the audit screen. They live in the URL, so a search can be shared.
import Autosuggest from "@cloudscape-design/components/autosuggest";
import Button from "@cloudscape-design/components/button";
import FormField from "@cloudscape-design/components/form-field";
import type { ReactNode } from "react";
import { useSearchParams } from "react-router";
import { timeIn } from "../../base/time-text.ts";
import { auditOutcomes } from "../../contract/audit-search.ts";
import { callNames } from "../../contract/operations.ts";
import type { RequestOf } from "../api.ts";
import { Choice, TextField } from "../ui/fields.tsx";
import { withQuery } from "../ui/links.ts";
import { useParameter, useTypedParameter } from "../ui/search.ts";
import { TimeField } from "../ui/time-field.tsx";

export const outcomeLabels = { success: "Success", denied: "Denied", error: "Error" } as const;

/** Links of earlier releases have `time`: a period such as `7-day`, or `start/end`. */
export function withoutPeriod(search: string): string {
  const parameters = new URLSearchParams(search);
  const [since = "", end = ""] =
    parameters
      .get("time")
      ?.replace(/^(\d+)-([mhd])[a-z]+$/, "$1$2")
      .split("/") ?? [];
  parameters.delete("time");
  // That end includes its second.
  const until = new Date(Date.parse(end) + 1000).toJSON() as string | null;
  return withQuery(`/audit?${parameters.toString()}`, { since, until: until ?? "" });
}

export function requestOf(search: string, now: number): RequestOf<"SearchAudit"> {
  const parameters = new URLSearchParams(search);
  const [secret, secretName, principal, action] = ["secret", "secretName", "principal", "action"]
    .map((name) => parameters.get(name)?.trim())
    .map((text) => (text === "" ? undefined : text));
  const outcome = auditOutcomes.find((each) => each === parameters.get("outcome"));
  const [since, until] = ["since", "until"].map((name) => timeIn(parameters.get(name) ?? "", now));
  return { secret, secretName, principal, action, outcome, since, until };
}

const operationOptions = callNames.toSorted().map((value) => ({ value }));

export function Filters(): ReactNode {
  const [parameters, setParameters] = useSearchParams();
  // A link from a secret's page names it exactly.
  const isExact = parameters.has("secretName");
  const secret = useTypedParameter(isExact ? "secretName" : "secret");
  const principal = useTypedParameter("principal");
  const action = useTypedParameter("action");
  const [outcome, setOutcome] = useParameter("outcome");
  const [since, until] = [useTypedParameter("since"), useTypedParameter("until")];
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
      <TimeField label="Since" value={since.typed} onChange={since.setTyped} />
      <TimeField label="Until" value={until.typed} onChange={until.setTyped} />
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
