// A revealed value, and the difference between two.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import SegmentedControl from "@cloudscape-design/components/segmented-control";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Table from "@cloudscape-design/components/table";
import TextFilter from "@cloudscape-design/components/text-filter";
import { diffLines } from "diff";
import { useState, type ReactNode } from "react";
import { plainValue } from "../../base/json-object.ts";
import { isSameValue } from "../../contract/secret-value.ts";
import { plural } from "../ui/time.tsx";
import { changedKeys, fieldsOf, jsonProblem } from "./draft.ts";
import type { Value } from "./reveal.ts";
import { Copyable } from "../ui/change-button.tsx";

export const mask = "••••••••••••";

function textOf({ secretString = "", secretBinary }: Value): string {
  return secretBinary ? `Binary value of ${plural(secretBinary.length, "byte")}` : secretString;
}

export function Code({ children }: { readonly children: ReactNode }): ReactNode {
  return (
    <pre className="code mono value" translate="no">
      {children}
    </pre>
  );
}

export function ValueView({ value }: { readonly value: Value }): ReactNode {
  const [view, setView] = useState("fields");
  const [filter, setFilter] = useState("");
  const fields = fieldsOf(value.secretString);
  if (fields === undefined) return <Code>{textOf(value)}</Code>;
  const table = (
    <Table
      variant="embedded"
      wrapLines
      ariaLabels={{ tableLabel: "Keys and values" }}
      items={[...fields].filter(([key]) => key.toLowerCase().includes(filter.toLowerCase()))}
      empty="No keys"
      columnDefinitions={[
        { header: "Key", width: "30%", isRowHeader: true, cell: ([key]) => key },
        {
          header: "Value",
          cell: ([key, json]) => (
            <span className="mono">
              <Copyable isValue text={plainValue(json)} label={key} />
            </span>
          ),
        },
      ]}
    />
  );
  return (
    <SpaceBetween size="s">
      <div className="row">
        <SegmentedControl
          label="View"
          selectedId={view}
          options={[
            { id: "fields", text: "Key/value" },
            { id: "text", text: "Text" },
          ]}
          onChange={({ detail }) => {
            setView(detail.selectedId);
          }}
        />
        {view === "fields" && fields.size > 8 && (
          <TextFilter
            filteringText={filter}
            filteringPlaceholder="Find a key"
            filteringAriaLabel="Find a key"
            onChange={({ detail }) => {
              setFilter(detail.filteringText);
            }}
          />
        )}
      </div>
      {view === "fields" ? table : <Code>{textOf(value)}</Code>}
    </SpaceBetween>
  );
}

type Line = readonly [mark: "+" | "-" | " ", text: string];

/** Keys that did not change are left out, and so are not revealed. */
function fieldLines(before: Value, after: Value): Line[] {
  const [was, is] = [before, after].map((each) => fieldsOf(textOf(each) || "{}"));
  if (was === undefined || is === undefined) return [];
  return changedKeys(was, is).flatMap((key) =>
    (["-", "+"] as const).flatMap((mark): Line[] => {
      const json = (mark === "-" ? was : is).get(key);
      return json === undefined ? [] : [[mark, `${key}: ${json}`]];
    }),
  );
}

function textLines(was: string, is: string): Line[] {
  // The cost grows with the square of the number of changed lines.
  const parts = was === is ? undefined : diffLines(was, is, { maxEditLength: 1000 });
  const marked: Line[] = parts?.map(({ added, removed, value }) => [
    added ? "+" : removed ? "-" : " ",
    value,
  ]) ?? [
    ["-", was],
    ["+", is],
  ];
  // Otherwise a change of only the final line break would be invisible.
  const end = was !== "" && is !== "" && was.endsWith("\n") !== is.endsWith("\n") ? " ↵" : "";
  return marked.flatMap(([mark, text]) =>
    (text.match(/[^\n]*\n|[^\n]+/g) ?? []).map((line): Line => [mark, line.replace("\n", end)]),
  );
}

const lineClasses = { "+": "added", "-": "removed", " ": undefined };

export function ValueDiff({ before, after }: Record<"before" | "after", Value>): ReactNode {
  if (isSameValue(before, after)) return <Box>The values are the same.</Box>;
  const byKey = fieldLines(before, after);
  return <Lines lines={byKey.length > 0 ? byKey : textLines(textOf(before), textOf(after))} />;
}

export function TextDiff({ before, after }: Record<"before" | "after", string>): ReactNode {
  return <Lines lines={textLines(before, after)} />;
}

function Lines({ lines }: { readonly lines: readonly Line[] }): ReactNode {
  return (
    <Code>
      {lines.map(([mark, text], at) => (
        <div key={at} className={lineClasses[mark]}>
          {mark} {text}
        </div>
      ))}
    </Code>
  );
}

export function RotationWarning(): ReactNode {
  return (
    <Alert type="warning">
      This secret is rotated. Changing it here does not change the password in its database or
      service.
    </Alert>
  );
}

export function JsonWarning({ before, after }: Record<"before" | "after", Value>): ReactNode {
  const problem = jsonProblem(before, after);
  return (
    problem !== undefined && (
      <Alert type="warning" header={problem}>
        An application that reads keys from this secret may start without them, or fail.
      </Alert>
    )
  );
}
