// Starts the rotations that `access offboard --rotate` requests for the secrets known to a leaver,
// the person who is being offboarded. A rotation is not started if its database has moved, or if it
// would fail without the leaver's access. The report then says why, and counts as incomplete.
//
// With alternating users or Redis, two passwords work at a time, so the secret is rotated twice.
// Suppose that the leaver knows the password of `app`. The first rotation switches the secret to
// `app_clone`, and only the second one gives `app` a new password.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type { Configured } from "./creations.ts";
import { pause, type Inquiry } from "./inquiry.ts";
import { codeOf } from "../../../contract/api-client.ts";
import type { Exposure } from "./known-values.ts";
import type { RotationFinding, SeenVersion } from "../../../generated/public-contract.ts";

/** The client waits this long for the first of two rotations to finish. */
const firstRotation = { attempts: 120, intervalMs: 500 };

/** Rotates the secret if that is requested and safe. Returns the report's column `Rotation`. */
export async function rotateExposed(
  inquiry: Inquiry,
  exposure: Exposure,
  configured: Configured,
  { rotate, dryRun }: Readonly<Partial<Record<"rotate" | "dryRun", boolean | undefined>>>,
): Promise<string> {
  const { name: secretId, secret, seen } = exposure;
  const region = secret.primaryRegion;
  if (region === undefined) {
    inquiry.problems.add("Some secrets could not be checked, because you may not see them.");
    return "unknown";
  }
  if (secret.isDeleted) return "scheduled for deletion";
  if (!secret.hasRotation) return "none";
  if (!rotate || dryRun) return "available";

  const known = { name: secretId, versionId: secret.versionId ?? seen.versionId };
  if (await reportIfMoved(inquiry, region, known)) return "failed to start";
  const runsAsLeaver = configured.byRegion.get(region)?.get(secretId)?.losesAccess === true;
  const obstacle = runsAsLeaver && (await findObstacle(inquiry, region, secretId, secret));
  if (obstacle) {
    inquiry.problems.add(
      `${secretId} was not rotated. Its rotation runs with their access, so configure it again as yourself, and then offboard them again. ${obstacle}`,
    );
    return "failed to start";
  }
  await noteObjections(inquiry, region, secretId);
  try {
    await startRotations(inquiry, region, exposure);
    return "started";
  } catch (error) {
    inquiry.fail(`Cannot rotate ${secretId}`, error);
    return "failed to start";
  }
}

async function startRotations(
  inquiry: Inquiry,
  region: string,
  { name: secretId, secret, state }: Exposure,
): Promise<void> {
  // The request token becomes the ID of the version that the rotation creates.
  const start = async (): Promise<string> => {
    const clientRequestToken = crypto.randomUUID();
    await inquiry.call(region, "RotateSecret", { secretId, clientRequestToken });
    return clientRequestToken;
  };
  const versionId = await start();
  inquiry.notes.add(
    `The rotation of ${secretId} has started. Run the report again when it has ended.`,
  );
  if (state === "previous") {
    inquiry.notes.add(
      "If a previous login is still listed after a successful rotation, and no program uses its user, disable that user in the database and accept the row.",
    );
    // The leaver knows only the previous login, which this first rotation replaces.
    return;
  }
  if (!secret.hasAlternatingUsers) return;
  inquiry.notes.add(
    `${secretId} is rotated twice, because its previous password works too. Theirs works until the second rotation ends, and running programs must then fetch the new login.`,
  );
  if (await waitUntilCurrent(inquiry, region, { name: secretId, versionId })) await start();
  else {
    inquiry.problems.add(
      `${secretId} needs a second rotation, but the first has not finished. See ${quotedCommand("rotation show", secretId)}, then offboard them again.`,
    );
  }
}

/**
 * Only a move of the database holds this rotation, so the report names the other objections, such
 * as a variable that it may lock out. A copy of the password already has a row of its own.
 */
async function noteObjections(inquiry: Inquiry, region: string, secretId: string): Promise<void> {
  const request = { secretId, copiesOnly: true, objectionsOnly: true };
  // A caller may be allowed to rotate the secret, but not to check it.
  const response = await inquiry.call(region, "CheckRotation", request).catch(() => undefined);
  for (const { objection, sentence } of response?.findings ?? []) {
    if (objection === undefined || objection.code === "copy" || objection.isAccepted) continue;
    inquiry.notes.add(`${secretId} is rotated despite an objection. ${sentence}`);
  }
}

/**
 * Adds a problem to the report and returns true if the database has moved to another address, or if
 * the call that checks for a move fails. After a move, a rotation would change the password only at
 * the old server, and so lock applications out of the new one.
 */
async function reportIfMoved(
  inquiry: Inquiry,
  region: string,
  version: SeenVersion,
): Promise<boolean> {
  const subject = `${version.name} was not rotated`;
  try {
    const request = { versions: [version], withEvidence: true };
    const { versions } = await inquiry.call(region, "CompareVersions", request);
    const evidence = versions[0]?.evidence;
    if (evidence?.hasMoved) inquiry.problems.add(`${subject}. ${evidence.why}`);
    return evidence?.hasMoved === true;
  } catch (error) {
    inquiry.fail(subject, error);
    return true;
  }
}

/**
 * Checks a rotation that runs with the leaver's permissions. Returns why it may fail, or undefined
 * if it can start. A failed rotation would stay unfinished, which would keep the operator from
 * configuring the rotation to run with the operator's own permissions.
 */
async function findObstacle(
  inquiry: Inquiry,
  region: string,
  secretId: string,
  { hasAlternatingUsers }: Exposure["secret"],
): Promise<string | undefined> {
  try {
    const { findings } = await inquiry.call(region, "CheckRotation", { secretId });
    const failed = findings.find(makesRotationFail);
    return failed && `Its check fails: ${failed.sentence}`;
  } catch (error) {
    const code = codeOf(error);
    if (code === "outcome_unknown" || code === "timed_out") {
      return "Its check did not finish in time.";
    }
    // Alternating users need a superuser's secret, which the leaver can no longer read.
    return hasAlternatingUsers ? "It could not be checked, and may need their access." : undefined;
  }
}

/**
 * A leaver's password must be replaced even if that locks a program out, so an objection such as a
 * copy does not count. With an unusable address, the rotation itself would fail, and after a
 * takeover it belongs to another region.
 */
function makesRotationFail({ verdict, copy, objection }: RotationFinding): boolean {
  if (verdict !== "fails" || copy !== undefined) return false;
  return (
    objection === undefined || ["unusable_address", "taken_over"].includes(String(objection.code))
  );
}

/** Returns false if the version has not become current in time. */
async function waitUntilCurrent(
  inquiry: Inquiry,
  region: string,
  version: { readonly name: string; readonly versionId: string },
): Promise<boolean> {
  for (let attempt = 0; attempt < firstRotation.attempts; attempt += 1) {
    await pause(firstRotation.intervalMs);
    const { versions } = await inquiry.call(region, "CompareVersions", { versions: [version] });
    if (versions[0]?.state === "current") return true;
  }
  return false;
}
