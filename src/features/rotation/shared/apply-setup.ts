// Checks and carries out a rotation set-up that rotation-setup.ts has planned. A set-up stores a
// database's address, user and password in one secret, called the login, and makes variables such
// as DB_URL refer to that secret.
//
// A client calls `checkPlan`, shows the result to the operator, and calls `setUp` once they agree.
// Both send the planned login to CheckRotation, which tries it without storing it. Only if that
// check passes does `setUp` write the login and the variables, in one batch, and then schedule the
// rotation. If DB_URL has a wrong password, for example, no secret changes.
//
// The server alone judges the rotation (objections.ts).
import type {
  AcceptObjectionsRequest,
  CheckRotationRequest,
  CheckRotationResponse,
  RotationFinding,
  SecretChange,
} from "../../../generated/public-contract.ts";
import { isOpenObjection } from "./objections.ts";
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
  accept(request: AcceptObjectionsRequest): Promise<unknown>;
}

export interface SetupResult {
  /** A set-up takes effect only if the outcome is `passed`. */
  readonly outcome: "passed" | "failed" | "has risks";
  /** The failures and warnings that the operator must see. `risk` names what they can accept. */
  readonly findings: readonly RotationFinding[];
  /** Names the objections that the operator must remove or accept. */
  readonly risks: readonly string[];
  /** These keys must be stored with the login. */
  readonly acceptedKeys: readonly string[];
}

/** Checks the plan before the operator agrees to it. Writes nothing to Holdfast or the database. */
export function checkPlan(
  plan: RotationPlan,
  calls: Pick<SetupCalls, "check">,
): Promise<SetupResult> {
  return checkUnsaved(plan, calls, { readOnly: true });
}

/** Runs the full check, which may create a temporary database user, and then applies the plan. */
export async function setUp(plan: RotationPlan, calls: SetupCalls): Promise<SetupResult> {
  const result = await checkUnsaved(plan, calls, { readOnly: false });
  if (result.outcome !== "passed") return result;
  const changes = [...plan.loginChanges, ...plan.variableChanges];
  if (changes.length > 0) await calls.change(changes);
  if (plan.days !== undefined) {
    await calls.schedule({
      secretId: plan.login,
      rotationLambdaArn: plan.functionName,
      rotationRules: { automaticallyAfterDays: plan.days },
      rotateImmediately: false,
    });
  }
  await calls.accept({ secretId: plan.login, keys: result.acceptedKeys });
  return result;
}

/** Has the server check the plan without storing it. */
async function checkUnsaved(
  plan: RotationPlan,
  calls: Pick<SetupCalls, "check">,
  { readOnly }: { readonly readOnly: boolean },
): Promise<SetupResult> {
  const { versions, kmsKeyId, tags } = plan.loginChanges[0] ?? {};
  const variables = plan.variableChanges.flatMap(({ name, versions: [version] = [] }) =>
    version?.secretString === undefined ? [] : { name, secretString: version.secretString },
  );
  const planned = { variables, accept: plan.accepted };
  const setup = { secretString: versions?.[0]?.secretString, kmsKeyId, tags, readOnly, planned };
  // Without `days`, the login keeps its rotation function, which the server then checks.
  const named = plan.days !== undefined && { rotationLambdaArn: plan.functionName };
  return readJudgement(plan, await calls.check({ secretId: plan.login, ...named, setup }));
}

function readJudgement(plan: RotationPlan, response: CheckRotationResponse): SetupResult {
  const { acceptedKeys } = response;
  const findings = response.findings
    .filter(({ verdict, objection }) => verdict !== "works" || objection?.isAccepted)
    .map((finding) => withOrder(plan, withRisk(plan, finding)))
    .concat(findUnusedAcceptances(plan, response));
  const failures = findings.filter(({ verdict }) => verdict === "fails");
  const risks = [...new Set(failures.flatMap(({ risk }) => risk ?? []))];
  if (failures.some(({ risk }) => risk === undefined)) {
    return { outcome: "failed", findings, risks, acceptedKeys };
  }
  return { outcome: risks.length > 0 ? "has risks" : "passed", findings, risks, acceptedKeys };
}

function findUnusedAcceptances(
  plan: RotationPlan,
  { findings }: CheckRotationResponse,
): RotationFinding[] {
  const names = findings.flatMap(({ objection, copy }) => [objection?.acceptAs, copy]);
  const known = new Set([...names, ...plan.untriedVariables]);
  return plan.accepted
    .filter((name) => !known.has(name))
    .map((name) => ({ verdict: "untried", sentence: `No objection has the name ${name}.` }));
}

/** An unusable address is accepted by the name of a variable that connects there. */
function withRisk(plan: RotationPlan, finding: RotationFinding): RotationFinding {
  const { position, acceptAs } = finding.objection ?? {};
  const risk = position === undefined ? acceptAs : plan.variablesAtAliases[position]?.[0];
  return risk === undefined ? finding : { ...finding, risk };
}

/** The server suggests a reference to the login, which a first set-up has yet to create. */
function withOrder({ login, isNew }: RotationPlan, finding: RotationFinding): RotationFinding {
  const isCopy = isOpenObjection(finding) && finding.objection?.code === "copy";
  if (!isCopy || !isNew) return finding;
  const order = `${login} exists only after the set-up, so accept this objection now, and replace the copy before the first rotation.`;
  return { ...finding, sentence: `${finding.sentence} ${order}` };
}
