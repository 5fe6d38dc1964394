// The form that creates a service token of either kind, and then shows the pipeline that uses it.
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { findTrustHazards } from "../../features/environments/shared/trust-hazards.ts";
import type { OpenProvider } from "../../generated/public-contract.ts";
import type { RequestOf } from "../api.ts";
import { levelFieldUpTo, targetField } from "../grants/grant-fields.ts";
import { useWarnings } from "../grants/warnings.tsx";
import { breakable } from "../ui/breakable.tsx";
import { useCall } from "../ui/calls.ts";
import { ChangeSteps } from "../ui/change-button.tsx";
import { client } from "../ui/client.ts";
import { passHazards } from "../ui/consent.ts";
import type { Field, Values } from "../ui/form.tsx";
import { plural } from "../ui/time.tsx";
import { NewCredential } from "./credential.tsx";
import { Pipelines } from "./pipelines.tsx";
import { commandLine } from "../../contract/commands/remedy.ts";

const lifetimes = [1, 7, 30, 90, 365].map((days) => ({
  value: String(days),
  label: plural(days, "day"),
}));

interface Props {
  readonly label: string;
  readonly initialName: string;
  /** The form asks for the folder if this is absent. */
  readonly prefix?: string;
  readonly onClose: () => void;
}

export function CreateToken(props: Props): ReactNode {
  const { label, prefix, onClose } = props;
  const [alerts, onWarnings] = useWarnings();
  const isKnown = prefix !== undefined;
  const providers = useCall("ListServiceTokens", { prefix }, { enabled: isKnown }).data
    ?.openProviders;
  const fields = describeFields(props, providers);
  return (
    <ChangeSteps
      operation="CreateServiceToken"
      label={label}
      title={prefix === undefined ? label : `Create a service token for ${prefix}`}
      fields={fields}
      request={async (values) => {
        const request = toRequest(values);
        const { subject } = request;
        await passHazards(
          await findTrustHazards(client, { prefix: values.prefix.trim(), subject }),
        );
        return request;
      }}
      onSuccess={({ warnings, missingShares }) => {
        onWarnings(warnings, missingShares);
      }}
      resultSize="large"
      result={(created) => {
        const { prefix: folder, provider, subject } = created.serviceToken ?? {};
        const trust = subject === undefined ? undefined : { provider, subject };
        return (
          <SpaceBetween size="m">
            {trust ? (
              <div className="wrap">
                The token trusts <span className="mono">{breakable(trust.subject)}</span>, so there
                is no secret to store.
              </div>
            ) : (
              <NewCredential {...created} />
            )}
            {alerts}
            {folder && <Pipelines folder={folder} trust={trust} />}
          </SpaceBetween>
        );
      }}
      onClose={onClose}
    />
  );
}

type FormValues = Readonly<Record<string, string>>;

function isTrust({ kind }: FormValues): boolean {
  return kind === "trust";
}

function describeKinds(providers: readonly OpenProvider[] | undefined): Field {
  const open = commandLine("access provider put", "github", { forOwners: true });
  const trust =
    providers?.length === 0
      ? {
          description: `An administrator must first open a provider, as with "${open}".`,
          disabled: true,
        }
      : {
          description:
            "A job in GitHub Actions or GitLab CI, or a pod, signs in with its platform's token.",
        };
  return {
    label: "Kind",
    kind: "radio",
    choices: [
      {
        value: "token",
        label: "Stored credential",
        description: "The pipeline keeps it as a secret, and you renew it.",
      },
      { value: "trust", label: "Trusted workload", ...trust },
    ],
  };
}

/** The server lists the providers only for a known folder. Without them, the user types a name. */
function describeFields(
  { initialName, prefix }: Props,
  providers: readonly OpenProvider[] | undefined,
) {
  return {
    name: {
      label: "Name",
      description: "Letters, digits, hyphens and underscores",
      initial: initialName,
    },
    prefix: { ...targetField, label: "Folder", initial: prefix, when: () => prefix === undefined },
    kind: describeKinds(providers),
    provider: {
      label: "Provider",
      placeholder: "github",
      ...(providers && {
        choices: providers.map(({ name = "", issuer = "" }) => ({
          value: name,
          label: name,
          description: issuer,
        })),
      }),
      when: isTrust,
    },
    subject: {
      label: "Subject",
      description:
        "It must match exactly, as in repo:acme@12/shop@34:ref:refs/heads/main or project_path:acme/shop:ref_type:branch:ref:main. A job that is rejected prints its own.",
      when: isTrust,
    },
    level: levelFieldUpTo("write"),
    days: {
      label: "Lifetime",
      choices: lifetimes,
      initial: "90",
      when: (values) => !isTrust(values),
    },
    trustDays: {
      label: "Lifetime",
      choices: [{ value: "none", label: "Until it is revoked" }, ...lifetimes],
      when: isTrust,
    },
  } satisfies Record<string, Field>;
}

function toRequest(
  values: Values<keyof ReturnType<typeof describeFields>>,
): RequestOf<"CreateServiceToken"> {
  const { prefix, name, level, provider, subject } = values;
  const days = isTrust(values) ? values.trustDays : values.days;
  return {
    prefix: prefix.trim(),
    name: name.trim(),
    level,
    lifetimeSeconds: days === "none" ? undefined : Number(days) * 86_400,
    ...(isTrust(values) && { kind: "trust", provider: provider.trim(), subject: subject.trim() }),
  };
}
