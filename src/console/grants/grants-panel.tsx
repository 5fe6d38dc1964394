// A table of grants, with the button that revokes one.
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { describeRevoked } from "../../features/grants/shared/revocation.ts";
import type { GrantDescription } from "../../generated/public-contract.ts";
import { describeRevocation } from "./token-revocation.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { shownName } from "../ui/links.ts";
import { notify } from "../ui/notifications.tsx";
import { ListPanel } from "../ui/panels.tsx";
import { Secondary } from "../ui/text.tsx";
import { Time } from "../ui/time.tsx";
import type { WholeList } from "../ui/whole-list.ts";
import { GrantHolder } from "./grant-holder.tsx";
import { sharesLackedBy, Sources } from "./sources.tsx";
import { useWarnings, type OnWarnings } from "./warnings.tsx";
import { exceptionsNote, folderResource } from "./grant-fields.ts";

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
          Holder: (grant) => <GrantHolder grant={grant} />,
          Level: ({ level }) => level,
          Folder: (grant) => (
            <>
              <span className="wrap">{grant.prefix}</span>
              {grant.hasExceptions && <Secondary>{exceptionsNote}</Secondary>}
              <Sources alsoOpens={grant.alsoOpens} missingShares={sharesLackedBy(grant)} />
            </>
          ),
          Expires: ({ expiresDate }) => <Time at={expiresDate} />,
          "Granted by": ({ grantedBy }) => <span className="wrap">{shownName(grantedBy)}</span>,
          Actions: (each) =>
            each.serviceToken === undefined || each.prefix === undefined ? (
              <Revoke grant={each} onWarnings={onWarnings} />
            ) : (
              <RevokeToken prefix={each.prefix} name={each.serviceToken} />
            ),
        }}
      />
    </SpaceBetween>
  );
}

function nameOf(grant: GrantDescription): string {
  const { prefix, holder, serviceToken, sync, level, accessRequestId } = grant;
  return [prefix, holder, serviceToken ?? sync, level, accessRequestId].join(" ");
}

function RevokeToken(token: { readonly prefix: string; readonly name: string }): ReactNode {
  return <ChangeButton {...describeRevocation(token)} variant="inline-link" />;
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
      request={() => ({ holder, prefix, withInnerGrants: true })}
      onSuccess={(response) => {
        const { text, isFailure } = describeRevoked(holder, prefix, response);
        if (!isFailure) notify(text);
        props.onWarnings(isFailure ? [text, ...response.warnings] : response.warnings);
      }}
    >
      Their grants inside the folder end too, immediately. You are then shown any other way in which
      they have access.
    </ChangeButton>
  );
}
