// Checks a request against the service model's constraints, and reports all violations in one error
// with AWS's messages. The services check what the fields mean and whether they fit the state.
import { callFields } from "../generated/call-fields.ts";
import { hasBatch } from "./batch-limits.ts";
import { requireBatchSize, requireProposalSize } from "./batch.ts";
import { aboutSecret, refuseCall, RefusedError } from "./errors/errors.ts";
import { beginningOf, characterCount } from "../base/bytes.ts";
import { operations, type DraftOf, type OperationName, type RequestOf } from "./operations.ts";
import { checkTokens, jsonLimitsOf } from "./guarded-json.ts";
import {
  namedMembers,
  type Bounds,
  type EnumShape,
  type Members,
  type Shape,
  type StringShape,
} from "./shape.ts";

/** Longer values are truncated in the error message, which must fit in a gRPC trailer. */
const displayBytes = 2048;

/** The size limit for all violations in one error. A single violation always fits. */
const violationsBytes = 4096;

/**
 * Returns the same object, typed as a validated request.
 *
 * Throws `validation_failed`, or `malformed_request` if the request has too many values. The
 * message never contains a sensitive value.
 */
export function validateRequest<Name extends OperationName>(
  operation: Name,
  draft: DraftOf<Name>,
): RequestOf<Name> {
  checkTokens(draft, jsonLimitsOf(operation));
  if (operation === "CreateProposal") requireProposalSize(draft as DraftOf<"CreateProposal">);
  if (hasBatch(operation)) validateBatch(draft as DraftOf<"ChangeSecrets">);
  const violations = violationsOfMembers(draft, operations[operation].input, "");
  if (violations.length > 0) throw refusalOf(violations);
  // The cast is safe: the fields were just checked against the shapes that define the type.
  return draft as unknown as RequestOf<Name>;
}

/** Checks each change alone first, so that the error can name its secret. */
function validateBatch(draft: DraftOf<"ChangeSecrets">): void {
  requireBatchSize(draft);
  const { item } = callFields.ChangeSecrets.input.changes.shape;
  for (const [at, change] of (draft.changes ?? []).entries()) {
    const violations = violationsOf(change, item, `changes.${at + 1}.member`);
    if (violations.length === 0) continue;
    const name = beginningOf(change.name ?? "", 512);
    throw new RefusedError(aboutSecret(refusalOf(violations).refusal, name));
  }
}

/** Lists the violations that fit in `violationsBytes`, and counts the rest. */
function refusalOf(violations: readonly string[]): RefusedError {
  let bytes = 0;
  const tooMany = violations.findIndex((sentence) => {
    bytes += Buffer.byteLength(sentence);
    return bytes > violationsBytes;
  });
  const named = tooMany === -1 ? violations.length : tooMany;
  const unnamed = violations.length - named;
  return refuseCall("validation_failed", {
    violations: violations.slice(0, named),
    ...(unnamed === 0 ? {} : { unnamed }),
  });
}

type Structure = Readonly<Record<string, unknown>>;

function violationsOfMembers(draft: Structure, members: Members, prefix: string): string[] {
  const violations: string[] = [];
  for (const { name, awsName, shape, isRequired } of namedMembers(members)) {
    const value = draft[name];
    if (value === undefined ? !isRequired : isSoundText(value, shape)) continue;
    violations.push(...violationsOf(value, shape, prefix + pathName(awsName)));
  }
  return violations;
}

/** Fast path: most fields are valid strings, for which no error path needs to be built. */
function isSoundText(value: unknown, shape: Shape): boolean {
  return shape.kind === "string" && brokenTextConstraints(value as string, shape).length === 0;
}

/** AWS lowercases the first letter of a field name in messages: `secretId`, `rotationLambdaARN`. */
function pathName(awsName: string): string {
  return awsName.charAt(0).toLowerCase() + awsName.slice(1);
}

function violationsOf(value: unknown, shape: Shape, path: string): string[] {
  if (value === undefined) {
    return [`Value null at '${path}' failed to satisfy constraint: Member must not be null`];
  }
  const broken = brokenConstraints(value, shape).map(
    (constraint) =>
      `Value${quoted(value, shape)} at '${path}' failed to satisfy constraint: ${constraint}`,
  );
  return [...broken, ...violationsWithin(value, shape, path)];
}

function brokenConstraints(value: unknown, shape: Shape): string[] {
  switch (shape.kind) {
    case "string":
      return brokenTextConstraints(value as string, shape);
    case "enum":
      return outsideEnum(value as string, shape);
    case "blob":
      return outOfBounds("length", (value as Uint8Array).length, shape);
    case "integer":
      return outOfBounds("value", value as number, shape);
    case "list":
      return outOfBounds("length", (value as readonly unknown[]).length, shape);
    case "timestamp":
      return outsideCalendar(value as number);
    case "boolean":
    case "map":
    case "structure":
      return [];
  }
}

function outsideCalendar(ms: number): string[] {
  const isDate = Number.isInteger(ms) && ms >= 0 && ms < Date.UTC(10_000, 0);
  return isDate ? [] : ["Member must be a date in the years 1970 to 9999"];
}

function outsideEnum(value: string, { values }: EnumShape): string[] {
  if (values.includes(value)) return [];
  return [`Member must satisfy enum value set: [${values.join(", ")}]`];
}

function brokenTextConstraints(value: string, shape: StringShape): string[] {
  const length = shape.unit === "bytes" ? Buffer.byteLength(value) : characterCount(value);
  const broken = outOfBounds("length", length, shape);
  if (shape.pattern === undefined || matchesWhole(value, shape.pattern)) return broken;
  return [...broken, `Member must satisfy regular expression pattern: ${shape.pattern}`];
}

/** Patterns come only from the contract, and none backtracks over more than one character class. */
function matchesWhole(value: string, pattern: string): boolean {
  return new RegExp(`^(?:${pattern})$`).test(value);
}

function outOfBounds(measure: "length" | "value", size: number, { min, max }: Bounds): string[] {
  if (max !== undefined && size > max) {
    return [`Member must have ${measure} less than or equal to ${max}`];
  }
  if (min !== undefined && size < min) {
    return [`Member must have ${measure} greater than or equal to ${min}`];
  }
  return [];
}

/** List indexes start at 1, as in AWS's ValidationException messages: `filters.1.member.key`. */
function violationsWithin(value: unknown, shape: Shape, path: string): string[] {
  if (shape.kind === "list") {
    return (value as readonly unknown[]).flatMap((item, index) =>
      violationsOf(item, shape.item, `${path}.${index + 1}.member`),
    );
  }
  if (shape.kind === "structure") {
    return violationsOfMembers(value as Structure, shape.members, `${path}.`);
  }
  return [];
}

function quoted(value: unknown, shape: Shape): string {
  if ("sensitive" in shape) return "";
  const whole = plainly(value);
  const beginning = beginningOf(whole, displayBytes);
  return ` '${beginning === whole ? whole : `${beginning}...`}'`;
}

function plainly(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(plainly).join(", ")}]`;
  if (typeof value === "object" && value !== null) {
    return `{${Object.entries(value)
      .map(([name, member]) => `${name}=${plainly(member)}`)
      .join(", ")}}`;
  }
  return String(value);
}
