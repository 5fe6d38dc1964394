// What all built-in functions share: the four steps around a pending version (AWS: "Lambda rotation
// functions"), their time limit, and the findings of a check.
import { later } from "../../../base/clock.ts";
import {
  misconfigured,
  RotationError,
  type CheckCall,
  type Finding,
  type LoginState,
  type RotationCall,
  type RotationFunction,
} from "./rotation-function.ts";
import type { ObjectionCode } from "../shared/objections.ts";

/** What differs between kinds of credential. Each value is the SecretString of a version. */
export interface CredentialKind {
  /** Generates the value after `current`. Calls the target only if the target issues values. */
  next(call: RotationCall, current: string): Promise<string>;
  /** Overrides `storePending`. */
  readonly store?: typeof storePending;
  set(call: RotationCall, pending: string): Promise<void>;
  test(call: RotationCall, pending: string): Promise<void>;
  check?(call: CheckCall, current: string): Promise<readonly Finding[]>;
  tryCurrent?(call: CheckCall, current: string): Promise<LoginState>;
}

const stepLimitMs = 30_000;

/** Builds the rotation function for one kind of credential. */
export function inFourSteps(name: string, kind: CredentialKind): RotationFunction {
  const [check, tryCurrent] = [kind.check?.bind(kind), kind.tryCurrent?.bind(kind)];
  return {
    name,
    createSecret: (call) =>
      unlessFinished(call, async (step) => {
        if ((await pendingValue(step)) !== undefined) return;
        const next = await kind.next(step, await currentValue(step));
        await (kind.store ?? storePending)(step, next);
      }),
    setSecret: (call) =>
      unlessFinished(call, async (step) => kind.set(step, await requirePendingValue(step))),
    testSecret: (call) =>
      unlessFinished(call, async (step) => kind.test(step, await requirePendingValue(step))),
    finishSecret: (call) => unlessFinished(call, moveCurrentLabel),
    ...(tryCurrent && {
      tryCurrent: (call, instead) =>
        inTime(call, async (step) => tryCurrent(step, instead ?? (await currentValue(step)))),
    }),
    ...(check && {
      check: (call) => inTime(call, async (step) => check(step, await currentValue(step))),
    }),
  };
}

export async function storePending(call: RotationCall, value: string): Promise<void> {
  await call.secrets.putSecretValue(call.clientRequestToken, value, ["AWSPENDING"]);
}

/** Returns the AWSCURRENT value, which every function starts from. Throws if there is none. */
export async function currentValue({ secrets, secretArn }: CheckCall): Promise<string> {
  const value = await secrets.getSecretValue(secretArn, { versionStage: "AWSCURRENT" });
  if (value !== undefined) return value;
  throw misconfigured(
    "The secret has no SecretString under AWSCURRENT. Put its first value, then rotate.",
  );
}

/** Skips `work` if the version is already current, which means an earlier attempt finished. */
async function unlessFinished(
  call: RotationCall,
  work: (step: RotationCall) => Promise<void>,
): Promise<void> {
  await inTime(call, async (step) => {
    const labels = (await step.secrets.describeVersions()).get(step.clientRequestToken) ?? [];
    if (labels.includes("AWSCURRENT")) return;
    if (!labels.includes("AWSPENDING")) {
      throw misconfigured(
        `Version ${step.clientRequestToken} of the secret is not labelled AWSPENDING. ` +
          "Start the rotation again.",
      );
    }
    await work(step);
  });
}

/** Throws `transport` when the caller's signal aborts or the step exceeds its time limit. */
async function inTime<Call extends CheckCall, Reply>(
  call: Call,
  work: (step: Call) => Promise<Reply>,
): Promise<Reply> {
  return await withinLimit(call.signal, stepLimitMs, (signal) =>
    untilEnded(signal, () => work({ ...call, signal })),
  );
}

async function untilEnded<Reply>(signal: AbortSignal, work: () => Promise<Reply>): Promise<Reply> {
  return await new Promise<Reply>((resolve, reject) => {
    const end = (): void => {
      reject(
        new RotationError(
          "transport",
          "The step timed out after 30 seconds or was cancelled. Check that the target responds.",
        ),
      );
    };
    if (signal.aborted) {
      end();
      return;
    }
    signal.addEventListener("abort", end, { once: true });
    work()
      .then(resolve, reject)
      .finally(() => {
        signal.removeEventListener("abort", end);
      });
  });
}

function pendingValue({ secrets, secretArn, ...call }: RotationCall): Promise<string | undefined> {
  return secrets.getSecretValue(secretArn, {
    versionId: call.clientRequestToken,
    versionStage: "AWSPENDING",
  });
}

async function requirePendingValue(call: RotationCall): Promise<string> {
  const value = await pendingValue(call);
  if (value !== undefined) return value;
  throw misconfigured("The pending version has no value: run createSecret.");
}

async function moveCurrentLabel({ secrets, clientRequestToken }: RotationCall): Promise<void> {
  const versions = await secrets.describeVersions();
  const holder = Array.from(versions).find(([, labels]) => labels.includes("AWSCURRENT"))?.[0];
  await secrets.updateVersionStage({
    versionStage: "AWSCURRENT",
    moveToVersionId: clientRequestToken,
    removeFromVersionId: holder,
  });
}

/**
 * Gives `work` a signal that aborts with `signal` or after `limitMs`. Unlike `AbortSignal.timeout`,
 * it leaves no timer behind, and never aborts once `work` has finished.
 */
export async function withinLimit<Reply>(
  signal: AbortSignal,
  limitMs: number,
  work: (limited: AbortSignal) => Promise<Reply>,
): Promise<Reply> {
  const limit = new AbortController();
  const end = (): void => {
    limit.abort();
  };
  if (signal.aborted) end();
  signal.addEventListener("abort", end, { once: true });
  const stopWaiting = later(limitMs, end);
  try {
    return await work(limit.signal);
  } finally {
    stopWaiting();
    signal.removeEventListener("abort", end);
  }
}

/** Returned by a probe that could try nothing at all. The probe then does not count as `works`. */
export const notUndoable =
  "The password change was not tried, because it cannot be undone. Watch the first rotation.";

/** For databases where a check cannot leave a temporary user in place long enough to log in. */
export const cloneLoginUntried =
  "A login as the clone was not tried. If it fails, the secret keeps its current value.";

export const revocationsNotCopied =
  "Revocations are not copied to the clone. Revoke privileges from both users.";

export const notRehearsed =
  "A rotation of a temporary user was not tried yet. The set-up tries it after you agree.";

export const forgottenOnRestart =
  "After a rotation, a restart of Redis would lock applications out.";

export const sentinelLockedOut =
  "A Sentinel logs in as this user, and a rotation does not update its auth-pass. Give it a user of its own.";

function riskOf(code: ObjectionCode, name: string): Pick<Finding, "risk" | "objection"> {
  return { risk: name, objection: { code, acceptAs: name } };
}

/** An engine reports these two objections by returning their constants. */
const risks = new Map([
  [forgottenOnRestart, riskOf("redis_persistence", "redis-persistence")],
  [sentinelLockedOut, riskOf("redis_sentinel", "redis-sentinel")],
]);

export interface Check {
  /** The statement that holds if the probe succeeds. */
  readonly what: string;
  /** Throws `RotationError` if it does not hold. Returns a message for each thing not tried. */
  readonly look: () => Promise<readonly string[]>;
}

/** Runs the probes in order. Skips those after a failure, which would fail for the same reason. */
export async function findingsOf(checks: readonly Check[]): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const { what, look } of checks) {
    if (findings.some(({ verdict }) => verdict === "fails")) {
      findings.push({ verdict: "untried", sentence: what });
      continue;
    }
    findings.push(...(await found(what, look)));
  }
  return findings;
}

async function found(what: string, check: Check["look"]): Promise<readonly Finding[]> {
  try {
    const untried = await check();
    const rest = untried.map(
      (sentence) => ({ verdict: "untried", sentence, ...risks.get(sentence) }) as const,
    );
    const isSkipped = untried.includes(notUndoable) || untried.includes(notRehearsed);
    return isSkipped ? rest : [{ verdict: "works", sentence: what }, ...rest];
  } catch (error) {
    if (!(error instanceof RotationError)) throw error;
    return [{ verdict: "fails", sentence: `${what.replace(/\.$/, "")}: ${error.message}` }];
  }
}
