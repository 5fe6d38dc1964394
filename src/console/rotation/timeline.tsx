// The recent runs of a rotation, each as its four steps and the events behind them.
import Box from "@cloudscape-design/components/box";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Steps, { type StepsProps } from "@cloudscape-design/components/steps";
import Table from "@cloudscape-design/components/table";
import type { ReactNode } from "react";
import type { RotationMoment, RotationTimeline } from "../../generated/public-contract.ts";
import { columnsOf, Panel } from "../ui/panels.tsx";
import { Secondary } from "../ui/text.tsx";
import { formatDuration, Time } from "../ui/time.tsx";
import { runChecks } from "./summary.tsx";

export const stepNames: Readonly<Record<string, string>> = {
  create: "Create the new value",
  set: "Set it at the target",
  test: "Test it",
  finish: "Make it current",
};

export function Runs({
  timelines,
  hasRun,
}: {
  readonly hasRun: boolean;
  readonly timelines: readonly RotationTimeline[];
}): ReactNode {
  return (
    <Panel title="Runs" description="The last ten, newest first.">
      {timelines.length === 0 ? (
        hasRun ? (
          "This region has no steps of the last rotation, which ran in another region or before a move."
        ) : (
          "It has not run yet."
        )
      ) : (
        <ColumnLayout borders="horizontal">
          {timelines.map((each) => (
            <Run key={each.startedDate} timeline={each} />
          ))}
        </ColumnLayout>
      )}
    </Panel>
  );
}

const eventColumns = columnsOf<RotationMoment>({
  Time: ({ date }) => <Time at={date} format="exact" />,
  Attempt: ({ attempt }) => (attempt === 0 ? "–" : attempt),
  Step: ({ step = "" }) => stepNames[step],
  Outcome: ({ outcome, attempt }) => (outcome === "begun" && attempt === 0 ? "requested" : outcome),
  Details: ({ reason }) => <span className="wrap">{reason}</span>,
});

function Run({ timeline }: { readonly timeline: RotationTimeline }): ReactNode {
  const { purpose, versionId, startedDate, moments } = timeline;
  const [type, text] = runChecks[moments.at(-1)?.outcome ?? ""] ?? ["in-progress", "Running"];
  const title = purpose === "test" ? "Test of the settings" : "Rotation";
  return (
    <section aria-label={`${title} ${versionId ?? ""}`}>
      <SpaceBetween size="s">
        <div className="row">
          <Box variant="h3" padding="n">
            {title}, <Time at={startedDate} />
          </Box>
          <div className="grow">
            <StatusIndicator type={type}>{text}</StatusIndicator>
          </div>
          <Secondary>Version {versionId}</Secondary>
        </div>
        <Steps orientation="horizontal" ariaLabel="Steps" steps={stepsOf(timeline)} />
        <ExpandableSection variant="inline" headerText={`Events (${moments.length})`}>
          <Table
            variant="embedded"
            contentDensity="compact"
            wrapLines
            items={moments}
            columnDefinitions={eventColumns}
            ariaLabels={{ tableLabel: "Events" }}
          />
        </ExpandableSection>
      </SpaceBetween>
    </section>
  );
}

/** Of the latest attempt: every attempt starts again from the first step. */
function stepsOf({ purpose, moments }: RotationTimeline): StepsProps.Step[] {
  const steps = purpose === "test" ? ["test"] : Object.keys(stepNames);
  const attempt = moments.slice(
    Math.max(
      0,
      moments.findLastIndex(({ outcome }) => outcome === "begun"),
    ),
  );
  const { step: lastStep = "", outcome = "" } = attempt.at(-1) ?? {};
  const reached = steps.indexOf(lastStep) + Number(outcome === "done");
  return steps.map((step, at) => {
    const [status, label, details] = appearanceOf(
      attempt,
      step,
      outcome === "succeeded" ? -1 : Math.sign(at - reached),
    );
    return {
      header: stepNames[step],
      status,
      statusIconAriaLabel: label,
      details: <Secondary>{details ?? label}</Secondary>,
    };
  });
}

/** `position`: below 0 for a step that is over, 0 for the one that the attempt reached. */
function appearanceOf(
  attempt: readonly RotationMoment[],
  step: string,
  position: number,
): readonly [StepsProps.Status, string, (string | undefined)?] {
  if (position > 0) return ["not-started", "Not started"];
  if (position < 0) return ["success", "Done", durationOf(attempt, step)];
  const failure = attempt.find(({ outcome }) => outcome === "failed");
  if (failure !== undefined) return ["error", "Failed", failure.reason];
  return runChecks[attempt.at(-1)?.outcome ?? ""] ?? ["loading", "Running"];
}

function durationOf(attempt: readonly RotationMoment[], step: string): string | undefined {
  const at = attempt.findLastIndex((each) => each.step === step && each.outcome !== "begun");
  const [start, end] = [attempt[at - 1]?.date, attempt[at]?.date];
  return start === undefined || end === undefined ? undefined : formatDuration(end - start);
}
