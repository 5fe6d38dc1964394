// Groups: the list, and the page of one with its members.
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { useNavigate } from "react-router";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { PrincipalInput } from "../ui/name-inputs.tsx";
import { Page } from "../ui/page.tsx";
import { ListPanel } from "../ui/panels.tsx";
import { PageLink } from "../ui/text.tsx";
import { useParameter } from "../ui/search.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { accessCrumbs, holderPath } from "../ui/access-paths.ts";
import { HeldPolicies, policyNames } from "./policies.tsx";

export function Groups(): ReactNode {
  const navigate = useNavigate();
  const create = (
    <ChangeButton
      operation="CreateGroup"
      label="Create group"
      variant="primary"
      fields={{ name: { label: "Name", description: "Letters, digits and + = , . @ _ -" } }}
      request={({ name }) => ({ group: `group/${name}` })}
      success={(_, { group }) => `Created ${group}.`}
      onSuccess={(_, { group }) => void navigate(holderPath(group))}
    />
  );
  return (
    <Loaded query={useWholeList("ListGroups")}>
      {(list) => (
        <ListPanel
          {...list}
          title="Groups"
          actions={create}
          textOf={({ group = "" }) => group}
          empty="There are no groups yet. A group's policies apply to all of its members."
          columns={{
            Name: ({ group = "" }) => <PageLink to={holderPath(group)}>{group}</PageLink>,
            Members: ({ memberCount }) => memberCount,
            Policies: policyNames,
            Created: ({ createdDate }) => <Time at={createdDate} />,
          }}
        />
      )}
    </Loaded>
  );
}

export function GroupPage(): ReactNode {
  const [group] = useParameter("name");
  const navigate = useNavigate();
  const query = useWholeList("ListGroups");
  const found = query.data?.items.find((each) => each.group === group);
  const canList = useCan("ListPrincipals") === true;
  const remove = (
    <ChangeButton
      operation="DeleteGroup"
      resource={group}
      label="Delete"
      title={`Delete ${group}`}
      phrase={group}
      request={() => ({ group })}
      success={`Deleted ${group}.`}
      onSuccess={() => void navigate("/access?tab=groups")}
    >
      Only a group without members can be deleted. Its inline policies are deleted with it.
    </ChangeButton>
  );
  return (
    <Page
      title={group}
      description={found?.arn}
      parents={accessCrumbs("groups")}
      actions={found && remove}
    >
      <Loaded query={query}>
        {() =>
          found === undefined ? (
            <Empty title="Group not found" />
          ) : (
            <SpaceBetween size="l">
              <HeldPolicies holder={group} of={found} />
              {canList && <Members group={group} />}
            </SpaceBetween>
          )
        }
      </Loaded>
    </Page>
  );
}

function Members({ group }: { readonly group: string }): ReactNode {
  const add = (
    <ChangeButton
      operation="AddToGroup"
      resource={group}
      label="Add member"
      fields={{
        principal: { label: "Principal", description: "Such as user/alice", input: PrincipalInput },
      }}
      request={({ principal }) => ({ principal, group })}
      success={(_, { principal }) => `Added ${principal} to ${group}.`}
    />
  );
  return (
    <Loaded query={useWholeList("ListPrincipals")}>
      {(list) => (
        <ListPanel
          {...list}
          title="Members"
          actions={add}
          textOf={({ principal = "" }) => principal}
          empty="It has no members."
          items={list.items.filter(({ groups }) => groups.includes(group.slice("group/".length)))}
          columns={{
            Name: ({ principal = "" }) => (
              <PageLink to={holderPath(principal)}>{principal}</PageLink>
            ),
            Actions: ({ principal = "" }) => <LeaveGroup principal={principal} group={group} />,
          }}
        />
      )}
    </Loaded>
  );
}

export function LeaveGroup({
  principal,
  group,
}: {
  readonly principal: string;
  readonly group: string;
}): ReactNode {
  return (
    <ChangeButton
      operation="RemoveFromGroup"
      resource={group}
      label="Remove"
      title={`Remove ${principal} from ${group}`}
      variant="inline-link"
      request={() => ({ principal, group })}
      success={`Removed ${principal} from ${group}.`}
    >
      The group's policies stop applying to it immediately.
    </ChangeButton>
  );
}
