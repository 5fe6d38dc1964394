// CheckRotation is a dry run of a rotation. It stores nothing, and has two parts:
//
// 1. The rotation function tests its target, for example that the current password logs in and
//    that the user may change it. A request with `copiesOnly` skips this part.
// 2. The node looks for what a rotation would break elsewhere (objections.ts).
//
// A rotation set-up checks a login such as `shop/prod/DB_LOGIN` before it creates that secret. It
// sends the value and the converted variables in the field `setup`, and both parts then run as if
// they were stored. The caller needs the permissions to store them, and to rotate the login.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import { isHiddenTombstone } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { enforce, required } from "../../core/services/requirements.ts";
import { planAll } from "../../core/services/secrets/batch-change.ts";
import { overriding, plannedView, type Change } from "../../core/services/secrets/batch-steps.ts";
import { findLiveSecret } from "../../core/services/secrets/find-secret.ts";
import {
  callWith,
  type HandlersFor,
  type OperationCall,
} from "../../core/services/operation-call.ts";
import {
  findRotationFunction,
  resolveFunctionName,
  type FunctionPlace,
} from "./operations/rotation-functions.ts";
import type { Finding, RotationFunction } from "./functions/rotation-function.ts";
import { rotationRequirements } from "./operations/requirements.ts";
import { checkAtTarget } from "./check-at-target.ts";
import { judgeRotation, mayObjectAtTarget } from "./objections.ts";
import { waitsForAllObjections, type JudgedFinding, type Subject } from "./subject.ts";
import { without } from "../../base/objects.ts";

type FunctionAt = (place: FunctionPlace) => RotationFunction;
type Request = RequestOf<"CheckRotation">;

const timeoutMs = 40_000;
/** Concurrent checks are limited, because each may run database drivers in child processes. */
const maxChecks = 4;

/** Describes a finished check of a stored secret. */
export interface CheckOutcome {
  readonly login: SecretRecord;
  readonly findings: readonly JudgedFinding[];
  readonly hasAskedTarget: boolean;
}

/** `functionAt` must resolve functions in the same way as for a real rotation. */
export function checkHandlers(
  functionAt: FunctionAt,
  onChecked?: (outcome: CheckOutcome) => void,
): HandlersFor<"CheckRotation"> {
  let runningChecks = 0;
  const checkTarget = async (
    call: OperationCall,
    login: SecretRecord,
    { rotationLambdaArn, setup, objectionsOnly }: Request,
  ): Promise<readonly Finding[]> => {
    const requestedArn = resolveFunctionName(call.deps, rotationLambdaArn);
    const place = requireFunction(call, requestedArn ?? login.rotation?.functionArn);
    if (runningChecks >= maxChecks) throw refuseCall("overloaded", { full: "rotation_checks" });
    runningChecks += 1;
    try {
      return await checkAtTarget(call, login, {
        findFunction: () => functionAt(place),
        // As in RotateSecret, a function that the request names runs with the caller's permissions.
        runsAs: requestedArn === undefined ? "owner" : "caller",
        signal: AbortSignal.timeout(timeoutMs),
        isReadOnly: setup?.readOnly ?? objectionsOnly,
        unsaved: setup?.secretString,
      });
    } finally {
      runningChecks -= 1;
    }
  };
  return {
    async CheckRotation(stored, request) {
      const { setup } = request;
      const { call, planned } = await asIfStored(stored, request);
      const login = findLiveSecret(call, request.secretId);
      const waitsForAll = setup?.planned !== undefined || waitsForAllObjections(login);
      const subject = { call, login, waitsForAll, planned };
      const hasAskedTarget = needsTarget(subject, request);
      const { findings, acceptedKeys } = await judgeRotation(subject, {
        functionArn:
          resolveFunctionName(call.deps, request.rotationLambdaArn) ?? login.rotation?.functionArn,
        checkTarget: hasAskedTarget ? () => checkTarget(call, login, request) : undefined,
        accept: setup?.planned && (setup.planned.accept ?? []),
      });
      if (setup === undefined) onChecked?.({ login, findings, hasAskedTarget });
      return {
        ...summarize(findings),
        ...(setup && { isForSetup: true }),
        ...(setup?.planned && { canAccept: true, acceptedKeys }),
      };
    },
  };
}

/** `setup` and `objectionsOnly` take precedence, because 0.9.0 sends `copiesOnly` with either. */
function needsTarget(subject: Subject, { setup, objectionsOnly, copiesOnly }: Request): boolean {
  if (setup !== undefined) return true;
  if (objectionsOnly === true) return subject.waitsForAll && mayObjectAtTarget(subject);
  return copiesOnly !== true;
}

function requireFunction(call: OperationCall, functionArn: string | undefined): FunctionPlace {
  if (functionArn === undefined) throw refuseCall("rotation_not_configured", {});
  // The name of a known function has been resolved to an ARN by now.
  if (!functionArn.startsWith("arn:")) {
    throw refuseCall("rotation_function_unknown", { name: functionArn });
  }
  const { group, identity, functionRules } = call.deps;
  const place = findRotationFunction({ view: group.view, identity, functionRules }, functionArn);
  if (place === undefined) throw refuseCall("rotation_function_denied", {});
  return place;
}

/**
 * Returns a call whose view of the store includes the unsaved values in `setup`, if there are any.
 * Throws unless the caller may store them, and may then check and rotate the login.
 */
async function asIfStored(
  call: OperationCall,
  request: Request,
): Promise<Pick<Subject, "call" | "planned">> {
  const changes = listUnsaved(call, request);
  if (changes.length === 0) return { call };
  const { group, entropy } = call.deps;
  const plans = await planAll(call, changes, entropy.uuid());
  const planned = new Map(
    changes.flatMap(({ name }, at) => (plans[at] ? [[name, plans[at].secret]] : [])),
  );
  const view = overriding(group.view, plannedView(group.view, planned));
  const after = callWith(call, { deps: { ...call.deps, group: overriding(group, { view }) } });
  const { secretId, rotationLambdaArn } = request;
  const rotating = { secretId, rotationLambdaArn, rotateImmediately: false };
  for (const operation of ["CheckRotation", "RotateSecret"] as const) {
    enforce(after, required(rotationRequirements, after, operation, rotating));
  }
  return { call: after, planned };
}

function listUnsaved({ deps }: OperationCall, { secretId, setup = {} }: Request): Change[] {
  const { secretString, kmsKeyId, tags, planned } = setup;
  const variables = (planned?.variables ?? []).map((each): Change => ({
    name: each.name,
    action: "put",
    versions: [{ secretString: each.secretString }],
  }));
  if (secretString === undefined) return variables;
  const stored = deps.group.view.secret(secretId);
  // Ignore the request's tags if the secret exists. A policy may allow access by tag, so a caller
  // could otherwise gain access to the secret by claiming a tag that it does not have.
  const write =
    stored && !isHiddenTombstone(stored)
      ? ({ action: "update" } as const)
      : ({ action: "create", kmsKeyId, tags } as const);
  return [{ ...write, name: secretId, versions: [{ secretString }] }, ...variables];
}

function summarize(findings: readonly JudgedFinding[]): ResponseOf<"CheckRotation"> {
  return {
    passed: findings.every(({ verdict }) => verdict !== "fails"),
    // A mere warning that the database may have moved does not make the check incomplete. The other
    // address may be a connection pooler, through which rotations work.
    complete: findings.every(
      ({ verdict, hasMoved }) => verdict === "works" || (verdict === "untried" && hasMoved),
    ),
    findings: findings.map((each) => without(without(each, "key"), "widerKey")),
  };
}
