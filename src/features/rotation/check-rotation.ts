// CheckRotation is a dry run of a rotation. It stores nothing, and has two parts:
//
// 1. The rotation function tests its target, for example that the current password logs in and
//    that the user may change it. A request with `copiesOnly` skips this part.
// 2. The node looks for what a rotation would break elsewhere: a variable whose database has moved,
//    a copy of the credential, or a standby region that has taken the secret over.
//
// A rotation set-up checks a login such as `shop/prod/DB_LOGIN` before it creates that secret. It
// sends the value in the field `setup`, and both parts then run as if the value were stored. The
// caller needs the same permissions as for storing and rotating it.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import { isHiddenTombstone } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { enforce, required } from "../../core/services/requirements.ts";
import { overriding, planChange, plannedView } from "../../core/services/secrets/batch-steps.ts";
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
import {
  RotationError,
  type CheckCall,
  type Finding,
  type RotationFunction,
} from "./functions/rotation-function.ts";
import { rotationRequirements } from "./operations/requirements.ts";
import { HostedSecrets, inNameOf } from "./hosted-secrets.ts";
import { checkForMovedDatabase } from "./moved-database.ts";
import { askStandbys, describeTakeover, type PossibleTakeover } from "./standbys.ts";
import type { CopyFinding } from "./copy-findings.ts";
import { findRemainingCopies } from "./remaining-copies.ts";

type FunctionAt = (place: FunctionPlace) => RotationFunction;

interface CheckFinding extends CopyFinding {
  /** The standby region that may have taken the secret over, if the finding is about one. */
  readonly region?: string;
}

const timeoutMs = 40_000;
/** Concurrent checks are limited, because each may run database drivers in child processes. */
const maxChecks = 4;

/** `functionAt` must resolve functions in the same way as for a real rotation. */
export function checkHandlers(functionAt: FunctionAt): HandlersFor<"CheckRotation"> {
  let runningChecks = 0;
  const checkRotation = async (call: OperationCall, request: RequestOf<"CheckRotation">) => {
    const secret = findLiveSecret(call, request.secretId);
    if (request.copiesOnly === true) {
      return summarize(await checkSideEffects(call, secret, request.rotationLambdaArn));
    }
    const { name, arn, rotation } = secret;
    const requestedArn = resolveFunctionName(call.deps, request.rotationLambdaArn);
    const functionArn = requestedArn ?? rotation?.functionArn;
    const place = requireFunction(call, functionArn);
    // As in RotateSecret, a function that the request names runs with the caller's permissions.
    // Otherwise the function runs as the principal who configured the rotation.
    const runsAsOwner = requestedArn === undefined && rotation !== undefined;
    // As in a real rotation, the function needs no permission to read the rotated secret itself.
    const depsWithoutAuthorization = { ...call.deps, authorize: () => undefined };
    const secrets = new HostedSecrets({
      target: { name, arn },
      attempt: undefined,
      unsaved: request.setup?.secretString,
      ownCall: () => callWith(call, { deps: depsWithoutAuthorization }),
      callInName: () => (runsAsOwner ? inNameOf(call, rotation) : call),
    });
    const signal = AbortSignal.timeout(timeoutMs);
    if (runningChecks >= maxChecks) throw refuseCall("overloaded", { full: "rotation_checks" });
    runningChecks += 1;
    try {
      const atTarget = await checkTarget(functionAt, place, {
        secretArn: arn,
        signal,
        secrets,
        metadata: rotation?.partner?.metadata,
        isReadOnly: request.setup?.readOnly,
      });
      const sideEffects = await checkSideEffects(call, secret, functionArn);
      return summarize([...atTarget, ...sideEffects]);
    } finally {
      runningChecks -= 1;
    }
  };
  return {
    async CheckRotation(call, request) {
      if (request.setup === undefined) return checkRotation(call, request);
      const planned = await asIfStored(call, request);
      // A set-up also sends `copiesOnly`, so that an older server, which ignores `setup`, does not
      // contact the database. This server understands `setup`, and therefore runs the whole check.
      const result = await checkRotation(planned, { ...request, copiesOnly: false });
      return { ...result, isForSetup: true };
    },
  };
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
 * Returns a call whose view of the store includes the unsaved value in `setup`, if there is one.
 * Throws unless the caller may store that value, and may then check and rotate the secret.
 */
async function asIfStored(
  call: OperationCall,
  { secretId: name, rotationLambdaArn, setup = {} }: RequestOf<"CheckRotation">,
): Promise<OperationCall> {
  const { secretString, kmsKeyId, tags } = setup;
  if (secretString === undefined) return call;
  const { group, entropy } = call.deps;
  const stored = group.view.secret(name);
  // Ignore the request's tags if the secret exists. A policy may allow access by tag, so a caller
  // could otherwise gain access to the secret by claiming a tag that it does not have.
  const write =
    stored && !isHiddenTombstone(stored)
      ? ({ action: "update" } as const)
      : ({ action: "create", kmsKeyId, tags } as const);
  const change = { ...write, name, versions: [{ secretString }] };
  const { secret } = await planChange(call, change, { token: entropy.uuid(), added: 0 });
  const view = overriding(group.view, plannedView(group.view, new Map([[name, secret]])));
  const planned = callWith(call, { deps: { ...call.deps, group: overriding(group, { view }) } });
  const request = { secretId: name, rotationLambdaArn, rotateImmediately: false };
  for (const operation of ["CheckRotation", "RotateSecret"] as const) {
    enforce(planned, required(rotationRequirements, planned, operation, request));
  }
  return planned;
}

/** Reports what a rotation would break outside its target. */
async function checkSideEffects(
  call: OperationCall,
  secret: SecretRecord,
  functionArn = secret.rotation?.functionArn,
): Promise<CheckFinding[]> {
  const [moved, copies, takeover] = await Promise.all([
    checkForMovedDatabase(call, secret),
    findRemainingCopies(call, secret, functionArn),
    askStandbys(call.deps, secret),
  ]);
  const findings = [...moved, ...copies];
  return takeover === undefined ? findings : [...findings, takeoverFinding(takeover)];
}

function takeoverFinding(takeover: PossibleTakeover): CheckFinding {
  const { region, isPrimary } = takeover;
  const sentence = `${describeTakeover(takeover)}. Scheduled rotations wait, because one here would break the password there.`;
  if (isPrimary) return { verdict: "fails", region, sentence };
  const advice = "Repair the link, or rotate manually if you know that it has not taken over.";
  return { verdict: "untried", region, sentence: `${sentence} ${advice}` };
}

function summarize(findings: readonly CheckFinding[]): ResponseOf<"CheckRotation"> {
  return {
    passed: findings.every(({ verdict }) => verdict !== "fails"),
    // A mere warning that the database may have moved does not make the check incomplete. The other
    // address may be a connection pooler, through which rotations work.
    complete: findings.every(
      ({ verdict, hasMoved }) => verdict === "works" || (verdict === "untried" && hasMoved),
    ),
    findings,
  };
}

/** Runs the rotation function's own check, and reports an expected error as a failed finding. */
async function checkTarget(
  functionAt: FunctionAt,
  place: FunctionPlace,
  call: CheckCall,
): Promise<readonly Finding[]> {
  try {
    const found = functionAt(place);
    if (found.check !== undefined) return await found.check(call);
    const sentence = `The function ${place.name} has no check. Watch the first rotation.`;
    return [{ verdict: "untried", sentence }];
  } catch (error) {
    if (!(error instanceof RotationError)) throw error;
    return [{ verdict: "fails", sentence: error.message }];
  }
}
