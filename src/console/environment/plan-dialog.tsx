// The dialog that shows the plan for a change of definitions, and applies it.
import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ComponentProps, type ReactNode } from "react";
import { describeLeftovers } from "../../features/environments/shared/leftovers.ts";
import type { DefinitionPlan } from "../../features/environments/shared/plan-definition.ts";
import { effectRows, sharesToOffer } from "../../features/environments/shared/effect.ts";
import {
  endShare,
  type findObsoleteShares,
  unshareCommand,
} from "../../features/environments/shared/shares.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { callDryRun } from "../api.ts";
import { shareText } from "../effects/share-offer.tsx";
import { queryClient } from "../ui/calls.ts";
import { Dialog } from "../ui/dialog.tsx";
import { notify, notifyError } from "../ui/notifications.tsx";
import { client } from "../ui/client.ts";
import { foldersOf, useBatchEffect } from "../effects/effect.tsx";
import { callWithGuard } from "../ui/guarded-write.ts";

interface ShareChanges {
  /** The shares that the environment will no longer need. */
  readonly obsolete?: Awaited<ReturnType<typeof findObsoleteShares>>;
}

export interface Plan extends Pick<DefinitionPlan, "changes" | "remarks">, ShareChanges {
  readonly success: string;
  /** Runs after the changes are saved, and reports its own failure. */
  readonly finish?: () => Promise<void>;
  readonly onDone?: () => void;
  /** If `finish` makes the shares, the dialog offers none. */
  readonly hasOwnShares?: true;
}

interface PlanProps extends Omit<ComponentProps<typeof Dialog>, "onConfirm"> {
  /** Changes with the form, so that consent to one plan does not count for another. */
  readonly input: string;
  /** Returns a message instead if there can be no plan. */
  readonly plan: () => Promise<Plan | string>;
}

interface Attempt extends ShareChanges {
  readonly input: string;
  readonly remarks?: readonly string[];
  readonly error?: Error;
  readonly known?: BatchEffect | undefined;
  readonly own?: readonly string[];
}

function questionsIn({ remarks = [], obsolete = [], known, own = [] }: Attempt): string[] {
  const rows = known ? effectRows(known, { own }) : [];
  const shares = [...(known ? sharesToOffer(known) : []), ...obsolete];
  return [...remarks, ...rows.map(({ label, text }) => label + text), ...shares.map(shareText)];
}

function withoutShareOffers(effect: BatchEffect | undefined): BatchEffect | undefined {
  const environments = effect?.environments.map((each) => ({ ...each, newSources: [] }));
  return environments && { ...effect, environments };
}

function useEndOffer({ obsolete = [] }: ShareChanges): {
  inputs: ReactNode;
  end: (plan: Plan) => Promise<void>;
} {
  const [choices, setChoices] = useState<Readonly<Record<string, boolean>>>({});
  const inputs = obsolete.map((each) =>
    each.mayEnd ? (
      <Checkbox
        key={shareText(each)}
        checked={choices[shareText(each)] === true}
        onChange={({ detail }) => {
          setChoices({ ...choices, [shareText(each)]: detail.checked });
        }}
      >
        Stop sharing {shareText(each)}
      </Checkbox>
    ) : (
      <div key={shareText(each)} className="wrap">
        {each.source} stays shared. To end that, its manager runs: {unshareCommand(each)}
      </div>
    ),
  );
  const end = async (plan: Plan): Promise<void> => {
    for (const share of plan.obsolete?.filter((each) => choices[shareText(each)]) ?? []) {
      notify(
        [`Stopped sharing ${shareText(share)}.`, ...(await endShare(client, share))].join(" "),
      );
    }
  };
  return { inputs, end };
}

/** Applies a plan immediately, unless the user has yet to see a remark, an effect or an offer. */
export function PlanDialog({ input, plan, children, ...dialog }: PlanProps): ReactNode {
  const [last, setLast] = useState<Attempt>();
  const [isPending, setPending] = useState(false);
  const attempt = last?.input === input ? last : { input };
  const { remarks = [], error = null, known, own } = attempt;
  const asked = questionsIn(attempt);
  // The Confirm button is the consent to a lock-out.
  const effect = useBatchEffect({ known, own, asks: ["break"] });
  const ending = useEndOffer(attempt);
  const apply = async (): Promise<Attempt> => {
    const planned = await plan();
    if (typeof planned === "string") return { input, error: new Error(planned) };
    const { changes } = planned;
    const hasChanges = changes.length > 0;
    const tried = hasChanges
      ? await callDryRun("ChangeSecrets", { changes, withEffect: true })
      : undefined;
    const shown = planned.hasOwnShares ? withoutShareOffers(tried?.effect) : tried?.effect;
    const { questions, notes } = describeLeftovers(shown);
    const said = [...planned.remarks, ...questions];
    const next = { ...planned, remarks: said, input, known: shown, own: foldersOf(changes) };
    const mustAsk = hasChanges || planned.hasOwnShares === true;
    if (mustAsk && questionsIn(next).some((each) => !asked.includes(each))) {
      return { ...next, remarks: [...said, ...notes] };
    }
    if (hasChanges) {
      await callWithGuard("ChangeSecrets", { changes }, effect.consent);
      // The change is saved, so the dialog closes even if a share remains.
      await ending.end(planned).catch(notifyError);
    }
    await planned.finish?.();
    notify([planned.success, ...notes].join(" "));
    dialog.onDismiss();
    planned.onDone?.();
    return { input };
  };
  const submit = async (): Promise<void> => {
    setPending(true);
    setLast(await apply().catch((failure: unknown) => ({ ...attempt, error: failure as Error })));
    setPending(false);
    void queryClient.invalidateQueries();
  };
  return (
    <Dialog
      {...dialog}
      action={asked.length > 0 ? "Confirm" : dialog.action}
      change={{ isPending, error }}
      effect={effect}
      onConfirm={() => void submit()}
    >
      <SpaceBetween size="m">{children}</SpaceBetween>
      {remarks.length > 0 && (
        <div role="alert">
          <Alert type="warning">
            {remarks.map((each) => (
              <div key={each}>{each}</div>
            ))}
          </Alert>
        </div>
      )}
      {ending.inputs}
    </Dialog>
  );
}
