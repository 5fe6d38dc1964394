// Makes a lead the owner of an application and of the shared folder.
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { call, type RequestOf } from "../api.ts";
import { useWarnings } from "../grants/warnings.tsx";
import { ChangeButton } from "../ui/change-button.tsx";
import { HolderInput, holderNamed } from "../ui/holders.tsx";
import { shownName } from "../ui/links.ts";
import { Panel } from "../ui/panels.tsx";

const fields = {
  holder: { label: "Lead", description: "A group or an address", input: HolderInput },
  application: { label: "Application", placeholder: "shop/" },
  shared: {
    label: "Shared folder",
    description: "The folder with the values that several applications include",
    placeholder: "shared/",
    optional: true,
  },
} as const;

function toOwnership(holder: string, typed: string): RequestOf<"PutGrant"> {
  const folder = typed.trim();
  return { holder, level: "own", prefix: folder === "*" ? folder : folder.replace(/\/?$/, "/") };
}

export function Leads(): ReactNode {
  const [alerts, onWarnings] = useWarnings();
  const add = (
    <ChangeButton
      operation="PutGrant"
      label="Add lead"
      fields={fields}
      request={async ({ holder: typed, application, shared }) => {
        const holder = await holderNamed(typed);
        const ownership = toOwnership(holder, application);
        if (shared.trim() === "") return ownership;
        // The shared folder goes first, so that the application is not reported to lack it.
        await call("PutGrant", { ...ownership, dryRun: true });
        await call("PutGrant", toOwnership(holder, shared));
        return ownership;
      }}
      success={({ grant }) => `${shownName(grant?.holder)} now owns ${grant?.prefix}.`}
      onSuccess={({ warnings, missingShares }) => {
        onWarnings(warnings, missingShares);
      }}
    >
      They can then read and change every value in these folders, and give others access.
    </ChangeButton>
  );
  return (
    <SpaceBetween size="s">
      <Panel title="Leads" actions={add}>
        Give each lead the level own on their applications and on the shared folder. They then add
        environments, share values, give access, and create service tokens and webhooks without an
        administrator.
      </Panel>
      {alerts}
    </SpaceBetween>
  );
}
