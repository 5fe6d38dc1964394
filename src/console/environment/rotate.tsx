// The dialog that sets up the rotation of a variable, with the plan of `holdfast rotation setup`.
import Alert from "@cloudscape-design/components/alert";
import { useEffect, useState, type ReactNode } from "react";
import { engineNames, engineOf } from "../../contract/environment/engines.ts";
import {
  rotationPlan,
  setUp,
  type RotationPlan,
  type SetupResult,
} from "../../contract/environment/rotation-setup.ts";
import { hasVariables } from "../../contract/environment/variables.ts";
import { call } from "../api.ts";
import { queryClient } from "../ui/calls.ts";
import { Dialog } from "../ui/dialog.tsx";
import { unlessEmpty, useForm } from "../ui/form.tsx";
import { SecretInput } from "../ui/name-inputs.tsx";
import { notify } from "../ui/notifications.tsx";
import { PlanTable } from "../ui/plan-table.tsx";
import { ErrorAlert, Loading } from "../ui/states.tsx";
import type { Sheet } from "./sheet.ts";

interface Props {
  readonly sheet: Sheet;
  readonly prefix: string;
  readonly name: string;
  readonly onClose: () => void;
}

const fields = {
  days: { label: "Days between rotations", kind: "number", initial: "30" },
  superuser: {
    label: "Superuser's secret",
    description: "With one, two users alternate, and running programs keep connecting.",
    optional: true,
    input: SecretInput,
  },
  engine: {
    label: "Database",
    optional: true,
    choices: [
      { value: "", label: "As the variables say" },
      ...engineNames.map((value) => ({ value, label: value })),
    ],
  },
  withoutTls: { label: "The database has no TLS", kind: "checkbox" },
  trust: {
    label: "The database's CA certificates",
    kind: "multiline",
    optional: true,
    when: (values: Readonly<Record<string, string>>) => values["withoutTls"] === "",
  },
} as const;

export function RotateDialog({ sheet, prefix, name, onClose }: Props): ReactNode {
  const { sides, reads } = sheet.store.use();
  const { values, inputs, isComplete } = useForm(fields);
  const { run, ...state } = useSetup(onClose);
  useEffect(() => {
    void sheet.read((secret) => secret.name.startsWith(prefix));
  }, [sheet, prefix, state.result]);
  const side = sides.find((each) => each.prefix === prefix);
  const isRead =
    side?.isPartial === false &&
    side.secrets.filter(hasVariables).every(({ value }) => value !== undefined);
  const plan =
    isRead &&
    rotationPlan([side], name, {
      days: Number(values.days),
      superuser: unlessEmpty(values.superuser.trim()),
      engine: engineOf(values.engine),
      trust: values.withoutTls === "" ? unlessEmpty(values.trust) : undefined,
      withoutTls: values.withoutTls !== "",
    });
  const ready = plan && "steps" in plan ? plan : undefined;
  return (
    <Dialog
      title={`Rotate ${prefix}${name}`}
      action="Set up rotation"
      size="large"
      disabled={!isComplete || ready?.steps.every(({ action }) => action !== "cannot") !== true}
      change={{ isPending: state.isPending, error: null }}
      onConfirm={() => void (ready && run(ready))}
      onDismiss={onClose}
    >
      {!isRead && reads > 0 && <Loading>Reading the values</Loading>}
      {!isRead && reads === 0 && !state.isPending && (
        <Alert type="error">A variable that you cannot read may hold the password.</Alert>
      )}
      {plan && "problem" in plan && <Alert type="error">{plan.problem}.</Alert>}
      {ready && (
        <PlanTable
          items={ready.steps.map((each) => ({ ...each, detail: each.notes.join("; ") }))}
        />
      )}
      {ready?.notes.map((note) => (
        <div key={note}>{note}</div>
      ))}
      {inputs}
      {state.result && <Failure {...state.result} />}
      <ErrorAlert error={state.error} />
    </Dialog>
  );
}

function useSetup(onDone: () => void) {
  const [state, setState] = useState<{ isPending: boolean; result?: SetupResult; error?: unknown }>(
    {
      isPending: false,
    },
  );
  const run = async (plan: RotationPlan): Promise<void> => {
    setState({ isPending: true });
    const outcome = await setUp(plan, {
      change: (changes) => call("ChangeSecrets", { changes }),
      check: (request) => call("CheckRotation", request),
      schedule: (request) =>
        call("RotateSecret", { ...request, clientRequestToken: crypto.randomUUID() }),
    }).then(
      (result) => ({ result }),
      (error: unknown) => ({ error }),
    );
    await queryClient.invalidateQueries();
    setState({ isPending: false, ...outcome });
    if (!("result" in outcome) || outcome.result.outcome !== "scheduled") return;
    const doubts = outcome.result.findings.map(({ sentence }) => sentence);
    notify([`${plan.login} is rotated on its schedule.`, ...doubts].join(" "));
    onDone();
  };
  return { run, ...state };
}

function Failure({ outcome, findings }: SetupResult): ReactNode {
  const header =
    outcome === "unchanged"
      ? "The check failed, so no variable was changed"
      : "No rotation is scheduled while a copy is left";
  return (
    <Alert type="error" header={header}>
      {findings.map(({ sentence }) => (
        <div key={sentence}>{sentence}</div>
      ))}
    </Alert>
  );
}
