// The editor for every kind of policy. The server's linter checks the text while it is typed.
import Button from "@cloudscape-design/components/button";
import FormField from "@cloudscape-design/components/form-field";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Textarea from "@cloudscape-design/components/textarea";
import type { ReactNode } from "react";
import type { PolicyFinding } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { Actions } from "../ui/page.tsx";
import { useDebounced } from "../ui/search.ts";

/** `resource`: of a secret. */
export type PolicyKind = "identity" | "resource" | "key" | "trust";

export interface PolicyEditorProps {
  readonly kind: PolicyKind;
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly readOnly?: boolean;
}

const lintDelayMs = 400;

export function PolicyEditor({
  kind,
  value,
  onChange,
  readOnly = false,
}: PolicyEditorProps): ReactNode {
  const policyDocument = useDebounced(value, lintDelayMs);
  const isEmpty = value.trim() === "";
  const request = { policyDocument, policyKind: kind === "key" ? "resource" : kind };
  const lint = useCall("LintPolicy", request, { enabled: policyDocument.trim() !== "" });
  const findings = policyDocument === value ? lint.data?.findings : undefined;
  return (
    <SpaceBetween size="xs">
      <FormField
        label="Policy document"
        description="JSON, in the AWS IAM policy language."
        stretch
      >
        <div className="mono">
          <Textarea
            value={value}
            rows={Math.min(Math.max(value.split("\n").length + 1, 10), 30)}
            readOnly={readOnly}
            spellcheck={false}
            autoComplete={false}
            onChange={({ detail }) => {
              onChange(detail.value);
            }}
          />
        </div>
      </FormField>
      <div role="status">{!isEmpty && <Findings findings={findings} error={lint.error} />}</div>
      {!readOnly && <Tools kind={kind} value={value} findings={findings} onChange={onChange} />}
    </SpaceBetween>
  );
}

interface Linted {
  /** Absent until the current text has been checked. */
  readonly findings: readonly PolicyFinding[] | undefined;
}

function Findings({ findings, error }: Linted & { readonly error: Error | null }): ReactNode {
  if (error !== null) {
    return <StatusIndicator type="stopped">Not checked: {error.message}</StatusIndicator>;
  }
  if (findings === undefined) return <StatusIndicator type="pending">Checking</StatusIndicator>;
  if (findings.length === 0) return <StatusIndicator>The linter found no mistakes</StatusIndicator>;
  return findings.map(({ check, message }, at) => (
    <div key={at} className="wrap">
      <StatusIndicator type={check === "Syntax" ? "error" : "warning"}>{message}</StatusIndicator>
    </div>
  ));
}

function Tools({ kind, value, findings, onChange }: PolicyEditorProps & Linted): ReactNode {
  const { data: status } = useCall("Status", {});
  const { data: caller } = useCall("WhoAmI", {});
  const write = (policy: unknown): void => {
    onChange(JSON.stringify(policy, undefined, 2));
  };
  if (value.trim() !== "") {
    // JSON.parse would silently drop a repeated key, which the linter reports as a syntax error.
    const isValid = findings?.every(({ check }) => check !== "Syntax") === true;
    return (
      <Button
        formAction="none"
        disabled={!isValid}
        onClick={() => {
          write(JSON.parse(value));
        }}
      >
        Format
      </Button>
    );
  }
  const examples = examplesFor(status?.region ?? "*", caller?.account ?? "*")[kind];
  return (
    <Actions>
      Start from an example:
      {Object.entries(examples).map(([label, statements]) => (
        <Button
          key={label}
          formAction="none"
          onClick={() => {
            write({ Version: "2012-10-17", Statement: statements });
          }}
        >
          {label}
        </Button>
      ))}
    </Actions>
  );
}

function examplesFor(
  region: string,
  account: string,
): Record<PolicyKind, Record<string, readonly object[]>> {
  const allow = { Effect: "Allow" };
  const role = { ...allow, Principal: { AWS: `arn:aws:iam::${account}:role/app` } };
  const Resource = `arn:aws:secretsmanager:${region}:${account}:secret:app/*`;
  const reads = ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"];
  const lists = { ...allow, Action: "secretsmanager:ListSecrets", Resource: "*" };
  const root = { ...allow, Principal: { AWS: `arn:aws:iam::${account}:root` } };
  return {
    identity: {
      "Read a prefix": [{ ...allow, Action: reads, Resource }, lists],
      "Manage a prefix": [{ ...allow, Action: "secretsmanager:*", Resource }, lists],
    },
    resource: { "Let a role read it": [{ ...role, Action: reads, Resource: "*" }] },
    key: {
      "Let a role decrypt": [
        { ...root, Action: "kms:*", Resource: "*" },
        { ...role, Action: "kms:Decrypt", Resource: "*" },
      ],
    },
    trust: { "Let a role assume it": [{ ...role, Action: "sts:AssumeRole" }] },
  };
}
