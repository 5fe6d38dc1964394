// Checks and carries out a rotation set-up that rotation-setup.ts has planned. A set-up stores a
// database's address, user and password in one secret, called the login, and makes variables such
// as DB_URL refer to that secret.
//
// A client calls `checkPlan`, shows the result to the operator, and calls `setUp` once they agree.
// Both send the planned login to CheckRotation, which tries it without storing it. Only if that
// check passes does `setUp` write the login and the variables, in one batch, and then schedule the
// rotation. If DB_URL has a wrong password, for example, no secret changes.
//
// Servers up to 0.6.0 can check only a stored login. With them, `setUp` writes the login first,
// and reverts that write if the check does not pass.
import type {
  CheckRotationRequest,
  CheckRotationResponse,
  RotationFinding,
  SecretChange,
} from "../../../generated/public-contract.ts";
import { ignoreErrorCodes } from "../../environments/shared/read-definitions.ts";
import type { RotationPlan } from "./rotation-setup.ts";

export interface SetupCalls {
  change(changes: readonly SecretChange[]): Promise<unknown>;
  check(request: CheckRotationRequest): Promise<CheckRotationResponse>;
  schedule(request: {
    secretId: string;
    rotationLambdaArn: string;
    rotationRules: { automaticallyAfterDays: number };
    rotateImmediately: false;
  }): Promise<unknown>;
}

export interface SetupResult {
  /** A set-up takes effect only if the outcome is `passed`. */
  readonly outcome: "passed" | "failed" | "has risks";
  /** The failures and warnings that the operator must see. */
  readonly findings: readonly RotationFinding[];
  /**
   * Names the risks that the operator has not accepted. A risk is a finding, such as a copy of the
   * password, that stops the set-up until the operator accepts it by name.
   */
  readonly risks: readonly string[];
}

/** Checks the plan before the operator agrees to it. Writes nothing to Holdfast or the database. */
export async function checkPlan(
  plan: RotationPlan,
  calls: Pick<SetupCalls, "check">,
): Promise<SetupResult> {
  const checked = await checkWithFallback(plan, calls, { readOnly: true });
  if (checked !== undefined) return checked.result;
  const sentence =
    "The server runs an earlier release, so the database is checked only after you agree.";
  return judgeFindings(plan, [{ verdict: "untried", sentence }]);
}

/** Runs the full check, which may create a temporary database user, and then applies the plan. */
export async function setUp(plan: RotationPlan, calls: SetupCalls): Promise<SetupResult> {
  const checked = await checkWithFallback(plan, calls, { readOnly: false });
  if (checked?.result.outcome === "passed") {
    const changes = [...checked.loginChanges, ...plan.variableChanges];
    if (changes.length > 0) await calls.change(changes);
  }
  const result = checked?.result ?? (await applyOnOlderServer(plan, calls));
  if (result.outcome === "passed" && plan.days !== undefined) {
    await calls.schedule({
      secretId: plan.login,
      rotationLambdaArn: plan.functionName,
      rotationRules: { automaticallyAfterDays: plan.days },
      rotateImmediately: false,
    });
  }
  return result;
}

/**
 * If the plan has no `days`, the login keeps its schedule and its rotation function. The request
 * then names no function, so that the server checks the one that the login already has.
 */
function checkRequest({ login, functionName, days }: RotationPlan): CheckRotationRequest {
  return { secretId: login, ...(days !== undefined && { rotationLambdaArn: functionName }) };
}

const addressesUntried =
  "So rotations try no other address, and do not wait after a move. Repeat the set-up once Holdfast can log in there.";

interface CheckedLogin {
  readonly result: SetupResult;
  /** The change to the login's secret that was checked. The set-up must write exactly this one. */
  readonly loginChanges: readonly SecretChange[];
}

/**
 * Checks the planned login. Returns undefined if the server is too old to check an unsaved login.
 *
 * The login's field `sameServer` lists other addresses of the database. Holdfast may be unable to
 * reach one of them, such as an application's sidecar, although the login is correct. If the check
 * fails and the plan has the fallback `withoutAddresses`, this function therefore checks again
 * without `sameServer`.
 *
 * If the second check does not fail, the set-up goes on without `sameServer`, and the failures of
 * the first check become warnings. Otherwise the result is that of the first check.
 */
async function checkWithFallback(
  plan: RotationPlan,
  calls: Pick<SetupCalls, "check">,
  mode: { readonly readOnly: boolean },
): Promise<CheckedLogin | undefined> {
  const { loginChanges, withoutAddresses } = plan;
  const first = await checkUnsaved(plan, calls, mode);
  if (first === undefined) return undefined;
  if (first.outcome !== "failed" || !withoutAddresses) return { result: first, loginChanges };
  const second = await checkUnsaved({ ...plan, loginChanges: withoutAddresses }, calls, mode);
  if (second === undefined || second.outcome === "failed") return { result: first, loginChanges };
  const warnings = first.findings
    .filter(isFatal)
    .map(({ sentence }) => ({ verdict: "untried", sentence: `${sentence} ${addressesUntried}` }));
  return {
    result: { ...second, findings: [...second.findings, ...warnings] },
    loginChanges: withoutAddresses,
  };
}

/** Has the server check the login without storing it. Returns undefined if the server cannot. */
async function checkUnsaved(
  plan: RotationPlan,
  calls: Pick<SetupCalls, "check">,
  { readOnly }: { readonly readOnly: boolean },
): Promise<SetupResult | undefined> {
  const { versions, kmsKeyId, tags } = plan.loginChanges[0] ?? {};
  const setup = { secretString: versions?.[0]?.secretString, kmsKeyId, tags, readOnly };
  // An older server ignores `setup` and looks for a stored login, which may not exist. `copiesOnly`
  // keeps that server from contacting the database. A newer server ignores `copiesOnly` if the
  // request has `setup`.
  const request = { ...checkRequest(plan), setup, copiesOnly: true };
  const response = await ignoreErrorCodes(["secret_not_found"], calls.check(request));
  return response?.isForSetup === true ? judgeFindings(plan, response.findings) : undefined;
}

/** Decides from the server's findings whether the set-up may go on. */
function judgeFindings(plan: RotationPlan, all: readonly RotationFinding[]): SetupResult {
  const findings = all
    .filter(({ verdict }) => verdict !== "works")
    .filter(({ copy }) => copy === undefined || !plan.explained.has(copy))
    .map((finding) => markCopyAsRisk(plan, finding));
  const allRisks = new Set(findings.flatMap(({ risk }) => risk ?? []));
  const risks = [...allRisks].filter((risk) => !plan.accepted.includes(risk));
  if (findings.some(isFatal)) return { outcome: "failed", findings, risks };
  return { outcome: risks.length > 0 ? "has risks" : "passed", findings, risks };
}

/** Whether the finding is a failure that the operator cannot accept as a risk. */
function isFatal({ verdict, risk }: RotationFinding): boolean {
  return verdict === "fails" && risk === undefined;
}

/** Turns a finding about a copy into a risk, which the operator can accept by the copy's name. */
function markCopyAsRisk(plan: RotationPlan, finding: RotationFinding): RotationFinding {
  const { verdict, copy, risk } = finding;
  if (copy === undefined) return finding;
  // The same password at another address is normally only a warning. But Holdfast's search for
  // copies ignores `sameServer`, and so takes the database's own pooler for another database. If
  // the database has such other addresses, the finding may be a real copy, and becomes a risk.
  const isAtOtherAddress = verdict !== "fails" && risk === undefined;
  if (isAtOtherAddress && !plan.hasAliases) return finding;
  const problem =
    risk === undefined
      ? "holds a copy of the login"
      : "has the same password, for an unknown server";
  // The server advises a reference to the login's secret, but that secret may not exist yet.
  const advice = `Replace each copied variable with a reference to the original, such as ${plan.reference}.`;
  return { ...finding, risk: copy, sentence: `${copy} ${problem}. ${advice}` };
}

/** Writes the login, checks it, and then writes the variables. A failure reverts the login. */
async function applyOnOlderServer(plan: RotationPlan, calls: SetupCalls): Promise<SetupResult> {
  const { loginChanges, variableChanges } = plan;
  if (loginChanges.length > 0) await calls.change(loginChanges);
  const { findings } = await calls.check(checkRequest(plan)).catch(async (error: unknown) => {
    await revertLogin(plan, calls);
    throw error;
  });
  const result = judgeFindings(plan, findings);
  if (result.outcome !== "passed") {
    await revertLogin(plan, calls);
  } else if (variableChanges[0] !== undefined) {
    const { name, expectedVersionId } = variableChanges[0];
    await calls.change(variableChanges).catch(async (error: unknown) => {
      // The write may have succeeded although its response was lost, and then the variables need
      // the login. So revert the login only if the first variable still has its old version.
      const stillUnconverted: SecretChange = { name, action: "update", expectedVersionId };
      await revertLogin(plan, calls, [stillUnconverted]).catch(() => undefined);
      throw error;
    });
  }
  return result;
}

/** Reverts the write to the login's secret, in a batch that applies only if `conditions` hold. */
async function revertLogin(
  { loginChanges, undo }: RotationPlan,
  calls: SetupCalls,
  conditions: readonly SecretChange[] = [],
): Promise<void> {
  if (loginChanges.length === 0) return;
  // A policy may forbid deletion without recovery, so a second attempt uses an ordinary deletion.
  const recoverable = { ...undo, forceDeleteWithoutRecovery: undefined };
  await calls.change([...conditions, undo]).catch(() => calls.change([...conditions, recoverable]));
}
