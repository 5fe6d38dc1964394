// Names who can read a secret. The page Incidents has the reasons, and the other regions.
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import type { SecretAccess } from "../../generated/public-contract.ts";
import { read } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { shownName, withQuery } from "../ui/links.ts";
import { Panel } from "../ui/panels.tsx";
import { Loaded } from "../ui/states.tsx";
import { PageLink } from "../ui/text.tsx";
import type { SecretProps } from "./secret.ts";

const maxNamed = 20;

export function Readers({ secret: { name } }: SecretProps): ReactNode {
  const enabled = useCan("ListSecretAccess", name) === true;
  // The server tries every principal, so this is not repeated after each change in the region.
  const query = useQuery({
    enabled,
    queryKey: ["readers", name],
    queryFn: ({ signal }) => read("ListSecretAccess", { secretId: name }, signal),
    staleTime: "static",
    gcTime: 0,
  });
  if (!enabled) return null;
  const reasons = (
    <PageLink to={withQuery("/incidents", { tab: "who-can", name })}>See why</PageLink>
  );
  return (
    <Panel title="Who can read it" actions={reasons}>
      <Loaded query={query}>
        {({ entries, nextToken, isPartial }) => {
          const names = [...new Set(entries.map(nameOf))];
          const hasMore = names.length > maxNamed || nextToken !== undefined;
          return (
            <div className="wrap">
              {names.slice(0, maxNamed).join(", ") || "Nobody that you may see"}
              {hasMore && ", and others"}.{isPartial && " You may not see everyone."}
            </div>
          );
        }}
      </Loaded>
    </Panel>
  );
}

function nameOf({ principal, serviceToken, sync, syncDestination }: SecretAccess): string {
  if (sync !== undefined) {
    return `the sync ${sync} (and so every reader of ${syncDestination ?? "its destination"})`;
  }
  return serviceToken === undefined ? shownName(principal) : `the service token ${serviceToken}`;
}
