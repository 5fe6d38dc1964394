// What each row and cell of the grid shows. A cell has only primitive fields, so that React can
// skip those that have not changed.
import { isSameContent } from "../../contract/environment/changes.ts";
import { referencesIn } from "../../contract/environment/links.ts";
import { looksLikeSetting } from "../../contract/obvious-settings.ts";
import {
  hasVariables,
  isSetting,
  type Content,
  type FolderSecret,
  type Variable,
} from "../../contract/environment/variables.ts";
import { plural } from "../ui/time.tsx";
import { isClosed, type Edit, type Side, type State } from "./sheet.ts";

export interface Cell {
  readonly prefix: string;
  readonly name: string;
  /** `closed`: an unread secret, whose value names its variables. `other`: one that has none. */
  readonly state: "value" | "missing" | "unknown" | "closed" | "other";
  /** Absent while it is masked. */
  readonly text?: string | undefined;
  /** What kind of value it is, such as `rotated`. */
  readonly tag?: string | undefined;
  readonly staged?: "added" | "changed" | "removed" | undefined;
  readonly secretName?: string | undefined;
  /** Why it could not be read or resolved. */
  readonly problem?: string | undefined;
  readonly mayRead?: boolean;
  readonly mayEdit?: boolean;
  readonly mayRemove?: boolean;
}

export interface Row {
  readonly name: string;
  /** Otherwise it is a secret that stands for no variable yet. */
  readonly isVariable: boolean;
  readonly cells: readonly Cell[];
  /** Absent for one environment, and while values are not read. */
  readonly verdict: "Missing" | "Differs" | "Same" | "Same text" | undefined;
}

export function rowsOf(state: State, region: string): Row[] {
  const { sides, added } = state;
  const names = new Set([
    ...added,
    ...sides.flatMap(({ variables, edits }) => [...variables.keys(), ...edits.keys()]),
  ]);
  const bySuffix = sides.map(
    ({ prefix, secrets }) =>
      new Map(
        secrets
          .filter(({ isDeleted }) => isDeleted !== true)
          .map((secret) => [secret.name.slice(prefix.length), secret]),
      ),
  );
  const isRow = (prefix: string, secret: FolderSecret): boolean =>
    !hasVariables(secret) || isClosed(prefix, secret);
  const others = new Set(
    sides.flatMap(({ prefix }, at) =>
      [...(bySuffix[at] ?? [])].filter(([, secret]) => isRow(prefix, secret)).map(([name]) => name),
    ),
  );
  const variableRows = Array.from(names, (name): Row => {
    const homes = sides.flatMap(({ variables, prefix }) => {
      return variables.get(name)?.secret.name.slice(prefix.length) ?? [];
    });
    const cells = sides.map((side, at) => {
      const holders = homes.flatMap((suffix) => bySuffix[at]?.get(suffix) ?? []);
      const isHidden = holders.some((secret) => isClosed(side.prefix, secret));
      const cell = variableCell(side, name, state, region);
      return cell.state === "missing" && isHidden
        ? { ...blank(side, name), state: "unknown" as const }
        : cell;
    });
    const values = sides.map(
      ({ edits, variables }) => (edits.get(name) ?? variables.get(name))?.value,
    );
    return { name, isVariable: true, cells, verdict: verdictOf(cells, values) };
  });
  const secretRows = Array.from(others, (name): Row => {
    const cells = sides.map((side, at) => secretCell(side, name, bySuffix[at]?.get(name), state));
    return { name, isVariable: false, cells, verdict: verdictOf(cells, []) };
  });
  const keyed = [...variableRows, ...secretRows].map(
    (row) => [row.name.toUpperCase(), row] as const,
  );
  return keyed
    .sort(([one], [other]) => (one < other ? -1 : Number(one > other)))
    .map(([, row]) => row);
}

function blank({ prefix, isPartial }: Side, name: string): Cell {
  return { prefix, name, state: isPartial ? "unknown" : "missing" };
}

function verdictOf(
  cells: readonly Cell[],
  values: readonly (Content | undefined)[],
): Row["verdict"] {
  const isMissing = ({ state, staged }: Cell): boolean =>
    state === "missing" || staged === "removed";
  if (cells.length < 2 || cells.every(isMissing)) return undefined;
  const [first, ...rest] = values.filter((value) => value !== undefined);
  if (rest.some((value) => !isSameContent(first, value))) return "Differs";
  if (cells.some(isMissing)) return "Missing";
  const isComplete = rest.length + 1 === cells.filter(({ state }) => state !== "unknown").length;
  if (rest.length === 0 || !isComplete) return undefined;
  return isReference(first) ? "Same text" : "Same";
}

function isReference(value: Content | undefined): boolean {
  return typeof value === "string" && referencesIn(value).length > 0;
}

function secretCell(
  side: Side,
  name: string,
  secret: FolderSecret | undefined,
  state: State,
): Cell {
  if (secret === undefined) return blank(side, name);
  const common = { prefix: side.prefix, name, secretName: secret.name };
  if (!isClosed(side.prefix, secret)) {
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

/** Whether a staged value may be shown without being revealed. */
export function isOpen(name: string, { value, isTyped, isSetting: isChosen }: Edit): boolean {
  return (typeof value === "string" && (isTyped ?? isChosen ?? false)) || isObvious(name, value);
}

function isObvious(name: string, value: Content | undefined): boolean {
  return typeof value === "string" && looksLikeSetting(name, value);
}

function variableCell(side: Side, name: string, state: State, region: string): Cell {
  const { prefix, may } = side;
  const [variable, edit] = [side.variables.get(name), side.edits.get(name)];
  if (variable === undefined && edit?.value === undefined) {
    return { ...blank(side, name), mayEdit: may.write };
  }
  const { secret } = variable ?? {};
  const isEdited = edit !== undefined && edit.reason === undefined;
  const { value } = (isEdited ? edit : variable) ?? {};
  const isPlain = isEdited ? isOpen(name, edit) : variable !== undefined && isSetting(variable);
  const isShown = isPlain || value === "" || state.revealed?.has(prefix + name) === true;
  const change = value === undefined ? "removed" : variable === undefined ? "added" : "changed";
  return {
    prefix,
    name,
    state: "value",
    text: typeof value === "string" && isShown ? value : undefined,
    tag: tagOf(value, variable),
    staged: isEdited ? change : undefined,
    ...(secret && {
      secretName: secret.name,
      problem: state.problems.get(secret.name) ?? side.broken.get(name),
    }),
    ...rightsIn(side, secret, value, region),
  };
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
    mayEdit: (may.write || own.has(secret?.name ?? "")) && isOurs && isText,
    mayRemove: may.delete && isOurs,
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
