// Who changed a secret, and who read it lately.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Header from "@cloudscape-design/components/header";
import Link from "@cloudscape-design/components/link";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Table from "@cloudscape-design/components/table";
import { useState, type ReactNode } from "react";
import type { ResponseOf } from "../api.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { decisionPath, href } from "../ui/links.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { formatTime, Time } from "../ui/time.tsx";
import type { SecretProps } from "./secret.ts";
import { RollbackDialog, shortId } from "./versions.tsx";

type Entry = ResponseOf<"GetSecretHistory">["entries"][number];

const changeNames: Readonly<Record<string, string>> = {
  created: "Created",
  value: "New value",
  labels: "Labels moved",
  tags: "Tags changed",
  policy: "Policy changed",
  description: "Description changed",
  type: "Type changed",
  key: "Key changed",
  rotation: "Rotation configured",
  rotated: "Rotated",
  deleted: "Deleted",
  undeleted: "Restored",
};

function changeOf({ changes, labels, tagKeys }: Entry): ReactNode {
  const implied = changes.includes("created") ? changes.filter((each) => each !== "created") : [];
  const names = changes.filter(
    (each) => !implied.includes(each) && (each !== "labels" || !changes.includes("value")),
  );
  const moves = labels.map(
    ({ label = "", toVersionId: to }) => `${label} ${to ? `→ ${shortId(to)}` : "removed"}`,
  );
  return (
    <>
      {names.map((each) => changeNames[each] ?? each).join(", ")}
      <Box variant="small" display="block">
        {[...moves, ...tagKeys.map((key) => `tag ${key}`)].join(", ")}
      </Box>
    </>
  );
}

/** Such as user/alice. */
function principalOf({
  principal = "Unknown",
  person,
}: {
  readonly principal?: string;
  readonly person?: string;
}): ReactNode {
  const name = principal.slice(principal.lastIndexOf(":") + 1);
  return <span title={principal}>{person === undefined ? name : `${person} as ${name}`}</span>;
}

export function HistoryTab({ secret }: SecretProps): ReactNode {
  const query = useCall("GetSecretHistory", { secretId: secret.name });
  const mayRollBack = useCan("UpdateSecretVersionStage", secret.name) && secret.isWritable;
  const [target, setTarget] = useState<string>();
  const opener = (versionId: string | undefined) => () => {
    setTarget(versionId);
  };
  const rollback = ({ versionIds: [id] }: Entry): ReactNode => {
    if (id === undefined || id === secret.currentVersionId) return null;
    if (query.data?.versionIds.includes(id) !== true || !mayRollBack) return null;
    return (
      <Button variant="inline-link" ariaLabel={`Roll back to ${shortId(id)}`} onClick={opener(id)}>
        Roll back
      </Button>
    );
  };
  return (
    <Loaded query={query}>
      {({ entries, completeSince: since }) => (
        <>
          <Table
            wrapLines
            ariaLabels={{ tableLabel: "History" }}
            header={
              <Header description={since && `Changes before ${formatTime(since)} may be missing.`}>
                History
              </Header>
            }
            items={entries}
            empty={<Empty title="No recorded changes" />}
            columnDefinitions={[
              { header: "When", cell: ({ date }) => <Time at={date} format="exact" /> },
              { header: "Change", cell: changeOf },
              { header: "By", cell: principalOf },
              { header: "Actions", cell: rollback },
            ]}
          />
          {target && (
            <RollbackDialog secret={secret} versionId={target} onClose={opener(undefined)} />
          )}
        </>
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
      Denied{" "}
      {decisionId && (
        <Link variant="primary" href={href(decisionPath(decisionId))}>
          Why?
        </Link>
      )}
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
      {({ records, missingNodes, scanStoppedAt: since }) => (
        <SpaceBetween size="m">
          {missingNodes.map(({ nodeId, message }) => (
            <Alert
              key={nodeId}
              type="warning"
              header={`Reads served by ${nodeId ?? ""} are missing`}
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
