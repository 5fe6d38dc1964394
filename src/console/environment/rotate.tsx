// The dialog that sets up the rotation of a variable, with the plan of `holdfast rotation setup`.
import Alert from "@cloudscape-design/components/alert";
import { useEffect, useMemo, useState, type ReactNode } from "react";
import { engineNames, engineOf } from "../../features/environments/shared/engines.ts";
import {
  planRotation,
  type RotationChoices,
  type RotationPlan,
} from "../../features/rotation/shared/rotation-setup.ts";
import {
  checkPlan,
  setUp,
  type SetupCalls,
  type SetupResult,
} from "../../features/rotation/shared/apply-setup.ts";
import { SetupRejected } from "../../features/environments/shared/login-account.ts";
import { readSources } from "../../features/rotation/shared/surroundings.ts";
import { call, callDryRun, type ResponseOf } from "../api.ts";
import { queryClient } from "../ui/calls.ts";
import { Dialog } from "../ui/dialog.tsx";
import { unlessEmpty } from "../../base/unless-empty.ts";
import { useForm } from "../ui/form.tsx";
import { SecretInput } from "../ui/name-inputs.tsx";
import { notify } from "../ui/notifications.tsx";
import { PlanTable } from "../ui/plan-table.tsx";
import { ErrorAlert, Loading } from "../ui/states.tsx";
import { useBatchEffect, type ShownEffect } from "../effects/effect.tsx";
import { callWithGuard } from "../ui/guarded-write.ts";
import { clientWith } from "../ui/client.ts";
import type { ApiClient } from "../../contract/api-client.ts";

interface Props {
  readonly prefix: string;
  readonly name: string;
  readonly onClose: () => void;
}

const fields = {
  days: {
    label: "Days between rotations",
    description:
      "If this is empty, a rotated login keeps its schedule, and a new one gets 30 days.",
    kind: "number",
    optional: true,
  },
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
  sameServer: {
    label: "Variables for the same server",
    description: "Logins through a connection pooler or a replica, separated by commas.",
    optional: true,
  },
  withoutTls: { label: "The database has no TLS", kind: "checkbox" },
  trust: {
    label: "The database's CA certificates",
    kind: "multiline",
    optional: true,
    when: (values: Readonly<Record<string, string>>) => values["withoutTls"] === "",
  },
  accept: {
    label: "Accepted objections",
    description: "The names that the check gives, separated by commas.",
    optional: true,
  },
} as const;

const namesIn = (list: string): string[] => list.split(/[\s,]+/).filter(Boolean);

const acceptAdvice = (risks: readonly string[]): string =>
  `To go on anyway, enter under "Accepted objections": ${risks.join(", ")}`;

export function RotateDialog({ prefix, name, onClose }: Props): ReactNode {
  const { values, inputs, isComplete } = useForm(fields);
  const [reader, setReader] = useState(rememberingReader);
  const { run, ...state } = useSetup(onClose, () => {
    setReader(rememberingReader());
  });
  const { days, superuser, engine, trust, withoutTls, sameServer, accept } = values;
  const request = useMemo(() => {
    const choices = {
      days: days === "" ? undefined : Number(days),
      superuser: unlessEmpty(superuser.trim()),
      engine: engineOf(engine),
      sameServer: namesIn(sameServer),
      accept: namesIn(accept),
      trust: withoutTls === "" ? unlessEmpty(trust) : undefined,
      withoutTls: withoutTls !== "",
    };
    return { reader, prefix, name, choices };
  }, [reader, prefix, name, days, superuser, engine, trust, withoutTls, sameServer, accept]);
  const planned = usePlan(request);
  const { plan: ready, error } = planned ?? {};
  const effect = useBatchEffect({
    changes: ready ? [...ready.loginChanges, ...ready.variableChanges] : [],
  });
  return (
    <Dialog
      title={`Rotate ${prefix}${name}`}
      action="Set up rotation"
      size="large"
      disabled={!isComplete || ready === undefined || planned?.request !== request}
      change={{ isPending: state.isPending, error: (state.error as Error | undefined) ?? null }}
      failure={state.result && <Findings {...state.result} />}
      effect={effect}
      onConfirm={() => void (ready && run(ready, effect))}
      onDismiss={onClose}
    >
      {planned === undefined && <Loading>Reading the values</Loading>}
      {error instanceof SetupRejected ? (
        <Alert type="error">
          {error.message}. {error.advice}
          {typeof error.missing === "object" && <div>{acceptAdvice([error.missing.accept])}</div>}
        </Alert>
      ) : (
        <ErrorAlert error={error} />
      )}
      {ready && (
        <PlanTable
          items={ready.steps.map((each) => ({ ...each, detail: each.notes.join("; ") }))}
        />
      )}
      {ready?.notes.map((note) => (
        <div key={note}>{note}</div>
      ))}
      {inputs}
    </Dialog>
  );
}

/** Reads are audited, so a change in the form does not repeat them. Only the dialog keeps them. */
function rememberingReader(): ApiClient {
  const responses = new Map<string, Promise<unknown>>();
  return clientWith((operation, request) => {
    const key = JSON.stringify([operation, request]);
    if (!responses.has(key)) responses.set(key, call(operation, request));
    return responses.get(key) as Promise<ResponseOf<typeof operation>>;
  });
}

interface PlanRequest extends Pick<Props, "prefix" | "name"> {
  readonly reader: ApiClient;
  readonly choices: RotationChoices;
}

async function planFor({ reader, prefix, name, choices }: PlanRequest): Promise<RotationPlan> {
  const target = { name: prefix, folders: [prefix] };
  const sources = await readSources(reader, target);
  if (sources === undefined) {
    const problem = "A variable that you cannot read may hold the password";
    throw new SetupRejected(problem, "Ask someone who may read them all.");
  }
  return planRotation(sources, name, choices, {
    client: reader,
    lists: [],
    async dryRun(changes) {
      // With `withEffect`, a break does not fail the plan, and the dialog can ask about it.
      const { effect } = await callDryRun("ChangeSecrets", { changes, withEffect: true });
      return effect?.hiddenEnvironments ?? 0;
    },
  });
}

const typingPauseMs = 200;

/** The outcome of an earlier request stays until this one has its own. */
function usePlan(request: PlanRequest) {
  const [state, setState] = useState<{
    request: PlanRequest;
    plan?: RotationPlan;
    error?: unknown;
  }>();
  useEffect(() => {
    let isCurrent = true;
    const update = async (): Promise<void> => {
      const outcome = await planFor(request).then(
        (plan) => ({ plan }),
        (error: unknown) => ({ error }),
      );
      if (isCurrent) setState({ request, ...outcome });
    };
    const timer = setTimeout(() => void update(), typingPauseMs);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [request]);
  return state;
}

function useSetup(onDone: () => void, onFailed: () => void) {
  const [state, setState] = useState<{ isPending: boolean; result?: SetupResult; error?: unknown }>(
    {
      isPending: false,
    },
  );
  const run = async (plan: RotationPlan, effect: ShownEffect): Promise<void> => {
    setState({ isPending: true });
    const calls: SetupCalls = {
      change: (changes) => callWithGuard("ChangeSecrets", { changes }, effect.consent),
      check: (request) => call("CheckRotation", request),
      accept: (request) => call("AcceptObjections", request),
      schedule: (request) =>
        callWithGuard("RotateSecret", { ...request, clientRequestToken: crypto.randomUUID() }),
    };
    try {
      const checked = await checkPlan(plan, calls);
      const shown = new Set(state.result?.findings.map(({ sentence }) => sentence));
      // The user agrees only to warnings that the dialog has shown.
      const isAgreed =
        checked.outcome === "passed" &&
        checked.findings.every(
          ({ sentence, objection }) => objection?.isAccepted === true || shown.has(sentence),
        );
      const result = isAgreed ? await setUp(plan, calls) : checked;
      if (isAgreed) await queryClient.invalidateQueries();
      setState({ isPending: false, result });
      if (result.outcome !== "passed") onFailed();
      else if (isAgreed) {
        const doubts = result.findings.map(({ sentence }) => sentence);
        notify([`${plan.login} is rotated on its schedule.`, ...doubts].join(" "));
        onDone();
      }
    } catch (error) {
      await queryClient.invalidateQueries();
      setState({ isPending: false, error });
      onFailed();
    }
  };
  return { run, ...state };
}

const headers = {
  passed: "Read these warnings, and then confirm again",
  failed: "The check failed, so no variable was changed",
  "has risks": "No rotation is scheduled while an objection is left, and nothing was changed",
};

function Findings({ outcome, findings, risks }: SetupResult): ReactNode {
  return (
    <Alert type={outcome === "passed" ? "warning" : "error"} header={headers[outcome]}>
      {findings.map(({ sentence }) => (
        <div key={sentence}>{sentence}</div>
      ))}
      {risks.length > 0 && <div>{acceptAdvice(risks)}</div>}
    </Alert>
  );
}
