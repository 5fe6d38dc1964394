// The warnings that a change of grants returns, and the offer of the shares that it lacks.
import Alert from "@cloudscape-design/components/alert";
import { lazy, Suspense, useState, type ReactNode } from "react";
import type { MissingShare } from "../../generated/public-contract.ts";

const ShareAlert = lazy(async () => ({
  default: (await import("../effects/share-offer.tsx")).ShareAlert,
}));

export type OnWarnings = (warnings: readonly string[], missing?: readonly MissingShare[]) => void;

/** They stay until the next change, because they have commands to copy. */
export function useWarnings(): readonly [alerts: ReactNode, OnWarnings] {
  const [alerts, setAlerts] = useState<readonly ReactNode[]>([]);
  const onWarnings: OnWarnings = (warnings, missing = []) => {
    setAlerts([
      ...warnings.map((warning) => (
        <Alert key={warning} type="warning">
          <span className="wrap">{warning}</span>
        </Alert>
      )),
      missing.length > 0 && (
        <Suspense key={crypto.randomUUID()}>
          <ShareAlert shares={missing} />
        </Suspense>
      ),
    ]);
  };
  return [alerts, onWarnings];
}
