// Orphans: writes that this region had not replicated when another took over.
import Alert from "@cloudscape-design/components/alert";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { orphanGroups } from "../../features/replication/shared/orphan-groups.ts";
import { hazard } from "../../contract/hazards.ts";
import type { GetOrphanResponse, OrphanEntry } from "../../generated/public-contract.ts";
import { callDryRun } from "../api.ts";
import { breakable } from "../ui/breakable.tsx";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { secretPath } from "../ui/links.ts";
import { Properties, ListPanel } from "../ui/panels.tsx";
import { PageLink, Secondary } from "../ui/text.tsx";
import { Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { GroupButton } from "./orphan-groups.tsx";

export function Orphans(): ReactNode {
  const { data: linked } = useCall(
    "ListRegions",
    {},
    { enabled: useCan("ListRegions") === true, refetchMs: 5000 },
  );
  const others = linked?.regions.filter(({ hasOrphans }) => hasOrphans === true) ?? [];
  const orphans = useWholeList("ListOrphans");
  const groups = orphanGroups(orphans.data?.items ?? []);
  return (
    <SpaceBetween size="l">
      {others.map(({ region }) => (
        <Alert key={region} type="warning">
          {region} retains unreplicated writes. Review them in that region's console.
        </Alert>
      ))}
      {groups.length > 0 && (
        <ListPanel
          {...orphans.data}
          items={groups}
          title="Environments to recover"
          description="Decide once for each. Adopt after the failback."
          textOf={({ prefix }) => prefix}
          empty=""
          columns={{
            Environment: ({ prefix, summary }) => (
              <div className="wrap">
                {prefix}
                <Secondary>{breakable(summary, /(?<=\/|::)/)}</Secondary>
              </div>
            ),
            Actions: ({ prefix }) => (
              <>
                <GroupButton action="Adopt" prefix={prefix} />
                <GroupButton action="Discard" prefix={prefix} />
              </>
            ),
          }}
        />
      )}
      <Loaded query={orphans}>
        {(list) => (
          <ListPanel
            {...list}
            title="Unreplicated writes"
            textOf={({ name = "", id = "", writtenBy = "" }) => `${name} ${id} ${writtenBy}`}
            empty="This region retains none."
            description="Writes that only this region had when another took over. They are kept until you adopt or discard them."
            columns={{
              Secret: ({ name = "" }) => <PageLink to={secretPath(name)}>{name}</PageLink>,
              Write: ({ versionId, labels }) =>
                versionId === undefined ? (
                  "Settings"
                ) : (
                  <>
                    Value {labels.join(", ")}
                    <Secondary>{versionId}</Secondary>
                  </>
                ),
              Author: ({ writtenBy = "Unknown" }) => <span className="wrap">{writtenBy}</span>,
              "Written in": ({ writtenIn }) => writtenIn,
              Written: ({ writtenAt }) => <Time at={writtenAt} format="exact" />,
              Actions: (orphan) => <OrphanActions {...orphan} />,
            }}
          />
        )}
      </Loaded>
    </SpaceBetween>
  );
}

function OrphanActions({ id = "", name = "", versionId }: OrphanEntry): ReactNode {
  const shared = { variant: "inline-link", resource: id, request: () => ({ id }) } as const;
  return (
    <>
      <ChangeButton
        {...shared}
        operation="GetOrphan"
        label="Reveal"
        title={`Reveal the write to ${name}`}
        resultMs={30_000}
        result={(orphan) => <Content {...orphan} />}
      >
        It is shown for 30 seconds, and the audit log records that you read it.
      </ChangeButton>
      {versionId !== undefined && (
        <ChangeButton
          {...shared}
          operation="AdoptOrphan"
          label="Adopt"
          title={`Adopt the write to ${name}`}
          success={`Stored it as a new version of ${name}.`}
          fields={{
            label: {
              label: "Staging label",
              description: "With AWSCURRENT, it replaces the current value.",
              initial: "AWSCURRENT",
            },
          }}
          request={({ label }) => ({ id, label })}
          findHazards={async ({ label }) => {
            const { warnings } = await callDryRun("AdoptOrphan", { id, label });
            return warnings.map((fact) => hazard("orphan_outdated", { fact }));
          }}
        >
          The value becomes a new version of {name}, in the secret's primary region.
        </ChangeButton>
      )}
      <ChangeButton
        {...shared}
        operation="DiscardOrphan"
        label="Discard"
        title={`Discard the write to ${name}`}
        phrase="discard"
        success="Discarded the write."
      >
        No other region has it. This cannot be undone.
      </ChangeButton>
    </>
  );
}

function Content({
  secretString,
  secretBinary,
  description,
  labels,
  tags,
  resourcePolicy,
}: GetOrphanResponse): ReactNode {
  const code = (text: string): ReactNode => <pre className="code mono value">{text}</pre>;
  if (secretString !== undefined) return code(secretString);
  if (secretBinary !== undefined) {
    const hex = secretBinary.toHex();
    return <Properties columns={1} of={{ "Binary value, in hexadecimal": code(hex) }} />;
  }
  const of = {
    Description: description,
    Labels: labels.join(", "),
    Tags: tags.join(", "),
    "Resource policy": resourcePolicy && code(resourcePolicy),
  };
  return <Properties columns={1} of={of} />;
}
