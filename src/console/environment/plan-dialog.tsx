// The dialog that shows the plan for a change of definitions, and applies it.
import Alert from "@cloudscape-design/components/alert";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ComponentProps, type ReactNode } from "react";
import { describeLeftovers } from "../../features/environments/shared/leftovers.ts";
import type { DefinitionPlan } from "../../features/environments/shared/plan-definition.ts";
import { describeProtection } from "../../features/environments/shared/effect-findings.ts";
import { findHazards } from "../../features/environments/shared/effect-hazards.ts";
import { effectRows, sharesToOffer } from "../../features/environments/shared/effect.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { callDryRun } from "../api.ts";
import { shareText } from "../effects/share-offer.tsx";
import { queryClient } from "../ui/calls.ts";
import { Dialog } from "../ui/dialog.tsx";
import { notify } from "../ui/notifications.tsx";
import { foldersOf, useBatchEffect } from "../effects/effect.tsx";
import { callWithGuard } from "../ui/guarded-write.ts";

export interface Plan extends Pick<DefinitionPlan, "changes" | "remarks"> {
  readonly hazards?: DefinitionPlan["hazards"];
  readonly success: string;
  readonly protectProduction?: boolean;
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

interface Attempt {
  readonly input: string;
  readonly remarks?: readonly string[];
  readonly hazards?: DefinitionPlan["hazards"];
  readonly error?: Error;
  readonly known?: BatchEffect | undefined;
  readonly own?: readonly string[];
}

function questionsIn(attempt: Attempt): string[] {
  const { remarks = [], hazards = [], known, own = [] } = attempt;
  const harms = [...hazards, ...findHazards(known)].map(({ message }) => message);
  const rows = known ? effectRows(known, { own }) : [];
  const shares = known ? sharesToOffer(known) : [];
  return [
    ...remarks,
    ...harms,
    ...rows.map(({ label, text }) => label + text),
    ...shares.map(shareText),
  ];
}

function withoutShareOffers(effect: BatchEffect | undefined): BatchEffect | undefined {
  const environments = effect?.environments.map((each) => ({ ...each, newSources: [] }));
  return environments && { ...effect, environments };
}

/** Applies a plan immediately, unless the user has yet to see a remark, an effect or an offer. */
export function PlanDialog({ input, plan, children, ...dialog }: PlanProps): ReactNode {
  const [last, setLast] = useState<Attempt>();
  const [isPending, setPending] = useState(false);
  const attempt = last?.input === input ? last : { input };
  const { remarks = [], error = null, known, own } = attempt;
  const asked = questionsIn(attempt);
  const effect = useBatchEffect({ known, own, hazards: attempt.hazards });
  const apply = async (): Promise<Attempt> => {
    const planned = await plan();
    if (typeof planned === "string") return { input, error: new Error(planned) };
    const { changes, protectProduction = true } = planned;
    const hasChanges = changes.length > 0;
    const tried = hasChanges
      ? await callDryRun("ChangeSecrets", { changes, withEffect: true })
      : undefined;
    const shown = planned.hasOwnShares ? withoutShareOffers(tried?.effect) : tried?.effect;
    const notes = describeLeftovers(shown);
    const next = { ...planned, input, known: shown, own: foldersOf(changes) };
    const mustAsk = hasChanges || planned.hasOwnShares === true;
    if (mustAsk && questionsIn(next).some((each) => !asked.includes(each))) {
      return { ...next, remarks: [...planned.remarks, ...notes] };
    }
    const done = [planned.success, ...notes];
    if (hasChanges) {
      const request = { changes, protectProduction };
      const saved = await callWithGuard("ChangeSecrets", request, effect.consent);
      done.push(...saved.protectedEnvironments.map(describeProtection));
    }
    await planned.finish?.();
    notify(done.join(" "));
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
    </Dialog>
  );
}
