// Parses the conditions of a statement: the operators, and the values that each one accepts (AWS:
// IAM JSON policy, "Condition operators").
import { parseAddressRange } from "./policy-address.ts";
import { displayText, type PolicyJson, type PolicyObject } from "./policy-json.ts";
import { parseDate, parseNumber } from "./policy-number.ts";
import type { ProblemList } from "./policy-problems.ts";
import { isClaimKey } from "./web-identity.ts";

/** One key under one operator. All conditions of a statement have to hold. */
export interface PolicyCondition {
  readonly operator: ConditionOperator;
  /** How to evaluate a key that has several values in the request. */
  readonly quantifier: "one_value" | "for_all_values" | "for_any_value";
  /** `holds`: the suffix `IfExists`, which makes the condition true if the key is absent. */
  readonly whenMissing: "as_operator_says" | "holds";
  /** As written in the policy; matched case-insensitively. */
  readonly key: string;
  /** Never empty. One must match, or none for a negated operator. Numbers keep their spelling. */
  readonly values: readonly string[];
}

export type ConditionOperator = (typeof operatorNames)[number];

export const operatorNames = [
  "StringEquals",
  "StringNotEquals",
  "StringEqualsIgnoreCase",
  "StringNotEqualsIgnoreCase",
  "StringLike",
  "StringNotLike",
  "NumericEquals",
  "NumericNotEquals",
  "NumericLessThan",
  "NumericLessThanEquals",
  "NumericGreaterThan",
  "NumericGreaterThanEquals",
  "DateEquals",
  "DateNotEquals",
  "DateLessThan",
  "DateLessThanEquals",
  "DateGreaterThan",
  "DateGreaterThanEquals",
  "Bool",
  "BinaryEquals",
  "IpAddress",
  "NotIpAddress",
  "ArnEquals",
  "ArnLike",
  "ArnNotEquals",
  "ArnNotLike",
  "Null",
] as const;

const operators: ReadonlyMap<string, ConditionOperator> = new Map(
  operatorNames.map((name) => [name, name]),
);

const base64Form = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

interface ValueForm {
  readonly begins: RegExp;
  readonly expected: string;
  readonly fits: (text: string) => boolean;
}

/** The values that an operator accepts, by name prefix. Other operators accept any string. */
const valueForms: readonly ValueForm[] = [
  { begins: /^Numeric/, expected: "a number", fits: (text) => parseNumber(text) !== undefined },
  {
    begins: /^Date/,
    expected: "a date or a number of seconds",
    fits: (text) => parseDate(text) !== undefined,
  },
  {
    begins: /^(?:Bool|Null)/,
    expected: "true or false",
    fits: (text) => ["true", "false"].includes(text.toLowerCase()),
  },
  { begins: /^Binary/, expected: "base64", fits: (text) => base64Form.test(text) },
  {
    begins: /^(?:Not)?IpAddress/,
    expected: "an address or a range of addresses",
    fits: (text) => parseAddressRange(text) !== undefined,
  },
  {
    begins: /^Arn/,
    expected: "an ARN",
    fits: (text) => text.startsWith("*") || text.split(":").length >= 6,
  },
];

const keyForm = /^[A-Za-z0-9-]+:.+$/s;
const maxKeyCharacters = 512;
const quantifiers = {
  "ForAllValues:": "for_all_values",
  "ForAnyValue:": "for_any_value",
} as const;

export function readConditions(
  json: PolicyJson,
  at: string,
  problems: ProblemList,
): readonly PolicyCondition[] {
  return membersOf(json, at, problems).flatMap(([name, keys]) => {
    const placeOfOperator = `${at}.${name}`;
    const operator = readOperator(name);
    if (operator === undefined) {
      problems.report("syntax", at, `${displayText(name)} is not a condition operator`);
      return [];
    }
    const members = membersOf(keys, placeOfOperator, problems);
    if (keys.kind === "object" && members.length === 0) {
      problems.report("syntax", placeOfOperator, "it has no condition keys");
    }
    return members.flatMap(([key, values]) => {
      if (!(keyForm.test(key) || isClaimKey(key)) || key.length > maxKeyCharacters) {
        problems.report("syntax", placeOfOperator, `${displayText(key)} is not a condition key`);
        return [];
      }
      const valuesAt = `${placeOfOperator}.${key}`;
      return [{ ...operator, key, values: readValues(operator, values, valuesAt, problems) }];
    });
  });
}

type Operator = Pick<PolicyCondition, "operator" | "quantifier" | "whenMissing">;

/** `Null` tests whether a key is absent, so `NullIfExists` is meaningless and is rejected. */
function readOperator(name: string): Operator | undefined {
  const [prefix, quantifier = "one_value"] =
    Object.entries(quantifiers).find(([begins]) => name.startsWith(begins)) ?? [];
  const bare = name.slice(prefix?.length ?? 0);
  const base = bare.endsWith("IfExists") ? bare.slice(0, -"IfExists".length) : bare;
  const operator = operators.get(base);
  if (operator === undefined || (operator === "Null" && base !== name)) return undefined;
  return { operator, quantifier, whenMissing: base === bare ? "as_operator_says" : "holds" };
}

function readValues(
  { operator }: Operator,
  json: PolicyJson,
  at: string,
  problems: ProblemList,
): readonly string[] {
  const items = json.kind === "list" ? json.items : [json];
  if (items.length === 0) problems.report("syntax", at, "the list is empty");
  return items.flatMap((item, place) => {
    const itemAt = json.kind === "list" ? `${at}[${place}]` : at;
    if (item.kind === "list" || item.kind === "object" || item.kind === "null") {
      problems.report("syntax", itemAt, "a string, a number, true or false is expected");
      return [];
    }
    const form = valueForms.find(({ begins }) => begins.test(operator));
    // A variable's value is known only at request time, so it cannot be validated here.
    if (form !== undefined && !item.text.includes("${") && !form.fits(item.text)) {
      problems.report("syntax", itemAt, `${displayText(item.text)} is not ${form.expected}`);
    }
    return [item.text];
  });
}

function membersOf(
  json: PolicyJson,
  at: string,
  problems: ProblemList,
): readonly (readonly [string, PolicyJson])[] {
  if (json.kind === "object") return [...(json satisfies PolicyObject).members];
  problems.report("syntax", at, "an object is expected");
  return [];
}

/** Whether the condition holds when no value matches, as with `StringNotEquals`. */
export function isNegated({ operator }: PolicyCondition): boolean {
  return operator.includes("Not");
}
