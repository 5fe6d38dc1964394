// A leased secret's settings, and the holder of each of its database users.
import Alert from "@cloudscape-design/components/alert";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { DatabaseLease, LeaseSettings } from "../../generated/public-contract.ts";
import { principalOf } from "../ui/principal.tsx";
import type { ResponseOf } from "../api.ts";
import { useCall } from "../ui/calls.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { notify, notifyError } from "../ui/notifications.tsx";
import { ListPanel, Panel, Properties } from "../ui/panels.tsx";
import { Secondary } from "../ui/text.tsx";
import { Empty, Loaded } from "../ui/states.tsx";
import { plural, Time } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import type { SecretProps } from "./secret.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** Watch does not report a new holder. */
const refetchMs = 10_000;

export function LeasesTab({ secret: { name, isReplica, primaryRegion } }: SecretProps): ReactNode {
  const query = useCall("ListLeases", { secretId: name }, { refetchMs, enabled: !isReplica });
  if (isReplica) return <Empty title={`The primary region, ${primaryRegion}, has the logins`} />;
  return (
    <Loaded query={query}>
      {({ settings, problem }) => (
        <SpaceBetween size="l">
          {problem !== undefined && (
            <Alert type="error" header="Logins cannot be created or revoked">
              {problem}
            </Alert>
          )}
          <Settings {...settings} />
          <Logins name={name} />
        </SpaceBetween>
      )}
    </Loaded>
  );
}

function exactDuration(seconds = 0): string {
  if (seconds % 3600 === 0) return plural(seconds / 3600, "hour");
  return seconds % 60 === 0 ? plural(seconds / 60, "minute") : plural(seconds, "second");
}

function Settings(settings: LeaseSettings): ReactNode {
  return (
    <Panel title="Settings" description={`Change them with ${quotedCommand("lease update")}.`}>
      <Properties
        of={{
          "Database role": settings.databaseRole,
          Database: settings.database ?? "That of the superuser",
          Superuser: settings.superuser?.replace(/^.*:|-\w{6}$/g, ""),
          "Superuser read as": principalOf({ principal: settings.createdBy ?? "" }),
          Period: exactDuration(settings.periodSeconds),
          Grace: exactDuration(settings.graceSeconds),
          "Maximum holders": settings.maxHolders,
        }}
      />
    </Panel>
  );
}

function stateOf({ state = "", error }: DatabaseLease): ReactNode {
  const type = state === "active" ? "success" : state === "stuck" ? "error" : "in-progress";
  return (
    <>
      <StatusIndicator type={type}>
        {state.charAt(0).toUpperCase() + state.slice(1)}
      </StatusIndicator>
      <Secondary>{error}</Secondary>
    </>
  );
}

function report({ revoked = 0, pending = 0, problem }: ResponseOf<"RevokeLeases">): void {
  if (pending === 0 && problem === undefined) notify(`Revoked ${plural(revoked, "login")}.`);
  else {
    notifyError(new Error(`Some logins may still work. ${problem ?? ""}`));
  }
}

function Logins({ name }: { readonly name: string }): ReactNode {
  const query = useWholeList("ListLeases", { request: { secretId: name }, refetchMs });
  const revocation = {
    operation: "RevokeLeases",
    resource: name,
    onSuccess: report,
    children:
      "Open connections end now. A holder that may still read the secret gets a new login with its next read.",
  } as const;
  const revokeAll = (
    <ChangeButton
      {...revocation}
      label="Revoke all"
      phrase={name}
      request={() => ({ secretId: name })}
    />
  );
  return (
    <Loaded query={query}>
      {(list) => (
        <ListPanel
          {...list}
          title="Logins"
          actions={revokeAll}
          textOf={({ leaseId, holder }) => `${leaseId} ${holder}`}
          empty="No logins. A holder's first read creates one."
          columns={{
            Holder: ({ holder }) => holder,
            "Database user": ({ leaseId }) => <span className="mono">{leaseId}</span>,
            Expires: ({ expiresDate }) => <Time at={expiresDate} />,
            State: stateOf,
            Actions: ({ leaseId = "", holder }) => (
              <ChangeButton
                {...revocation}
                variant="inline-link"
                label="Revoke"
                title={`Revoke the login of ${holder ?? leaseId}`}
                request={() => ({ secretId: name, leaseId })}
              />
            ),
          }}
        />
      )}
    </Loaded>
  );
}
