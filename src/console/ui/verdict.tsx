// Whether a report is clear, has findings, or is incomplete, and what it did not examine.
import Alert from "@cloudscape-design/components/alert";
import type { ReactNode } from "react";
import { outcomeOf, verdictHeading, type Verdict } from "../../contract/verdict.ts";
import { withLocalTimes } from "./time.tsx";

const types = { clear: "success", findings: "warning", incomplete: "error" } as const;

interface VerdictProps {
  readonly verdict: Verdict;
  /** What was examined. */
  readonly notes?: readonly string[];
}

export function VerdictAlert({ verdict, notes = [] }: VerdictProps): ReactNode {
  return (
    <div role="status">
      <Alert type={types[outcomeOf(verdict)]} header={verdictHeading(verdict)}>
        {[...verdict.gaps, ...notes].map((line, at) => (
          <div key={at} className="wrap">
            {withLocalTimes(line)}
          </div>
        ))}
      </Alert>
    </div>
  );
}
