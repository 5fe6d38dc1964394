// A secret's versions and their staging labels.
import Badge from "@cloudscape-design/components/badge";
import ButtonDropdown from "@cloudscape-design/components/button-dropdown";
import Header from "@cloudscape-design/components/header";
import Modal from "@cloudscape-design/components/modal";
import { useState, type ReactNode } from "react";
import { shortId } from "../activity/entry.tsx";
import { UndoDialog } from "../activity/undo-dialog.tsx";
import type { ResponseOf } from "../api.ts";
import { useCall, usePaged } from "../ui/calls.ts";
import { useCan, useCanAll } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { notifyError } from "../ui/notifications.tsx";
import { PagedTable } from "../ui/paged-table.tsx";
import { Empty } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { currentLabel, readValue, useAutoHide, type Value } from "../values/reveal.ts";
import { ValueDiff, ValueView } from "../values/view.tsx";
import type { Secret, SecretProps } from "./secret.ts";

type Version = ResponseOf<"ListSecretVersionIds">["versions"][number];

function labelsOf({ versionStages }: Version): ReactNode {
  return (
    <div className="row">
      {versionStages.map((label) => (
        <Badge key={label} color={label === currentLabel ? "green" : "grey"}>
          {label}
        </Badge>
      ))}
    </div>
  );
}

export function VersionsTab({ secret }: SecretProps): ReactNode {
  const paged = usePaged(
    "ListSecretVersionIds",
    { secretId: secret.name, includeDeprecated: true },
    ({ versions }) => versions.toSorted((a, b) => (b.createdDate ?? 0) - (a.createdDate ?? 0)),
  );
  return (
    <PagedTable
      label="versions"
      paged={paged}
      trackBy={({ versionId = "" }) => versionId}
      header={
        <Header description={`Applications read the version with ${currentLabel}.`}>
          Versions
        </Header>
      }
      empty={<Empty title="No versions">The secret has no value yet.</Empty>}
      columnDefinitions={[
        {
          header: "Version",
          isRowHeader: true,
          cell: ({ versionId }) => <span className="mono">{versionId}</span>,
        },
        { header: "Labels", cell: labelsOf },
        { header: "Created", cell: ({ createdDate }) => <Time at={createdDate} /> },
        { header: "Last read", cell: (each) => <Time at={each.lastAccessedDate} format="day" /> },
        { header: "Actions", cell: (each) => <VersionActions secret={secret} version={each} /> },
      ]}
    />
  );
}

function VersionActions({
  secret,
  version,
}: SecretProps & { readonly version: Version }): ReactNode {
  const { name } = secret;
  const { versionId = "", versionStages } = version;
  const [open, setOpen] = useState<"rollback" | "label" | readonly Value[]>();
  const close = (): void => {
    setOpen(undefined);
  };
  const mayRead = useCan("GetSecretValue", name, { versionId }) && secret.deletedDate === undefined;
  const mayLabel = useCan("UpdateSecretVersionStage", name) && secret.isWritable;
  const mayRollBack = useMayRollBack(secret, versionId);
  const unlabel = useChange("UpdateSecretVersionStage", { success: "Removed the label." });
  const isOld = !versionStages.includes(currentLabel);
  const reveal =
    (...ids: (string | undefined)[]) =>
    () =>
      Promise.all(ids.map((id) => readValue(name, id))).then(setOpen, notifyError);
  const opener = (dialog: "rollback" | "label") => () => {
    setOpen(dialog);
  };
  const remover = (versionStage: string) => () =>
    unlabel.run({ secretId: name, versionStage, removeFromVersionId: versionId });
  const actions = [
    [mayRead, "Reveal", reveal(versionId)] as const,
    [mayRead && isOld, "Reveal the difference from current", reveal(versionId, undefined)] as const,
    [mayRollBack, "Roll back to this version", opener("rollback")] as const,
    [mayLabel, "Attach a label", opener("label")] as const,
    ...versionStages.map(
      (label) => [mayLabel && label !== currentLabel, `Remove ${label}`, remover(label)] as const,
    ),
  ].filter(([isOffered]) => isOffered);
  const dialog = { secret, versionId, onClose: close };
  return (
    <>
      <ButtonDropdown
        variant="inline-icon"
        expandToViewport
        ariaLabel={`Actions for version ${shortId(versionId)}`}
        disabled={actions.length === 0}
        items={actions.map(([, text], at) => ({ id: String(at), text }))}
        onItemClick={({ detail }) => void actions[Number(detail.id)]?.[2]()}
      />
      {open === "rollback" && <RollbackDialog {...dialog} />}
      {open === "label" && <LabelDialog {...dialog} />}
      {typeof open === "object" && <Revealed {...dialog} values={open} />}
    </>
  );
}

interface VersionDialogProps extends SecretProps {
  readonly versionId: string;
  readonly onClose: () => void;
}

function Revealed(props: VersionDialogProps & { readonly values: readonly Value[] }): ReactNode {
  const { versionId, values, onClose } = props;
  const [value = {}, current] = values;
  useAutoHide(values, onClose);
  const header = `${current ? "Changes since version" : "Version"} ${shortId(versionId)}`;
  return (
    <Modal visible size="large" header={header} onDismiss={onClose}>
      {current ? <ValueDiff before={value} after={current} /> : <ValueView value={value} />}
    </Modal>
  );
}

/** A pending version that never became current is of a rotation that failed or is unfinished. */
export function useMayRollBack(secret: Secret, versionId: string): boolean {
  const { name, isWritable, currentVersionId } = secret;
  const isPermitted = useCanAll([
    ["GetSecretValue", name, { versionId }],
    ["GetSecretValue", name],
    ["PutSecretValue", name],
  ]);
  const isAllowed = isPermitted === true && isWritable;
  const history = useCall("GetSecretHistory", { secretId: name }, { enabled: isAllowed }).data;
  if (!isAllowed || history === undefined || versionId === currentVersionId) return false;
  const labels = history.entries
    .flatMap((entry) => entry.labels)
    .filter((move) => [move.fromVersionId, move.toVersionId].includes(versionId))
    .map(({ label }) => label);
  const isOnlyPending = labels.includes("AWSPENDING") && !labels.includes(currentLabel);
  return history.versionIds.includes(versionId) && !isOnlyPending;
}

export function RollbackDialog({ secret, versionId, onClose }: VersionDialogProps): ReactNode {
  const listed = { ...secret, secretVersionsToStages: secret.versionIdsToStages ?? {} };
  const scope = { kind: "version", secret: listed, versionId } as const;
  return <UndoDialog folder="" scope={scope} onClose={onClose} />;
}

function LabelDialog({ secret: { name }, versionId, onClose }: VersionDialogProps): ReactNode {
  const [label, setLabel] = useState("");
  const success = `Attached ${label}.`;
  const change = useChange("ChangeSecrets", { success, onSuccess: onClose, errors: "inline" });
  const changes = [{ name, action: "update", labels: [{ label, versionId }] }];
  return (
    <Dialog
      title={`Attach a label to version ${shortId(versionId)}`}
      action="Attach"
      disabled={label === ""}
      change={change}
      onConfirm={() => void change.run({ changes })}
      onDismiss={onClose}
    >
      <TextField
        label="Label"
        constraintText="If another version has it, it moves from there."
        value={label}
        onChange={setLabel}
      />
    </Dialog>
  );
}
