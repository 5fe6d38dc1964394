// Delays changing the target until the new version has reached the secret's replicas, so that
// clients in other regions can read the new password. An unreachable region must not block
// rotations for days, so the wait is short unless a tag makes it mandatory. It is a tag because
// every AWS Secrets Manager client can set one.
import type { RotationRun } from "../../core/secrets/rotation.ts";
import {
  compareMarks,
  copyRegions,
  isOwed,
  type RegionCopy,
} from "../../core/secrets/placement.ts";
import type { SecretRecord, SecretTarget } from "../../core/secrets/secret.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { RotationError } from "./functions/rotation-function.ts";

/** The tag that makes the wait mandatory. */
const strictTag = { key: "holdfast:rotation", value: "strict" } as const;

export interface ArrivalDeps {
  readonly view: () => Pick<StateView, "secret">;
  /** Calls `callback` after `ms`. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
}

const pollMs = 100;
/** After this many polls, a strict rotation fails its attempt and any other proceeds. */
const maxChecks = { strict: 300, usual: 30 } as const;

/**
 * Resolves immediately for a secret without replicas. With the strict tag, throws a `RotationError`
 * that names the regions that still lack the version after 30 seconds.
 */
export async function waitForCopies(
  { view, later }: ArrivalDeps,
  { name }: SecretTarget,
  { versionId }: RotationRun,
  signal: AbortSignal,
): Promise<void> {
  for (let check = 0; ; check += 1) {
    const secret = view().secret(name);
    const missing = regionsWithout(secret, versionId);
    if (missing.length === 0 || signal.aborted) return;
    const isCertain = isStrict(secret);
    if (!isCertain && check === maxChecks.usual) return;
    if (check === maxChecks.strict) throw new RotationError("transport", messageOn(missing));
    await new Promise<void>((resolve) => {
      later(pollMs, resolve);
    });
  }
}

function regionsWithout(
  secret: SecretRecord | undefined,
  versionId: string,
): readonly RegionCopy[] {
  if (secret?.placement === undefined) return [];
  const { placement, versions } = secret;
  const written = versions.get(versionId)?.written;
  return copyRegions(secret).filter((copy) => {
    if (copy.failure !== undefined) return true;
    // Only this version matters: later changes to the secret may still be pending replication.
    const hasVersion = written && copy.answered && compareMarks(copy.answered, written) >= 0;
    return hasVersion !== true && isOwed(copy, placement);
  });
}

function isStrict(secret: SecretRecord | undefined): boolean {
  return (secret?.tags ?? []).some(
    ({ key, value }) => key === strictTag.key && value === strictTag.value,
  );
}

function messageOn(missing: readonly RegionCopy[]): string {
  const regions = missing.map(({ region, failure }) =>
    failure === undefined ? region : `${region} (${failure})`,
  );
  return (
    `The new value has not been replicated to ${regions.join(", ")}. The secret has the tag ` +
    `${strictTag.key}=${strictTag.value}, so the target is changed only when every replica has the value. Check the replication status.`
  );
}
