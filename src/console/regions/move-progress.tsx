// Carries out a confirmed change of the primary region, and shows its progress and what it left.
import Alert, { type AlertProps } from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import ProgressBar from "@cloudscape-design/components/progress-bar";
import SpaceBetween from "@cloudscape-design/components/space-between";
import TextContent from "@cloudscape-design/components/text-content";
import { useQuery } from "@tanstack/react-query";
import { useRef, useState, type ReactNode } from "react";
import { checkEnvironments } from "../../contract/health/environments.ts";
import {
  defaultMoveWaitSeconds,
  untilComplete,
  describeConsulted,
  describeTornBatch,
} from "../../features/replication/shared/region-moves.ts";
import type { FailOverResponse } from "../../generated/public-contract.ts";
import { queryClient, read } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { Properties, Panel } from "../ui/panels.tsx";
import { PageLink } from "../ui/text.tsx";
import { ErrorAlert } from "../ui/states.tsx";
import { plural, Time } from "../ui/time.tsx";
import type { Moved } from "./moves.ts";
import { Orphans } from "./orphans.tsx";

interface Run {
  readonly isRunning: boolean;
  readonly secrets: number;
  readonly last: Partial<Moved>;
  readonly error?: unknown;
}

/** A run goes on if the user leaves the page: stopping halfway would split the secrets. */
export function useMoveRun(send: () => Promise<Moved>): {
  run: Run | undefined;
  start: () => void;
} {
  const [run, setRun] = useState<Run>();
  const isRunning = useRef(false);
  const carryOut = async (before: number): Promise<void> => {
    let current: Run = { isRunning: true, secrets: before, last: {} };
    const update = (change: Partial<Run>): void => {
      setRun((current = { ...current, ...change }));
    };
    update({});
    try {
      await untilComplete(send, defaultMoveWaitSeconds, (last) => {
        update({ last, secrets: before + (last.secrets ?? 0) });
      });
    } catch (error) {
      update({ error });
    }
    isRunning.current = false;
    update({ isRunning: false });
    void queryClient.invalidateQueries();
  };
  const start = (): void => {
    if (isRunning.current) return;
    isRunning.current = true;
    void carryOut(run?.secrets ?? 0);
  };
  return { run, start };
}

function outcomeOf({ problems = [] }: Pick<Moved, "problems">): AlertProps {
  return problems.length === 0
    ? { type: "success", header: "Complete" }
    : { type: "warning", header: "Not everything is back" };
}

export function Problems({ problems = [] }: Pick<Moved, "problems">): ReactNode {
  return problems.map((problem) => (
    <Alert key={problem} type="error">
      {problem}
    </Alert>
  ));
}

interface ProgressProps {
  readonly run: Run;
  readonly plan: Moved;
  readonly onContinue: () => void;
}

export function Progress({ run, plan, onContinue }: ProgressProps): ReactNode {
  const { isRunning, secrets, last, error } = run;
  const { complete = false, waiting = [] } = last;
  const total = Math.max(plan.secrets ?? 0, secrets);
  const moved = `Moved ${plural(secrets, "secret")} to ${plan.to.join(", ")}`;
  return (
    <SpaceBetween size="l">
      <Panel title="Progress">
        <SpaceBetween size="m">
          {complete ? (
            <div role="status">
              <Alert {...outcomeOf(last)}>{moved}.</Alert>
            </div>
          ) : (
            <ProgressBar
              label={moved}
              value={(100 * secrets) / Math.max(1, total)}
              additionalInfo="Keep this tab open until it is complete."
            />
          )}
          {waiting.length > 0 && (
            <div className="wrap">Waiting for the replicas of {waiting.join(", ")}.</div>
          )}
          <Problems {...last} />
          {error !== undefined && <ErrorAlert error={error} />}
          {!isRunning && !complete && (
            <Alert
              type="warning"
              header="Incomplete"
              action={<Button onClick={onContinue}>Continue</Button>}
            >
              Some secrets may not have moved. It is safe to continue.
            </Alert>
          )}
        </SpaceBetween>
      </Panel>
      {complete && <Afterwards to={plan.to.join(", ")} failover={last.failover} />}
    </SpaceBetween>
  );
}

function Afterwards({
  to,
  failover,
}: {
  readonly to: string;
  readonly failover: FailOverResponse | undefined;
}): ReactNode {
  const canList = useCan("ListOrphans") === true;
  return (
    <SpaceBetween size="l">
      <EnvironmentFindings />
      <Panel title="Next steps">
        <TextContent>
          <ol>
            {failover && (
              <li>
                Make sure that this region{" "}
                <PageLink to="/regions?tab=protection">
                  accepts requests for {failover.from}
                </PageLink>
                .
              </li>
            )}
            <li>
              Point the applications at {to}, unless a load balancer follows the active region.
            </li>
            {failover ? (
              <>
                <li>
                  Check the <PageLink to="/rotation">rotations</PageLink>. Scheduled ones pause for
                  ten minutes.
                </li>
                <li>
                  When {failover.from} is back, review the unreplicated writes in its console, then{" "}
                  <PageLink to="/regions/failback">fail back</PageLink>.
                </li>
              </>
            ) : (
              <li>Check the readiness for a failover in the console of {to}.</li>
            )}
          </ol>
        </TextContent>
      </Panel>
      {failover ? <Missing {...failover} /> : canList && <Orphans />}
    </SpaceBetween>
  );
}

const alertTypes = { ok: "success", skipped: "info", warning: "warning", error: "error" } as const;

function EnvironmentFindings(): ReactNode {
  const { data: findings } = useQuery({
    queryKey: ["environment findings"],
    queryFn: ({ signal }) =>
      checkEnvironments((request) => read("ListEnvironments", request, signal)),
    // The check is expensive, so it runs once for each move and not after every change.
    staleTime: "static",
    gcTime: 0,
  });
  if (findings?.length === 0) return null;
  return (
    <Panel title="Environments">
      <SpaceBetween size="s">
        {findings?.map(({ status, message, remedy }) => (
          <Alert key={message} type={alertTypes[status]}>
            {message} {remedy}
          </Alert>
        )) ?? "Checking whether they resolve…"}
      </SpaceBetween>
    </Panel>
  );
}

/** Shows what this region knows about the writes that it has not received. */
export function Missing({
  from = "",
  heardAt,
  announced,
  tornBatches,
  consulted,
}: FailOverResponse): ReactNode {
  return (
    <Panel
      title="Unreplicated writes"
      description={`Writes that ${from} had not replicated by the last contact are missing here. Only ${from} can list all of them.`}
    >
      <Properties
        columns={2}
        of={{
          [`Last contact with ${from}`]:
            heardAt === undefined ? (
              "Never"
            ) : (
              <>
                <Time at={heardAt} format="exact" /> (<Time at={heardAt} />)
              </>
            ),
          "Changes announced but not received": announced.join(", ") || "None",
          "Atomic batches that arrived in part":
            tornBatches.map(describeTornBatch).join(" ") || "None",
          ...(consulted.length > 0 && {
            "Other regions": consulted
              .flatMap((each) => describeConsulted(each, { from, were: "are" }))
              .join(" "),
          }),
        }}
      />
    </Panel>
  );
}
