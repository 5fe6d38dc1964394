// The dialog that retires an application or an environment.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import Modal from "@cloudscape-design/components/modal";
import { useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { overrideWord } from "../../contract/consent.ts";
import { formatCount } from "../../features/environments/shared/effect-findings.ts";
import {
  describeItem,
  describeLastRead,
  describeLeft,
  describeUndo,
  isOwnGrant,
  listRemoved,
  listUndoCommands,
  planRetirement,
  retire,
  type PlannedItem,
  type Retirement,
  type Send,
} from "../../features/retirement/shared/retire.ts";
import { useTask } from "../ui/change.ts";
import { noConsent, passHazards, type Consent } from "../ui/consent.ts";
import { Dialog } from "../ui/dialog.tsx";
import { callWithGuard } from "../ui/guarded-write.ts";
import { Actions } from "../ui/page.tsx";
import { retiring } from "../ui/retiring.ts";
import { ErrorAlert } from "../ui/states.tsx";
import { CopyCode } from "../values/sample-code.tsx";
import { Code } from "../values/view.tsx";

interface Result {
  readonly folder: string;
  readonly left: readonly string[];
  readonly undoHeading: string;
  readonly undoCommands: readonly string[];
  readonly error: Error | undefined;
}

/** The user accepts the plan's hazards first, and `retire` puts the override into its requests. */
const send: Send = (operation, request) => {
  const { overrideProtection = false } = request as Partial<Consent>;
  return callWithGuard(operation, request, { ...noConsent, force: true, overrideProtection });
};

function close(): void {
  retiring.set(undefined);
}

export function RetireDialog({ folder }: { readonly folder: string }): ReactNode {
  const [result, setResult] = useState<Result>();
  return result ? <Report {...result} /> : <Question folder={folder} onResult={setResult} />;
}

function Question(props: {
  readonly folder: string;
  readonly onResult: (result: Result) => void;
}): ReactNode {
  const { folder, onResult } = props;
  const task = useTask();
  const { data: plan, error } = useQuery({
    queryKey: ["retirement", folder],
    queryFn: () => planRetirement(send, { folder }),
    // The person accepts what is on screen, so it must not change by itself.
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  const carryOut = async (shown: Retirement): Promise<void> => {
    await passHazards(shown.hazards);
    const removed: PlannedItem[] = [];
    const onRemoved = (some: readonly PlannedItem[]): void => void removed.push(...some);
    const report = (left: readonly string[], failure?: Error): void => {
      const undoCommands = listUndoCommands(shown, removed);
      onResult({ folder, left, undoHeading: describeUndo(removed), undoCommands, error: failure });
    };
    try {
      const outcome = await retire(send, shown, { onRemoved });
      report(describeLeft(outcome.left, outcome.gaps));
    } catch (failure) {
      if (removed.length === 0) throw failure;
      report([], failure as Error);
    }
  };
  const isPossible = plan !== undefined && listRemoved(plan).length > 0;
  // The question about a protected environment asks for a name already.
  const asksName = isPossible && !plan.hazards.some(({ isProtected }) => isProtected);
  return (
    <Dialog
      title={`Retire ${folder}`}
      action="Retire"
      size="large"
      phrase={asksName ? overrideWord(folder) : undefined}
      isHarmful
      disabled={!isPossible}
      change={{ isPending: task.isPending, error: task.error ?? error }}
      onConfirm={() => void (plan && task.run(() => carryOut(plan)))}
      onDismiss={close}
    >
      {plan ? (
        <Plan plan={plan} />
      ) : (
        error === null && <div>Looking for all that belongs to it…</div>
      )}
    </Dialog>
  );
}

function Lines({ lines }: { readonly lines: readonly string[] }): ReactNode {
  return (
    <ul className="wrap">
      {lines.map((each) => (
        <li key={each}>{each}</li>
      ))}
    </ul>
  );
}

function Plan({ plan }: { readonly plan: Retirement }): ReactNode {
  const { folder, items, environments, gaps } = plan;
  const removed = listRemoved(plan);
  const secrets = removed.filter(({ kind }) => kind === "secret");
  const left = describeLeft(
    items.filter((each) => !removed.includes(each)),
    gaps,
  );
  const lines = [
    ...environments.map((each) => `environment ${each.prefix} (${describeLastRead(each, plan)})`),
    ...removed
      .filter((each) => !secrets.includes(each))
      .map((each) => describeItem(each) + (isOwnGrant(each) ? " (your own access)" : "")),
  ];
  return (
    <div className="stack">
      <div>{items.length === 0 ? `Nothing belongs to ${folder}.` : "This removes:"}</div>
      <Lines lines={lines} />
      {secrets.length > 0 && (
        <ExpandableSection
          headerText={`${formatCount(secrets.length, "secret")}, which can be restored for 30 days`}
        >
          <Lines lines={secrets.map(({ title }) => String(title))} />
        </ExpandableSection>
      )}
      {left.length > 0 && (
        <Alert type="warning" header="This will remain">
          <Lines lines={left} />
        </Alert>
      )}
    </div>
  );
}

function Report({ folder, left, undoHeading, undoCommands, error }: Result): ReactNode {
  const navigate = useNavigate();
  const isDone = left.length === 0 && error === undefined;
  const onDone = (): void => {
    close();
    if (isDone) void navigate("/secrets");
  };
  return (
    <Modal
      visible
      size="large"
      header={isDone ? `Retired ${folder}` : `${folder} is not retired yet`}
      onDismiss={({ detail }) => {
        if (detail.reason !== "overlay") onDone();
      }}
      footer={
        <Actions>
          <span className="grow" />
          <Button variant="primary" onClick={onDone}>
            Done
          </Button>
        </Actions>
      }
    >
      <div className="stack">
        {error && <ErrorAlert error={error} />}
        {error && <div>Only a part was removed. Retire it again to finish.</div>}
        {left.length > 0 && (
          <Alert type="warning" header="This remains">
            <Lines lines={left} />
          </Alert>
        )}
        {undoCommands.length > 0 && (
          <>
            <div>{undoHeading}</div>
            <Code>{undoCommands.join("\n")}</Code>
            <CopyCode code={undoCommands.join("\n")} />
          </>
        )}
      </div>
    </Modal>
  );
}
