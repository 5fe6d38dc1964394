// The form that requests access. It suggests the folders whose rules name the user.
import type { ReactNode } from "react";
import type { AccessRequestDescription } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import type { InputProps } from "../ui/form.tsx";
import { NameInput } from "../ui/name-inputs.tsx";
import { formatDuration } from "../ui/time.tsx";
import { durationChoices, exceptionsNote, levelField, targetField } from "./grant-fields.ts";
import { sourcesIn } from "../effects/share-offer.tsx";

export function accessOf({ level, prefix, durationSeconds = 0 }: AccessRequestDescription): string {
  return `${level} ${prefix} for ${formatDuration(durationSeconds * 1_000)}`;
}

function outcomeOf(request: AccessRequestDescription): string {
  const { breakGlass, hasExceptions, state, alsoOpens, missingShares } = request;
  const sentences = [
    breakGlass
      ? `You broke the glass, and have ${accessOf(request)}.`
      : `Your request is ${state}.`,
    breakGlass && hasExceptions && `${exceptionsNote}.`,
    alsoOpens.length > 0 && `It also opens ${alsoOpens.join(", ")}.`,
    missingShares.length > 0 && `It lacks ${sourcesIn(missingShares)}.`,
  ];
  return sentences.filter(Boolean).join(" ");
}

function RequestableInput(props: InputProps): ReactNode {
  const enabled = useCan("ListFolder") === true;
  const { requestableFolders = [] } =
    useCall("ListFolder", { maxResults: 1 }, { enabled }).data ?? {};
  return <NameInput {...props} names={requestableFolders} />;
}

interface Props {
  readonly prefix: string;
  readonly variant?: "inline-link" | "primary";
}

export function RequestButton({ prefix: initial, variant = "inline-link" }: Props): ReactNode {
  const mayBreakGlass = useCan("RequestAccess", undefined, { breakGlass: true }) === true;
  return (
    <ChangeButton
      operation="RequestAccess"
      label="Request access"
      title={variant === "primary" ? "Request access" : `Request access to ${initial}`}
      variant={variant}
      fields={{
        prefix: { ...targetField, input: RequestableInput, initial },
        level: levelField,
        seconds: { label: "For", choices: durationChoices(), initial: "3600" },
        reason: { label: "Reason", description: "The approvers see it. Never put a secret in it." },
        breakGlass: {
          label: "Break the glass",
          description: "Get it now, without approval, for an hour at most. This is announced.",
          kind: "checkbox",
          when: () => mayBreakGlass,
        },
      }}
      request={({ prefix, level, seconds, reason, breakGlass }) => ({
        reason,
        prefix: prefix.trim(),
        level,
        durationSeconds: Number(seconds),
        breakGlass: breakGlass === "on",
      })}
      success={({ request }) => (request ? outcomeOf(request) : "")}
    />
  );
}
