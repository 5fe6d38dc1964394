// How each condition operator compares a request value with a policy value. The policy value is
// parsed once, in advance; the request value is parsed when it is compared.
import { isInRange, parseAddressRange } from "./policy-address.ts";
import type { ConditionOperator } from "./policy-condition.ts";
import { parseDate, parseNumber } from "./policy-number.ts";
import {
  isCovered,
  patternOf,
  type MatchingAllowance,
  type PatternPiece,
} from "./policy-pattern.ts";

/** Also false if the request value does not parse as the operator's type, such as a date. */
export type Comparison = (found: string, allowance: MatchingAllowance) => boolean;

/** Returns undefined if the policy value is not of the operator's type: then no value matches. */
export type ComparisonMaker = (wanted: readonly PatternPiece[]) => Comparison | undefined;

/** A negated operator has the comparison of its positive form; the caller negates the result. */
export const comparisonMakers: Readonly<Record<ConditionOperator, ComparisonMaker>> = {
  StringEquals: sameText,
  StringNotEquals: sameText,
  StringEqualsIgnoreCase: sameLetters,
  StringNotEqualsIgnoreCase: sameLetters,
  StringLike: likeText,
  StringNotLike: likeText,
  NumericEquals: ordered(parseNumber, (found, wanted) => found === wanted),
  NumericNotEquals: ordered(parseNumber, (found, wanted) => found === wanted),
  NumericLessThan: ordered(parseNumber, (found, wanted) => found < wanted),
  NumericLessThanEquals: ordered(parseNumber, (found, wanted) => found <= wanted),
  NumericGreaterThan: ordered(parseNumber, (found, wanted) => found > wanted),
  NumericGreaterThanEquals: ordered(parseNumber, (found, wanted) => found >= wanted),
  DateEquals: ordered(parseDate, (found, wanted) => found === wanted),
  DateNotEquals: ordered(parseDate, (found, wanted) => found === wanted),
  DateLessThan: ordered(parseDate, (found, wanted) => found < wanted),
  DateLessThanEquals: ordered(parseDate, (found, wanted) => found <= wanted),
  DateGreaterThan: ordered(parseDate, (found, wanted) => found > wanted),
  DateGreaterThanEquals: ordered(parseDate, (found, wanted) => found >= wanted),
  Bool: ordered(parseTruth, (found, wanted) => found === wanted),
  Null: ordered(parseTruth, (found, wanted) => found === wanted),
  BinaryEquals: sameText,
  IpAddress: inNetwork,
  NotIpAddress: inNetwork,
  ArnEquals: likeArn,
  ArnLike: likeArn,
  ArnNotEquals: likeArn,
  ArnNotLike: likeArn,
};

function sameText(pieces: readonly PatternPiece[]): Comparison {
  const wanted = joined(pieces);
  return (found) => found === wanted;
}

const lowered = readOnce((text) => text.toLowerCase());

function sameLetters(pieces: readonly PatternPiece[]): Comparison {
  const wanted = joined(pieces).toLowerCase();
  return (found) => lowered(found) === wanted;
}

function likeText(pieces: readonly PatternPiece[]): Comparison {
  const wanted = patternOf(pieces);
  return (found, allowance) => isCovered(found, wanted, allowance);
}

function ordered<Quantity>(
  parse: (text: string) => Quantity | undefined,
  compare: (found: Quantity, wanted: Quantity) => boolean,
): ComparisonMaker {
  const parseFound = readOnce(parse);
  return (pieces) => {
    const wanted = parse(joined(pieces));
    if (wanted === undefined) return undefined;
    return (text) => {
      const found = parseFound(text);
      return found !== undefined && compare(found, wanted);
    };
  };
}

function parseTruth(text: string): boolean | undefined {
  const word = text.toLowerCase();
  return word === "true" || word === "false" ? word === "true" : undefined;
}

/** A request value must be a single address: a CIDR range does not match. */
const readAddress = readOnce((text) => (text.includes("/") ? undefined : parseAddressRange(text)));

function inNetwork(pieces: readonly PatternPiece[]): Comparison | undefined {
  const wanted = parseAddressRange(joined(pieces));
  if (wanted === undefined) return undefined;
  return (text) => {
    const found = readAddress(text);
    return found !== undefined && isInRange(wanted, found);
  };
}

function joined(pieces: readonly PatternPiece[]): string {
  return pieces.map(({ text }) => text).join("");
}

const arnFields = 6;

/**
 * Compares the six fields of an ARN separately, so that no wildcard spans two fields. A pattern
 * with fewer fields, such as `*`, is compared with the whole ARN.
 */
function likeArn(pieces: readonly PatternPiece[]): Comparison {
  const fields = fieldsOfPattern(pieces).map(patternOf);
  const whole = patternOf(pieces);
  return (text, allowance) => {
    const found = readArn(text);
    if (found === undefined) return false;
    if (fields.length < arnFields) return isCovered(text, whole, allowance);
    return fields.every((field, place) => isCovered(found[place] ?? "", field, allowance));
  };
}

function fieldsOfPattern(pieces: readonly PatternPiece[]): readonly (readonly PatternPiece[])[] {
  const fields: PatternPiece[][] = [];
  let field: PatternPiece[] = [];
  for (const { text, wildcards } of pieces) {
    let rest = text;
    for (let colon = rest.indexOf(":"); colon !== -1; colon = rest.indexOf(":")) {
      if (fields.length === arnFields - 1) break;
      fields.push([...field, { text: rest.slice(0, colon), wildcards }]);
      field = [];
      rest = rest.slice(colon + 1);
    }
    field.push({ text: rest, wildcards });
  }
  return [...fields, field];
}

const readArn = readOnce(fieldsOfArn);

/** The last field keeps any further colons. Undefined if the string is not an ARN. */
function fieldsOfArn(text: string): readonly string[] | undefined {
  const parts = text.split(":");
  if (parts[0] !== "arn" || parts.length < arnFields) return undefined;
  return [...parts.slice(0, arnFields - 1), parts.slice(arnFields - 1).join(":")];
}

/** Memoizes the last result: one request value is compared with many policy values in a row. */
function readOnce<Reading>(read: (text: string) => Reading): (text: string) => Reading {
  let last: { readonly text: string; readonly reading: Reading } | undefined;
  return (text) => {
    if (last?.text !== text) last = { text, reading: read(text) };
    return last.reading;
  };
}
