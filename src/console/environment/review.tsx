// The review of the staged edits. Its plan is that of `holdfast set`, and is saved as one batch.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import { useQueries } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { batchLimits } from "../../contract/batch-limits.ts";
import { changesFor, type Plan, type Step } from "../../contract/environment/changes.ts";
import {
  outsideReferences,
  withOutsideChecked,
  type Presence,
} from "../../contract/environment/outside.ts";
import { hasVariables, isSetting } from "../../contract/environment/variables.ts";
import type { ResponseOf } from "../api.ts";
import { can } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { PlanTable } from "../ui/plan-table.tsx";
import { plural } from "../ui/time.tsx";
import { describeIfFound } from "../values/reveal.ts";
import { isOpen } from "./rows.ts";
import { isClosed, stampOf, type Sheet, type Side } from "./sheet.ts";

async function presenceOf(secretId: string): Promise<Presence> {
  if (!(await can("DescribeSecret", secretId))) return "hidden";
  const found = await describeIfFound(secretId);
  return found === undefined || found.deletedDate !== undefined ? "missing" : "found";
}

function planOf(side: Side, presences: ReadonlyMap<string, Presence | undefined>): Plan {
  const all = [...side.edits];
  const wanted = new Map(all.filter(([, { reason }]) => reason === undefined));
  const { steps, changes } = changesFor([side], wanted, { marksSettings: side.may.tag });
  const refused = all.flatMap(([name, { reason }]): Step[] =>
    reason === undefined ? [] : [{ name, action: "cannot", notes: [reason] }],
  );
  const checked = steps.map((step) =>
    withOutsideChecked(step, wanted.get(step.name)?.value, presences),
  );
  return {
    steps: [...refused, ...checked].filter(({ action }) => action !== "unchanged"),
    changes,
  };
}

function usePlans(sides: readonly Side[]): { plans: (Plan & Side)[]; isChecking: boolean } {
  const edited = sides.filter(({ edits }) => edits.size > 0);
  const referred = edited.flatMap(({ prefix, edits }) =>
    [...edits.values()].flatMap(({ value }) => outsideReferences(value, [prefix])),
  );
  const ids = [...new Set(referred)];
  const found = useQueries({
    queries: ids.map((id) => ({ queryKey: ["presence", id], queryFn: () => presenceOf(id) })),
  });
  const presences = new Map(
    ids.map((id, at) => [id, found[at]?.isError ? "hidden" : found[at]?.data] as const),
  );
  const plans = edited.map((side) => ({ ...side, ...planOf(side, presences) }));
  return { plans, isChecking: found.some(({ isPending }) => isPending) };
}

/** What its variable has become since the user began the edit. */
function conflictsIn({ prefix, edits, variables }: Side): string[] {
  return [...edits]
    .filter(([name, { base }]) => base !== stampOf(variables.get(name)))
    .map(([name]) => `${prefix}${name} ${stampOf(variables.get(name)) ?? ""}`);
}

/** The secrets whose values could change the plan: by a reference, or by a key of the same name. */
function unreadIn({ prefix, secrets, steps }: Plan & Side): string[] {
  const has = (action: Step["action"]): boolean => steps.some((step) => step.action === action);
  const removed = steps
    .filter(({ action }) => action === "delete")
    .map(({ source }) => source?.secret);
  return secrets
    .filter(
      (secret) => hasVariables(secret) && secret.value === undefined && !removed.includes(secret),
    )
    .filter((secret) => has("delete") || (has("create") && isClosed(prefix, secret)))
    .map(({ name }) => name);
}

interface Props {
  readonly sheet: Sheet;
  readonly onSaved: (response: ResponseOf<"ChangeSecrets">, count: number) => void;
  readonly onDismiss: () => void;
}

export function Review({ sheet, onSaved, onDismiss }: Props): ReactNode {
  const { sides, reads, problems } = sheet.store.use();
  const { plans, isChecking } = usePlans(sides);
  const [accepted, setAccepted] = useState<readonly string[]>([]);
  const steps = plans.flatMap((plan) => plan.steps);
  const changes = plans.flatMap((plan) => plan.changes);
  const save = useChange("ChangeSecrets", {
    errors: "inline",
    onSuccess: (response) => {
      onSaved(response, steps.length);
    },
  });
  const conflicts = plans.flatMap(conflictsIn);
  const isAccepted = conflicts.every((each) => accepted.includes(each));
  const isPossible = steps.every(({ action }) => action !== "cannot");
  const fits = changes.length <= batchLimits.changes;
  const isReady = isAccepted && isPossible && fits && reads === 0 && !isChecking;
  const unread = plans.flatMap(unreadIn).filter((name) => !problems.has(name));
  return (
    <Dialog
      title="Review changes"
      action={`Save ${plural(steps.length, "change")}`}
      size="large"
      disabled={!isReady || changes.length === 0}
      change={save}
      onConfirm={() => void save.run({ changes })}
      onDismiss={onDismiss}
    >
      {reads === 0 && !save.isPending && conflicts.length > 0 && (
        <Conflicts {...{ conflicts, isAccepted }} onAccept={setAccepted} />
      )}
      {!fits && (
        <Alert type="error">
          One batch changes at most {batchLimits.changes} secrets. Import a part of the file, or use
          "holdfast import".
        </Alert>
      )}
      {unread.length > 0 && <Unread sheet={sheet} names={unread} />}
      {plans.map((plan) => (
        <Planned key={plan.prefix} sheet={sheet} plan={plan} />
      ))}
      <div className="row">
        <span className="grow">
          {steps.length === 0
            ? "There is nothing to change."
            : "All are saved in one batch, or none is."}
        </span>
        {plans.length > 0 && (
          <Button
            formAction="none"
            onClick={() => {
              sheet.discard();
              onDismiss();
            }}
          >
            Discard all
          </Button>
        )}
      </div>
    </Dialog>
  );
}

function Conflicts(props: {
  readonly conflicts: readonly string[];
  readonly isAccepted: boolean;
  readonly onAccept: (conflicts: readonly string[]) => void;
}): ReactNode {
  const { conflicts, isAccepted, onAccept } = props;
  return (
    <Alert type="warning" header="Changed since you began">
      <p className="wrap">{conflicts.map((each) => each.split(" ")[0]).join(", ")}</p>
      <Checkbox
        checked={isAccepted}
        onChange={({ detail }) => {
          onAccept(detail.checked ? conflicts : []);
        }}
      >
        Replace what is there now
      </Checkbox>
    </Alert>
  );
}

function Unread(props: { readonly sheet: Sheet; readonly names: readonly string[] }): ReactNode {
  const { sheet, names } = props;
  const action = (
    <Button formAction="none" onClick={() => void sheet.read(({ name }) => names.includes(name))}>
      Read and check
    </Button>
  );
  return (
    <Alert action={action}>
      {plural(names.length, "unread secret")} could refer to a variable that you remove, or already
      hold one that you add.
    </Alert>
  );
}

function Planned({
  sheet,
  plan,
}: {
  readonly sheet: Sheet;
  readonly plan: Plan & Side;
}): ReactNode {
  const { prefix, steps, edits, variables } = plan;
  const shown = (value: unknown, isShown = false): ReactNode => (
    <span className="mono value" translate="no">
      {isShown && typeof value === "string" ? value.slice(0, 300) || "(empty)" : "••••••••"}
    </span>
  );
  const items = steps.map(({ name, action, notes, isSetting: isPlain }) => {
    const [before, edit] = [variables.get(name), edits.get(name)];
    const kind = isPlain === undefined ? [] : [isPlain ? "setting" : "secret"];
    const detail = (
      <>
        {edit?.value !== undefined && (
          <div>
            {before && <>{shown(before.value, isSetting(before))} → </>}
            {shown(edit.value, isOpen(name, edit))}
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
          sheet.stage(prefix, [[name, undefined]]);
        }}
      />
    );
    return { name, action, detail, control: leaveOut };
  });
  const isFirst = ({ action }: { readonly action: string }): number => Number(action === "cannot");
  return (
    <div>
      <Box variant="h3">{prefix}</Box>
      <PlanTable items={items.toSorted((one, other) => isFirst(other) - isFirst(one))} />
    </div>
  );
}
