// A proposed change to a secret, as the variables that it changes. For the command line and the
// console.
import { jsonFields, repeatedKeys } from "../../../base/json-object.ts";
import type { ReviewedChange } from "../../../generated/public-contract.ts";
import { definitionName } from "../../../contract/environment-definition.ts";
import { markFor } from "../../../contract/value-marks.ts";
import { originsIn, type Content } from "../../environments/shared/variables.ts";

export interface ReviewedRow {
  /** The variable. For a secret that is shown whole, its name inside the folder. */
  readonly name: string;
  /** As `shop/prod/db#host`. Absent if the secret has the row's name. */
  readonly origin?: string | undefined;
  /** `create`, `update`, `restore` or `delete`. */
  readonly action: string;
  /** Absent if there is none, or if the review does not have it. */
  readonly before: Content | undefined;
  readonly after: Content | undefined;
}

/** At least one row. Where variables would not show a difference, it has the stored values. */
export function reviewedRows(folder: string, change: ReviewedChange): readonly ReviewedRow[] {
  const { name = "", action = "" } = change;
  const [before, after] = [change.before, change.after].map(
    (value) => value?.secretString ?? value?.secretBinary,
  );
  const whole = [{ name: name.slice(folder.length), action, before, after }];
  // A change of the mark alone has no new value, and a large review leaves out old ones.
  const lacksSide = action === "update" && [before, after].includes(undefined);
  if (lacksSide || name === definitionName(folder) || hasRepeatedKey(after)) return whole;
  const [was, now] = [partsOf(folder, name, before), partsOf(folder, name, after)];
  const rows = [...new Map([...was, ...now])].flatMap(([id, { variable, origin }]) => {
    const [old, next] = [was.get(id), now.get(id)];
    if (action === "update" && old?.stored === next?.stored) return [];
    const shown = old?.value === next?.value ? "stored" : "value";
    const own = next === undefined ? "delete" : old === undefined ? "create" : action;
    const values = { before: old?.[shown], after: next?.[shown] };
    return { name: variable, origin, action: action === "update" ? own : action, ...values };
  });
  return rows.length > 0 ? rows : whole;
}

/** Whether the review has the change's values, and they may be shown without being revealed. */
export function isPlainChange(folder: string, change: ReviewedChange): boolean {
  const { name = "", before, after, markBefore, markAfter } = change;
  const isPlain = (side: typeof before, mark: string | undefined): boolean =>
    side === undefined || markFor({ name, mark, value: side.secretString }) === "true";
  if ((before ?? after) === undefined) return false;
  return (
    name === definitionName(folder) || (isPlain(before, markBefore) && isPlain(after, markAfter))
  );
}

/** Tells an author once why the values that they proposed are hidden, if any are. */
export function describeOwnValues(
  folder: string,
  changes: readonly ReviewedChange[],
): string | undefined {
  const { length } = changes.filter(({ isWithheld, hasNoValue }) => isWithheld && !hasNoValue);
  if (length === 0) return undefined;
  return length === 1
    ? `You proposed this value. Only those who may read it in ${folder} can see it.`
    : `You proposed these values. Only those who may read them in ${folder} can see them.`;
}

/** Parsers disagree on which of the two counts. */
function hasRepeatedKey(value: Content | undefined): boolean {
  if (typeof value !== "string" || jsonFields(value) === undefined) return false;
  return repeatedKeys(value).next().done !== true;
}

interface Part {
  readonly variable: string;
  readonly origin: string | undefined;
  readonly value: Content | undefined;
  /** As it is written in the secret, where 1 and "1" differ. */
  readonly stored: Content | undefined;
}

/** By variable and key, because two keys may stand for one variable. */
function partsOf(folder: string, name: string, content: Content | undefined): Map<string, Part> {
  const fields = typeof content === "string" ? jsonFields(content) : undefined;
  const sources =
    content === undefined ? [] : originsIn(folder, { name, value: content, mark: undefined });
  return new Map(
    sources.map(({ name: variable, key, value, isOwn }) => {
      const [origin, stored] =
        key === undefined ? [name, content] : [`${name}#${key}`, fields?.get(key)];
      return [
        `${variable} ${origin}`,
        { variable, origin: isOwn ? undefined : origin, value, stored },
      ];
    }),
  );
}

/**
 * Text as a JSON string in printable ASCII, and bytes in hexadecimal. Two different values never
 * look the same, whatever invisible characters or look-alike letters they have.
 */
export function visibleValue(value: Content): string {
  const hex = (code: number, digits: number): string => code.toString(16).padStart(digits, "0");
  if (typeof value !== "string") {
    return `binary ${Array.from(value, (byte) => hex(byte, 2)).join("")}`;
  }
  return JSON.stringify(value).replace(/[^ -~]/g, (each) => `\\u${hex(each.charCodeAt(0), 4)}`);
}
