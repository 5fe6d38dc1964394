// A table of grants, with the buttons that make and revoke them.
import Alert from "@cloudscape-design/components/alert";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import type { GrantDescription } from "../../generated/public-contract.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { HolderInput, HolderName } from "../ui/holders.tsx";
import { ListPanel, Secondary } from "../ui/panels.tsx";
import { Time } from "../ui/time.tsx";
import type { WholeList } from "../ui/whole-list.ts";
import {
  durationChoices,
  exceptionsNote,
  folderResource,
  levelField,
  targetField,
} from "./grant-fields.ts";

export type OnWarnings = (warnings: readonly string[]) => void;

/** They stay until the next change, because they have commands to copy. */
export function useWarnings(): readonly [alerts: ReactNode, OnWarnings] {
  const [warnings, setWarnings] = useState<readonly string[]>([]);
  const alerts = warnings.map((warning) => (
    <Alert key={warning} type="warning">
      <span className="wrap">{warning}</span>
    </Alert>
  ));
  return [alerts, setWarnings];
}

interface GrantsPanelProps extends WholeList<GrantDescription> {
  readonly description: string;
  readonly action: (onWarnings: OnWarnings) => ReactNode;
}

export function GrantsPanel({ action, items, ...list }: GrantsPanelProps): ReactNode {
  const [alerts, onWarnings] = useWarnings();
  return (
    <SpaceBetween size="s">
      {alerts}
      <ListPanel
        {...list}
        items={items.toSorted((one, other) => nameOf(one).localeCompare(nameOf(other)))}
        title="Grants"
        actions={action(onWarnings)}
        textOf={nameOf}
        empty="There are none that you may see."
        columns={{
          Holder: ({ holder = "" }) => <HolderName holder={holder} />,
          Level: ({ level }) => level,
          Folder: ({ prefix, hasExceptions }) => (
            <>
              <span className="wrap">{prefix}</span>
              {hasExceptions && <Secondary>{exceptionsNote}</Secondary>}
            </>
          ),
          Expires: ({ expiresDate }) => <Time at={expiresDate} />,
          "Granted by": ({ grantedBy }) => <span className="wrap">{grantedBy}</span>,
          Actions: (each) => <Revoke grant={each} onWarnings={onWarnings} />,
        }}
      />
    </SpaceBetween>
  );
}

function nameOf({ prefix, holder, level, accessRequestId = "" }: GrantDescription): string {
  return [prefix, holder, level, accessRequestId].join(" ");
}

/** The dialog asks for whichever of the folder and the holder is not given. */
export function GrantButton(props: {
  readonly prefix?: string;
  readonly holder?: string;
  readonly onWarnings: OnWarnings;
}): ReactNode {
  const { prefix, holder, onWarnings } = props;
  return (
    <ChangeButton
      operation="PutGrant"
      resource={prefix && folderResource(prefix)}
      label="Grant access"
      title={`Grant access to ${prefix ?? holder}`}
      fields={{
        holder: {
          label: "To",
          description: "A person, a group, a user or a role",
          input: HolderInput,
          initial: holder,
          when: () => holder === undefined,
        },
        prefix: { ...targetField, initial: prefix, when: () => prefix === undefined },
        level: levelField,
        seconds: {
          label: "For",
          choices: [{ value: "0", label: "Until revoked" }, ...durationChoices()],
        },
      }}
      request={({ seconds, ...grant }) => ({
        prefix: grant.prefix.trim(),
        holder: grant.holder.trim(),
        level: grant.level,
        durationSeconds: seconds === "0" ? undefined : Number(seconds),
      })}
      success={({ grant }) => `${grant?.holder} may ${grant?.level} ${grant?.prefix}.`}
      onSuccess={({ warnings }) => {
        onWarnings(warnings);
      }}
    >
      It replaces the holder's earlier grant on this folder. A temporary grant is added to a
      permanent one, which applies again when it expires.
    </ChangeButton>
  );
}

function Revoke(props: {
  readonly grant: GrantDescription;
  readonly onWarnings: OnWarnings;
}): ReactNode {
  const { holder = "", prefix = "" } = props.grant;
  return (
    <ChangeButton
      operation="DeleteGrant"
      resource={folderResource(prefix)}
      label="Revoke"
      title={`Revoke the access of ${holder} to ${prefix}`}
      variant="inline-link"
      request={() => ({ holder, prefix })}
      success={`Revoked the grant of ${holder} on ${prefix}.`}
      onSuccess={({ warnings }) => {
        props.onWarnings(warnings);
      }}
    >
      It takes effect immediately. You are then shown any other way in which they have access.
    </ChangeButton>
  );
}
