// Starts the rotations that replace what a leaver knows.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type { Configured } from "./creations.ts";
import { codeOf, pause, type Inquiry } from "./inquiry.ts";
import type { Exposure } from "./known-values.ts";
import type { SeenVersion } from "../../../generated/public-contract.ts";

/** How long the first of two rotations may take. */
const firstRotation = { attempts: 120, intervalMs: 500 };

/** Returns the state of the rotation, as the report shows it. */
export async function rotateExposed(
  inquiry: Inquiry,
  { name: secretId, secret: version, state, seen }: Exposure,
  configured: Configured,
  { rotate, dryRun }: Readonly<Partial<Record<"rotate" | "dryRun", boolean | undefined>>>,
): Promise<string> {
  if (version.primaryRegion === undefined) {
    inquiry.problems.add("Some secrets could not be checked: you may not describe them.");
    return "unknown";
  }
  if (version.isDeleted) return "scheduled for deletion";
  if (!version.hasRotation) return "none";
  if (!rotate || dryRun) return "available";
  const region = version.primaryRegion;
  const known = { name: secretId, versionId: version.versionId ?? seen.versionId };
  if (await mayHaveMoved(inquiry, region, known)) return "failed to start";
  const isTheirs = configured.byRegion.get(region)?.get(secretId)?.losesAccess === true;
  const obstacle = isTheirs && (await obstacleTo(inquiry, region, secretId, version));
  if (obstacle) {
    inquiry.problems.add(
      `${secretId} was not rotated. Take its rotation over, then offboard them again. ${obstacle}`,
    );
    return "failed to start";
  }
  const start = async (): Promise<string> => {
    const clientRequestToken = crypto.randomUUID();
    await inquiry.call(region, "RotateSecret", { secretId, clientRequestToken });
    return clientRequestToken;
  };
  try {
    const versionId = await start();
    inquiry.notes.add(
      `The rotation of ${secretId} has started. Run the report again when it has ended.`,
    );
    if (state === "previous") {
      inquiry.notes.add(
        "If a previous login is still listed after a successful rotation, and no program uses its user, disable that user in the database and accept the row.",
      );
    }
    // One rotation only makes the current login the previous one, which goes on working.
    if (!version.hasAlternatingUsers || state === "previous") return "started";
    inquiry.notes.add(
      `${secretId} is rotated twice, because its previous password works too. Theirs works until the second rotation ends, and running programs must then fetch the new login.`,
    );
    if (await becomesCurrent(inquiry, region, { name: secretId, versionId })) await start();
    else {
      inquiry.problems.add(
        `${secretId} needs a second rotation, but the first has not finished. See ${quotedCommand("rotation show", secretId)}, then offboard them again.`,
      );
    }
    return "started";
  } catch (error) {
    inquiry.fail(`Cannot rotate ${secretId}`, error);
    return "failed to start";
  }
}

/** A rotation would change the old server only, and lock the programs out of the new one. */
async function mayHaveMoved(
  inquiry: Inquiry,
  region: string,
  version: SeenVersion,
): Promise<boolean> {
  const subject = `${version.name} was not rotated`;
  try {
    const request = { versions: [version], withEvidence: true };
    const { evidence } = (await inquiry.call(region, "CompareVersions", request)).versions[0] ?? {};
    if (evidence?.hasMoved) inquiry.problems.add(`${subject}. ${evidence.why}`);
    return evidence?.hasMoved === true;
  } catch (error) {
    inquiry.fail(subject, error);
    return true;
  }
}

/** Why a rotation that runs as the leaver would fail, and so stand in the way of its takeover. */
async function obstacleTo(
  inquiry: Inquiry,
  region: string,
  secretId: string,
  { hasAlternatingUsers }: Exposure["secret"],
): Promise<string | undefined> {
  try {
    const { findings } = await inquiry.call(region, "CheckRotation", { secretId });
    const failed = findings.find(({ verdict, copy }) => verdict === "fails" && copy === undefined);
    return failed && `Its check fails: ${failed.sentence}`;
  } catch (error) {
    if (["outcome_unknown", "timed_out"].includes(codeOf(error) ?? "")) {
      return "Its check did not finish in time.";
    }
    return hasAlternatingUsers ? "It could not be checked, and may need their access." : undefined;
  }
}

async function becomesCurrent(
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
