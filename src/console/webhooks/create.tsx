// The form that creates an environment's webhook.
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { ChangeSteps, ShownOnce } from "../ui/change-button.tsx";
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
        </SpaceBetween>
      )}
      onClose={onClose}
    >
      It gets events about this environment's own and inherited secrets, protection, proposals and
      service tokens, but never a value.
    </ChangeSteps>
  );
}
