// Shows what a sync would do at its destination, asks, and submits exactly that plan.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import { useState, type ReactNode } from "react";
import { listPlanRows, type PlanRow } from "../../features/syncs/shared/words.ts";
import type { SyncPlan } from "../../generated/public-contract.ts";
import { sourcesIn, useShareOffer } from "../effects/share-offer.tsx";
import { breakable } from "../ui/breakable.tsx";
import { useTask } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { PlanTable } from "../ui/plan-table.tsx";
import { passHazards } from "../ui/consent.ts";
import { findPlanHazards } from "../../features/syncs/shared/plan-hazards.ts";
import { Warning } from "../ui/text.tsx";

interface Choices {
  readonly adopt: boolean;
}

type Submit = (
  fields: Choices & { readonly dryRun?: true; readonly planId?: string | undefined },
) => Promise<{ readonly plan?: SyncPlan | undefined }>;

interface Planning extends Choices {
  readonly plan: SyncPlan | undefined;
  readonly task: ReturnType<typeof useTask>;
  readonly submit: Submit;
  readonly load: (choices: Choices) => void;
  readonly discard: () => void;
}

/** A plan is no query, because a query's cache would keep the request's credential. */
export function usePlan(submit: Submit): Planning {
  const none = { plan: undefined, adopt: false };
  const [shown, setShown] = useState<Pick<Planning, "plan" | "adopt">>(none);
  const task = useTask();
  const load = ({ adopt }: Choices): void => {
    void task.run(async () => {
      const { plan } = await submit({ adopt, dryRun: true });
      setShown({ plan, adopt });
    });
  };
  const discard = (): void => {
    task.reset();
    setShown(none);
  };
  return { ...shown, task, submit, load, discard };
}

const details: Readonly<Record<PlanRow["action"], string>> = {
  "take over": "The sync has not written it. Its value there is lost.",
  delete: "The sync no longer copies it.",
  change: "",
  create: "",
  "leave alone": "",
};

interface Props {
  readonly title: string;
  readonly action: string;
  readonly destination: string;
  readonly url: string | undefined;
  readonly planning: Planning;
  readonly onBack?: () => void;
  readonly onAccepted: () => void;
  readonly onClose: () => void;
}

type FormProps = Pick<Props, "title" | "planning" | "onClose"> & {
  readonly isComplete: boolean;
  readonly children: ReactNode;
};

/** Shows the form that comes before a plan. */
export function PlanForm({ title, planning, isComplete, onClose, children }: FormProps): ReactNode {
  return (
    <Dialog
      title={title}
      action="Show the plan"
      disabled={!isComplete}
      change={planning.task}
      onConfirm={() => {
        planning.load({ adopt: false });
      }}
      onDismiss={onClose}
    >
      {/* The plan must be that of the form as it was sent. */}
      <div className="stack spaced" inert={planning.task.isPending}>
        {children}
      </div>
    </Dialog>
  );
}

export function PlanDialog(props: Props): ReactNode {
  const { title, action, destination, url, planning, onBack, onAccepted, onClose } = props;
  const { plan, adopt, task, submit, load } = planning;
  const missing = plan?.missingShares ?? [];
  const offer = useShareOffer(missing, "unchecked");
  const accept = async (): Promise<void> => {
    await passHazards(findPlanHazards(plan));
    await offer.share(() => submit({ adopt, planId: plan?.id }));
    onAccepted();
  };
  return (
    <Dialog
      {...{ title, action }}
      size="large"
      disabled={plan === undefined || plan.problem !== undefined || offer.isLoading}
      change={task}
      onConfirm={() => void task.run(accept)}
      onDismiss={onClose}
    >
      <div className="row">
        <div className="grow wrap">
          The plan for <b>{breakable(destination)}</b>
          {url !== undefined && ` at ${url}`}
        </div>
        {task.error && (
          <Button
            formAction="none"
            onClick={() => {
              load({ adopt: false });
            }}
          >
            Plan again
          </Button>
        )}
        {onBack && (
          <Button formAction="none" disabled={task.isPending} onClick={onBack}>
            Back to the form
          </Button>
        )}
      </div>
      {plan && <Objections plan={plan} planning={planning} />}
      {missing.length > 0 && (
        <Alert type="warning" header={`The sync copies nothing without ${sourcesIn(missing)}`}>
          {offer.inputs}
        </Alert>
      )}
      {plan && <Rows plan={plan} />}
    </Dialog>
  );
}

function Objections(props: { readonly plan: SyncPlan; readonly planning: Planning }): ReactNode {
  const { problem, needsAdoption, warnings } = props.plan;
  const { adopt, task, load } = props.planning;
  return (
    <div className="stack wrap">
      {problem !== undefined && <Alert type={needsAdoption ? "warning" : "error"}>{problem}</Alert>}
      {(adopt || needsAdoption === true) && (
        <Checkbox
          checked={adopt}
          readOnly={task.isPending}
          description="The sync replaces the values that this plan takes over, and cannot bring them back."
          onChange={({ detail }) => {
            load({ adopt: detail.checked });
          }}
        >
          Take over what is there (--adopt)
        </Checkbox>
      )}
      {warnings.map((warning) => (
        <Warning key={warning}>{warning}</Warning>
      ))}
    </div>
  );
}

function Rows({ plan }: { readonly plan: SyncPlan }): ReactNode {
  const rows = listPlanRows(plan).map((row) => ({ ...row, detail: details[row.action] }));
  return (
    <div className="stack">
      <PlanTable items={rows} />
      {Boolean(plan.unchanged) && <div>Variables that are current there: {plan.unchanged}.</div>}
    </div>
  );
}
