// A secret's replicas in other regions, or on a replica, its primary region.
import { toKeyId } from "../secrets/key-field.tsx";
import { useActiveElsewhere } from "../ui/standby.ts";
import Autosuggest from "@cloudscape-design/components/autosuggest";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import FormField from "@cloudscape-design/components/form-field";
import Header from "@cloudscape-design/components/header";
import Table from "@cloudscape-design/components/table";
import { useState, type ReactNode } from "react";
import {
  listReplicas,
  replicaPollMs,
  replicaStatus,
  type Replica,
} from "../secrets/replica-status.tsx";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { Empty } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import type { SecretProps } from "./secret.ts";

export function ReplicasTab({ secret }: SecretProps): ReactNode {
  return secret.isReplica ? <OfReplica secret={secret} /> : <OfPrimary secret={secret} />;
}

function OfPrimary({ secret }: SecretProps): ReactNode {
  const { name, ruleReplicas = [], isConfigurable } = secret;
  useCall("DescribeSecret", { secretId: name }, { refetchMs: replicaPollMs });
  const mayAdd = useCan("ReplicateSecretToRegions", name) && isConfigurable;
  const mayRemove = useCan("RemoveRegionsFromReplication", name) && isConfigurable;
  const [open, setOpen] = useState<"add" | Replica>();
  const opener = (dialog: typeof open) => () => {
    setOpen(dialog);
  };
  const removal = (replica: Replica): ReactNode =>
    ruleReplicas.includes(replica)
      ? "A replication rule keeps it"
      : mayRemove && (
          <Button
            variant="inline-link"
            ariaLabel={`Remove ${replica.region ?? ""}`}
            onClick={opener(replica)}
          >
            Remove
          </Button>
        );
  const add = mayAdd && <Button onClick={opener("add")}>Add a replica</Button>;
  return (
    <>
      <Table
        wrapLines
        ariaLabels={{ tableLabel: "Replicas" }}
        header={<Header actions={add}>Replicas</Header>}
        items={listReplicas(secret)}
        empty={<Empty title="No replicas">This secret exists only in {secret.region}.</Empty>}
        columnDefinitions={[
          { header: "Region", isRowHeader: true, cell: ({ region }) => region },
          { header: "Status", cell: replicaStatus },
          { header: "Detail", cell: ({ statusMessage }) => statusMessage },
          { header: "Key", cell: ({ kmsKeyId }) => kmsKeyId },
          { header: "Last read", cell: (each) => <Time at={each.lastAccessedDate} format="day" /> },
          { header: "Actions", cell: removal },
        ]}
      />
      {open === "add" && <AddDialog secret={secret} onClose={opener(undefined)} />}
      {typeof open === "object" && (
        <RemoveDialog secret={secret} region={open.region ?? ""} onClose={opener(undefined)} />
      )}
    </>
  );
}

type DialogProps = SecretProps & { readonly onClose: () => void };

function AddDialog({ secret, onClose }: DialogProps): ReactNode {
  const [region, setRegion] = useState("");
  const [key, setKey] = useState("");
  const linked = useCall("ListRegions", {}, { enabled: useCan("ListRegions") === true });
  const taken = listReplicas(secret).map((each) => each.region);
  const free = linked.data?.regions.filter((each) => !taken.includes(each.region)) ?? [];
  const change = useChange("ReplicateSecretToRegions", { onSuccess: onClose, errors: "inline" });
  const addReplicaRegions = [{ region, kmsKeyId: toKeyId(key) || undefined }];
  return (
    <Dialog
      title="Add a replica"
      action="Replicate"
      disabled={region === ""}
      change={change}
      onConfirm={() => void change.run({ secretId: secret.name, addReplicaRegions })}
      onDismiss={onClose}
    >
      <FormField label="Region">
        <Autosuggest
          expandToViewport
          options={free.map((each) => ({ value: each.region ?? "" }))}
          empty="No other linked region"
          value={region}
          onChange={({ detail }) => {
            setRegion(detail.value);
          }}
        />
      </FormField>
      <TextField
        label="Encryption key there"
        placeholder="Default key"
        value={key}
        onChange={setKey}
      />
    </Dialog>
  );
}

function RemoveDialog({
  secret,
  region,
  onClose,
}: DialogProps & { readonly region: string }): ReactNode {
  const change = useChange("RemoveRegionsFromReplication", {
    onSuccess: onClose,
    errors: "inline",
  });
  return (
    <Dialog
      title={`Remove the replica in ${region}?`}
      action="Remove"
      phrase={region}
      change={change}
      onConfirm={() => void change.run({ secretId: secret.name, removeReplicaRegions: [region] })}
      onDismiss={onClose}
    >
      The replica is deleted, and applications in {region} can no longer read it there.
    </Dialog>
  );
}

function OfReplica({ secret: { name, region, primaryRegion } }: SecretProps): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const toggle = (): void => {
    setOpen(!isOpen);
  };
  const success = `${name} is now a standalone secret.`;
  const change = useChange("StopReplicationToReplica", { success, errors: "inline" });
  // A standby's secrets all move together, in a failover.
  const isStandby = useActiveElsewhere() !== undefined;
  const promote = useCan("StopReplicationToReplica", name) && !isStandby && (
    <Button onClick={toggle}>Promote</Button>
  );
  return (
    <Container header={<Header actions={promote}>Replica</Header>}>
      Its primary region is {primaryRegion}.
      {isOpen && (
        <Dialog
          title="Promote to a standalone secret?"
          action="Promote"
          phrase={region}
          change={change}
          onConfirm={() => void change.run({ secretId: name })}
          onDismiss={toggle}
        >
          It becomes writable here, and no longer receives changes from {primaryRegion}.
        </Dialog>
      )}
    </Container>
  );
}
