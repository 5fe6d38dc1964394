// The people who have signed in, and the local users. One step leads to their access, requests and
// offboarding.
import { isServiceTokenUser } from "../../base/service-token-names.ts";
import { holderPath } from "../ui/access-paths.ts";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { PersonDescription } from "../../generated/public-contract.ts";
import { administratorRole } from "../grants/administrator-role.ts";
import { deriveAccess, type Access } from "../grants/shared-access.ts";
import { useCan } from "../ui/can.ts";
import { personPath, shownName, withQuery } from "../ui/links.ts";
import { ListPanel } from "../ui/panels.tsx";
import { PageLink, Secondary } from "../ui/text.tsx";
import { Loaded } from "../ui/states.tsx";
import { formatTime, Time } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { addressNote, groupNames } from "./person.tsx";

/** Describes each user that is no service token as a person. */
function useLocalUsers(): readonly PersonDescription[] {
  const request = { kind: "user" };
  const enabled = useCan("ListPrincipals") === true;
  const users = useWholeList("ListPrincipals", { enabled, request }).data?.items ?? [];
  const mayListGrants = useCan("ListGrants") === true;
  const all = useWholeList("ListGrants", { enabled: enabled && mayListGrants }).data?.items ?? [];
  return users.flatMap(({ principal: who = "", groups: names }) => {
    const groups = names.map((each) => `group/${each.replace(/^group\//, "")}`);
    const grants = all.filter(({ holder = "" }) => [who, ...groups].includes(holder));
    return isServiceTokenUser(who) ? [] : { who, subject: who, groups, grants };
  });
}

export function People(): ReactNode {
  const users = useLocalUsers();
  return (
    <Loaded query={useWholeList("ListPeople")}>
      {(list) => (
        <ListPanel
          {...list}
          items={[...list.items, ...users].sort((one, other) =>
            textOf(one).localeCompare(textOf(other)),
          )}
          title="People"
          description="The users, and everyone who has signed in through an identity provider."
          textOf={textOf}
          empty="Nobody has signed in yet. People appear here after their first single sign-on."
          columns={{
            Person: (each) => <Name {...each} />,
            Groups: (each) => <Few of={groupNames(each)} />,
            Access: (each) => <AllAccess {...each} />,
            "Last sign-in": ({ lastSignInDate }) => <Time at={lastSignInDate} />,
            Actions: (each) => <Steps {...each} />,
          }}
        />
      )}
    </Loaded>
  );
}

function textOf(person: PersonDescription): string {
  const { address, subject, name, who } = person;
  return [address ?? subject, name, who, subject, ...groupNames(person)].join(" ");
}

function Name(person: PersonDescription): ReactNode {
  const { who = "", address, subject, name } = person;
  return (
    <>
      <PageLink to={who.startsWith("user/") ? holderPath(who) : personPath(who)}>
        {address ?? subject}
      </PageLink>
      <Secondary>{[name, addressNote(person)].filter(Boolean).join(". ")}</Secondary>
    </>
  );
}

function AllAccess({ grants, principal, isOffboarded }: PersonDescription): ReactNode {
  const opened = grants.flatMap(({ alsoOpens }) => alsoOpens);
  const enabled = useCan("ListGrants") === true && opened.length > 0;
  const shares = useWholeList("ListGrants", { enabled }).data?.items ?? [];
  if (isOffboarded === true) return <StatusIndicator type="stopped">Offboarded</StatusIndicator>;
  const derived = deriveAccess(grants, shares);
  // The user may see that a grant opens a source without being allowed to see the share.
  const unnamed = opened.filter((source) => !derived.some(({ prefix }) => prefix === source));
  const all = [
    ...(principal === administratorRole ? ["Administrator"] : []),
    ...[...grants, ...derived].map(accessOf),
    ...unnamed.map((source) => `${source} through a share`),
  ];
  return (
    <>
      <Few of={[...new Set(all)]} />
      {principal !== undefined && <Secondary>Signs in as {principal}</Secondary>}
    </>
  );
}

function accessOf({ level, prefix, expiresDate, share }: Access): string {
  const through = share === undefined ? "" : ` (${shownName(share)})`;
  const until = expiresDate === undefined ? "" : ` until ${formatTime(expiresDate)}`;
  return `${level} ${prefix}${through}${until}`;
}

const maxShown = 4;

function Few({ of }: { readonly of: readonly string[] }): ReactNode {
  const more = of.length > maxShown ? ` and ${of.length - maxShown} more` : "";
  return <span className="wrap">{of.slice(0, maxShown).join(", ") + more || "–"}</span>;
}

function Steps({ who = "", isOffboarded }: PersonDescription): ReactNode {
  const mayOffboard = useCan("SummarizeAudit") === true && isOffboarded !== true;
  return (
    <span className="row tight spaced unbroken">
      <PageLink to={withQuery("/requests", { who })}>Requests</PageLink>
      {mayOffboard && (
        <PageLink to={withQuery("/incidents", { tab: "offboard", name: who })}>Offboard</PageLink>
      )}
    </span>
  );
}
