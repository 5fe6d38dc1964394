// The form that creates an environment's webhook, and what the user must do afterwards.
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { commandLine } from "../../contract/commands/remedy.ts";
import type { WebhookSummary } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { ChangeSteps, ShownOnce } from "../ui/change-button.tsx";
import { Loaded } from "../ui/states.tsx";
import { CopyCode } from "../values/sample-code.tsx";
import { Code } from "../values/view.tsx";
import { toFullName } from "./names.ts";

const fields = {
  name: {
    label: "Name",
    description: "Letters, digits, hyphens and underscores. It is unique in the application.",
    placeholder: "slack-prod",
  },
  format: {
    label: "Receiver",
    kind: "radio",
    choices: [
      { value: "slack", label: "Slack", description: "A message for each batch of changes" },
      { value: "eventbridge", label: "HTTPS", description: "A signed JSON event for each change" },
    ],
  },
  url: { label: "URL", description: "It is stored encrypted, and only its host is shown again." },
} as const;

export function CreateWebhook(props: {
  readonly prefix: string;
  readonly onClose: () => void;
}): ReactNode {
  const { prefix, onClose } = props;
  return (
    <ChangeSteps
      operation="CreateWebhook"
      label="Create webhook"
      title={`Create a webhook for ${prefix}`}
      fields={fields}
      request={({ name, format, url }) => ({
        name: toFullName(prefix, name.trim()),
        format,
        url: url.trim(),
        secretPrefixes: [prefix],
        inherited: true,
      })}
      result={({ webhook, signingKey }) => (
        <SpaceBetween size="m">
          <div className="wrap">Created the webhook {webhook?.name}.</div>
          {webhook?.format !== "slack" && <ShownOnce values={{ "Signing key": signingKey }} />}
          {webhook && <StandbyAdvice {...webhook} />}
        </SpaceBetween>
      )}
      onClose={onClose}
    >
      It gets events about this environment's own and inherited secrets, protection, proposals and
      service tokens, but never a value.
    </ChangeSteps>
  );
}

/** The URL may be a credential, so the command reads it from a file. */
function StandbyAdvice({ name, format, secretPrefixes, inherited }: WebhookSummary): ReactNode {
  const isSigned = format !== "slack";
  const command = commandLine("webhook create", name, {
    format,
    prefix: secretPrefixes,
    inherited,
    urlFile: "URL_FILE",
    signingKeyFile: isSigned ? "KEY_FILE" : undefined,
  });
  return (
    <Loaded query={useCall("Status", {})}>
      {({ standby }) =>
        standby !== undefined &&
        standby.otherRegions.length > 0 && (
          <SpaceBetween size="xs">
            <div>
              Webhooks are not replicated. To get events after a failover, save the URL in URL_FILE
              {isSigned && " and the signing key in KEY_FILE"}, sign in to{" "}
              {standby.otherRegions.join(" and ")}, and run there:
            </div>
            <Code>{command}</Code>
            <CopyCode code={command} />
          </SpaceBetween>
        )
      }
    </Loaded>
  );
}
