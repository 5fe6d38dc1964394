// The dialog that creates a sync: the form, the plan, and the first copy.
import { useState, type ReactNode } from "react";
import type { AllowedDestination } from "../../generated/public-contract.ts";
import { call, type RequestOf } from "../api.ts";
import { useForm, type Field, type Values } from "../ui/form.tsx";
import { kinds, listEntered, parseKind, toFields, type KindName } from "./kinds.ts";
import type { Named } from "./list.ts";
import { Outcome } from "./outcome.tsx";
import { PlanDialog, PlanForm, usePlan } from "./plan.tsx";
import { describeSelectionFields, toSelection } from "./selection.ts";

interface Props {
  readonly prefix: string;
  readonly allowed: readonly AllowedDestination[];
  readonly onClose: () => void;
}

/** The credential is only in the form's state, which ends when the sync exists. */
export function CreateSyncDialog(props: Props): ReactNode {
  const [created, setCreated] = useState<Named>();
  return created ? (
    <Outcome {...created} onClose={props.onClose} />
  ) : (
    <Steps {...props} onCreated={setCreated} />
  );
}

function Steps(props: Props & { readonly onCreated: (sync: Named) => void }): ReactNode {
  const { prefix, allowed, onClose, onCreated } = props;
  const choice = useForm({
    kind: {
      label: "Destination",
      kind: "radio",
      choices: Object.entries(kinds).map(([value, { label }]) => ({ value, label })),
      initial: parseKind(allowed[0]?.destination),
    },
  });
  const kind = choice.values.kind as KindName;
  const entries = allowed.filter(({ destination }) => parseKind(destination) === kind);
  const form = useForm(describeFields(kind, entries));
  const request = toRequest(prefix, kind, form.values);
  const planning = usePlan((fields) => call("CreateSync", { ...request, ...fields }));
  const title = `Create a sync of ${prefix}`;
  if (planning.plan) {
    return (
      <PlanDialog
        {...{ title, planning, onClose }}
        action="Create sync"
        destination={request.destination}
        url={request.url}
        onBack={planning.discard}
        onAccepted={() => {
          onCreated({ prefix, name: request.name });
        }}
      />
    );
  }
  return (
    <PlanForm
      {...{ title, planning, onClose }}
      isComplete={form.isComplete && request.selection !== undefined}
    >
      {choice.inputs}
      {form.inputs}
    </PlanForm>
  );
}

function describeFields(
  kind: KindName,
  entries: readonly AllowedDestination[],
): Record<string, Field> {
  const { parts, credential, beginsWithAccount } = kinds[kind];
  const account = beginsWithAccount ? entries[0]?.destination?.split(":")[1] : undefined;
  // The server of the first allowed entry is the initial choice.
  const servers = new Set([...entries.map(({ url }) => url ?? "usual"), "usual", "other"]);
  const labels: Record<string, string> = { usual: "The usual one", other: "Another server" };
  return {
    ...toFields(
      `${kind} part`,
      parts.map((part, at) => (at === 0 ? { ...part, initial: account } : part)),
    ),
    [`${kind} server`]: {
      label: "Server",
      choices: Array.from(servers, (value) => ({ value, label: labels[value] ?? value })),
    },
    [`${kind} url`]: {
      label: "URL",
      placeholder: "https://",
      when: (values) => values[`${kind} server`] === "other",
    },
    ...toFields(`${kind} credential`, credential),
    ...describeSelectionFields(),
    name: {
      label: "Name of the sync",
      description: "Letters, digits, hyphens and underscores",
      initial: kind,
    },
  };
}

function toRequest(
  prefix: string,
  kind: KindName,
  values: Values<string>,
): RequestOf<"CreateSync"> {
  const { name = "", [`${kind} server`]: server, [`${kind} url`]: typed } = values;
  const url = server === "other" ? typed?.trim() : server;
  return {
    prefix,
    name: name.trim(),
    destination: `${kind}:${listEntered(`${kind} part`, values).join("/")}`,
    url: server === "usual" ? undefined : url,
    credential: listEntered(`${kind} credential`, values).join(" "),
    selection: toSelection(values),
  };
}
