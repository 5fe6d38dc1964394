// Says before an offboarding which grant makes its report complete, and offers to make it.
import Alert from "@cloudscape-design/components/alert";
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import {
  findMissingGrant,
  incompleteWithoutGrant,
  signInAsReader,
} from "../../features/incidents/shared/missing-grant.ts";
import { client } from "../ui/client.ts";
import { ChangeButton, Copyable } from "../ui/change-button.tsx";

export function MissingGrantAlert({ onGranted }: { readonly onGranted: () => void }): ReactNode {
  const { data: missing } = useQuery({
    queryKey: ["CheckPermissions", "missing grant"],
    queryFn: async () => (await findMissingGrant(client)) ?? null,
  });
  if (!missing) return null;
  const { remedy } = missing;
  const action = remedy?.mayGrant && (
    <ChangeButton
      operation="PutGrant"
      label="Grant it for an hour"
      request={() => remedy.request}
      success="You may read every secret for an hour."
      onSuccess={() => {
        onGranted();
      }}
    >
      {remedy.request.holder} may then read every secret for an hour. The audit log records the
      grant.
    </ChangeButton>
  );
  return (
    <Alert type="warning" header="A complete report needs the grant read on *" action={action}>
      {incompleteWithoutGrant} {remedy === undefined && signInAsReader}
      {remedy?.mayGrant === false && (
        <div>
          Ask an administrator to run <Copyable label="command" text={remedy.command} />
        </div>
      )}
    </Alert>
  );
}
