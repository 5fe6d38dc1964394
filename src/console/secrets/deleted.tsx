// The secrets that are scheduled for deletion, with the time left to restore them.
import Button from "@cloudscape-design/components/button";
import Link from "@cloudscape-design/components/link";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { DeletedSecret } from "../../generated/public-contract.ts";
import { usePaged } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { href, secretPath } from "../ui/links.ts";
import { Page } from "../ui/page.tsx";
import { PagedTable } from "../ui/paged-table.tsx";
import { useParameter } from "../ui/search.ts";
import { Empty } from "../ui/states.tsx";
import { formatDuration, Time } from "../ui/time.tsx";
import { crumbsAbove } from "../ui/folders.ts";

const warnBelowMs = 3 * 86_400_000;

function timeLeft({ deletionDate = 0 }: DeletedSecret): ReactNode {
  const leftMs = deletionDate - Date.now();
  return (
    <StatusIndicator type={leftMs < warnBelowMs ? "warning" : "pending"}>
      {leftMs < 1000 ? "None" : formatDuration(leftMs)}
    </StatusIndicator>
  );
}

export function RestoreButton({ name }: { readonly name: string }): ReactNode {
  const restore = useChange("RestoreSecret", { success: `Restored ${name}.` });
  return (
    useCan("RestoreSecret", name) && (
      <Button
        ariaLabel={`Restore ${name}`}
        loading={restore.isPending}
        onClick={() => void restore.run({ secretId: name })}
      >
        Restore
      </Button>
    )
  );
}

export function DeletedSecrets(): ReactNode {
  const [prefix] = useParameter("folder");
  const request = { prefix, maxResults: 50 };
  const paged = usePaged("ListDeletedSecrets", request, (page) => page.deletedSecrets);
  return (
    <Page
      title="Deleted secrets"
      description="They cannot be read, and their names cannot be reused, until they are restored or purged."
      parents={crumbsAbove(prefix)}
    >
      <PagedTable
        label="deleted secrets"
        paged={paged}
        trackBy={({ name = "" }) => name}
        wrapLines
        empty={<Empty title="No secrets are scheduled for deletion" />}
        columnDefinitions={[
          {
            header: "Name",
            isRowHeader: true,
            cell: ({ name = "" }) => (
              <Link variant="secondary" href={href(secretPath(name))}>
                {name}
              </Link>
            ),
          },
          { header: "Deleted", cell: ({ deletedDate }) => <Time at={deletedDate} /> },
          { header: "Time left", cell: timeLeft },
          { header: "Purged at", cell: (each) => <Time at={each.deletionDate} format="exact" /> },
          { header: "Actions", width: 150, cell: ({ name = "" }) => <RestoreButton name={name} /> },
        ]}
      />
    </Page>
  );
}
