// The summary of a secret's rotation. The rotation screens have its runs and its wizard.
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import KeyValuePairs from "@cloudscape-design/components/key-value-pairs";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { RotationSummary } from "../../generated/public-contract.ts";
import { usePermittedFunctions } from "../rotation/permitted-functions.ts";
import { RotationState } from "../rotation/summary.tsx";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { href, secretPath } from "../ui/links.ts";
import { Actions } from "../ui/page.tsx";
import { Secondary } from "../ui/text.tsx";
import { Empty } from "../ui/states.tsx";
import { plural, Time } from "../ui/time.tsx";
import type { SecretProps } from "./secret.ts";

export function RotationTab({ secret }: SecretProps): ReactNode {
  const { name, rotationEnabled } = secret;
  const isConfigured = rotationEnabled !== undefined;
  const mayDescribe = useCan("DescribeRotation", name) && isConfigured;
  const mayConfigure = usePermittedFunctions(name).mayConfigure && secret.isWritable;
  const latest = useCall("DescribeRotation", { secretId: name }, { enabled: mayDescribe === true });
  const actions = (
    <Actions>
      {mayDescribe && <Button href={href(secretPath(name, "/rotation/secret"))}>Show runs</Button>}
      {mayConfigure && (
        <Button variant="primary" href={href(secretPath(name, "/rotation/configure"))}>
          Configure rotation
        </Button>
      )}
    </Actions>
  );
  return (
    <Container header={<Header actions={actions}>Rotation</Header>}>
      {isConfigured ? (
        <Settings secret={secret} latest={latest.data?.rotation} />
      ) : (
        <Empty title="This secret is not rotated">
          Rotation replaces a credential on a schedule, both here and where it is used.
        </Empty>
      )}
    </Container>
  );
}

interface SettingsProps extends SecretProps {
  /** Absent for a user who may not describe the rotation. */
  readonly latest: RotationSummary | undefined;
}

function Settings({ secret, latest }: SettingsProps): ReactNode {
  const { scheduleExpression, automaticallyAfterDays: days } = secret.rotationRules ?? {};
  const status = (
    <StatusIndicator type={secret.rotationEnabled ? "success" : "stopped"}>
      {secret.rotationEnabled ? "On" : "Off"}
    </StatusIndicator>
  );
  const interval = days === undefined ? "On request" : `Every ${plural(days, "day")}`;
  return (
    <KeyValuePairs
      columns={3}
      items={[
        { label: "Status", value: status },
        ...(latest ? [{ label: "Latest run", value: <LatestRun of={latest} /> }] : []),
        { label: "Schedule", value: scheduleExpression ?? interval },
        { label: "Function", value: secret.rotationLambdaArn?.replace(/.*:function:/, "") },
        { label: "Last rotated", value: <Time at={secret.lastRotatedDate} /> },
        { label: "Next rotation", value: <Time at={secret.nextRotationDate} /> },
      ]}
    />
  );
}

function LatestRun({ of }: { readonly of: RotationSummary }): ReactNode {
  return (
    <div className="wrap">
      <RotationState of={of} />
      {of.problem !== undefined && <Secondary>{of.problem}</Secondary>}
    </div>
  );
}
