// A folder's Access tab: the grants on it, above it and below it, and its approval rules.
import Alert from "@cloudscape-design/components/alert";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import type { ApprovalRuleDescription, GrantDescription } from "../../generated/public-contract.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { useCan } from "../ui/can.ts";
import type { Field } from "../ui/form.tsx";
import { ListPanel } from "../ui/panels.tsx";
import { Loaded } from "../ui/states.tsx";
import { formatDuration, Time } from "../ui/time.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { durationChoices, levelField } from "./grant-fields.ts";

const holderForms =
  "user/NAME, role/NAME, group/NAME, PROVIDER:group/NAME or PROVIDER:person/EMAIL";

/** `folder`: empty for every secret. */
export function FolderAccess({ folder }: { readonly folder: string }): ReactNode {
  const prefix = folder === "" ? "*" : folder;
  return (
    <SpaceBetween size="l">
      <Grants prefix={prefix} />
      <Rules prefix={prefix} />
    </SpaceBetween>
  );
}

function Grants({ prefix }: { readonly prefix: string }): ReactNode {
  const [warnings, setWarnings] = useState<readonly string[]>([]);
  const grant = (
    <ChangeButton
      operation="PutGrant"
      resource={folderResource(prefix)}
      label="Grant access"
      title={`Grant access to ${prefix}`}
      fields={{
        holder: { label: "To", description: holderForms, placeholder: "group/developers" },
        level: levelField,
        seconds: {
          label: "For",
          choices: [{ value: "0", label: "Until revoked" }, ...durationChoices()],
        },
      }}
      request={({ holder, level, seconds }) => ({
        prefix,
        holder: holder.trim(),
        level: level,
        durationSeconds: seconds === "0" ? undefined : Number(seconds),
      })}
      success={(_, { holder, level }) => `${holder} may ${level} ${prefix}.`}
      onSuccess={(response) => {
        setWarnings(response.warnings);
      }}
    >
      It replaces the holder's earlier grant on this folder. One that expires leaves a lasting one.
    </ChangeButton>
  );
  return (
    <Loaded query={useWholeList("ListGrants", { request: { prefix } })}>
      {(list) => (
        <SpaceBetween size="s">
          {warnings.map((warning) => (
            <Alert key={warning} type="warning">
              {warning}
            </Alert>
          ))}
          <ListPanel
            {...list}
            items={list.items.toSorted((one, other) => nameOf(one).localeCompare(nameOf(other)))}
            title="Grants"
            description="Yours, and those on folders that you manage. Policies can allow or deny more."
            actions={grant}
            textOf={nameOf}
            empty="There are none that you may see."
            columns={{
              Holder: ({ holder }) => <span className="wrap">{holder}</span>,
              Level: ({ level }) => level,
              Folder: (each) => <span className="wrap">{each.prefix}</span>,
              Expires: ({ expiresDate }) => <Time at={expiresDate} />,
              "Granted by": ({ grantedBy }) => <span className="wrap">{grantedBy}</span>,
              Actions: (each) => <Revoke {...each} />,
            }}
          />
        </SpaceBetween>
      )}
    </Loaded>
  );
}

function nameOf({ prefix, holder, level, accessRequestId = "" }: GrantDescription): string {
  return [prefix, holder, level, accessRequestId].join(" ");
}

/** A check without a resource would mean "on any folder", and `*` is no resource. */
function folderResource(prefix: string): string {
  return prefix === "*" ? "arn:aws:secretsmanager:::secret:*" : prefix;
}

function Revoke({ holder = "", prefix = "" }: GrantDescription): ReactNode {
  return (
    <ChangeButton
      operation="DeleteGrant"
      resource={folderResource(prefix)}
      label="Revoke"
      title={`Revoke the access of ${holder} to ${prefix}`}
      variant="inline-link"
      request={() => ({ holder, prefix })}
      success={({ warnings }) =>
        [`Revoked the grant of ${holder} on ${prefix}.`, ...warnings].join(" ")
      }
    >
      It takes effect immediately. The holder's other grants and policies still apply.
    </ChangeButton>
  );
}

function holdersField(label: string, description: string, initial: readonly string[] = []): Field {
  return { label, description, kind: "multiline", initial: initial.join("\n") };
}

function holdersIn(text: string): string[] {
  return text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "");
}

function SetRule({
  prefix,
  rule,
}: {
  readonly prefix: string;
  readonly rule?: ApprovalRuleDescription;
}): ReactNode {
  const { level = "read", required = 1, maxSeconds = 28_800, requesters = ["*"] } = rule ?? {};
  const current = { value: String(maxSeconds), label: formatDuration(maxSeconds * 1_000) };
  const durations = [current, ...durationChoices().filter(({ value }) => value !== current.value)];
  return (
    <ChangeButton
      operation="PutApprovalRule"
      resource={folderResource(prefix)}
      {...(rule
        ? { label: "Edit", title: `Edit the rule to ${level} ${prefix}`, variant: "inline-link" }
        : { label: "Add rule", title: `Add a rule for ${prefix}` })}
      fields={{
        level: { ...levelField, label: "Highest level", initial: level, when: () => !rule },
        approvers: holdersField("Approvers", `One on each line: ${holderForms}`, rule?.approvers),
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
      request={(values) => ({
        prefix,
        level: values.level,
        required: Number(values.required),
        maxSeconds: Number(values.maxSeconds),
        approvers: holdersIn(values.approvers),
        requesters: holdersIn(values.requesters),
        breakGlass: holdersIn(values.breakGlass),
      })}
      success="Saved the rule."
    >
      It replaces the rule for that level, and cancels its pending requests.
    </ChangeButton>
  );
}

function Rules({ prefix }: { readonly prefix: string }): ReactNode {
  const query = useWholeList("ListApprovalRules", { request: { prefix } });
  const maySet = useCan("PutApprovalRule", folderResource(prefix)) === true;
  const names = (holders: readonly string[]): ReactNode => (
    <span className="wrap">{holders.join(", ") || "Nobody"}</span>
  );
  if (!maySet && (query.data?.items.length ?? 0) === 0) return null;
  return (
    <Loaded query={query}>
      {(list) => (
        <ListPanel
          {...list}
          title="Approval rules"
          description="A request follows the rules of the nearest folder that has any."
          actions={<SetRule prefix={prefix} />}
          textOf={(rule) => `${rule.prefix} ${rule.level}`}
          empty="Nobody can request access to this folder."
          columns={{
            Folder: (rule) => <span className="unbroken">{rule.prefix}</span>,
            "Up to": ({ level, maxSeconds = 0 }) =>
              `${level}, ${formatDuration(maxSeconds * 1_000)}`,
            Approvers: ({ approvers, required }) => (
              <>
                {required} of {names(approvers)}
              </>
            ),
            Requesters: ({ requesters }) => names(requesters),
            "Break-glass": ({ breakGlass }) => names(breakGlass),
            Actions: (rule) => <RuleActions {...rule} />,
          }}
        />
      )}
    </Loaded>
  );
}

function RuleActions(rule: ApprovalRuleDescription): ReactNode {
  const { prefix = "", level = "" } = rule;
  return (
    <>
      <SetRule prefix={prefix} rule={rule} />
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
