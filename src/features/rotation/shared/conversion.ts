// Puts references to a login's secret where the user and the password are written. It only
// proposes: what it cannot convert stays as it is, and proof.ts decides whether the result is safe.
import type { Wanted } from "../../environments/shared/changes.ts";
import type { Variable } from "../../environments/shared/variables.ts";
import { folderOf, inFolder, templatePieces, textFilters } from "../../../contract/references.ts";
import type { Account } from "../../environments/shared/login-account.ts";
import type { Evaluation } from "../../environments/shared/what-if.ts";
import type { Login, VariableSpan } from "../../environments/shared/login-variables.ts";

export interface Replacement extends VariableSpan {
  readonly field: "username" | "password";
  readonly login: Login;
}

export function replacementsFor(logins: readonly Login[], account: Account): Replacement[] {
  return logins.flatMap((login): Replacement[] => {
    const { user, password } = login;
    const isWritten = user !== undefined && (user.value !== "" || account.alternates);
    return [
      ...(isWritten ? [{ ...user, login, field: "username" } as const] : []),
      ...(password ? [{ ...password, login, field: "password" } as const] : []),
    ];
  });
}

/** One reference or one character of a stored value, and where its result is in the variable. */
interface Piece {
  readonly written: string;
  readonly start: number;
  readonly end: number;
  /** The secrets that a reference reads. Empty for a character. */
  readonly sources: readonly string[];
}

function piecesOf(before: Evaluation, { value, secret }: Variable): Piece[] {
  const pieces: Piece[] = [];
  const add = (written: string, length: number, sources: readonly string[] = []): void => {
    const start = pieces.at(-1)?.end ?? 0;
    pieces.push({ written, start, end: start + length, sources });
  };
  for (const { part, written } of templatePieces(String(value), secret.name)) {
    const [located = ""] = inFolder([part], folderOf(secret.name));
    if (typeof located !== "string") {
      const { value: text, sources } = before.trace(located);
      add(written, text.length, sources);
    } else if (located === written) for (const each of written) add(each, each.length);
    else add(written, located.length);
  }
  return pieces;
}

export interface Conversion {
  readonly wanted: ReadonlyMap<string, Wanted>;
  /** The secrets from which the password is taken. */
  readonly holders: ReadonlySet<string>;
}

/** `word` names the login's secret in its folder. `mayStay` is asked about existing references. */
export function converted(
  before: Evaluation,
  replacements: readonly Replacement[],
  word: string,
  mayStay: (replacement: Replacement) => boolean,
): Conversion {
  const [wanted, holders] = [new Map<string, Wanted>(), new Set<string>()];
  for (const [name, variable] of before.variables) {
    const own = replacements.filter((each) => each.variable === name);
    if (own.length === 0) continue;
    let pieces = piecesOf(before, variable);
    for (const each of own) {
      const { start, end, field } = each;
      const head = pieces.filter((piece) => piece.end <= start && piece.start < start);
      const tail = pieces.filter((piece) => piece.start >= end);
      const inside = pieces.slice(head.length, pieces.length - tail.length);
      const sources = inside.flatMap((piece) => piece.sources);
      const isAligned = inside.every((piece) => piece.start >= start && piece.end <= end);
      if (!isAligned || (sources.length > 0 && mayStay(each))) continue;
      const filter = filterFor(each, before.values.get(name)?.slice(start, end));
      const written = `{{holdfast:./${word}#${field}${filter}}}`;
      pieces = [...head, { written, start, end, sources: [] }, ...tail];
      if (field !== "password") continue;
      for (const holder of [variable.secret.name, ...sources]) holders.add(holder);
    }
    const value = pieces.map(({ written }) => written).join("");
    if (value !== variable.value) wanted.set(name, { value, notes: [`refers to ${word}`] });
  }
  return { wanted, holders };
}

/** Not every driver decodes a query, so there the text must stay as it is written. */
function filterFor({ urlPart, value }: Replacement, written: string | undefined): string {
  const isEncoded = urlPart === "query" && textFilters.url(value) === written;
  return urlPart === "user" || isEncoded ? "|url" : "";
}
