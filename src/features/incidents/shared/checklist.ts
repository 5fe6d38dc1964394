// The checklist of a leaver or a theft. Only its issuer knows whether a credential still works, so
// a row stays open until Holdfast has retired the credential itself, or a person accepts the row.
import { Acceptance } from "./acceptance.ts";
import { folderOf } from "../../../contract/references.ts";
import { acceptanceLine } from "./acceptance-file.ts";

/** A checklist shows its rows in the order of these states. */
export const rowStates = {
  "in-use": "Still in use",
  replaced: "Replaced here; revoke the old one at its issuer",
  retired: "Retired by Holdfast",
  accepted: "Accepted",
  setting: "Settings",
} as const;

/** A rotation says nothing of open sessions, or of a pooler that Holdfast does not know. */
export const retiredReason = "rotated at the addresses in its secret, or an expired token";

export type RowState = keyof typeof rowStates;

/** A value or credential that a leaver or a thief knows. */
export interface KnownItem {
  readonly name: string;
  /** It is absent for what is no version of a secret. */
  readonly versionId?: string | undefined;
  /** The default is the secret's folder. */
  readonly environment?: string | undefined;
  readonly state: RowState;
  readonly why: string;
  /** Rotation set-up wrote the version, which holds nothing but these logins. */
  readonly logins?: readonly string[] | undefined;
}

export interface ChecklistRow {
  readonly Name: string;
  readonly Environment: string;
  readonly State: RowState;
  readonly Why: string;
  /** A file of acceptances closes the row if it has all of these. */
  readonly Lines: readonly string[];
}

export interface Checklist {
  /** The first sentence of the report, such as whether the leaver's access has ended. */
  readonly heading: string;
  readonly rows: readonly ChecklistRow[];
  /** The number of rows in each state, if `rows` may have only some of them. */
  readonly totals?: ReadonlyMap<RowState, number>;
  readonly acceptedBy: string | undefined;
  /** The words that accept the open gaps. Some gaps cannot be accepted. */
  readonly gapLines: readonly string[];
  /** The gaps that are accepted, each with the word that accepts it. */
  readonly acceptedGaps: readonly { readonly Name: string; readonly What: string }[];
  /** Whether the leaver may still have access. */
  readonly hasAccess?: boolean;
}

const order = Object.keys(rowStates);

export function isOpen({ State }: Pick<ChecklistRow, "State">): boolean {
  return State === "in-use" || State === "replaced";
}

/** One row for each name, sorted by state, environment and name. */
export function rowsOf(
  items: readonly KnownItem[],
  acceptance: Acceptance,
): readonly ChecklistRow[] {
  const byName = new Map<string, KnownItem[]>(items.map(({ name }) => [name, []]));
  for (const item of items) byName.get(item.name)?.push(item);
  const settled = (item: KnownItem): KnownItem[] => {
    const { logins = [] } = item;
    if (logins.length === 0) return [item];
    const rows = logins.flatMap((name) => rowOf(byName.get(name) ?? [], acceptance));
    const closed = rows.some(({ State }) => State === "accepted") ? "accepted" : "retired";
    const why = `it closes with ${logins.join(", ")}`;
    return [{ ...item, why, state: rows.some(isOpen) ? item.state : closed }];
  };
  const keyOf = ({ State, Environment, Name }: ChecklistRow): string =>
    `${order.indexOf(State)} ${Environment} ${Name}`;
  return [...byName.values()]
    .flatMap((own) => rowOf(own.flatMap(settled), acceptance))
    .sort((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1));
}

function rowOf(items: readonly KnownItem[], acceptance: Acceptance): ChecklistRow[] {
  // A version that needs a person describes the row better than one that closes with its login.
  const ranks = ["in-use", "replaced", "in-use with its login", "accepted", "retired", "setting"];
  const rankOf = ({ state, logins }: KnownItem): number =>
    ranks.indexOf(state === "in-use" && logins?.length ? "in-use with its login" : state);
  const sorted = items.toSorted((one, other) => rankOf(one) - rankOf(other));
  const [first] = sorted;
  if (first === undefined) return [];
  const { name: Name, state, why: Why } = first;
  const open = sorted.filter((each) => isOpen({ State: each.state }));
  const Lines = [...new Set(open.map(({ versionId }) => acceptanceLine(Name, versionId)))];
  const Environment = items.find((each) => each.environment)?.environment ?? folderOf(Name);
  const row = { Name, Environment, State: state, Why, Lines };
  return [
    isOpen(row) && acceptance.closes(Name, Lines, state) ? { ...row, State: "accepted" } : row,
  ];
}

export interface RowGroup {
  readonly title: string;
  readonly rows: readonly ChecklistRow[];
}

/** Groups the rows by state and environment. */
export function groupsOf(rows: readonly ChecklistRow[]): readonly RowGroup[] {
  const groups = new Map<string, ChecklistRow[]>();
  for (const row of rows) {
    const title = `${rowStates[row.State]}: ${row.Environment || "no folder"}`;
    groups
      .set(title, groups.get(title) ?? [])
      .get(title)
      ?.push(row);
  }
  return [...groups].map(([title, own]) => ({ title, rows: own }));
}

/** Such as "3 open, 2 retired by Holdfast, 11 accepted by user/erika." */
export function tallyOf({ rows, totals, acceptedBy }: Checklist, gaps: readonly string[]): string {
  const count = (state: RowState): number =>
    totals?.get(state) ?? rows.filter(({ State }) => State === state).length;
  const by = acceptedBy === undefined ? "" : ` by ${acceptedBy}`;
  const rest = gaps.length === 0 ? "" : ` The list is incomplete. Open gaps: ${gaps.length}.`;
  return `${count("in-use") + count("replaced")} open, ${count("retired")} retired by Holdfast, ${count("accepted")} accepted${by}.${rest}`;
}

export function isSettled({ rows, hasAccess }: Checklist, gaps: readonly string[]): boolean {
  return !rows.some(isOpen) && gaps.length === 0 && hasAccess !== true;
}

/** The row's lines for a file of acceptances, the first with its reason as a comment. */
function linesOf({ Name, Why, Lines }: ChecklistRow): readonly string[] {
  const [first = acceptanceLine(Name), ...others] = Lines;
  return [`${first}  # ${Why}`, ...others];
}

/** The groups as a file of acceptances. A row is a comment unless it has lines and is `chosen`. */
export function listOf(
  { rows, acceptedGaps }: Checklist,
  chosen: (row: ChecklistRow) => boolean,
): readonly string[] {
  return [
    ...groupsOf(rows).flatMap(({ title, rows: own }) => [
      "",
      `# ${title}`,
      ...own.flatMap((row) =>
        linesOf(row).map((line) => (row.Lines.length > 0 && chosen(row) ? line : `# ${line}`)),
      ),
    ]),
    ...acceptedGaps.flatMap(({ Name, What }) => [
      "",
      "# Accepted gap",
      `${acceptanceLine(Name)}  # ${What}`,
    ]),
  ];
}
