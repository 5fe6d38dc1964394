// Says why a replica's page offers no change.
import Alert from "@cloudscape-design/components/alert";
import type { ReactNode } from "react";
import { usePrimaryElsewhere } from "./standby.ts";

export function ReplicaNotice({ secretId }: { readonly secretId: string }): ReactNode {
  const primary = usePrimaryElsewhere(secretId);
  return primary !== undefined && <Alert>This is a replica. Change it in {primary}.</Alert>;
}
