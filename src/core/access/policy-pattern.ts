// Wildcard patterns and policy variables. Matching uses two pointers and one backtrack position, so
// untrusted input never becomes a regular expression. The worst case is the product of the lengths,
// charged to a budget that the whole decision shares.
import type { PolicyVersion } from "./policy-document.ts";

export interface Pattern {
  /** The literal prefix before the first wildcard, which rejects most strings. */
  readonly beginning: string;
  /** The rest, character by character; it begins with a wildcard, and is empty without one. */
  readonly rest: readonly PatternUnit[];
}

/** A character code or a wildcard. A substituted string cannot produce a wildcard. */
type PatternUnit = number;

const anyCharacters: PatternUnit = -1;
const anyCharacter: PatternUnit = -2;

/** A segment of a pattern's source text. */
export interface PatternPiece {
  readonly text: string;
  /** `live`: `*` matches zero or more characters, `?` exactly one. */
  readonly wildcards: "live" | "literal";
}

/** The remaining budget, in characters compared. At zero, no pattern matches. */
export interface MatchingAllowance {
  left: number;
}

export function patternOf(pieces: readonly PatternPiece[]): Pattern {
  let beginning = "";
  const rest: PatternUnit[] = [];
  for (const { text, wildcards } of pieces) {
    const wildcard = wildcards === "live" ? text.search(/[*?]/) : -1;
    const fixed = rest.length > 0 ? 0 : wildcard === -1 ? text.length : wildcard;
    beginning += text.slice(0, fixed);
    for (let at = fixed; at < text.length; at += 1) rest.push(unitAt(text, at, wildcards));
  }
  return { beginning, rest };
}

function unitAt(text: string, at: number, wildcards: PatternPiece["wildcards"]): PatternUnit {
  const char = text.charAt(at);
  if (wildcards === "live" && char === "*") return anyCharacters;
  return wildcards === "live" && char === "?" ? anyCharacter : text.charCodeAt(at);
}

export function isCovered(text: string, pattern: Pattern, allowance: MatchingAllowance): boolean {
  const { beginning, rest } = pattern;
  allowance.left -= 1;
  if (allowance.left <= 0 || !text.startsWith(beginning)) return false;
  if (rest.length === 0) return text.length === beginning.length;
  return (
    (rest.length === 1 && rest[0] === anyCharacters) || isRestCovered(text, pattern, allowance)
  );
}

function isRestCovered(
  text: string,
  { beginning, rest }: Pattern,
  allowance: MatchingAllowance,
): boolean {
  let at = 0;
  let textAt = beginning.length;
  /** The backtrack position: the index of the last `*`, and where its match ends in the text. */
  let star = -1;
  let resumeAt = textAt;
  while (textAt < text.length) {
    const wanted = rest[at];
    if (wanted === anyCharacters) {
      star = at;
      resumeAt = textAt;
      at += 1;
    } else if (wanted === anyCharacter || wanted === text.charCodeAt(textAt)) {
      at += 1;
      textAt += 1;
    } else {
      allowance.left -= 1 + textAt - resumeAt;
      if (star === -1 || allowance.left <= 0) return false;
      // The star takes one more character, and the rest is tried from there.
      resumeAt += 1;
      textAt = resumeAt;
      at = star + 1;
    }
  }
  while (rest[at] === anyCharacters) at += 1;
  return at === rest.length;
}

/** `*` matches zero or more characters, `?` exactly one; any other character matches itself. */
export function matchesPattern(pattern: string, text: string): boolean {
  const allowance = { left: Number.MAX_SAFE_INTEGER };
  return isCovered(text, patternOf([{ text: pattern, wildcards: "live" }]), allowance);
}

/** Like `matchesPattern`, but case-insensitive, as actions are (AWS: IAM JSON policy, Action). */
export function matchesAction(pattern: string, action: string): boolean {
  return matchesPattern(pattern.toLowerCase(), action.toLowerCase());
}

export function hasWildcard(text: string): boolean {
  return text.includes("*") || text.includes("?");
}

// Policy variables, such as `.../${aws:username}/*` (AWS: IAM JSON policy, "Variables and tags"). A
// variable's value is literal: a star in a tag is not a wildcard.

/** The request's values for a lower-case key; undefined if the key is absent. */
export type ContextKeys = (key: string) => readonly string[] | undefined;

/** What the elements of a statement are compared with. */
export interface AccessQuestion {
  readonly context: ContextKeys;
  readonly allowance: MatchingAllowance;
}

export type Template = readonly (PatternPiece | TemplateVariable)[];

interface TemplateVariable {
  /** In lower case. */
  readonly key: string;
  readonly otherwise: string | undefined;
}

const variableForm = /\$\{([^{},']*)(?:,\s*'([^']*)'\s*)?\}/g;
/** `${*}`, `${?}` and `${$}` are these characters themselves. */
const escaped: ReadonlySet<string> = new Set(["*", "?", "$"]);

export function templateOf(text: string, version: PolicyVersion): Template {
  if (version === "2008-10-17") return [{ text, wildcards: "live" }];
  const parts: (PatternPiece | TemplateVariable)[] = [];
  let at = 0;
  for (const found of text.matchAll(variableForm)) {
    const [whole, name = "", otherwise] = found;
    parts.push({ text: text.slice(at, found.index), wildcards: "live" });
    parts.push(
      escaped.has(name)
        ? { text: name, wildcards: "literal" }
        : { key: name.trim().toLowerCase(), otherwise },
    );
    at = found.index + whole.length;
  }
  return [...parts, { text: text.slice(at), wildcards: "live" }];
}

/** The pieces of a template without variables; undefined for any other. */
export function fixedPieces(template: Template): readonly PatternPiece[] | undefined {
  return template.every(isPiece) ? template : undefined;
}

/** Undefined if a variable has no value or several: such a template matches nothing. */
export function filledIn(
  template: Template,
  { context, allowance }: AccessQuestion,
): readonly PatternPiece[] | undefined {
  const pieces: PatternPiece[] = [];
  for (const part of template) {
    const piece = isPiece(part) ? part : pieceFor(part, context);
    if (piece === undefined || allowance.left <= 0) return undefined;
    pieces.push(piece);
    allowance.left -= piece.text.length;
  }
  return pieces;
}

function pieceFor(
  { key, otherwise }: TemplateVariable,
  context: ContextKeys,
): PatternPiece | undefined {
  const [value = otherwise, ...more] = context(key) ?? [];
  if (value === undefined || more.length > 0) return undefined;
  return { text: value, wildcards: "literal" };
}

function isPiece(part: PatternPiece | TemplateVariable): part is PatternPiece {
  return "wildcards" in part;
}
