// What each row and cell of the grid shows. A cell has only primitive fields, so that React can
// skip those that have not changed.
import { isSameContent } from "../../features/environments/shared/changes.ts";
import { definedFolder } from "../../contract/environment-definition.ts";
import { referencesIn } from "../../features/environments/shared/links.ts";
import { looksLikeSetting } from "../../contract/obvious-settings.ts";
import {
  hasVariables,
  hasUnreadVariables,
  isNamedByValue,
  isSetting,
  type Content,
  type FolderSecret,
  type Variable,
} from "../../features/environments/shared/variables.ts";
import { markFor } from "../../contract/value-marks.ts";
import type { Result } from "../../features/environments/shared/results.ts";
import type { Proposal } from "../../generated/public-contract.ts";
import { plural } from "../ui/time.tsx";
import { isShared } from "./columns.ts";
import { secretsOf, type Edit, type Side, type State, type Verdict } from "./sheet.ts";

export interface Cell {
  readonly prefix: string;
  readonly name: string;
  /** `closed`: an unread secret, whose value names its variables. `other`: one that has none. */
  readonly state: "value" | "missing" | "unshared" | "unknown" | "closed" | "other";
  /** Absent while it is masked. */
  readonly text?: string | undefined;
  /** What a program gets, if that is known, may be shown and is not `text`. */
  readonly resolved?: string | undefined;
  /** The folder from which it is inherited. */
  readonly source?: string | undefined;
  /** The folder from which it would otherwise be inherited. */
  readonly overrides?: string | undefined;
  readonly note?: string | undefined;
  readonly expiry?: string | undefined;
  /** Revealing it would show more. */
  readonly isMasked?: boolean;
  /** What kind of value it is, such as `rotated`. */
  readonly tag?: string | undefined;
  readonly staged?: "added" | "changed" | "removed" | undefined;
  readonly secretName?: string | undefined;
  /** Why it could not be read or resolved. */
  readonly problem?: string | undefined;
  /** What the newest pending proposal does to its secret. */
  readonly proposed?: string | undefined;
  readonly proposalId?: string | undefined;
  readonly mayRead?: boolean;
  readonly mayEdit?: boolean;
  readonly mayRemove?: boolean;
}

export interface Row {
  readonly id: string;
  readonly name: string;
  /** Otherwise it is a secret that stands for no variable yet. */
  readonly isVariable: boolean;
  readonly cells: readonly Cell[];
  /** Absent for one environment, and while values are not read. */
  readonly verdict: Verdict | undefined;
  /** The verdict is that of a comparison, which has seen more than the cells show. */
  readonly isJudged?: true;
}

/** Whether the environments may differ in it, although its verdict does not say so. */
export function isUncompared({ verdict, cells, isJudged }: Row): boolean {
  if (isJudged || verdict === "Differs" || verdict === "Missing") return false;
  const open = verdict === "Same" ? ["unknown"] : ["unknown", "closed", "value"];
  return cells.some(({ state, staged }) => open.includes(state) && staged !== "removed");
}

interface Member {
  readonly prefix: string;
  readonly secret: FolderSecret;
  readonly isUnread: boolean;
}

/** By their names within their folders. Of namesakes, the last one that is not read counts. */
function membersOf(side: Side): ReadonlyMap<string, Member> {
  const all = [...side.included, side].flatMap(({ prefix, secrets }) =>
    secrets
      .filter(({ isDeleted }) => isDeleted !== true)
      .map((secret) => ({ prefix, secret, isUnread: hasUnreadVariables(prefix, secret) })),
  );
  all.sort((one, other) => Number(one.isUnread) - Number(other.isUnread));
  return new Map(all.map((each) => [suffixOf(each), each]));
}

export function suffixOf({ prefix, secret }: Member | Variable): string {
  return secret.name.slice(prefix.length);
}

/** By the secret's name. `proposals` begins with the newest, which wins. */
function pendingIn(proposals: readonly Proposal[]): ReadonlyMap<string, Partial<Cell>> {
  const pending = proposals.filter(({ status }) => status === "pending").reverse();
  return new Map(
    pending.flatMap(({ proposalId, changes }) =>
      changes.map(({ name = "", action }) => [name, { proposalId, proposed: action }] as const),
    ),
  );
}

/** Those of the secrets that the column does not have yet. */
function absentFrom({ prefix, secrets }: Side, names: Iterable<string>): Member[] {
  return [...names]
    .filter((name) => name.startsWith(prefix) && definedFolder(name) === undefined)
    .filter((name) => !secrets.some((each) => each.name === name && hasVariables(each)))
    .map((name) => ({
      prefix,
      secret: { name, mark: undefined },
      isUnread: isNamedByValue(prefix, { name }),
    }));
}

export function rowsOf(state: State, region: string, proposals: readonly Proposal[] = []): Row[] {
  const { sides, added } = state;
  const pending = pendingIn(proposals);
  const absent = sides.flatMap((side) => absentFrom(side, pending.keys()));
  const names = new Set([
    ...added,
    ...absent.filter(({ isUnread }) => !isUnread).map(suffixOf),
    ...sides.flatMap(({ variables, edits }) => [...variables.keys(), ...edits.keys()]),
  ]);
  const bySuffix = sides.map(membersOf);
  const others = new Set(
    bySuffix
      .flatMap((members) => [...members.values()])
      .filter(({ secret, isUnread }) => isUnread || !hasVariables(secret))
      .concat(absent.filter(({ isUnread }) => isUnread))
      .map(suffixOf),
  );
  const shared = sides.map((side) => isShared(side, sides));
  const isCompared = (_: unknown, at: number): boolean => shared[at] === false;
  const shown = (cell: Cell, at: number): Cell => ({
    ...cell,
    ...(pending.get(cell.prefix + cell.name) ?? pending.get(cell.secretName ?? "")),
    state: cell.state === "missing" && shared[at] ? "unshared" : cell.state,
  });
  const variableRows = Array.from(names, (name): Row => {
    const homes = sides.flatMap(({ variables }) => variables.get(name) ?? []).map(suffixOf);
    const cells = sides.map((side, at) => {
      const holders = homes.flatMap((suffix) => bySuffix[at]?.get(suffix) ?? []);
      const isHidden = holders.some(({ isUnread }) => isUnread);
      const cell = variableCell(side, name, state, region);
      return cell.state === "missing" && isHidden
        ? { ...blank(side, name), state: "unknown" as const }
        : cell;
    });
    const verdict = variableVerdict(cells.filter(isCompared), sides.filter(isCompared), name);
    return { id: `variable ${name}`, name, isVariable: true, cells: cells.map(shown), verdict };
  });
  const secretRows = Array.from(others, (name): Row => {
    const cells = sides.map((side, at) => secretCell(side, name, bySuffix[at]?.get(name), state));
    return {
      id: `secret ${name}`,
      name,
      isVariable: false,
      cells: cells.map(shown),
      verdict: verdictOf(cells.filter(isCompared), []),
    };
  });
  const keyed = [...variableRows, ...secretRows, ...listUnopened(state, names)].map(
    (row) => [row.name.toUpperCase(), withJudgement(row, state)] as const,
  );
  return keyed
    .sort(([one], [other]) => (one < other ? -1 : Number(one > other)))
    .map(([, row]) => row);
}

/** A comparison has seen the variables inside JSON secrets, whose values the page has not kept. */
function listUnopened({ judgements, sides }: State, shown: ReadonlySet<string>): Row[] {
  return [...judgements].flatMap(([id, { name, verdict, origins }]) => {
    if (origins === undefined || shown.has(name)) return [];
    const cells = sides.map((side, at): Cell => {
      const secretName = origins[at];
      const closed = { state: "closed", secretName, mayRead: true } as const;
      return { ...blank(side, name), ...(secretName !== undefined && closed) };
    });
    return { id, name, isVariable: false, cells, verdict };
  });
}

function withJudgement(row: Row, { judgements }: State): Row {
  const verdict = judgements.get(row.id)?.verdict;
  const isOpen = row.cells.some(({ staged, state }) => staged !== undefined || state === "other");
  return verdict === undefined || isOpen ? row : { ...row, verdict, isJudged: true };
}

function blank(side: Side, name: string): Cell {
  const isPartial = [...side.included, side].some((each) => each.isPartial);
  return { prefix: side.prefix, name, state: isPartial ? "unknown" : "missing" };
}

/** By what programs get. While that is not known, by the stored texts. */
function variableVerdict(
  cells: readonly Cell[],
  sides: readonly Side[],
  name: string,
): Row["verdict"] {
  const texts = sides.map(
    ({ edits, variables }) => (edits.get(name) ?? variables.get(name))?.value,
  );
  const results = sides.map(({ edits, variables }, at) => {
    if (!edits.has(name)) return variables.get(name)?.resolved;
    return isReference(texts[at]) ? undefined : texts[at];
  });
  const byText = verdictOf(cells, texts);
  return verdictOf(cells, results) ?? (byText === "Same" ? "Same text" : byText);
}

function verdictOf(
  cells: readonly Cell[],
  values: readonly (Content | undefined)[],
): Row["verdict"] {
  const isMissing = ({ state, staged, overrides }: Cell): boolean =>
    state === "missing" || (staged === "removed" && overrides === undefined);
  if (cells.length < 2 || cells.every(isMissing)) return undefined;
  const [first, ...rest] = values.filter((value) => value !== undefined);
  if (rest.some((value) => !isSameContent(first, value))) return "Differs";
  if (cells.some(isMissing)) return "Missing";
  return rest.length + 1 === cells.length ? "Same" : undefined;
}

function isReference(value: Content | undefined): boolean {
  return typeof value === "string" && referencesIn(value).length > 0;
}

function secretCell(side: Side, name: string, member: Member | undefined, state: State): Cell {
  if (member === undefined) return blank(side, name);
  const { secret, prefix, isUnread } = member;
  const source = prefix === side.prefix ? undefined : prefix;
  const common = { prefix: side.prefix, name, source, ...notesOn(secret) };
  if (!isUnread) {
    const unread = secret.isLeased === true ? "Leased login" : "No value";
    return {
      ...common,
      state: "other",
      text: hasVariables(secret) ? "Shown as variables" : unread,
    };
  }
  const problem = state.problems.get(secret.name);
  const mayRead = side.may.read || side.isPartial;
  return {
    ...common,
    state: "closed",
    tag: secret.isRotated ? "rotated" : undefined,
    mayRead,
    problem,
  };
}

function notesOn({ name, details }: FolderSecret): Partial<Cell> {
  const { description, expiry } = details ?? {};
  return { secretName: name, note: description === "" ? undefined : description, expiry };
}

/** Whether a staged value may be shown without being revealed. */
export function isOpen(name: string, { value, isTyped, isSetting: isChosen }: Edit): boolean {
  return (typeof value === "string" && (isTyped ?? isChosen ?? false)) || isObvious(name, value);
}

function isObvious(name: string, value: Content | undefined): boolean {
  return typeof value === "string" && looksLikeSetting(name, value);
}

function variableCell(side: Side, name: string, state: State, region: string): Cell {
  const [variable, staged] = [side.variables.get(name), side.edits.get(name)];
  const edit = staged?.reason === undefined ? staged : undefined;
  const stored = variable
    ? storedCell(side, variable, state, region)
    : { ...blank(side, name), mayEdit: side.may.write || side.may.propose };
  if (edit === undefined || (variable ?? edit.value) === undefined) return stored;
  const { value } = edit;
  const isShown = isOpen(name, edit) || value === "" || state.revealed?.has(side.prefix + name);
  const own = stored.source === undefined ? variable : undefined;
  return {
    ...stored,
    state: "value",
    text: typeof value === "string" && isShown ? value : undefined,
    isMasked: !isShown && value !== undefined,
    resolved: undefined,
    source: undefined,
    overrides: stored.source ?? stored.overrides,
    tag: tagOf(value, own),
    staged: value === undefined ? "removed" : variable === undefined ? "added" : "changed",
    ...rightsIn(side, own?.secret, value, region),
  };
}

function storedCell(side: Side, variable: Result, state: State, region: string): Cell {
  const { prefix } = side;
  const { name, secret, value, resolved, covered } = variable;
  const isRevealed = state.revealed?.has(prefix + name) === true;
  const isShown = isRevealed || isSetting(variable) || value === "";
  const isWhole = isRevealed || (isShown && refersToSettings(side, variable));
  return {
    prefix,
    name,
    state: "value",
    text: typeof value === "string" && isShown ? value : undefined,
    resolved: typeof resolved === "string" && isWhole && resolved !== value ? resolved : undefined,
    isMasked: !isWhole || value === undefined,
    tag: tagOf(value, variable),
    problem: state.problems.get(secret.name) ?? variable.problem,
    ...notesOn(secret),
    ...(variable.prefix === prefix
      ? {
          ...rightsIn(side, secret, value, region),
          overrides: covered.find((each) => each.prefix !== prefix)?.prefix,
        }
      : { ...rightsIn(side, undefined, value, region), source: variable.prefix, mayRemove: false }),
  };
}

function refersToSettings(side: Side, { sources }: Result): boolean {
  const names = new Set(sources.slice(1).map(({ secretId }) => secretId));
  return (
    names.size === 0 ||
    secretsOf(side).every((each) => !names.has(each.name) || markFor(each) === "true")
  );
}

function rightsIn(
  { may, isPartial, own }: Side,
  secret: FolderSecret | undefined,
  value: Content | undefined,
  region: string,
): Partial<Cell> {
  const isOurs = (secret?.primaryRegion ?? region) === region && secret?.isRotated !== true;
  const isText = !(value instanceof Uint8Array);
  return {
    mayRead: (may.read || isPartial) && isText,
    mayEdit: (may.write || may.propose || own.has(secret?.name ?? "")) && isOurs && isText,
    mayRemove: (may.delete || may.propose) && isOurs,
  };
}

function tagOf(value: Content | undefined, variable: Variable | undefined): string | undefined {
  if ((variable?.rivals.length ?? 0) > 0) return "collision";
  if (variable?.secret.isRotated === true) return "rotated";
  if (value instanceof Uint8Array) return `binary, ${plural(value.length, "byte")}`;
  if (isReference(value)) return "reference";
  if (value !== undefined && /^\s|\s$/.test(value) && !value.trim().includes("\n")) {
    return "whitespace";
  }
  const lines = value?.trimEnd().split("\n").length ?? 1;
  return lines > 1 ? `${lines} lines` : undefined;
}
