// One person: who they are, and their access.
import Button from "@cloudscape-design/components/button";
import type { ReactNode } from "react";
import type { PersonDescription } from "../../generated/public-contract.ts";
import { accessCrumbs } from "../ui/access-paths.ts";
import { GrantButton } from "../grants/grant-button.tsx";
import { GrantsPanel } from "../grants/grants-panel.tsx";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { href, withQuery } from "../ui/links.ts";
import { Page } from "../ui/page.tsx";
import { Panel, Properties } from "../ui/panels.tsx";
import { Empty, Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";

const parents = accessCrumbs("people");

export function groupNames({ groups }: PersonDescription): readonly string[] {
  return groups.map((each) => each.slice(each.indexOf("/") + 1));
}

const addressNotes: Readonly<Record<string, string>> = {
  unverified: "The provider has not verified this address",
  taken: "This address belongs to another account",
};

export function addressNote({ addressState = "" }: PersonDescription): string | undefined {
  return addressNotes[addressState];
}

export function PersonPage({ who }: { readonly who: string }): ReactNode {
  const query = useCall("ListPeople", { who });
  const [person] = query.data?.people ?? [];
  const title = person?.address ?? who.slice(who.indexOf("/") + 1);
  return (
    <Page title={title} parents={parents} actions={person && <PersonActions {...person} />}>
      <Loaded query={query}>
        {({ unmatched }) =>
          person ? <Facts {...person} /> : <Empty title="No such person">{unmatched}</Empty>
        }
      </Loaded>
      {person && (
        <GrantsPanel
          items={person.grants}
          description="Their own, and those of their groups, on the folders that you manage."
          action={(onWarnings) => <GrantButton holder={person.who ?? ""} onWarnings={onWarnings} />}
        />
      )}
    </Page>
  );
}

function Facts(person: PersonDescription): ReactNode {
  const { who = "", name, subject, principal, lastSignInDate, isOffboarded } = person;
  return (
    <Panel title="Identity" description={addressNote(person)}>
      <Properties
        columns={3}
        of={{
          Name: name,
          Provider: who.slice(0, who.indexOf(":")),
          Subject: subject,
          "Signs in as": isOffboarded === true ? "Nobody: they are offboarded" : principal,
          "Last sign-in": <Time at={lastSignInDate} />,
          Groups: groupNames(person).join(", "),
        }}
      />
    </Panel>
  );
}

function PersonActions(person: PersonDescription): ReactNode {
  const { who = "", address, subject = "", addressState, isOffboarded } = person;
  const maySimulate = useCan("TestAccess", undefined, { principal: who }) === true;
  const mayOffboard = useCan("SummarizeAudit") === true;
  const byAddress = `${who.slice(0, who.indexOf("/"))}/${address}`;
  return (
    <>
      <Button href={href(withQuery("/requests", { who }))}>Requests</Button>
      {maySimulate && (
        <Button href={href(withQuery("/access", { tab: "simulator", principal: who }))}>
          Simulate
        </Button>
      )}
      {addressState === "taken" && (
        <ChangeButton
          operation="ReassignAddress"
          label="Reassign the address"
          request={() => ({ who: byAddress, subject })}
          success={({ warnings }) => [`${address} now names this account.`, ...warnings].join(" ")}
        >
          {address} then names this account, from its next sign-in. Grants to its former owner stay
          with that person.
        </ChangeButton>
      )}
      {isOffboarded === true && (
        <ChangeButton
          operation="Reinstate"
          label="Reinstate"
          request={() => ({ who })}
          success="They can sign in again."
        >
          They can sign in again, with the access of their groups. Nothing that was revoked returns.
        </ChangeButton>
      )}
      {mayOffboard && (
        <Button href={href(withQuery("/incidents", { tab: "offboard", name: who }))}>
          Offboard
        </Button>
      )}
    </>
  );
}
