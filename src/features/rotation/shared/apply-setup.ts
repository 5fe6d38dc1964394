// Checks a plan of rotation-setup.ts at the database, and carries it out.
import type {
  CheckRotationRequest,
  CheckRotationResponse,
  RotationFinding,
  SecretChange,
} from "../../../generated/public-contract.ts";
import { unless } from "../../environments/shared/read-definitions.ts";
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
  /** Unless the check has passed, nothing has changed. */
  readonly outcome: "passed" | "failed" | "has risks";
  /** The findings that the user must see: all but the successes. */
  readonly findings: readonly RotationFinding[];
  /** The names of the risks that the user has not accepted. */
  readonly risks: readonly string[];
}

/** Runs before the user is asked, so it writes nothing to Holdfast or the database. */
export async function checkPlan(
  plan: RotationPlan,
  calls: Pick<SetupCalls, "check">,
): Promise<SetupResult> {
  const sentence =
    "The server runs an earlier release, so the database is checked only after you agree.";
  return (
    (await checkWithFallback(plan, calls, { readOnly: true }))?.result ??
    resultOf(plan, [{ verdict: "untried", sentence }])
  );
}

export async function setUp(plan: RotationPlan, calls: SetupCalls): Promise<SetupResult> {
  const { login: secretId, functionName: rotationLambdaArn, ofVariables, days } = plan;
  const { result: checked, ofLogin = [] } =
    (await checkWithFallback(plan, calls, { readOnly: false })) ?? {};
  const changes = [...ofLogin, ...ofVariables];
  if (checked?.outcome === "passed" && changes.length > 0) await calls.change(changes);
  const result = checked ?? (await writeAndCheck(plan, calls));
  if (result.outcome === "passed" && days !== undefined) {
    const rotationRules = { automaticallyAfterDays: days };
    await calls.schedule({ secretId, rotationLambdaArn, rotationRules, rotateImmediately: false });
  }
  return result;
}

function requestFor({ login, functionName, days }: RotationPlan): CheckRotationRequest {
  return { secretId: login, ...(days !== undefined && { rotationLambdaArn: functionName }) };
}

const addressesUntried =
  "So rotations try no other address, and do not wait after a move. Repeat the set-up once Holdfast can log in there.";

/** An address that only applications can use is a warning, and the login then gets no list. */
async function checkWithFallback(
  plan: RotationPlan,
  calls: Pick<SetupCalls, "check">,
  mode: { readonly readOnly: boolean },
): Promise<({ readonly result: SetupResult } & Pick<RotationPlan, "ofLogin">) | undefined> {
  const { ofLogin, withoutAddresses } = plan;
  const result = await checkUnsaved(plan, calls, mode);
  if (result?.outcome !== "failed" || !withoutAddresses) return result && { result, ofLogin };
  const second = await checkUnsaved({ ...plan, ofLogin: withoutAddresses }, calls, mode);
  if (second === undefined || second.outcome === "failed") return { result, ofLogin };
  const warnings = result.findings
    .filter(({ verdict, risk }) => verdict === "fails" && risk === undefined)
    .map(({ sentence }) => ({ verdict: "untried", sentence: `${sentence} ${addressesUntried}` }));
  return {
    result: { ...second, findings: [...second.findings, ...warnings] },
    ofLogin: withoutAddresses,
  };
}

/** Returns undefined if the server ignores `setup`. `copiesOnly` keeps it off the database. */
async function checkUnsaved(
  plan: RotationPlan,
  calls: Pick<SetupCalls, "check">,
  { readOnly }: { readonly readOnly: boolean },
): Promise<SetupResult | undefined> {
  const { versions, kmsKeyId, tags } = plan.ofLogin[0] ?? {};
  const setup = { secretString: versions?.[0]?.secretString, kmsKeyId, tags, readOnly };
  const request = { ...requestFor(plan), setup, copiesOnly: true };
  const response = await unless(["secret_not_found"], calls.check(request));
  return response?.isForSetup === true ? resultOf(plan, response.findings) : undefined;
}

function resultOf(plan: RotationPlan, all: readonly RotationFinding[]): SetupResult {
  // The server's own message advises a reference to the login, which may not exist.
  const advice = `Replace each copied variable with a reference to the original, such as ${plan.reference}.`;
  const findings = all
    .filter(({ verdict, copy = "" }) => verdict !== "works" && !plan.explained.has(copy))
    .map((each) => {
      const { verdict, copy, risk } = each;
      const isCopy =
        copy !== undefined && (verdict === "fails" || risk !== undefined || plan.hasAliases);
      const sentence = `${copy} ${risk === undefined ? "holds a copy of the login" : "has the same password, for an unknown server"}. ${advice}`;
      return isCopy ? { ...each, risk: copy, sentence } : each;
    });
  const named = new Set(findings.flatMap(({ risk }) => risk ?? []));
  const risks = [...named].filter((risk) => !plan.accepted.includes(risk));
  if (findings.some(({ verdict, risk }) => verdict === "fails" && risk === undefined)) {
    return { outcome: "failed", findings, risks };
  }
  return { outcome: risks.length > 0 ? "has risks" : "passed", findings, risks };
}

/** Release 0.6.0 checks only a stored login, so that is written first, and undone on a failure. */
async function writeAndCheck(plan: RotationPlan, calls: SetupCalls): Promise<SetupResult> {
  const { ofLogin, ofVariables } = plan;
  if (ofLogin.length > 0) await calls.change(ofLogin);
  const undo = async (...conditions: readonly SecretChange[]): Promise<void> => {
    if (ofLogin.length === 0) return;
    // A policy may forbid deletion without recovery.
    const recoverable = { ...plan.undo, forceDeleteWithoutRecovery: undefined };
    await calls
      .change([...conditions, plan.undo])
      .catch(() => calls.change([...conditions, recoverable]));
  };
  const { findings } = await calls.check(requestFor(plan)).catch(async (error: unknown) => {
    await undo();
    throw error;
  });
  const result = resultOf(plan, findings);
  if (result.outcome !== "passed") await undo();
  else if (ofVariables[0] !== undefined) {
    const { name, expectedVersionId } = ofVariables[0];
    await calls.change(ofVariables).catch(async (error: unknown) => {
      // If only the response was lost, the variables need the login, and this condition fails.
      await undo({ name, action: "update", expectedVersionId }).catch(() => undefined);
      throw error;
    });
  }
  return result;
}
