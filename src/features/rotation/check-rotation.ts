// CheckRotation: a dry run in which the rotation function tests what a rotation will need.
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
  type Finding,
  type RotationFunction,
} from "./functions/rotation-function.ts";
import { rotationRequirements } from "./operations/requirements.ts";
import { HostedSecrets, inNameOf } from "./hosted-secrets.ts";
import { movedFindings } from "./moved-database.ts";
import { askStandbys, doubtText } from "./standbys.ts";
import { remainingCopies, type CopyFinding } from "./remaining-copies.ts";

export type FunctionAt = (place: FunctionPlace) => RotationFunction;

const timeoutMs = 40_000;
/** Limit on concurrent checks: each may hold driver processes that are connected to a target. */
const maxChecks = 4;

/** `functionAt` must resolve functions in the same way as for a real rotation. */
export function checkHandlers(functionAt: FunctionAt): HandlersFor<"CheckRotation"> {
  let underWay = 0;
  const checkRotation = async (call: OperationCall, given: RequestOf<"CheckRotation">) => {
    const secret = findLiveSecret(call, given.secretId);
    if (given.copiesOnly === true) {
      return resultOf(await surroundings(call, secret, given.rotationLambdaArn));
    }
    const request = { rotationLambdaArn: resolveFunctionName(call.deps, given.rotationLambdaArn) };
    const functionArn = request.rotationLambdaArn ?? secret.rotation?.functionArn;
    if (functionArn === undefined) throw refuseCall("rotation_not_configured", {});
    requireArn(functionArn);
    const { group, identity, functionRules } = call.deps;
    const place = findRotationFunction({ view: group.view, identity, functionRules }, functionArn);
    if (place === undefined) throw refuseCall("rotation_function_denied", {});
    const { name, arn, rotation } = secret;
    // As in RotateSecret, a caller who names a function becomes the rotation's principal. Otherwise
    // the principal who configured the rotation stays.
    const responding = request.rotationLambdaArn === undefined ? rotation : undefined;
    const deps = { ...call.deps, authorize: () => undefined };
    const ownCall = () => callWith(call, { deps });
    const secrets = new HostedSecrets({
      target: { name, arn },
      attempt: undefined,
      unsaved: given.setup?.secretString,
      ownCall,
      callInName: () => (responding === undefined ? call : inNameOf(call, responding)),
    });
    const signal = AbortSignal.timeout(timeoutMs);
    if (underWay >= maxChecks) throw refuseCall("overloaded", { full: "rotation_checks" });
    underWay += 1;
    try {
      const check = { secretArn: arn, signal, secrets, metadata: metadataOf(secret) };
      const findings = await findingsOf(functionAt, place, {
        ...check,
        isReadOnly: given.setup?.readOnly,
      });
      return resultOf([...findings, ...(await surroundings(call, secret, functionArn))]);
    } finally {
      underWay -= 1;
    }
  };
  return {
    async CheckRotation(call, given) {
      if (given.setup === undefined) return checkRotation(call, given);
      const result = await checkRotation(await asIfStored(call, given), {
        ...given,
        copiesOnly: false,
      });
      return { ...result, isForSetup: true };
    },
  };
}

/** Returns a call that sees the unsaved value. Throws unless the caller may store and rotate it. */
async function asIfStored(
  call: OperationCall,
  { secretId: name, rotationLambdaArn, setup = {} }: RequestOf<"CheckRotation">,
): Promise<OperationCall> {
  const { secretString, kmsKeyId, tags } = setup;
  if (secretString === undefined) return call;
  const { group, entropy } = call.deps;
  const stored = group.view.secret(name);
  // A tag that is only planned must not open a stored secret to the caller.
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

/** What a rotation would break outside its target. */
async function surroundings(
  call: OperationCall,
  secret: SecretRecord,
  functionArn = secret.rotation?.functionArn,
): Promise<CopyFinding[]> {
  const [moved, copies, doubt] = await Promise.all([
    movedFindings(call, secret),
    remainingCopies(call, secret, functionArn),
    askStandbys(call.deps, secret),
  ]);
  if (doubt === undefined) return [...moved, ...copies];
  const sentence = `${doubtText(doubt)}. Scheduled rotations wait, because one here would break the password there.${doubt.isPrimary ? "" : " Repair the link, or rotate manually if you know that it has not taken over."}`;
  return [
    ...moved,
    ...copies,
    { verdict: doubt.isPrimary ? "fails" : "untried", region: doubt.region, sentence },
  ];
}

function resultOf(findings: readonly CopyFinding[]): ResponseOf<"CheckRotation"> {
  return {
    passed: findings.every(({ verdict }) => verdict !== "fails"),
    // A login without a list of addresses may have a pooler, through which rotations work.
    complete: findings.every(
      ({ verdict, hasMoved }) => verdict === "works" || (verdict === "untried" && hasMoved),
    ),
    findings,
  };
}

/** Rejects a name that did not resolve to an ARN: no function has that name. */
function requireArn(name: string): void {
  if (!name.startsWith("arn:")) throw refuseCall("rotation_function_unknown", { name });
}

function metadataOf({ rotation }: SecretRecord): CheckCall["metadata"] {
  return rotation?.partner?.metadata;
}

type CheckCall = Parameters<NonNullable<RotationFunction["check"]>>[0];

async function findingsOf(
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
