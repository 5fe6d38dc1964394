// What a user must decide before a save: to replace a colleague's change, or to read more.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import { useState, type ReactNode } from "react";
import type { Plan } from "../../features/environments/shared/changes.ts";
import { hasVariables, hasUnreadVariables } from "../../features/environments/shared/variables.ts";
import { plural } from "../ui/time.tsx";
import { isProposed, stampOf, type Sheet, type Side } from "./sheet.ts";

/** What its variable has become since the user began the edit. */
function conflictsIn({ prefix, edits, variables, steps }: Plan & Side): string[] {
  return [...edits]
    .filter(([name]) => steps.some((step) => step.name === name && step.action !== "cannot"))
    .filter(([name, { base }]) => base !== stampOf(variables.get(name)))
    .map(([name]) => `${prefix}${name} ${stampOf(variables.get(name)) ?? ""}`);
}

/** The secrets whose values could change the plan by a key of the same name. */
function unreadIn(plan: Plan & Side): string[] {
  const { prefix, secrets, steps } = plan;
  if (isProposed(plan) && !plan.may.read) return [];
  const creates = steps.some(({ action }) => action === "create");
  const removed = steps
    .filter(({ action }) => action === "delete")
    .map(({ source }) => source?.secret);
  return secrets
    .filter(
      (secret) => hasVariables(secret) && secret.value === undefined && !removed.includes(secret),
    )
    .filter((secret) => creates && hasUnreadVariables(prefix, secret))
    .map(({ name }) => name);
}

export function useRisks(
  sheet: Sheet,
  plans: readonly (Plan & Side)[],
): { warnings: ReactNode[]; isCleared: boolean } {
  const [accepted, setAccepted] = useState<readonly string[]>([]);
  const conflicts = plans.flatMap(conflictsIn);
  const unread = plans.flatMap(unreadIn).filter((name) => !sheet.store.get().problems.has(name));
  const isCleared = conflicts.every((each) => accepted.includes(each));
  const check = (
    <Button formAction="none" onClick={() => void sheet.read(({ name }) => unread.includes(name))}>
      Read and check
    </Button>
  );
  const warnings = [
    conflicts.length > 0 && (
      <Alert key="conflicts" type="warning" header="Changed since you began">
        <p className="wrap">{conflicts.map((each) => each.split(" ")[0]).join(", ")}</p>
        <Checkbox
          checked={isCleared}
          onChange={({ detail }) => {
            setAccepted(detail.checked ? conflicts : []);
          }}
        >
          Replace what is there now
        </Checkbox>
      </Alert>
    ),
    unread.length > 0 && (
      <Alert
        key="unread"
        type="warning"
        header={plural(unread.length, "unread secret")}
        action={check}
      >
        One may already hold a variable that you add.
      </Alert>
    ),
  ];
  return { warnings, isCleared };
}
