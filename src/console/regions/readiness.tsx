// What would break if a region were lost, and how to fix it.
import Box from "@cloudscape-design/components/box";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { ReadinessFinding } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { Panel } from "../ui/panels.tsx";
import { Secondary } from "../ui/text.tsx";
import { Loaded } from "../ui/states.tsx";
import { formatDuration, plural } from "../ui/time.tsx";

interface ReadinessProps {
  readonly to: string;
  /** `now` assesses once, which reads every secret. Default: the leader's background result. */
  readonly assessed?: "now";
}

export function Readiness({ to, assessed }: ReadinessProps): ReactNode {
  const cached = assessed === undefined;
  const query = useCall(
    "CheckReadiness",
    { to, cached },
    { refetchMs: cached ? 10_000 : undefined },
  );
  return (
    <Panel
      title={`Readiness of ${to}`}
      description="What would break if this region were lost now. DNS, certificates and the network are not tested."
    >
      <Loaded query={query}>
        {({ ready, inSync = 0, secrets = 0, ageSeconds = 0, findings, warnings }) => (
          <SpaceBetween size="m">
            <div>
              <StatusIndicator type={ready === true ? "success" : "warning"}>
                <b>
                  {to} is {ready === true ? "ready" : "not ready"} to take over.
                </b>
              </StatusIndicator>{" "}
              In sync: {inSync.toLocaleString("en")} of {plural(secrets, "secret")} with this
              primary region.
              {ageSeconds >= 30 && ` Assessed ${formatDuration(ageSeconds * 1000)} ago.`}
            </div>
            {findings.length > 0 && <Findings findings={findings} />}
            {warnings.length > 0 && (
              <>
                <StatusIndicator type="info">Warnings</StatusIndicator>
                <Findings findings={warnings} />
              </>
            )}
          </SpaceBetween>
        )}
      </Loaded>
    </Panel>
  );
}

interface FindingsProps {
  readonly findings: readonly ReadinessFinding[];
  /** Fixes in other regions are left out, as when those are down. */
  readonly only?: string | undefined;
}

export function Findings({ findings, only }: FindingsProps): ReactNode {
  return (
    <SpaceBetween size="m">
      {findings.map(({ kind, summary, count = 0, examples, fixes }) => (
        <div key={kind} className="wrap">
          <Box variant="strong">
            {summary}: {count}
          </Box>
          <Secondary>
            {examples.join(", ")}
            {count > examples.length &&
              examples.length > 0 &&
              ` and ${count - examples.length} more`}
          </Secondary>
          {fixes
            .filter(({ region }) => (only ?? region) === region)
            .map(({ region, command }) => (
              <div key={command}>
                In {region}: <code className="mono">{command}</code>
              </div>
            ))}
        </div>
      ))}
    </SpaceBetween>
  );
}
