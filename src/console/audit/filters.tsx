// The filters of the audit screen: first what happened, by whom and where, and then the names of
// secrets and operations. They live in the URL, so a search can be shared.
import Autosuggest from "@cloudscape-design/components/autosuggest";
import Button from "@cloudscape-design/components/button";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import FormField from "@cloudscape-design/components/form-field";
import SegmentedControl from "@cloudscape-design/components/segmented-control";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useEffect, useState, type ReactNode } from "react";
import { useSearchParams } from "react-router";
import { timeIn } from "../../base/time-text.ts";
import { auditCategories, auditOutcomes } from "../../contract/audit-search.ts";
import { callNames } from "../../contract/operations.ts";
import type { RequestOf } from "../api.ts";
import { useCan } from "../ui/can.ts";
import { Choice, TextField } from "../ui/fields.tsx";
import { useTypedParameter } from "../ui/search.ts";
import { TimeField } from "../ui/time-field.tsx";
import { useWholeList } from "../ui/whole-list.ts";

export const outcomeLabels = { success: "Success", denied: "Denied", error: "Error" } as const;

export function requestOf(search: string, now: number): RequestOf<"SearchAudit"> {
  const parameters = new URLSearchParams(search);
  const [secret, secretName, principal, action, typed] = [
    "secret",
    "secretName",
    "principal",
    "action",
    "folder",
  ]
    .map((name) => parameters.get(name)?.trim())
    .map((text) => (text === "" ? undefined : text));
  const outcome = auditOutcomes.find((each) => each === parameters.get("outcome"));
  const [since, until] = ["since", "until"].map((name) => timeIn(parameters.get(name) ?? "", now));
  const category = auditCategories.find((each) => each === parameters.get("category"));
  const folder = typed?.replace(/\/?$/, "/");
  return { secret, secretName, folder, category, principal, action, outcome, since, until };
}

const operationOptions = callNames.toSorted().map((value) => ({ value }));

/** Each question stands for these values of the parameters `category` and `outcome`. */
const questions = [
  { id: "all", text: "Everything", category: "", outcome: "" },
  { id: "reads", text: "Reads", category: "reads", outcome: "" },
  { id: "changes", text: "Changes", category: "changes", outcome: "" },
  { id: "denials", text: "Denials", category: "", outcome: "denied" },
] as const;

type Selection = Readonly<Record<"category" | "outcome", string>>;

/** Reads and changes are successful calls, so the two parameters are always set together. */
function useSelection(): [Selection, (selection: Selection) => void] {
  const [parameters, setParameters] = useSearchParams();
  const select = (selection: Selection): void => {
    const next = new URLSearchParams(location.search);
    for (const name of ["category", "outcome"] as const) {
      if (selection[name] === "") next.delete(name);
      else next.set(name, selection[name]);
    }
    setParameters(next, { replace: true });
  };
  return [
    { category: parameters.get("category") ?? "", outcome: parameters.get("outcome") ?? "" },
    select,
  ];
}

export function Filters(): ReactNode {
  const [parameters, setParameters] = useSearchParams();
  const [{ category, outcome }, select] = useSelection();
  const asked = questions.find((each) => each.category === category && each.outcome === outcome);
  const principal = useTypedParameter("principal");
  const [since, until] = [useTypedParameter("since"), useTypedParameter("until")];
  const [from, to] = [since, until].map(({ typed }) => timeIn(typed, Date.now()));
  // A filter that a link has set must not be out of sight.
  const hasMore =
    asked === undefined || ["secret", "secretName", "action"].some((name) => parameters.has(name));
  const [isExpanded, setExpanded] = useState(hasMore);
  useEffect(() => {
    if (hasMore) setExpanded(true);
  }, [hasMore]);
  return (
    <SpaceBetween size="s">
      <SegmentedControl
        label="Show"
        options={questions.map(({ id, text }) => ({ id, text }))}
        selectedId={asked?.id ?? null}
        onChange={({ detail }) => {
          select(questions.find(({ id }) => id === detail.selectedId) ?? questions[0]);
        }}
      />
      <div className="audit-filters">
        <TextField
          label="By whom"
          placeholder="Part of a name or ARN"
          value={principal.typed}
          onChange={principal.setTyped}
        />
        <EnvironmentField />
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
      {from !== undefined && to !== undefined && from >= to && (
        <span role="alert">Until must be later than Since. A day alone means its start.</span>
      )}
      <ExpandableSection
        headerText="More filters"
        expanded={isExpanded}
        onChange={({ detail }) => {
          setExpanded(detail.expanded);
        }}
      >
        <MoreFilters />
      </ExpandableSection>
    </SpaceBetween>
  );
}

function EnvironmentField(): ReactNode {
  const folder = useTypedParameter("folder");
  // Every listing is audited, so this one waits until someone wants a suggestion.
  const [isUsed, setUsed] = useState(false);
  const enabled = useCan("ListEnvironments") === true && isUsed;
  const environments = useWholeList("ListEnvironments", { enabled }).data?.items ?? [];
  return (
    <FormField label="Environment">
      <Autosuggest
        placeholder="Any environment or folder"
        options={environments.flatMap(({ prefix }) => (prefix ? { value: prefix } : []))}
        value={folder.typed}
        onFocus={() => {
          setUsed(true);
        }}
        onChange={({ detail }) => {
          folder.setTyped(detail.value);
        }}
      />
    </FormField>
  );
}

function MoreFilters(): ReactNode {
  const [parameters] = useSearchParams();
  // A link from a secret's page names it exactly.
  const isExact = parameters.has("secretName");
  const secret = useTypedParameter(isExact ? "secretName" : "secret");
  const action = useTypedParameter("action");
  const [{ outcome }, select] = useSelection();
  return (
    <div className="audit-filters">
      <TextField
        label={isExact ? "Secret (exact name)" : "Secret"}
        placeholder="Part of a name or ARN"
        value={secret.typed}
        onChange={secret.setTyped}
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
          onChange={(chosen) => {
            select({ category: "", outcome: chosen });
          }}
        />
      </FormField>
    </div>
  );
}
