// One secret: its value, history and readers, and the rest under one further tab.
// None needs the value in order to render.
import { listReplicas } from "../secrets/replica-status.tsx";
import { ReplicaNotice } from "../ui/replica-notice.tsx";
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Tabs, { type TabsProps } from "@cloudscape-design/components/tabs";
import { lazy, Suspense, useState, type ComponentType, type ReactNode } from "react";
import { useNavigate } from "react-router";
import type { Operation } from "../api.ts";
import { DeleteDialog, useMayDelete } from "../secrets/bulk.tsx";
import { RestoreButton } from "../secrets/deleted.tsx";
import { crumbsAbove, folderOf, folderPath } from "../ui/folders.ts";
import { KeyField, toKeyId } from "../secrets/key-field.tsx";
import { usePaged } from "../ui/calls.ts";
import { useCan, useCanEach } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { useSecretName } from "../ui/links.ts";
import { Page } from "../ui/page.tsx";
import { Properties } from "../ui/panels.tsx";
import { useParameter } from "../ui/search.ts";
import { Loaded, Loading, Permitted, RequestAccessLink } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { markSaved } from "../ui/unsaved.tsx";
import { HistoryTab, ReadsTab } from "./history.tsx";
import { LeasesTab } from "./leases.tsx";
import { ReplicasTab } from "./replicas.tsx";
import { RotationTab } from "./rotation.tsx";
import { CodeTab } from "./sample-code.tsx";
import { useSecret, type SecretProps } from "./secret.ts";
import { TagsTab } from "./tags.tsx";
import { ValueTab } from "./value.tsx";
import { VersionsTab } from "./versions.tsx";
import { Copyable } from "../ui/change-button.tsx";
import { Readers } from "./readers.tsx";

const PolicyTab = lazy(async () => ({ default: (await import("./policy.tsx")).PolicyTab }));

const tabs: readonly (readonly [string, ComponentType<SecretProps>, Operation?])[] = [
  ["Value", ValueAndHistory],
  ["Leases", LeasesTab, "ListLeases"],
  ["Details", Summary],
  ["Versions", VersionsTab, "ListSecretVersionIds"],
  ["Rotation", RotationTab],
  ["Replicas", ReplicasTab],
  ["Policy", PolicyTab, "GetResourcePolicy"],
  ["Tags", TagsTab],
  ["Reads", ReadsTab, "SearchAudit"],
  ["Code", CodeTab],
];

export function Screen(): ReactNode {
  const name = useSecretName();
  // Nothing that was revealed or typed carries over to another secret.
  return <SecretPage key={name} name={name} />;
}

function SecretPage({ name }: { readonly name: string }): ReactNode {
  const [mayDescribe, mayRead] = [useCan("DescribeSecret", name), useCan("GetSecretValue", name)];
  const { query, secret } = useSecret(name, { enabled: mayDescribe === true });
  return (
    <Page
      title={name}
      description={secret.description}
      parents={crumbsAbove(name)}
      crumb={name.slice(folderOf(name).length) || name}
      actions={query.isSuccess && <SecretActions secret={secret} />}
    >
      {secret.deletedDate !== undefined && <DeletionNotice secret={secret} />}
      <ReplicaNotice secretId={name} />
      {secret.owningService !== undefined && !secret.isLeased && (
        <Alert header={`Managed by ${secret.owningService}`}>
          Only that service can change or delete this secret.
        </Alert>
      )}
      {mayDescribe === false && query.data === undefined ? (
        <Permitted
          if={mayRead}
          to="see this secret"
          action={<RequestAccessLink prefix={secret.name} />}
        >
          <ValueTab secret={secret} />
        </Permitted>
      ) : (
        <Loaded query={query}>{() => <SecretTabs secret={secret} />}</Loaded>
      )}
    </Page>
  );
}

function SecretTabs({ secret }: SecretProps): ReactNode {
  const [chosen, choose] = useParameter("tab");
  // An owner may see the reads of some secrets only.
  const maySeeReads = useCan("SearchAudit", undefined, { secretName: secret.name });
  const canOnSecret = useCanEach(
    [
      ...tabs.flatMap(([, , needs]) => needs ?? []),
      // The server rejects that check for a leased secret, and with it all the others.
      ...(secret.isLeased ? [] : (["RotateSecret"] as const)),
      "ReplicateSecretToRegions",
      "TagResource",
    ],
    secret.name,
  );
  const can: typeof canOnSecret = (operation) =>
    operation === "SearchAudit" ? maySeeReads : canOnSecret(operation);
  const hidden = secret.isLeased ? ["Versions", "Rotation"] : ["Leases"];
  // An empty tab is offered only to a user who may fill it.
  const isEmpty: Readonly<Record<string, boolean>> = {
    rotation: secret.rotationEnabled === undefined && !can("RotateSecret"),
    replicas:
      !secret.isReplica && listReplicas(secret).length === 0 && !can("ReplicateSecretToRegions"),
    tags: !secret.tags?.length && !can("TagResource"),
  };
  const offered = tabs
    .filter(([label]) => !hidden.includes(label))
    .map(([label, Tab, needs]) => ({ id: label.toLowerCase(), label, Tab, needs }))
    .filter(({ id }) => !isEmpty[id] || id === chosen)
    .filter(({ id, needs }) => needs === undefined || (can(needs) ?? id === chosen))
    .map(({ id, label, Tab, needs }) => ({
      id,
      label,
      content: (
        <Suspense fallback={<Loading />}>
          {(needs === undefined || can(needs)) && <Tab secret={secret} />}
        </Suspense>
      ),
    }));
  const active = offered.some(({ id }) => id === chosen) ? chosen : "value";
  const main = offered.filter(({ id }) => id === "value" || id === "leases");
  const further = offered.filter((each) => !main.includes(each));
  const row = (label: string, shown: readonly TabsProps.Tab[]): ReactNode => (
    <Tabs
      ariaLabel={label}
      tabs={shown}
      activeTabId={shown.some(({ id }) => id === active) ? active : "more"}
      onChange={({ detail: { activeTabId } }) => {
        choose(activeTabId === "more" ? "details" : activeTabId);
      }}
    />
  );
  const more = { id: "more", label: "More", content: row("More about the secret", further) };
  return row("Parts of the secret", [...main, more]);
}

function ValueAndHistory({ secret }: SecretProps): ReactNode {
  return (
    <SpaceBetween size="l">
      <ValueTab secret={secret} />
      {useCan("ListSecretVersionIds", secret.name) && <HistoryTab secret={secret} />}
      {secret.deletedDate === undefined && <Readers secret={secret} />}
    </SpaceBetween>
  );
}

function Summary({ secret }: SecretProps): ReactNode {
  const { arn = "", kmsKeyId = "Default key" } = secret;
  return (
    <Container>
      <Properties
        of={{
          ARN: <Copyable isValue text={arn} label="ARN" />,
          "Encryption key": kmsKeyId,
          Created: <Time at={secret.createdDate} />,
          Changed: <Time at={secret.lastChangedDate} />,
          "Last read": <Time at={secret.lastAccessedDate} format="day" />,
        }}
        columns={2}
      />
    </Container>
  );
}

function DeletionNotice({ secret: { name, isReplica } }: SecretProps): ReactNode {
  const enabled = useCan("ListDeletedSecrets") === true;
  const { items } = usePaged(
    "ListDeletedSecrets",
    { prefix: name },
    (page) => page.deletedSecrets.filter((each) => each.name === name),
    { enabled },
  );
  const at = items[0]?.deletionDate;
  return (
    <Alert
      type="warning"
      header="Scheduled for deletion"
      action={!isReplica && <RestoreButton name={name} />}
    >
      It cannot be read or changed until it is restored.{" "}
      {at !== undefined && (
        <>
          It is purged <Time at={at} />.
        </>
      )}
    </Alert>
  );
}

function SecretActions({ secret }: SecretProps): ReactNode {
  const { name, isConfigurable } = secret;
  const navigate = useNavigate();
  const [open, setOpen] = useState<"details" | "delete">();
  const opener = (dialog: typeof open) => () => {
    setOpen(dialog);
  };
  const [mayUpdate, mayDelete] = [useCan("UpdateSecret", name), useMayDelete([name])];
  const onDeleted = (): void => {
    markSaved();
    void navigate(folderPath(folderOf(name)));
  };
  return (
    <>
      {mayUpdate && isConfigurable && <Button onClick={opener("details")}>Edit details</Button>}
      {mayDelete && isConfigurable && <Button onClick={opener("delete")}>Delete</Button>}
      {open === "details" && <DetailsDialog secret={secret} onClose={opener(undefined)} />}
      {open === "delete" && (
        <DeleteDialog names={[name]} onDone={onDeleted} onDismiss={opener(undefined)} />
      )}
    </>
  );
}

function DetailsDialog({
  secret,
  onClose,
}: SecretProps & { readonly onClose: () => void }): ReactNode {
  // Only what was edited is sent, so that a concurrent change of the other field is kept.
  const [description, setDescription] = useState<string>();
  const [key, setKey] = useState<string>();
  const kmsKeyId = key && toKeyId(key);
  const success = `Updated ${secret.name}.`;
  const change = useChange("UpdateSecret", { success, onSuccess: onClose, errors: "inline" });
  return (
    <Dialog
      title="Edit details"
      action="Save"
      disabled={(description ?? kmsKeyId) === undefined}
      change={change}
      onConfirm={() => void change.run({ secretId: secret.name, description, kmsKeyId })}
      onDismiss={onClose}
    >
      <TextField
        label="Description"
        value={description ?? secret.description ?? ""}
        onChange={setDescription}
      />
      <KeyField value={key ?? secret.kmsKeyId ?? ""} onChange={setKey} />
    </Dialog>
  );
}
