// The words for a sync's state and plan, for the command line and the console.
import type {
  SyncDescription,
  SyncPlan,
  SyncSelection,
} from "../../../generated/public-contract.ts";

const stateWords = new Map([
  ["pending", "on its way"],
  ["not_checked", "not checked"],
]);

export function nameState({ state = "" }: Pick<SyncDescription, "state">): string {
  return stateWords.get(state) ?? state;
}

export function describeSelection({ only, except }: SyncSelection): string {
  const selected = only.length > 0 ? `Only ${only.join(", ")}` : "All";
  return except.length > 0 ? `${selected} but ${except.join(", ")}` : selected;
}

export interface PlanRow {
  readonly action: "create" | "change" | "take over" | "delete" | "leave alone";
  readonly name: string;
}

export function listPlanRows(plan: SyncPlan): readonly PlanRow[] {
  const rows = (action: PlanRow["action"], names: readonly string[]): PlanRow[] =>
    names.map((name) => ({ action, name }));
  return [
    ...rows("take over", plan.adopted),
    ...rows("delete", plan.deleted),
    ...rows("change", plan.changed),
    ...rows("create", plan.created),
    ...rows("leave alone", plan.leftAlone),
  ];
}

/** Says what to create at the destination, such as "GitHub's token". */
export function nameCredential(destination: string): string {
  if (destination.startsWith("aws")) return "AWS's access key ID and secret, with a space between";
  return destination.startsWith("vercel") ? "Vercel's token" : "GitHub's token";
}

export function describeLeftCopies({ destination, copies }: SyncDescription, ledger = ""): string {
  const what =
    copies.length > 0
      ? `These copies stay at ${destination}: ${copies.join(", ")}.`
      : `Whatever it has copied stays at ${destination}.`;
  return `${what} So does ${ledger}. Unless another sync will take them over, delete them there, and revoke the sync's credential.`;
}

const maxNamed = 10;

export function listNames(names: readonly string[]): string {
  const more = names.length > maxNamed ? `, and ${names.length - maxNamed} more` : "";
  return names.slice(0, maxNamed).join(", ") + more;
}
