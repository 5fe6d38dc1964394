// One key: its state, material, use by applications, aliases, policy and tags. The default key can
// only be rotated.
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import { useParams } from "react-router";
import { lastingArn } from "../../contract/lasting-arn.ts";
import { pendingWindowDays, rotationPeriodDays } from "../../contract/limits.ts";
import { hazard } from "../../contract/hazards.ts";
import { isUsedKey } from "../../contract/used-keys.ts";
import type { KeyMetadata } from "../../generated/public-contract.ts";
import { PolicyPanel } from "../access/policy-panel.tsx";
import { TagsPanel } from "../access/tags-panel.tsx";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton, Copyable } from "../ui/change-button.tsx";
import { Page } from "../ui/page.tsx";
import { Properties, ListPanel, Panel } from "../ui/panels.tsx";
import { Loaded, Permitted } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { Applications } from "./applications.tsx";

export const aliasField = { label: "Alias", placeholder: "alias/payments" };

export function aliasOf(typed: string): string {
  return typed.startsWith("alias/") ? typed : `alias/${typed}`;
}

export function nameOf({ aliases, keyId = "" }: KeyMetadata): string {
  return aliases[0] ?? keyId;
}

export function stateOf({ keyState, deletionDate }: KeyMetadata): ReactNode {
  if (keyState === "PendingDeletion") {
    return (
      <StatusIndicator type="warning">
        Deletion <Time at={deletionDate} />
      </StatusIndicator>
    );
  }
  return (
    <StatusIndicator type={keyState === "Enabled" ? "success" : "stopped"}>
      {keyState}
    </StatusIndicator>
  );
}

export function rotationOf({ rotationPeriodInDays: days }: KeyMetadata): string {
  return days === undefined ? "On demand" : `Every ${days} days`;
}

interface KeyProps {
  readonly keyId: string;
  readonly of: KeyMetadata;
}

function isChangeable({ keyManager, keyState }: KeyMetadata): boolean {
  return keyManager === "CUSTOMER" && keyState !== "Destroyed";
}

export function KeyPage(): ReactNode {
  const named = useParams()["*"] ?? "";
  const mayDescribe = useCan("DescribeKey", named);
  const options = { enabled: mayDescribe === true, refetchMs: 15_000 };
  const query = useCall("DescribeKey", { keyId: named }, options);
  const key = query.data?.keyMetadata;
  const props = key && { keyId: key.keyId ?? named, of: key };
  return (
    <Page
      key={named}
      title={key === undefined ? named : nameOf(key)}
      parents={[{ text: "Keys", path: "/keys" }]}
      actions={props && isChangeable(props.of) && <StateActions {...props} />}
    >
      <Permitted if={mayDescribe} to="see this key">
        <Loaded query={query}>{() => props && <Details {...props} />}</Loaded>
      </Permitted>
    </Page>
  );
}

function StateActions({ keyId, of }: KeyProps): ReactNode {
  const shared = { resource: keyId, request: () => ({ keyId }) };
  const name = nameOf(of);
  if (of.keyState === "PendingDeletion") {
    return (
      <ChangeButton
        {...shared}
        operation="CancelKeyDeletion"
        label="Cancel deletion"
        success="Cancelled the deletion."
      >
        The key stays disabled until you enable it. If you scheduled its deletion in other regions
        too, cancel it in each of them.
      </ChangeButton>
    );
  }
  return (
    <>
      {of.keyState === "Enabled" ? (
        <ChangeButton
          {...shared}
          operation="DisableKey"
          label="Disable"
          title={`Disable ${name}`}
          success={`Disabled ${name}.`}
        >
          Until the key is enabled again, its secrets cannot be read or written, and applications
          cannot encrypt or decrypt with it.
        </ChangeButton>
      ) : (
        <ChangeButton
          {...shared}
          operation="EnableKey"
          label="Enable"
          title={`Enable ${name}`}
          success={`Enabled ${name}.`}
        >
          Secrets under this key can be read and written again.
        </ChangeButton>
      )}
      <ChangeButton
        operation="ScheduleKeyDeletion"
        resource={keyId}
        label="Schedule deletion"
        phrase={name}
        success={`Scheduled the deletion of ${name}.`}
        fields={{
          days: {
            label: "Waiting period in days",
            description: "7 to 30",
            kind: "number",
            initial: String(pendingWindowDays.standard),
          },
        }}
        request={({ days }) => ({ keyId, pendingWindowInDays: Number(days) })}
      >
        The key is disabled now and destroyed after the waiting period. Whatever it encrypts is then
        lost, also outside Holdfast.
      </ChangeButton>
    </>
  );
}

function Details(props: KeyProps): ReactNode {
  const { keyId, of } = props;
  const canReadPolicy = useCan("GetKeyPolicy", keyId) === true;
  const status = useCall("Status", {}).data;
  const forApplications = of.arn && lastingArn(of.arn, status ?? {});
  const isOwn = isChangeable(of);
  const describe = (
    <ChangeButton
      operation="UpdateKeyDescription"
      resource={keyId}
      label="Edit"
      title="Edit the description"
      success="Saved the description."
      fields={{ description: { label: "Description", optional: true, initial: of.description } }}
      request={({ description }) => ({ keyId, description })}
    />
  );
  return (
    <SpaceBetween size="l">
      <Panel
        title="Summary"
        actions={isOwn && describe}
        description={
          of.keyManager === "AWS" &&
          "The default key, for secrets that name no other. It can only be rotated."
        }
      >
        <Properties
          of={{
            ARN: <Copyable label="ARN" text={of.arn} />,
            ...(forApplications !== of.arn && {
              "ARN for applications": (
                <Copyable label="ARN for applications" text={forApplications} />
              ),
            }),
            State: stateOf(of),
            Description: of.description,
            Created: <Time at={of.creationDate} format="exact" />,
          }}
        />
      </Panel>
      <Material {...props} />
      {isOwn && <Applications keyId={keyId} />}
      {isOwn && <Aliases {...props} />}
      {isOwn && canReadPolicy && <KeyPolicy keyId={keyId} />}
      {isOwn && (
        <TagsPanel
          tags={of.tags}
          resource={keyId}
          description="Policies test them as aws:ResourceTag/KEY."
          add={["TagKey", (tag) => ({ keyId, tags: [tag] })]}
          remove={["UntagKey", (key) => ({ keyId, tagKeys: [key] })]}
        />
      )}
    </SpaceBetween>
  );
}

function Material({ keyId, of }: KeyProps): ReactNode {
  const isAutomatic = of.rotationPeriodInDays !== undefined;
  const actions = (
    <>
      {isAutomatic && (
        <ChangeButton
          operation="DisableKeyRotation"
          resource={keyId}
          label="Remove schedule"
          request={() => ({ keyId })}
          success="Turned automatic rotation off."
        >
          The key then rotates only on demand.
        </ChangeButton>
      )}
      <ChangeButton
        operation="EnableKeyRotation"
        resource={keyId}
        label="Set schedule"
        success="Saved the rotation schedule."
        fields={{
          days: {
            label: "Days between rotations",
            description: "90 to 2560",
            kind: "number",
            initial: String(of.rotationPeriodInDays ?? rotationPeriodDays.standard),
          },
        }}
        request={({ days }) => ({ keyId, rotationPeriodInDays: Number(days) })}
      />
      <ChangeButton
        operation="RotateKeyOnDemand"
        resource={keyId}
        label="Rotate now"
        request={() => ({ keyId })}
        success={({ version = 0 }) => `Version ${version} now encrypts secrets.`}
      >
        New key material is generated, and data keys are rewrapped in the background. Secret values
        do not change.
      </ChangeButton>
    </>
  );
  const next = of.nextRotationDate !== undefined && (
    <>
      , next <Time at={of.nextRotationDate} />
    </>
  );
  return (
    <ListPanel
      title="Versions for secrets"
      actions={of.keyState === "Enabled" && actions}
      items={of.versions.toReversed()}
      textOf={({ version }) => String(version)}
      empty="Its material was destroyed."
      description={
        <>
          Rotation: {rotationOf(of).toLowerCase()}
          {next}.{of.rewrapping === true && " Data keys are still being rewrapped."}
        </>
      }
      columns={{
        Version: ({ version }) => version,
        Use: (each) => (each === of.versions.at(-1) ? "Encrypts and decrypts" : "Decrypts"),
        Created: ({ creationDate }) => <Time at={creationDate} format="exact" />,
      }}
    />
  );
}

function Aliases({ keyId, of }: KeyProps): ReactNode {
  const add = (
    <ChangeButton
      operation="CreateAlias"
      resource={keyId}
      label="Add alias"
      fields={{ alias: aliasField }}
      success="Added the alias."
      request={({ alias }) => ({ aliasName: aliasOf(alias), targetKeyId: keyId })}
    />
  );
  return (
    <ListPanel
      title="Aliases"
      actions={add}
      items={of.aliases}
      textOf={String}
      empty="It has no aliases."
      columns={{
        Name: String,
        Actions: (aliasName) => (
          <ChangeButton
            operation="DeleteAlias"
            resource={aliasName}
            label="Delete"
            title={`Delete ${aliasName}`}
            variant="inline-link"
            request={() => ({ aliasName })}
            findHazards={() =>
              isUsedKey(of) ? [hazard("key_alias_in_use", { alias: aliasName })] : []
            }
            success={`Deleted ${aliasName}.`}
          >
            Secrets that name their key by this alias cannot get new values until it exists again.
          </ChangeButton>
        ),
      }}
    />
  );
}

function KeyPolicy({ keyId }: Pick<KeyProps, "keyId">): ReactNode {
  return (
    <Loaded query={useCall("GetKeyPolicy", { keyId })}>
      {({ policy: stored }) => (
        <PolicyPanel
          title="Key policy"
          description="Who may use and manage this key."
          kind="key"
          stored={stored}
          operation="PutKeyPolicy"
          resource={keyId}
          request={(policy) => ({ keyId, policy })}
        />
      )}
    </Loaded>
  );
}
