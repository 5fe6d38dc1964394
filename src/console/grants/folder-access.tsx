// A folder's Access tab: the grants on it, above it and below it, and its approval rules.
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { isUsualEnvironment } from "../../features/environments/shared/stages.ts";
import type { ApprovalRuleDescription } from "../../generated/public-contract.ts";
import { environmentsIn } from "../folders/environments.ts";
import { insideOf, lastPart, maxColumns } from "../folders/inside.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { useCan } from "../ui/can.ts";
import type { Field } from "../ui/form.tsx";
import { holderNamed, HoldersInput } from "../ui/holders.tsx";
import { shownName } from "../ui/links.ts";
import { ListPanel } from "../ui/panels.tsx";
import { Loaded, Loading } from "../ui/states.tsx";
import { formatDuration } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { durationChoices, folderField, folderResource, levelField } from "./grant-fields.ts";
import { GrantButton } from "./grant-button.tsx";
import { GrantsPanel } from "./grants-panel.tsx";
import { Matrix } from "./matrix.tsx";
import { Sources } from "./sources.tsx";
import { useWarnings, type OnWarnings } from "./warnings.tsx";

/** `folder`: empty for every secret. */
export function FolderAccess({ folder }: { readonly folder: string }): ReactNode {
  const prefix = folder === "" ? "*" : folder;
  const [alerts, onWarnings] = useWarnings();
  return (
    <SpaceBetween size="l">
      <Grants prefix={prefix} />
      {alerts}
      <Rules prefix={prefix} onWarnings={onWarnings} />
    </SpaceBetween>
  );
}

/** Returns none for a folder that is no application. */
async function environmentsOf(folder: string): Promise<readonly string[]> {
  if (!folder.endsWith("/")) return [];
  const { main, defined } = await environmentsIn(folder, await insideOf(folder));
  const isEnvironment = (each: string): boolean =>
    defined.includes(each) || isUsualEnvironment(lastPart(each));
  return main.some(isEnvironment) ? main.slice(0, maxColumns) : [];
}

function Grants({ prefix }: { readonly prefix: string }): ReactNode {
  const request = { prefix, withEnvironments: prefix.endsWith("/") };
  const grants = useWholeList("ListGrants", { request });
  const query = useQuery({ queryKey: ["matrix", prefix], queryFn: () => environmentsOf(prefix) });
  const { data: environments = [] } = query;
  if (!query.isFetched) return <Loading />;
  return (
    <Loaded query={grants}>
      {(list) => {
        const panel = (
          <GrantsPanel
            {...list}
            description="Yours, and those on folders that you manage. Policies can allow or deny more."
            action={(onWarnings) => (
              <GrantButton {...(prefix !== "*" && { prefix })} onWarnings={onWarnings} />
            )}
          />
        );
        // A matrix of only some grants would show levels that are too low.
        if (environments.length === 0 || list.isTruncated) return panel;
        return (
          <SpaceBetween size="s">
            <Matrix columns={[prefix, ...environments]} grants={list.items} />
            <ExpandableSection headerText={`All grants and shares (${list.items.length})`}>
              {panel}
            </ExpandableSection>
          </SpaceBetween>
        );
      }}
    </Loaded>
  );
}

function holdersField(label: string, description: string, initial: readonly string[] = []): Field {
  return { label, description, input: HoldersInput, initial: initial.join("\n") };
}

function holdersIn(text: string): Promise<string[]> {
  return Promise.all(
    text
      .split("\n")
      .filter((line) => line.trim() !== "")
      .map(holderNamed),
  );
}

interface RuleProps {
  readonly prefix: string;
  readonly rule?: ApprovalRuleDescription;
  readonly onWarnings: OnWarnings;
}

function SetRule({ prefix, rule, onWarnings }: RuleProps): ReactNode {
  const { level = "read", required = 1, maxSeconds = 28_800, requesters = ["*"] } = rule ?? {};
  const current = { value: String(maxSeconds), label: formatDuration(maxSeconds * 1_000) };
  const durations = [current, ...durationChoices().filter(({ value }) => value !== current.value)];
  return (
    <ChangeButton
      operation="PutApprovalRule"
      resource={folderResource(prefix)}
      {...(rule
        ? { label: "Edit", title: `Edit the rule to ${level} ${prefix}`, variant: "inline-link" }
        : { label: "Add rule", title: prefix === "*" ? "Add a rule" : `Add a rule for ${prefix}` })}
      fields={{
        prefix: {
          ...folderField,
          initial: !rule && prefix === "*" ? "" : prefix,
          when: () => !rule && prefix === "*",
        },
        level: { ...levelField, label: "Highest level", initial: level, when: () => !rule },
        approvers: holdersField("Approvers", "People, groups, users or roles", rule?.approvers),
        required: { label: "Approvals needed", kind: "number", initial: String(required) },
        maxSeconds: { label: "Longest grant", choices: durations },
        requesters: {
          ...holdersField("Requesters", "* is every person", requesters),
          optional: true,
        },
        breakGlass: {
          ...holdersField(
            "Break-glass",
            "They get up to an hour without approval",
            rule?.breakGlass,
          ),
          optional: true,
        },
      }}
      request={async (values) => ({
        prefix: values.prefix.trim(),
        level: values.level,
        required: Number(values.required),
        maxSeconds: Number(values.maxSeconds),
        approvers: await holdersIn(values.approvers),
        requesters: await holdersIn(values.requesters),
        breakGlass: await holdersIn(values.breakGlass),
      })}
      success="Saved the rule."
      onSuccess={({ warnings, missingShares }) => {
        onWarnings(warnings, missingShares);
      }}
    >
      It replaces the rule for that level, and cancels its pending requests.
    </ChangeButton>
  );
}

function Rules({ prefix, onWarnings }: RuleProps): ReactNode {
  const query = useWholeList("ListApprovalRules", { request: { prefix } });
  const maySet = useCan("PutApprovalRule", folderResource(prefix)) === true;
  const names = (holders: readonly string[]): ReactNode => (
    <span className="wrap">{holders.map((each) => shownName(each)).join(", ") || "Nobody"}</span>
  );
  if (!maySet && (query.data?.items.length ?? 0) === 0) return null;
  return (
    <Loaded query={query}>
      {(list) => (
        <ListPanel
          {...list}
          title="Approval rules"
          description="A request follows the rules of the nearest folder that has any."
          actions={<SetRule prefix={prefix} onWarnings={onWarnings} />}
          textOf={(rule) => `${rule.prefix} ${rule.level}`}
          empty="Nobody can request access to this folder."
          columns={{
            Folder: (rule) => (
              <>
                <span className="unbroken">{rule.prefix}</span>
                <Sources {...rule} />
              </>
            ),
            "Up to": ({ level, maxSeconds = 0 }) =>
              `${level}, ${formatDuration(maxSeconds * 1_000)}`,
            Approvers: ({ approvers, required }) => (
              <>
                {required} of {names(approvers)}
              </>
            ),
            Requesters: ({ requesters }) => names(requesters),
            "Break-glass": ({ breakGlass }) => names(breakGlass),
            Actions: (rule) => <RuleActions {...{ rule, onWarnings }} />,
          }}
        />
      )}
    </Loaded>
  );
}

function RuleActions({ rule, onWarnings }: Required<Omit<RuleProps, "prefix">>): ReactNode {
  const { prefix = "", level = "" } = rule;
  return (
    <>
      <SetRule prefix={prefix} rule={rule} onWarnings={onWarnings} />
      <ChangeButton
        operation="DeleteApprovalRule"
        resource={folderResource(prefix)}
        label="Delete"
        title={`Delete the rule to ${level} ${prefix}`}
        variant="inline-link"
        request={() => ({ prefix, level })}
        success="Deleted the rule."
      >
        Its pending requests are cancelled. Approved ones last until they expire.
      </ChangeButton>
    </>
  );
}
