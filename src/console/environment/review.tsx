// The review of the staged edits. Its plan is that of `holdfast set`, and is saved as one batch.
// Each column that needs approval follows as a step of its own, so no button can half succeed.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import { useQueries } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { batchLimits } from "../../contract/batch-limits.ts";
import {
  planVariableChanges,
  type Plan,
  type Step,
} from "../../features/environments/shared/changes.ts";
import {
  outsideReferences,
  refuseDeclaration,
  withDefinition,
} from "../../features/environments/shared/outside.ts";
import { planImplicitDefinition } from "../../features/environments/shared/implicit-definition.ts";
import {
  emptyDefinition,
  type Change,
} from "../../features/environments/shared/read-definitions.ts";
import { isSetting } from "../../features/environments/shared/variables.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import type { ResponseOf } from "../api.ts";
import { usePropose } from "../effects/propose.tsx";
import { client } from "../ui/client.ts";
import { useSession } from "../ui/holders.tsx";
import { codeOf } from "../ui/calls.ts";
import { useTask, type Task } from "../ui/change.ts";
import type { Consent } from "../ui/consent.ts";
import { useHazards } from "../effects/hazards.tsx";
import { findNameHazards } from "../../features/environments/shared/pasted-names.ts";
import { Dialog } from "../ui/dialog.tsx";
import { PlanTable } from "../ui/plan-table.tsx";
import { plural } from "../ui/time.tsx";
import { useBatchEffect } from "../effects/effect.tsx";
import { callWithGuard } from "../ui/guarded-write.ts";
import { useRisks } from "./risks.tsx";
import { isOpen } from "./rows.ts";
import { isOldName, isProposed, maySave, type Edit, type Sheet, type Side } from "./sheet.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** `stored` has the secrets that stored values refer to, which the user thus has not typed. */
function planOf(side: Side, stored: readonly string[], implicit: Change | undefined): Plan {
  const { may, primaryRegion } = side;
  const lost =
    primaryRegion === undefined
      ? "you may no longer change it"
      : `it is now a replica; change it in ${primaryRegion}`;
  const all = Array.from(side.edits, ([name, edit]): [string, Edit] => {
    const mayChange = may.propose || maySave(side, name);
    return [name, mayChange ? edit : { ...edit, reason: lost }];
  });
  const wanted = new Map(all.filter(([, { reason }]) => reason === undefined));
  const home = { ...side, definition: implicit ? emptyDefinition : side.definition };
  const { steps, changes } = planVariableChanges([...side.included, home], wanted, {
    marksSettings: may.tag || isProposed(side),
    editsDetails: may.annotate && !isProposed(side),
  });
  const refused = all.flatMap(([name, { reason }]): Step[] =>
    reason === undefined ? [] : [{ name, action: "cannot", notes: [reason] }],
  );
  const folders = [...side.included, side].map(({ prefix }) => prefix);
  const typed = Array.from(wanted, ([name, { value, isTyped }]): [string, string[]] => [
    name,
    isTyped ? outsideReferences(value, folders).filter((id) => !stored.includes(id)) : [],
  ]);
  const shown = [...refused, ...steps].filter(({ action }) => action !== "unchanged");
  return withDefinition({ steps: shown, changes }, side, implicit, new Map(typed));
}

interface Plans {
  /** Those of this step: all that can be saved, or else one to propose. */
  readonly plans: readonly (Plan & Side)[];
  /** The folders of the following steps. */
  readonly later: readonly string[];
  readonly isChecking: boolean;
}

function usePlans(sides: readonly Side[]): Plans {
  const edited = sides.filter(({ edits }) => edits.size > 0);
  const stored = sides.flatMap(({ variables }) =>
    [...variables.values()].flatMap(({ value }) => outsideReferences(value, [])),
  );
  const region = useSession().data?.region;
  const implicit = useQueries({
    queries: edited.map((side) => ({
      queryKey: ["implicit definition", side.prefix, side.definitionVersionId, isProposed(side)],
      queryFn: async () =>
        isProposed(side) ? null : ((await planImplicitDefinition(client, side, region)) ?? null),
      gcTime: 0,
    })),
  });
  const all = edited.map((side, at) => ({
    ...side,
    ...planOf(side, stored, implicit[at]?.data ?? undefined),
  }));
  const changed = all.filter(({ steps }) => steps.length > 0);
  const proposed = changed.filter(isProposed);
  const saves = proposed.length === 0 || proposed.length < changed.length;
  const plans = saves ? all.filter((plan) => !proposed.includes(plan)) : proposed.slice(0, 1);
  const later = proposed.filter((plan) => !plans.includes(plan)).map(({ prefix }) => prefix);
  return { plans, later, isChecking: implicit.some(({ isPending }) => isPending) };
}

function listedSteps(plan: Plan & Side): readonly Step[] {
  return plan.steps.filter(({ name, action }) => action === "cannot" || !isOldName(plan, name));
}

function batchOf(plans: Plans["plans"]) {
  const plain = plans.filter(({ prefix, definition }) => prefix !== "" && !definition);
  return {
    changes: plans.flatMap(({ changes }) => changes),
    plainEnvironments: plain.map(({ prefix }) => ({ folders: [prefix] })),
  };
}

const tooMany = (
  <Alert type="error">
    One batch changes at most {batchLimits.changes} secrets. Import a part of the file, or use
    {quotedCommand("import")}.
  </Alert>
);

function laterNotice(folders: readonly string[]): ReactNode {
  return (
    <Alert>
      Your changes to {folders.join(", ")} stay staged. They need approval, and you propose them
      next.
    </Alert>
  );
}

/** Until the batch's effect is known, every declaration counts as refused. */
function checkDeclarations(
  plans: Plans["plans"],
  effect: BatchEffect | undefined,
): { readonly isCleared: boolean; readonly alerts: ReactNode } {
  const refusals = plans.flatMap((plan) => refuseDeclaration(plan, plan.prefix, effect) ?? []);
  const alerts = refusals.map(({ problem, remedy }) => (
    <Alert key={problem} type="error">
      {problem}. {remedy}
    </Alert>
  ));
  return { isCleared: refusals.length === 0, alerts: effect && alerts };
}

interface Props {
  readonly sheet: Sheet;
  readonly onSaved: (response: ResponseOf<"ChangeSecrets">, count: number) => void;
  readonly onDismiss: () => void;
}

export function Review(props: Props): ReactNode {
  const { sheet, onDismiss } = props;
  const save = useTask();
  const repeat = sheet.unconfirmed;
  if (repeat === undefined) return <Staged {...props} save={save} />;
  return (
    <Dialog
      title="The save is not confirmed"
      action="Check and finish"
      change={save}
      onConfirm={() => void save.run(() => repeat.send().then(onDismiss))}
      onDismiss={onDismiss}
    >
      <p className="wrap">
        Your save of {repeat.names.join(", ")} got no response. The check sends those changes again,
        as they were then. They are saved only once.
      </p>
      <Button
        formAction="none"
        onClick={() => {
          sheet.unconfirmed = undefined;
          onDismiss();
        }}
      >
        Do not send them again
      </Button>
    </Dialog>
  );
}

/** Sends the plans under one token, and leaves the sheet a way to repeat that. */
function savePlans({ sheet, onSaved }: Props, plans: Plans["plans"], consent: Consent) {
  const batch = { ...batchOf(plans), clientRequestToken: crypto.randomUUID() };
  const send = async (): Promise<void> => {
    try {
      onSaved(
        await callWithGuard("ChangeSecrets", batch, consent),
        plans.flatMap(listedSteps).length,
      );
      sheet.unconfirmed = undefined;
    } catch (error) {
      const names = plans.flatMap((plan) =>
        listedSteps(plan).map(({ name }) => plan.prefix + name),
      );
      sheet.unconfirmed = codeOf(error) === "outcome_unknown" ? { names, send } : undefined;
      throw error;
    }
    // The user may have made further edits since the first attempt.
    for (const { prefix, edits } of plans) {
      const saved = [...edits].filter(([name, it]) => sheet.side(prefix)?.edits.get(name) === it);
      sheet.stage(
        prefix,
        saved.map(([name]) => [name, undefined]),
      );
    }
  };
  return send();
}

function Staged({ save, ...props }: Props & { readonly save: Task }): ReactNode {
  const { sheet, onDismiss } = props;
  const { sides, reads } = sheet.store.use();
  const { plans, later, isChecking } = usePlans(sides);
  const { warnings, isCleared } = useRisks(sheet, plans);
  const steps = plans.flatMap(listedSteps);
  const count = steps.filter(({ action }) => action !== "cannot").length;
  const batch = batchOf(plans);
  const discard = (): void => {
    sheet.discard();
    onDismiss();
  };
  const next = (): void => {
    if (later.length === 0) discard();
    else sheet.discard(plans.map(({ prefix }) => prefix));
  };
  const proposal = plans.every(isProposed) ? plans[0] : undefined;
  const propose = usePropose(next);
  // A dry run is audited with its names, so it waits for this answer.
  const names = useHazards(findNameHazards(steps));
  const fits = batch.changes.length <= batchLimits.changes;
  const isPlanned = [count === steps.length, fits, reads === 0, !isChecking, names.isCleared].every(
    Boolean,
  );
  const own = plans.map(({ prefix }) => prefix);
  const edited = plans.flatMap(({ edits }) => [...edits.values()]);
  const hazards = edited.flatMap((each) => each.hazards ?? []);
  const folder = proposal?.prefix;
  const effect = useBatchEffect({ ...(isPlanned && batch), folder, own, hazards });
  const refusals = checkDeclarations(plans, effect.known);
  const isReady = [isCleared, isPlanned, refusals.isCleared, batch.changes.length > 0].every(
    Boolean,
  );
  return (
    <Dialog
      title={proposal ? "Propose changes" : "Review changes"}
      action={`${proposal ? "Propose" : "Save"} ${plural(count, "change")}`}
      size="large"
      disabled={!isReady || (proposal !== undefined && !propose.hasReason)}
      change={proposal ? propose : save}
      effect={effect}
      onConfirm={() => {
        if (proposal) propose.submit({ ...batch, folder: proposal.prefix });
        else void save.run(() => savePlans(props, plans, effect.consent).then(next));
      }}
      onDismiss={onDismiss}
    >
      {reads === 0 && !save.isPending && warnings}
      {names.question}
      {!fits && tooMany}
      {refusals.alerts}
      {proposal && propose.field}
      {plans.map((plan) => (
        <Planned key={plan.prefix} sheet={sheet} plan={plan} />
      ))}
      {later.length > 0 && laterNotice(later)}
      <div className="row">
        <Button formAction="none" onClick={discard}>
          Discard all
        </Button>
        <span className="grow">
          {proposal
            ? "Nothing changes until another person approves."
            : "All are saved in one batch, or none is."}
        </span>
      </div>
    </Dialog>
  );
}

function Planned({
  sheet,
  plan,
}: {
  readonly sheet: Sheet;
  readonly plan: Plan & Side;
}): ReactNode {
  const { prefix, edits, variables } = plan;
  const shown = (value: unknown, isShown = false): ReactNode => (
    <span className="mono value" translate="no">
      {isShown && typeof value === "string" ? value.slice(0, 300) || "(empty)" : "••••••••"}
    </span>
  );
  const items = listedSteps(plan).map(({ name, action, notes, isSetting: isPlain }) => {
    const [before, edit] = [variables.get(name), edits.get(name)];
    const kind = isPlain === undefined ? [] : [isPlain ? "setting" : "secret"];
    const detail = (
      <>
        {edit?.value !== undefined && (
          <div>
            {before && <>{shown(before.value, isSetting(before))} → </>}
            {shown(edit.value, isOpen(name, edit))}{" "}
            {isPlain === false && <b className="changed">New secret value</b>}
          </div>
        )}
        <Box variant="small">
          {[...kind, ...notes.filter((note) => !note.startsWith("= "))].join("; ")}
        </Box>
      </>
    );
    const leaveOut = edit && (
      <Button
        variant="inline-icon"
        iconName="close"
        formAction="none"
        ariaLabel={`Leave out ${prefix}${name}`}
        onClick={() => {
          sheet.leaveOut(prefix, name);
        }}
      />
    );
    const rename = action === "cannot" ? undefined : edit?.rename;
    if (rename?.to === name) {
      const remarks = <Box variant="small">{[...kind, ...(edit?.notes ?? [])].join("; ")}</Box>;
      return {
        name: `${rename.from} → ${name}`,
        action: "rename",
        detail: remarks,
        control: leaveOut,
      };
    }
    if (rename !== undefined && edit?.isRewritten === true) {
      return { name, action, detail: `Its reference follows to ${rename.to}.` };
    }
    return { name, action, detail, control: leaveOut };
  });
  const isNew = plan.definitionVersionId === undefined && plan.definition !== undefined;
  const isFirst = ({ action }: { readonly action: string }): number => Number(action === "cannot");
  return (
    <div>
      <Box variant="h3">{prefix}</Box>
      {isNew && <Box variant="small">This defines the folder as an environment.</Box>}
      <PlanTable items={items.toSorted((one, other) => isFirst(other) - isFirst(one))} />
    </div>
  );
}
