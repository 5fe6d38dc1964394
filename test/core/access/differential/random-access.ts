// Requests and the policies that decide on them, drawn from a seed: few words, so that they often
// meet, and every element, operator and kind of policy there is.
import { Chance } from "../../../fuzz/chance.ts";
import type { NaivePolicies, NaiveRequest } from "./naive-evaluator.ts";

/** Policies as a list of statements, so that they can be made fewer one by one. */
export interface RandomPolicies {
  readonly version: string;
  /** Whose the policy of the resource is: that of a role names no resources. */
  readonly of: "role" | "secret";
  readonly named?: readonly string[] | undefined;
  readonly statements: readonly PlacedStatement[];
}

type Place = "first" | "second" | "boundary" | "session" | "resource";

/** Most policies allow something, and few are limited. */
const places: readonly Place[] = [
  ...(["first", "first", "first", "second", "second", "resource", "resource"] as const),
  ...(["resource", "boundary", "session"] as const),
];

interface PlacedStatement {
  readonly place: Place;
  readonly statement: object;
}

const account = "000000000000";
const prefix = `arn:aws:secretsmanager:us-east-1:${account}:secret:`;
const alice = `arn:aws:iam::${account}:user/a`;
const role = `arn:aws:iam::${account}:role/b`;
const session = `arn:aws:sts::${account}:assumed-role/b/a`;
const stranger = { arn: "arn:aws:iam::111122223333:user/a", account: "111122223333" };
const ids = { user: "AIDAAAAAAAAAAAAAAAAA", role: "AROAAAAAAAAAAAAAAAAA" } as const;
const callers = [
  ...[alice, role, session].map((arn) => ({ arn, account })),
  ...[
    { arn: alice, account, userId: ids.user },
    { arn: role, account, userId: ids.role },
    { arn: session, account, userId: `${ids.role}:a` },
  ],
  stranger,
];
const principals = ["*", alice, session, role, account, stranger.arn, ids.user, ids.role];
const names = ["a", "b", "ab", "a/b", "a:b", "A", "a*", "*", "ba", "?", "$"];
const pieces = ["a", "b", "/", ":", "*", "?", "${*}", "${?}", "${$}", "${aws:username}"];
const variables = ["${AWS:UserName}", "${aws:none}", "${aws:none, 'a'}", "${aws:TagKeys}"];
const actions = ["GetSecretValue", "GetResourcePolicy", "PutSecretValue"];
const actionPatterns = ["*", "secretsmanager:*", "SecretsManager:get*", "*:Put*", "*:*Value"];

/** What kinds of values there are, each with a key that has such. */
const kinds = {
  text: { key: "aws:username", values: names },
  texts: { key: "aws:TagKeys", values: names },
  number: { key: "aws:MultiFactorAuthAge", values: ["1", "2", "2.0", "-1", "1e1", "10", "x"] },
  date: {
    key: "aws:CurrentTime",
    values: [
      "2026-01-01",
      "2026-01-01T00:00:00Z",
      "2026-01-01T01:00:00+01:00",
      "1767225600",
      "2027-02-03T04:05Z",
    ],
  },
  truth: { key: "aws:SecureTransport", values: ["true", "false", "True"] },
  address: {
    key: "aws:SourceIp",
    values: [
      "10.0.0.1",
      "10.1.0.1",
      "10.0.0.0/8",
      "10.0.0.0/15",
      "0.0.0.0/0",
      "2001:db8::1",
      "2001:db8::/33",
    ],
  },
  arn: {
    key: "aws:PrincipalArn",
    values: [
      alice,
      session,
      "arn:aws:iam::*:user/*",
      "arn:*:*:*:*:*",
      "*",
      "*:user/a",
      "arn:aws:iam::*/a:b:c",
    ],
  },
} as const;
type Kind = keyof typeof kinds;

const operators: readonly (readonly [name: string, kind: Kind])[] = [
  ...["Equals", "NotEquals", "EqualsIgnoreCase", "NotEqualsIgnoreCase", "Like", "NotLike"].flatMap(
    (name) => [[`String${name}`, "text"] as const, [`String${name}`, "texts"] as const],
  ),
  ...[
    "Equals",
    "NotEquals",
    "LessThan",
    "LessThanEquals",
    "GreaterThan",
    "GreaterThanEquals",
  ].flatMap((name) => [[`Numeric${name}`, "number"] as const, [`Date${name}`, "date"] as const]),
  ...["ArnEquals", "ArnLike", "ArnNotEquals", "ArnNotLike"].map((name) => [name, "arn"] as const),
  ...(["IpAddress", "NotIpAddress"] as const).map((name) => [name, "address"] as const),
  ...[["Bool", "truth"] as const, ["Null", "truth"] as const],
];

export function drawPolicies(seed: number, number: number): RandomPolicies {
  const chance = new Chance(seed, number);
  return {
    version: chance.once(8) ? "2008-10-17" : "2012-10-17",
    of: chance.once(5) ? "role" : "secret",
    named: chance.once(2) ? undefined : Object.values(ids).filter(() => chance.once(2)),
    statements: Array.from({ length: 1 + chance.below(6) }, () => drawStatement(chance)),
  };
}

export function drawRequest(seed: number, number: number): NaiveRequest {
  const chance = new Chance(~seed, number);
  const keys = Object.values(kinds).filter(() => !chance.once(5));
  const context = keys.map(({ key, values }) => {
    const count = chance.once(6) ? chance.below(4) : 1;
    return [key, Array.from({ length: count }, () => chance.pick<string>(values))];
  });
  return {
    caller: chance.pick(callers),
    action: `secretsmanager:${chance.pick(actions)}`,
    resource: chance.once(8) ? "*" : `${prefix}${chance.pick(names)}`,
    context: Object.fromEntries(context) as NaiveRequest["context"],
    needsResourcePolicy: chance.once(5),
  };
}

function drawStatement(chance: Chance): PlacedStatement {
  const place = chance.pick(places);
  const some = (draw: () => string) => (chance.once(3) ? [draw(), draw()] : draw());
  const element = (name: string, value: unknown) => ({
    [chance.once(5) ? `Not${name}` : name]: value,
  });
  const whom = some(() => chance.pick(principals));
  return {
    place,
    statement: {
      Effect: chance.once(6) ? "Deny" : "Allow",
      ...(place === "resource" ? element("Principal", whom === "*" ? whom : { AWS: whom }) : {}),
      ...element(
        "Action",
        some(() => drawAction(chance)),
      ),
      ...element(
        "Resource",
        some(() => drawResource(chance)),
      ),
      ...(chance.once(2) ? { Condition: drawConditions(chance) } : {}),
    },
  };
}

function drawAction(chance: Chance): string {
  return chance.once(2) ? chance.pick(actionPatterns) : `secretsmanager:${chance.pick(actions)}`;
}

function drawResource(chance: Chance): string {
  return chance.once(2) ? "*" : `${chance.once(6) ? "arn:*" : prefix}${drawPattern(chance)}`;
}

function drawPattern(chance: Chance): string {
  const draw = () => chance.pick(chance.once(6) ? variables : pieces);
  return Array.from({ length: 1 + chance.below(4) }, draw).join("");
}

function drawConditions(chance: Chance): object {
  const count = 1 + chance.below(2);
  return Object.fromEntries(
    Array.from({ length: count }, () => {
      const [name, kind] = chance.pick(operators);
      const key = chance.once(3)
        ? kinds[kind].key.toUpperCase().replace("AWS:", "aws:")
        : kinds[kind].key;
      const draw = () => drawValue(chance, kind);
      const values = chance.once(2) ? draw() : Array.from({ length: 1 + chance.below(3) }, draw);
      return [drawOperator(chance, name), { [key]: values }];
    }),
  );
}

function drawOperator(chance: Chance, name: string): string {
  if (name === "Null") return name;
  const quantifier = chance.pick(["", "", "ForAllValues:", "ForAnyValue:"]);
  return `${quantifier}${name}${chance.once(4) ? "IfExists" : ""}`;
}

/** What is no number, no date and no ARN may stand in a request, and not in a policy. */
function drawValue(chance: Chance, kind: Kind): string {
  if (kind === "text" || kind === "texts") return drawPattern(chance);
  if (kind !== "truth" && chance.once(8)) {
    return chance.pick(["${aws:username}", "${aws:none}", `\${${kinds[kind].key}}`]);
  }
  return chance.pick<string>(kinds[kind].values.filter((value) => value !== "x"));
}

/** The longest that may say who acts as a role. */
const longestTrust = 2_048;

/** The documents that the statements make up. */
export function documentsOf({ statements, version, of, named }: RandomPolicies): NaivePolicies {
  const documentAt = (wanted: Place, shown = (statement: object) => statement) => {
    const placed = statements.filter(({ place }) => place === wanted);
    const Statement = placed.map(({ statement }) => shown(statement));
    return placed.length === 0 ? undefined : JSON.stringify({ Version: version, Statement });
  };
  const trust = documentAt("resource", withoutResources);
  const isTrust = of === "role" && (trust ?? "").length <= longestTrust;
  return {
    identity: [documentAt("first"), documentAt("second")].filter((text) => text !== undefined),
    boundary: documentAt("boundary"),
    session: documentAt("session"),
    resource: isTrust ? trust : documentAt("resource"),
    named,
  };
}

function withoutResources(statement: object): object {
  const elements = Object.entries(statement).filter(([name]) => !name.endsWith("Resource"));
  return Object.fromEntries(elements);
}
