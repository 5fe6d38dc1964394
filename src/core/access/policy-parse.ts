// Parses the text of a policy into statements. All errors are reported together, each with its
// position, so that the author can fix them in one pass.
import { readConditions } from "./policy-condition.ts";
import type { Clause, PolicyDocument, PolicyStatement, PolicyVersion } from "./policy-document.ts";
import { readPolicyJson, displayText, type PolicyJson } from "./policy-json.ts";
import { readPrincipals, type PolicyPrincipal } from "./policy-principal.ts";
import { ProblemList, type PolicyProblem, textsOf } from "./policy-problems.ts";

export type PolicyParsing =
  | { readonly ok: true; readonly policy: PolicyDocument }
  /** The first problems, and the total number. */
  | { readonly ok: false; readonly problems: readonly PolicyProblem[]; readonly count: number };

/**
 * A permissions boundary has the kind `identity`. A `trust` policy belongs to one role, and says
 * which principals may assume it.
 */
export type PolicyKind = "resource" | "identity" | "session" | "trust";

interface KindRules {
  /** AWS quota, in characters. */
  readonly limit: number;
  readonly counted: "every_character" | "no_white_space";
  /** If forbidden, the policy applies to the principal that it is attached to. */
  readonly principals: "required" | "forbidden";
  readonly resources: "required" | "forbidden";
  readonly sidForm: RegExp;
}

/** A longer document is rejected unparsed; white space counts here (AWS: CreatePolicy). */
const longestText = 131_072;
const plainSid = /^[A-Za-z0-9]*$/;
const ofIdentity = {
  principals: "forbidden",
  resources: "required",
  sidForm: plainSid,
} as const;
const rulesOf: Readonly<Record<PolicyKind, KindRules>> = {
  resource: {
    limit: 20_480,
    counted: "every_character",
    principals: "required",
    resources: "required",
    sidForm: /^/,
  },
  identity: { limit: 6_144, counted: "no_white_space", ...ofIdentity },
  session: { limit: 2_048, counted: "every_character", ...ofIdentity },
  trust: {
    limit: 2_048,
    counted: "every_character",
    principals: "required",
    resources: "forbidden",
    sidForm: plainSid,
  },
};

const versions: readonly PolicyVersion[] = ["2008-10-17", "2012-10-17"];
const documentElements = ["Version", "Id", "Statement"];
const principalElements = ["Principal", "NotPrincipal"];
const resourceElements = ["Resource", "NotResource"];
const statementElements = [
  ...["Sid", "Effect", ...principalElements, "Action", "NotAction"],
  ...[...resourceElements, "Condition"],
];

/** Never throws for invalid input: returns either the policy or its problems. */
export function parsePolicy(text: string, kind: PolicyKind): PolicyParsing {
  const problems = new ProblemList();
  const policy = readText(text, problems, rulesOf[kind]);
  if (policy !== undefined && problems.count === 0) return { ok: true, policy };
  return { ok: false, problems: problems.kept, count: problems.count };
}

export function parseResourcePolicy(text: string): PolicyParsing {
  return parsePolicy(text, "resource");
}

function readText(
  text: string,
  problems: ProblemList,
  rules: KindRules,
): PolicyDocument | undefined {
  if (text.length > longestText || countedCharacters(text, rules) > rules.limit) {
    const uncounted = rules.counted === "no_white_space" ? ", white space not counted" : "";
    const reason = `it is longer than ${rules.limit} characters${uncounted}`;
    problems.report("syntax", "the end", reason);
    return undefined;
  }
  const reading = readPolicyJson(text);
  if (!reading.ok) {
    problems.report("syntax", reading.at, reading.reason);
    return undefined;
  }
  return readDocument(reading.json, problems, rules);
}

function countedCharacters(text: string, { counted }: KindRules): number {
  return Array.from(counted === "no_white_space" ? text.replace(/\s+/g, "") : text).length;
}

function readDocument(
  json: PolicyJson,
  problems: ProblemList,
  rules: KindRules,
): PolicyDocument | undefined {
  const elements = elementsOf({ json, at: "" }, documentElements, problems);
  if (elements === undefined) return undefined;
  return {
    version: readVersion(elements, problems),
    id: readName(elements, "Id", problems),
    statements: readStatements(elements, problems, rules),
  };
}

/** The elements of the document or of one statement, and their position. */
interface Elements {
  /** Empty for the document, else such as `Statement[0]`. */
  readonly at: string;
  readonly members: ReadonlyMap<string, PolicyJson>;
}

interface LocatedJson {
  readonly json: PolicyJson;
  readonly at: string;
}

function elementsOf(
  { json, at }: LocatedJson,
  known: readonly string[],
  problems: ProblemList,
): Elements | undefined {
  const shownAt = at === "" ? "the document" : at;
  if (json.kind !== "object") {
    problems.report("syntax", shownAt, "an object is expected");
    return undefined;
  }
  for (const name of json.members.keys()) {
    if (known.includes(name)) continue;
    problems.report("syntax", shownAt, `${displayText(name)} is not a valid element`);
  }
  return { at, members: json.members };
}

function placeOf({ at }: Elements, name: string): string {
  return at === "" ? name : `${at}.${name}`;
}

function readVersion({ members }: Elements, problems: ProblemList): PolicyVersion {
  const json = members.get("Version");
  if (json === undefined) return "2008-10-17";
  const version = versions.find((known) => json.kind === "text" && json.text === known);
  if (version !== undefined) return version;
  problems.report("syntax", "Version", `it must be ${versions.join(" or ")}`);
  return "2008-10-17";
}

function readName(elements: Elements, name: string, problems: ProblemList): string | undefined {
  const json = elements.members.get(name);
  if (json === undefined) return undefined;
  if (json.kind === "text") return json.text;
  problems.report("syntax", placeOf(elements, name), "a string is expected");
  return undefined;
}

/** A single statement need not be wrapped in a list. */
function readStatements(
  { members }: Elements,
  problems: ProblemList,
  rules: KindRules,
): readonly PolicyStatement[] {
  const json = members.get("Statement");
  if (json === undefined) {
    problems.report("syntax", "the document", "it has no Statement");
    return [];
  }
  const items = json.kind === "list" ? json.items : [json];
  if (items.length === 0) problems.report("syntax", "Statement", "the list is empty");
  const sids = new Set<string>();
  return items.flatMap((item, place) => {
    const at = json.kind === "list" ? `Statement[${place}]` : "Statement";
    const elements = elementsOf({ json: item, at }, statementElements, problems);
    if (elements === undefined) return [];
    const statement = readStatement(elements, problems, rules);
    if (statement.sid !== undefined && sids.has(statement.sid)) {
      const reason = `${displayText(statement.sid)} is the Sid of another statement too`;
      problems.report("syntax", placeOf(elements, "Sid"), reason);
    }
    sids.add(statement.sid ?? "");
    return [statement];
  });
}

function readStatement(
  elements: Elements,
  problems: ProblemList,
  rules: KindRules,
): PolicyStatement {
  const condition = elements.members.get("Condition");
  return {
    sid: readSid(elements, problems, rules),
    effect: readEffect(elements, problems),
    principals: readWhom(elements, problems, rules),
    actions: readClause(elements, "Action", problems, (json, at) =>
      patternsOf({ json, at }, actionPattern, problems),
    ),
    resources: readWhat(elements, problems, rules),
    conditions:
      condition === undefined
        ? []
        : readConditions(condition, placeOf(elements, "Condition"), problems),
  };
}

function readSid(
  elements: Elements,
  problems: ProblemList,
  { sidForm }: KindRules,
): string | undefined {
  const sid = readName(elements, "Sid", problems);
  if (sid !== undefined && !sidForm.test(sid)) {
    problems.report("syntax", placeOf(elements, "Sid"), "only letters and digits are allowed");
  }
  return sid;
}

function readWhom(
  elements: Elements,
  problems: ProblemList,
  { principals }: KindRules,
): Clause<PolicyPrincipal> {
  if (principals === "required") {
    return readClause(elements, "Principal", problems, (json, at) =>
      readPrincipals(json, at, problems),
    );
  }
  for (const name of principalElements.filter((known) => elements.members.has(known))) {
    const reason =
      "this kind of policy applies to the principal it is attached to, and cannot name one";
    problems.report("syntax", placeOf(elements, name), reason);
  }
  return { sense: "these", items: [{ kind: "anyone" }] };
}

function readWhat(
  elements: Elements,
  problems: ProblemList,
  { resources }: KindRules,
): Clause<string> {
  if (resources === "required") {
    return readClause(elements, "Resource", problems, (json, at) =>
      patternsOf({ json, at }, resourcePattern, problems),
    );
  }
  for (const name of resourceElements.filter((known) => elements.members.has(known))) {
    const reason = "a trust policy applies to its own role, and cannot name a resource";
    problems.report("syntax", placeOf(elements, name), reason);
  }
  return { sense: "these", items: ["*"] };
}

function readEffect(elements: Elements, problems: ProblemList): PolicyStatement["effect"] {
  const json = elements.members.get("Effect");
  const effect = json?.kind === "text" ? json.text : undefined;
  if (effect === "Allow") return "allow";
  if (effect !== "Deny") {
    problems.report("syntax", placeOf(elements, "Effect"), 'it is neither "Allow" nor "Deny"');
  }
  return "deny";
}

/** Requires exactly one of `Action` and `NotAction`, and likewise for the other pairs. */
function readClause<Item>(
  elements: Elements,
  name: "Action" | "Principal" | "Resource",
  problems: ProblemList,
  read: (json: PolicyJson, at: string) => readonly Item[],
): Clause<Item> {
  const negated = `Not${name}`;
  const { members, at } = elements;
  if (members.has(name) === members.has(negated)) {
    const reason = members.has(name)
      ? `it has both ${name} and ${negated}`
      : `it has neither ${name} nor ${negated}`;
    problems.report("syntax", at, reason);
    return { sense: "these", items: [] };
  }
  const given = members.has(name) ? name : negated;
  const json = members.get(given);
  return {
    sense: given === name ? "these" : "all_but_these",
    items: json === undefined ? [] : read(json, placeOf(elements, given)),
  };
}

interface PatternForm {
  readonly fits: (text: string) => boolean;
  readonly expected: string;
}

const actionForm = /^(?:\*|(?:\*|[a-z0-9-]+):[a-z0-9*?]+)$/i;
const actionPattern: PatternForm = {
  fits: (text) => actionForm.test(text),
  expected: "an action such as secretsmanager:GetSecretValue",
};
const resourcePattern: PatternForm = {
  fits: (text) => text === "*" || text.startsWith("arn:"),
  expected: "an ARN or *",
};

function patternsOf(
  { json, at }: LocatedJson,
  { fits, expected }: PatternForm,
  problems: ProblemList,
): readonly string[] {
  return textsOf(json, at, problems).map(({ text, at: textAt }) => {
    if (!fits(text)) problems.report("syntax", textAt, `${displayText(text)} is not ${expected}`);
    return text;
  });
}
