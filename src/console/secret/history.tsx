// Who changed a secret, and who read it lately.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Table from "@cloudscape-design/components/table";
import { useState, type ReactNode } from "react";
import { ChangedKeys, changeOf, shortId } from "../activity/entry.tsx";
import { principalOf } from "../ui/principal.tsx";
import type { ResponseOf } from "../api.ts";
import { useCall } from "../ui/calls.ts";
import { Empty, Loaded, WhyLink } from "../ui/states.tsx";
import { formatTime, Time } from "../ui/time.tsx";
import type { SecretProps } from "./secret.ts";
import { RollbackDialog, useMayRollBack } from "./versions.tsx";

function Rollback({ secret, versionId }: SecretProps & { readonly versionId: string }): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const toggle = (): void => {
    setOpen(!isOpen);
  };
  return (
    <>
      {useMayRollBack(secret, versionId) && (
        <Button
          variant="inline-link"
          wrapText={false}
          ariaLabel={`Roll back to ${shortId(versionId)}`}
          onClick={toggle}
        >
          Roll back
        </Button>
      )}
      {isOpen && (
        <RollbackDialog
          secret={secret}
          versionId={versionId}
          onClose={() => {
            setOpen(false);
          }}
        />
      )}
    </>
  );
}

export function HistoryTab({ secret }: SecretProps): ReactNode {
  const query = useCall("GetSecretHistory", { secretId: secret.name });
  return (
    <Loaded query={query}>
      {(history) => (
        <Table
          wrapLines
          ariaLabels={{ tableLabel: "History" }}
          header={
            <Header
              description={
                history.completeSince &&
                `Changes before ${formatTime(history.completeSince)} may be missing.`
              }
            >
              History
            </Header>
          }
          items={history.entries}
          trackBy={(entry) => JSON.stringify(entry)}
          empty={<Empty title="No recorded changes" />}
          columnDefinitions={[
            { header: "When", cell: ({ date }) => <Time at={date} format="exact" /> },
            { header: "ID", cell: ({ changeId }) => <span className="mono">{changeId}</span> },
            { header: "Change", cell: changeOf },
            {
              header: "Difference",
              cell: (entry) =>
                secret.deletedDate === undefined &&
                !secret.isLeased && <ChangedKeys history={history} entry={entry} />,
            },
            { header: "By", cell: principalOf },
            {
              header: "Actions",
              cell: ({ versionIds: [id] }) => id && <Rollback secret={secret} versionId={id} />,
            },
          ]}
        />
      )}
    </Loaded>
  );
}

type Read = ResponseOf<"SearchAudit">["records"][number];

function outcomeOf({ outcome, errorCode, decisionId }: Read): ReactNode {
  if (outcome === "success") return <StatusIndicator>Read</StatusIndicator>;
  if (outcome !== "denied") return <StatusIndicator type="warning">{errorCode}</StatusIndicator>;
  return (
    <StatusIndicator type="error">
      Denied {decisionId && <WhyLink decisionId={decisionId}>Why?</WhyLink>}
    </StatusIndicator>
  );
}

const maxReads = 50;

export function ReadsTab({ secret: { name } }: SecretProps): ReactNode {
  const request = { secretName: name, action: "GetSecretValue", maxResults: maxReads };
  const query = useCall("SearchAudit", request);
  const refresh = (
    <Button
      iconName="refresh"
      ariaLabel="Refresh"
      loading={query.isFetching}
      onClick={() => void query.refetch()}
    />
  );
  return (
    <Loaded query={query}>
      {({ records, missingNodes, lostLogs, scanStoppedAt: since }) => (
        <SpaceBetween size="m">
          {[...missingNodes, ...lostLogs].map(({ nodeId, message }) => (
            <Alert
              key={message}
              type="warning"
              header={`Reads served by ${nodeId ?? "former nodes"} are missing`}
            >
              {message}
            </Alert>
          ))}
          <Table
            wrapLines
            ariaLabels={{ tableLabel: "Recent reads" }}
            header={
              <Header
                actions={refresh}
                description={`The last ${maxReads} in this region's audit logs${since ? `, back to ${formatTime(since)}` : ""}.`}
              >
                Recent reads
              </Header>
            }
            items={records}
            empty={<Empty title="No reads found" />}
            columnDefinitions={[
              { header: "When", cell: ({ eventTime }) => <Time at={eventTime} format="exact" /> },
              { header: "By", cell: principalOf },
              { header: "From", cell: ({ sourceAddress }) => sourceAddress },
              { header: "Outcome", cell: outcomeOf },
            ]}
          />
        </SpaceBetween>
      )}
    </Loaded>
  );
}
