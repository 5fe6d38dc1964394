// This region's secrets beside the status of their replicas. A session belongs to one region, so
// this is what the primary region knows; nothing is read from the others.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Link from "@cloudscape-design/components/link";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useQueries, type UseQueryResult } from "@tanstack/react-query";
import type { ReactNode } from "react";
import type { ResponseOf } from "../api.ts";
import { listReplicas, replicaStatus } from "../secrets/replica-status.tsx";
import { read, useCall, usePaged } from "../ui/calls.ts";
import { useCan, useChecks } from "../ui/can.ts";
import { TextInput } from "../ui/fields.tsx";
import { href, secretPath, withQuery } from "../ui/links.ts";
import { PagedTable } from "../ui/paged-table.tsx";
import { useTypedParameter } from "../ui/search.ts";
import { Empty } from "../ui/states.tsx";
import { commandLine } from "../../contract/commands/remedy.ts";

type Described = UseQueryResult<ResponseOf<"DescribeSecret">>;

function statusIn(region: string, here: string, query: Described | undefined): ReactNode {
  const secret = query?.data;
  if (secret === undefined) return query?.isFetching ? "…" : "Unknown";
  const { primaryRegion = here } = secret;
  if (region === primaryRegion) return <Box variant="strong">Primary</Box>;
  if (primaryRegion !== here) return region === here ? "Replica" : "Unknown";
  const replica = listReplicas(secret).find((each) => each.region === region);
  return replica ? (
    replicaStatus(replica)
  ) : (
    <StatusIndicator type="warning">No replica</StatusIndicator>
  );
}

export function Regions(): ReactNode {
  const here = useCall("Status", {}).data?.region ?? "";
  const linked = useCall("ListRegions", {}, { enabled: useCan("ListRegions") === true });
  const { typed, settled, setTyped } = useTypedParameter("prefix");
  const filters = settled === "" ? [] : [{ key: "name", values: [settled] }];
  const request = { filters, includeDefinitions: true, sortBy: "name", maxResults: 25 };
  const paged = usePaged("ListSecrets", request, (page) =>
    page.secretList.map(({ name = "" }) => name),
  );
  const mayDescribe = useChecks(paged.items.map((name) => ["DescribeSecret", name]));
  // A listing has no replication status.
  const described = useQueries({
    queries: paged.items.map((secretId, at) => ({
      enabled: mayDescribe[at] === true,
      queryKey: ["DescribeSecret", { secretId }],
      queryFn: () => read("DescribeSecret", { secretId }),
      refetchInterval: 30_000,
    })),
  });
  const links = [linked.data?.regions, ...described.map((each) => listReplicas(each.data))];
  const others = links.flatMap((list = []) => list.map(({ region = "" }) => region));
  const primaries = described.flatMap((each) => each.data?.primaryRegion ?? []);
  const regions = [...new Set([here, ...[...others, ...primaries].sort()])];
  return (
    <SpaceBetween size="l">
      <Alert>
        You are signed in to {here}, which knows whether each replica has its latest change. Secrets
        that exist only in another region are not listed. To compare values across regions, use{" "}
        <code>{commandLine("diff")}</code>.
      </Alert>
      <PagedTable
        label="secrets"
        paged={paged}
        trackBy={(name) => name}
        wrapLines
        filter={
          <div className="search">
            <TextInput
              type="search"
              ariaLabel="Prefix"
              placeholder="Prefix"
              value={typed}
              onChange={setTyped}
            />
          </div>
        }
        empty={<Empty title="No secrets with this prefix" />}
        columnDefinitions={[
          {
            header: "Name",
            isRowHeader: true,
            cell: (name) => (
              <Link
                variant="secondary"
                href={href(withQuery(secretPath(name), { tab: "replicas" }))}
              >
                {name}
              </Link>
            ),
          },
          ...regions.map((region) => ({
            header: region || "This region",
            cell: (name: string) => statusIn(region, here, described[paged.items.indexOf(name)]),
          })),
        ]}
      />
    </SpaceBetween>
  );
}
