// What the policies say to a request, said a second time as plainly as it can be, and with nothing
// from src/: JSON as it comes, text taken apart by hand, patterns by trying everything. Slow.

type Json = Record<string, unknown>;

export interface NaiveRequest {
  /** The id of a session is its role's, a colon and its name. Some callers have none. */
  readonly caller: { readonly arn: string; readonly account: string; readonly userId?: string };
  readonly action: string;
  readonly resource: string;
  /** Keys as the request spells them. */
  readonly context: Readonly<Record<string, readonly string[]>>;
  /** Whether it is about a key or a role: those are for nobody whom their own policy leaves out. */
  readonly needsResourcePolicy?: boolean;
}

/** Documents as they are stored. */
export interface NaivePolicies {
  readonly identity: readonly string[];
  readonly boundary?: string | undefined;
  readonly session?: string | undefined;
  readonly resource?: string | undefined;
  /** The ids of those who had the names in it when it was put; absent where nobody kept them. */
  readonly named?: readonly string[] | undefined;
}

export function isAllowed(request: NaiveRequest, policies: NaivePolicies): boolean {
  const own = policies.identity.flatMap((text) => applying(text, request));
  const boundary = applying(policies.boundary, request);
  const session = applying(policies.session, request);
  const given = ofResource(policies, request);
  if ([own, boundary, session, given].flat().some((one) => one["Effect"] === "Deny")) return false;
  if (request.needsResourcePolicy === true && given.length === 0) return false;

  const limits = [
    { text: policies.boundary, found: boundary },
    { text: policies.session, found: session },
  ];
  const isLimited = limits.some(({ text, found }) => text !== undefined && found.length === 0);
  if (isForeign(request)) return own.length > 0 && given.length > 0 && !isLimited;
  if (given.some((one) => namesDirectly(one, request))) return true;
  return !isLimited && [...own, ...given.filter((one) => namesRole(one, request))].length > 0;
}

/** What the policy of the resource has to say to the caller. */
function ofResource(policies: NaivePolicies, request: NaiveRequest): readonly Json[] {
  return applying(policies.resource, request)
    .map((one) => (isNamesake(request, policies) ? withoutNamesake(one, request) : one))
    .filter((one) => names(one, request));
}

function isForeign({ resource, caller }: NaiveRequest): boolean {
  return resource !== "*" && field(resource, 4) !== caller.account;
}

/** The statements that are about the request, with their policy's version. */
function applying(text: string | undefined, request: NaiveRequest): readonly Json[] {
  if (text === undefined) return [];
  const policy = JSON.parse(text) as Json;
  return list(policy["Statement"]).filter((statement): statement is Json => {
    const one = { ...(statement as Json), hasVariables: policy["Version"] === "2012-10-17" };
    return aboutAction(one, request) && aboutResource(one, request) && conditionsHold(one, request);
  });
}

function aboutAction(one: Json, { action }: NaiveRequest): boolean {
  const isLike = (pattern: unknown) =>
    glob(Array.from(String(pattern).toLowerCase(), live), action.toLowerCase());
  return one["Action"] === undefined
    ? !list(one["NotAction"]).some(isLike)
    : list(one["Action"]).some(isLike);
}

function aboutResource(one: Json, request: NaiveRequest): boolean {
  const wanted = (list(one["Resource"] ?? one["NotResource"]) as readonly string[]).map((text) =>
    expand(text, one, request),
  );
  const isLike = wanted.some((symbols) => symbols !== undefined && glob(symbols, request.resource));
  return isLike === (one["Resource"] !== undefined);
}

// Principals

function names(one: Json, request: NaiveRequest): boolean {
  if (one["Principal"] !== undefined) {
    return namesDirectly(one, request) || namesRole(one, request) || namesAccount(one, request);
  }
  const left = { Principal: one["NotPrincipal"] };
  if (one["Effect"] === "Allow") return !names(left, request);
  if (isAnyone(left)) return false;
  const kind = kindOf(request);
  return (
    (kind !== "role" && !namesDirectly(left, request)) ||
    (kind !== "user" && !namesRole(left, request))
  );
}

/** Whether somebody else had the caller's name when the policy was put. */
function isNamesake({ caller }: NaiveRequest, { named }: NaivePolicies): boolean {
  return named !== undefined && caller.userId !== undefined && !named.includes(idOf(caller));
}

/** What a policy grants is not the caller's then, and neither is what it spares somebody. */
function withoutNamesake(one: Json, { caller }: NaiveRequest): Json {
  const element = one["Effect"] === "Allow" ? "Principal" : "NotPrincipal";
  if (one[element] === undefined) return one;
  const others = awsPrincipals({ Principal: one[element] }).filter(
    (name) => name !== caller.arn && name !== roleArn(caller),
  );
  return { ...one, [element]: { AWS: others } };
}

function idOf({ userId = "" }: NaiveRequest["caller"]): string {
  return userId.split(":")[0] ?? "";
}

/** Of a role itself and of its sessions; nothing of anybody else. */
function roleArn({ arn, account }: NaiveRequest["caller"]): string | undefined {
  const [kind = "", role = ""] = field(arn, 5).split("/");
  const isRole = ["role", "assumed-role"].includes(kind);
  return isRole ? `arn:aws:iam::${account}:role/${role}` : undefined;
}

function kindOf({ caller }: NaiveRequest): string {
  return field(caller.arn, 5).split("/")[0] ?? "";
}

function awsPrincipals(one: Json): readonly unknown[] {
  const principal = one["Principal"];
  return typeof principal === "string"
    ? [principal]
    : list((principal as Json | undefined)?.["AWS"]);
}

function isAnyone(one: Json): boolean {
  return awsPrincipals(one).includes("*");
}

function namesDirectly(one: Json, request: NaiveRequest): boolean {
  const { arn, userId } = request.caller;
  const named = awsPrincipals(one);
  const isNamed = named.includes(arn) || (userId !== undefined && named.includes(userId));
  return isAnyone(one) || (isNamed && kindOf(request) !== "role");
}

function namesRole(one: Json, { caller }: NaiveRequest): boolean {
  if (one["NotPrincipal"] !== undefined) return true;
  const role = roleArn(caller);
  const named = awsPrincipals(one);
  return role !== undefined && (named.includes(role) || named.includes(idOf(caller)));
}

function namesAccount(one: Json, { caller }: NaiveRequest): boolean {
  const named = awsPrincipals(one);
  return named.includes(caller.account) || named.includes(`arn:aws:iam::${caller.account}:root`);
}

// Conditions

function conditionsHold(one: Json, request: NaiveRequest): boolean {
  return Object.entries((one["Condition"] ?? {}) as Json).every(([operator, keys]) =>
    Object.entries(keys as Json).every(([key, wanted]) =>
      conditionHolds({ operator, key, wanted: list(wanted).map(String) }, one, request),
    ),
  );
}

interface Condition {
  readonly operator: string;
  readonly key: string;
  readonly wanted: readonly string[];
}

function conditionHolds(
  { operator, key, wanted }: Condition,
  one: Json,
  request: NaiveRequest,
): boolean {
  const found = valuesOf(key, request);
  if (operator === "Null") {
    return wanted.some((text) => text.toLowerCase() === String(found.length === 0));
  }
  const isNot = operator.includes("Not");
  const isForAll = operator.startsWith("ForAllValues:");
  const isForAny = operator.startsWith("ForAnyValue:");
  if (found.length === 0) {
    return operator.endsWith("IfExists") || isForAll || (isNot && !isForAny);
  }
  const bare = operator.replace(/^.*:|IfExists$/g, "").replace("Not", "");
  const passes = (value: string) =>
    isNot !==
    wanted.some((text) => {
      const symbols = expand(text, one, request);
      return symbols !== undefined && isAlike(bare, value, symbols);
    });
  const isForEach = isForAll || (!isForAny && one["Effect"] === "Allow");
  return isForEach ? found.every(passes) : found.some(passes);
}

function valuesOf(key: string, { context }: NaiveRequest): readonly string[] {
  return Object.keys(context)
    .filter((name) => name.toLowerCase() === key.toLowerCase())
    .flatMap((name) => context[name] ?? []);
}

function isAlike(operator: string, value: string, wanted: readonly PatternSymbol[]): boolean {
  const text = written(wanted);
  if (operator === "StringEquals" || operator === "BinaryEquals") return value === text;
  if (operator === "StringEqualsIgnoreCase") return value.toUpperCase() === text.toUpperCase();
  if (operator === "StringLike") return glob(wanted, value);
  if (operator.startsWith("Arn")) return isLikeArn(value, wanted);
  if (operator === "IpAddress") return isInNetwork(value, text);
  if (operator === "Bool") {
    return /^(true|false)$/i.test(text) && value.toUpperCase() === text.toUpperCase();
  }
  return isInOrder(operator, value, text);
}

/** What is no number compares false, whatever the order. */
function isInOrder(operator: string, value: string, text: string): boolean {
  const read = operator.startsWith("Date") ? instant : plainNumber;
  const [found, limit] = [read(value), read(text)];
  const order = operator.replace(/^Date|^Numeric/, "");
  return (
    (found === limit && order.endsWith("Equals")) ||
    (found < limit && order.startsWith("LessThan")) ||
    (found > limit && order.startsWith("GreaterThan"))
  );
}

function plainNumber(text: string): number {
  return text === "" ? Number.NaN : Number(text);
}

function instant(text: string): number {
  if (/^\d+$/.test(text)) return Number(text) * 1000;
  return /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN;
}

function isLikeArn(value: string, wanted: readonly PatternSymbol[]): boolean {
  if (!value.startsWith("arn:") || value.split(":").length < 6) return false;
  const colons = wanted.flatMap((symbol, at) => (symbol === ":" ? [at] : []));
  if (colons.length < 5) return glob(wanted, value);
  const edges = [-1, ...colons.slice(0, 5), wanted.length];
  return edges
    .slice(0, 6)
    .every((edge, place) => glob(wanted.slice(edge + 1, edges[place + 1]), field(value, place)));
}

/** The last of the six has whatever colons follow. */
function field(arn: string, place: number): string {
  const parts = arn.split(":");
  return place < 5 ? (parts[place] ?? "") : parts.slice(5).join(":");
}

function isInNetwork(value: string, range: string): boolean {
  const [network = "", length] = range.split("/");
  const [one, other] = [bitsOf(value), bitsOf(network)];
  if (one === "" || one.length !== other.length || !/^\d*$/.test(length ?? "")) return false;
  const counted = length === undefined ? other.length : Number(length);
  return one.slice(0, counted) === other.slice(0, counted);
}

/** An address as zeros and ones; empty for what is none. */
function bitsOf(address: string): string {
  if (/^\d+\.\d+\.\d+\.\d+$/.test(address)) {
    return address
      .split(".")
      .map((part) => Number(part).toString(2).padStart(8, "0"))
      .join("");
  }
  if (!/^[0-9a-f:]+$/i.test(address)) return "";
  const [before = "", after = ""] = address.split("::");
  const groups = (text: string) => (text === "" ? [] : text.split(":"));
  const missing = 8 - groups(before).length - groups(after).length;
  if (missing < 0 || (missing > 0 && !address.includes("::"))) return "";
  return [...groups(before), ...Array<string>(missing).fill("0"), ...groups(after)]
    .map((group) => Number.parseInt(group, 16).toString(2).padStart(16, "0"))
    .join("");
}

// Text with wildcards and variables

/** One character, or one of two words for a wildcard. */
type PatternSymbol = string;

function live(char: string): PatternSymbol {
  if (char === "*") return "any";
  return char === "?" ? "one" : char;
}

function written(symbols: readonly PatternSymbol[]): string {
  return symbols.join("").replaceAll("any", "*").replaceAll("one", "?");
}

/** Nothing when a variable has no single value. */
function expand(
  text: string,
  one: Json,
  request: NaiveRequest,
): readonly PatternSymbol[] | undefined {
  const symbols: PatternSymbol[] = [];
  let rest = text;
  while (rest !== "") {
    const end = rest.startsWith("${") && one["hasVariables"] === true ? rest.indexOf("}") : -1;
    const value = end === -1 ? undefined : variable(rest.slice(2, end), request);
    if (end !== -1 && value === undefined) return undefined;
    symbols.push(...(value === undefined ? [live(rest.charAt(0))] : Array.from(value)));
    rest = rest.slice(end === -1 ? 1 : end + 1);
  }
  return symbols;
}

function variable(inside: string, request: NaiveRequest): string | undefined {
  if (["*", "?", "$"].includes(inside)) return inside;
  const [key = "", otherwise] = inside.split(", ");
  const values = valuesOf(key, request);
  if (values.length > 1) return undefined;
  return values[0] ?? otherwise?.slice(1, -1);
}

function glob(pattern: readonly PatternSymbol[], text: string, at = 0, textAt = 0): boolean {
  const wanted = pattern[at];
  const isLeft = textAt < text.length;
  if (wanted === undefined) return !isLeft;
  if (wanted === "any") {
    return glob(pattern, text, at + 1, textAt) || (isLeft && glob(pattern, text, at, textAt + 1));
  }
  const isLike = wanted === "one" || wanted === text[textAt];
  return isLeft && isLike && glob(pattern, text, at + 1, textAt + 1);
}

function list(json: unknown): readonly unknown[] {
  if (json === undefined) return [];
  return Array.isArray(json) ? (json as readonly unknown[]) : [json];
}
