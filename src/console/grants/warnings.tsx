// The warnings that a change of grants returns.
import Alert from "@cloudscape-design/components/alert";
import { useState, type ReactNode } from "react";

export type OnWarnings = (warnings: readonly string[]) => void;

/** They stay until the next change, because they have commands to copy. */
export function useWarnings(): readonly [alerts: ReactNode, OnWarnings] {
  const [warnings, setWarnings] = useState<readonly string[]>([]);
  const alerts = warnings.map((warning) => (
    <Alert key={warning} type="warning">
      <span className="wrap">{warning}</span>
    </Alert>
  ));
  return [alerts, setWarnings];
}
