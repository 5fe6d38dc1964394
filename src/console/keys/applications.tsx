// A key's use by applications: its versions, its last use, its grants and the other regions.
import Alert from "@cloudscape-design/components/alert";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState, type ReactNode } from "react";
import type { DescribeKeyUseResponse, KeyInRegion } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { HolderInput, holderNamed } from "../ui/holders.tsx";
import { shownName } from "../ui/links.ts";
import { ListPanel } from "../ui/panels.tsx";
import { Time } from "../ui/time.tsx";

const uses: Readonly<Record<string, string>> = {
  encrypts: "Encrypts and decrypts",
  waiting: "Waits to encrypt",
  earlier: "Decrypts",
};

/** Shows nothing if the user may not make the call. */
export function Applications({ keyId }: { readonly keyId: string }): ReactNode {
  const { data: use } = useCall("DescribeKeyUse", { keyId }, { refetchMs: 15_000 });
  const maySeeGrants = useCan("GetKeyPolicy", keyId) === true;
  if (use === undefined) return null;
  const { versions, regions, lastUsedDate, obstacle } = use;
  const lastUse =
    lastUsedDate === undefined
      ? "No use by an application is recorded."
      : `An application last used this key on ${new Date(lastUsedDate).toISOString().slice(0, 10)}.`;
  return (
    <SpaceBetween size="l">
      <ListPanel
        title="Versions for applications"
        description={[lastUse, obstacle].filter(Boolean).join(" ")}
        items={versions.toReversed()}
        textOf={({ versionId = "" }) => versionId}
        empty="It has none."
        columns={{
          Generation: ({ generation }) => generation,
          ID: ({ versionId }) => <span className="mono">{versionId}</span>,
          Use: ({ state = "" }) => uses[state] ?? state,
          Created: ({ creationDate }) => <Time at={creationDate} format="exact" />,
        }}
      />
      {maySeeGrants && <Grants keyId={keyId} grants={use.grants} />}
      {regions.length > 0 && (
        <ListPanel
          title="Other regions"
          items={regions}
          textOf={({ region = "" }) => region}
          empty=""
          columns={{ Region: ({ region }) => region, Status: statusOf }}
        />
      )}
    </SpaceBetween>
  );
}

function statusOf({ keyState, hasNewestVersion }: KeyInRegion): ReactNode {
  if (keyState === "Enabled" && hasNewestVersion === true) {
    return <StatusIndicator>Has the newest version</StatusIndicator>;
  }
  const problems: Readonly<Record<string, string>> = {
    Enabled: "Lacks the newest version",
    Absent: "Lacks the key",
    PendingDeletion: "Pending deletion",
  };
  const text = keyState === undefined ? "No response" : (problems[keyState] ?? keyState);
  return <StatusIndicator type="warning">{text}</StatusIndicator>;
}

const levels = [
  { value: "decrypt", label: "Encrypt and decrypt" },
  { value: "encrypt", label: "Only encrypt" },
];

function Grants(props: { keyId: string; grants: DescribeKeyUseResponse["grants"] }): ReactNode {
  const { keyId, grants } = props;
  const [warnings, setWarnings] = useState<readonly string[]>([]);
  const onSuccess = (response: { readonly warnings: readonly string[] }): void => {
    setWarnings(response.warnings);
  };
  const grant = (
    <ChangeButton
      operation="PutKeyGrant"
      resource={keyId}
      label="Grant access"
      fields={{
        holder: {
          label: "To",
          description: "A group, an address, user/NAME or role/NAME",
          input: HolderInput,
        },
        level: { label: "Level", choices: levels },
      }}
      request={async ({ holder, level }) => ({ keyId, level, holder: await holderNamed(holder) })}
      success="Saved the grant."
      onSuccess={onSuccess}
    >
      The grant is for the holder's own data, and gives no access to any secret.
    </ChangeButton>
  );
  return (
    <SpaceBetween size="l">
      {warnings.length > 0 && <Alert type="warning">{warnings.join(" ")}</Alert>}
      <ListPanel
        title="Grants"
        description="A policy can also let someone use this key."
        actions={grant}
        items={grants}
        textOf={({ holder = "" }) => holder}
        empty="It has no grants."
        columns={{
          Holder: ({ holder }) => shownName(holder),
          Level: ({ level }) => levels.find(({ value }) => value === level)?.label ?? level,
          Actions: ({ holder = "" }) => (
            <ChangeButton
              operation="DeleteKeyGrant"
              resource={keyId}
              label="Revoke"
              title={`Revoke the grant of ${shownName(holder)}`}
              variant="inline-link"
              request={() => ({ keyId, holder })}
              success={({ warnings }) =>
                `Revoked the grant${warnings.length > 0 ? ", but not all of their access" : ""}.`
              }
              onSuccess={onSuccess}
            >
              They keep the data keys that they have already decrypted.
            </ChangeButton>
          ),
        }}
      />
    </SpaceBetween>
  );
}
