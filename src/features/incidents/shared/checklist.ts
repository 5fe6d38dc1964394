// Builds and formats the checklist of the credentials that a leaver or a thief may know.
//
// Only the issuer of a credential knows whether it still works. Storing a new Stripe key in
// Holdfast, for example, does not revoke the old one at Stripe. A row therefore stays open until
// Holdfast has retired the credential itself, or the operator accepts the row.
//
// The input is a list of items, usually one for each known version of a secret. All items with one
// name become one row, which has the state of the most urgent item. If a leaver has read a retired
// and a replaced version of `shop/prod/DB`, the row is "replaced".
//
// The checklist also lists "gaps", which are the things that could not be checked.
import { Acceptance } from "./acceptance.ts";
import { folderOf } from "../../../contract/references.ts";
import { acceptanceLine } from "./acceptance-file.ts";
import type { Holding } from "../../../generated/public-contract.ts";

/** A checklist shows its rows in the order of these states. */
export const rowStates = {
  "in-use": "Still in use",
  replaced: "Replaced here; revoke the old one at its issuer",
  retired: "Retired by Holdfast",
  accepted: "Accepted",
  setting: "Settings",
} as const;

/**
 * The wording is deliberately narrow. A rotation ends no open session, and does not reach a
 * connection pooler that the secret does not list.
 */
export const retiredReason =
  "an expired token, or a password that a rotation changed on the database servers that its secret lists";

export type RowState = keyof typeof rowStates;

/** Describes one value or credential that a leaver or a thief knows. */
export interface KnownItem {
  readonly name: string;
  /**
   * An operator accepts the item by writing `name@versionId` in the file for `--accept-file`. If
   * the item has no version ID, the line is only the name.
   */
  readonly versionId?: string | undefined;
  /** The row is listed under this title, which defaults to the secret's folder. */
  readonly environment?: string | undefined;
  readonly state: RowState;
  readonly why: string;
  /**
   * After a rotation set-up, a variable such as DB_URL has no password of its own, and refers to a
   * rotated secret such as DB_LOGIN. This field names those secrets. The item for DB_URL closes
   * when the row for DB_LOGIN is closed.
   */
  readonly logins?: readonly string[] | undefined;
  /** For a token that no longer works: its owner, if its role sessions may still work. */
  readonly sessionOwner?: string | undefined;
}

export interface ChecklistRow {
  readonly Name: string;
  readonly Environment: string;
  readonly State: RowState;
  readonly Why: string;
  /** A file of acceptances closes the row if the file contains all of these lines. */
  readonly Lines: readonly string[];
}

export interface Checklist {
  /** The report begins with this sentence, which says, for example, that access has ended. */
  readonly heading: string;
  readonly rows: readonly ChecklistRow[];
  /** Counts all rows by state. A report that may truncate `rows` sets this field. */
  readonly totals?: ReadonlyMap<RowState, number>;
  readonly acceptedBy: string | undefined;
  /** Lists the open gaps that can be accepted, in the same form as `acceptedGaps`. */
  readonly openGaps: Checklist["acceptedGaps"];
  /** For each accepted gap, `Name` is the acceptance and `What` describes the gap. */
  readonly acceptedGaps: readonly { readonly Name: string; readonly What: string }[];
  /** This is true if the leaver may still have access. */
  readonly hasAccess?: boolean;
  /** Lists a leaver's other ways in, such as a service token, by the gap that reports each. */
  readonly openAccess?: ReadonlyMap<string, Holding>;
  readonly protectedFolders?: ReadonlySet<string>;
  /** The leaver had the level `own` on these folders until this run. */
  readonly ownedFolders?: readonly string[];
  /** The leaver saw a proposed value that was never stored, so no copy of it could be found. */
  readonly hasUnappliedProposals?: boolean;
}

/** The rows of what a leaver has created have this in place of an environment. */
export const createdGroup = "created by them";
/** Something that the leaver created has no version, so its row has this word instead. */
export const createdVersion = "created";

const displayOrder = Object.keys(rowStates);

/**
 * A row takes its state and reason from its most urgent item, which comes first in this list.
 * "waits for login" is an item that only refers to a secret such as DB_LOGIN. It is the least
 * urgent open item, because the operator resolves it on that secret's row.
 */
const urgencyOrder = ["in-use", "replaced", "waits for login", "accepted", "retired", "setting"];

export function isOpen({ State }: Pick<ChecklistRow, "State">): boolean {
  return State === "in-use" || State === "replaced";
}

/** Returns one row for each name, sorted by state, environment and name. */
export function buildRows(
  items: readonly KnownItem[],
  acceptance: Acceptance,
): readonly ChecklistRow[] {
  const itemsByName = Map.groupBy(items, ({ name }) => name);
  const rows = [...itemsByName.values()].flatMap((own) => {
    const resolved = own.map((item) => closeWithLogins(item, itemsByName, acceptance));
    return mergeIntoRow(resolved, acceptance) ?? [];
  });
  const sortKey = ({ State, Environment, Name }: ChecklistRow): string =>
    `${displayOrder.indexOf(State)} ${Environment} ${Name}`;
  return rows.sort((one, other) => (sortKey(one) < sortKey(other) ? -1 : 1));
}

/**
 * Closes an item that only refers to logins, unless one of those logins has an open row. For
 * example, a `DB_PASSWORD` with the value `{{holdfast:./LOGIN#password}}` closes with `LOGIN`.
 */
function closeWithLogins(
  item: KnownItem,
  itemsByName: ReadonlyMap<string, readonly KnownItem[]>,
  acceptance: Acceptance,
): KnownItem {
  const { logins = [] } = item;
  if (logins.length === 0) return item;
  const loginRows = logins.flatMap(
    (name) => mergeIntoRow(itemsByName.get(name) ?? [], acceptance) ?? [],
  );
  const why = `it only refers to ${logins.join(", ")}, and needs no action of its own`;
  if (loginRows.some(isOpen)) return { ...item, why };
  const isAccepted = loginRows.some(({ State }) => State === "accepted");
  return { ...item, why, state: isAccepted ? "accepted" : "retired" };
}

/** Merges items that have the same name. Returns undefined if the list is empty. */
function mergeIntoRow(
  items: readonly KnownItem[],
  acceptance: Acceptance,
): ChecklistRow | undefined {
  const sorted = items.toSorted((one, other) => urgencyRank(one) - urgencyRank(other));
  const [mostUrgent] = sorted;
  if (mostUrgent === undefined) return undefined;
  const { name, state, why } = mostUrgent;
  const openItems = sorted.filter((each) => isOpen({ State: each.state }));
  const lines = [...new Set(openItems.map(({ versionId }) => acceptanceLine(name, versionId)))];
  const isAccepted = isOpen({ State: state }) && acceptance.tryAcceptRow(name, lines, state);
  return {
    Name: name,
    Environment: items.find((each) => each.environment)?.environment ?? folderOf(name),
    State: isAccepted ? "accepted" : state,
    Why: why,
    Lines: lines,
  };
}

function urgencyRank({ state, logins = [] }: KnownItem): number {
  const waitsForLogin = state === "in-use" && logins.length > 0;
  return urgencyOrder.indexOf(waitsForLogin ? "waits for login" : state);
}

export interface RowGroup {
  readonly title: string;
  readonly rows: readonly ChecklistRow[];
}

/** Groups the rows by state and environment. In each state, protected environments come first. */
export function groupRows({
  rows,
  protectedFolders,
}: Pick<Checklist, "rows" | "protectedFolders">): readonly RowGroup[] {
  const rankInState = ({ Environment }: ChecklistRow): number => {
    if (protectedFolders?.has(Environment)) return 0;
    return Environment === createdGroup ? 2 : 1;
  };
  const compare = (one: ChecklistRow, other: ChecklistRow): number =>
    displayOrder.indexOf(one.State) - displayOrder.indexOf(other.State) ||
    rankInState(one) - rankInState(other);
  const toTitle = ({ State, Environment }: ChecklistRow): string => {
    const mark = protectedFolders?.has(Environment) ? " (protected)" : "";
    return `${rowStates[State]}: ${Environment || "no folder"}${mark}`;
  };
  const groups = Map.groupBy(rows.toSorted(compare), toTitle);
  return [...groups].map(([title, own]) => ({ title, rows: own }));
}

/** Returns a summary such as "3 open, 2 retired by Holdfast, 11 accepted by user/erika." */
export function formatTally(checklist: Checklist, gaps: readonly string[]): string {
  const { rows, totals, acceptedBy } = checklist;
  const count = (state: RowState): number =>
    totals?.get(state) ?? rows.filter(({ State }) => State === state).length;
  const by = acceptedBy === undefined ? "" : ` by ${acceptedBy}`;
  const rest = findUnchecked(checklist, gaps).length === 0 ? "" : " The list is incomplete.";
  const open = count("in-use") + count("replaced");
  return `${open} open, ${count("retired")} retired by Holdfast, ${count("accepted")} accepted${by}.${rest}`;
}

/** Returns the gaps that say what could not be checked. The others say who still has access. */
export function findUnchecked(
  checklist: Checklist | undefined,
  gaps: readonly string[],
): readonly string[] {
  return gaps.filter((gap) => checklist?.openAccess?.has(gap) !== true);
}

/** Returns a row's lines for a file of acceptances. The first has the reason as a comment. */
function formatRow({ Name, Why, Lines }: ChecklistRow): readonly string[] {
  const [first = acceptanceLine(Name), ...others] = Lines;
  // A name with spaces is hard to read in its escaped form.
  const comment = acceptanceLine(Name) === Name ? Why : `${Why}: ${Name}`;
  return [`${first}  # ${comment}`, ...others];
}

/**
 * Formats the checklist as a file of acceptances. The file accepts the chosen rows and the gaps
 * that are already accepted. All other rows appear as comments.
 */
export function formatAcceptanceFile(
  checklist: Checklist,
  isChosen: (row: ChecklistRow) => boolean,
): readonly string[] {
  const file: string[] = [];
  for (const group of groupRows(checklist)) {
    file.push("", `# ${group.title}`);
    for (const row of group.rows) {
      const isAccepted = row.Lines.length > 0 && isChosen(row);
      for (const line of formatRow(row)) file.push(isAccepted ? line : `# ${line}`);
    }
  }
  for (const { Name, What } of checklist.acceptedGaps) {
    file.push("", "# Accepted gap", `${acceptanceLine(Name)}  # ${What}`);
  }
  return file;
}
