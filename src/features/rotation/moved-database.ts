// After a database has moved, a rotation would change the password at the old server, and give the
// application one that the new server rejects.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { warningOf, type Problem } from "../../contract/health/finding.ts";
import {
  storedAccount,
  findDefinition,
  toReadEnvironment,
  movesIn,
  Outline,
  reachedBy,
} from "../environments/api.ts";
import { folderOf } from "../../contract/references.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { valueOf } from "../../core/services/exposure/stored-parts.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { principalIn } from "../../core/services/principal-codec.ts";
import { isMet } from "../../core/services/requirements.ts";
import { membersIfAny } from "./functions/login.ts";
import type { Finding } from "./functions/rotation-function.ts";
import { inNameOf } from "./hosted-secrets.ts";

/** Names a variable of the login's own environment that has moved, if the caller may read both. */
async function movedDatabase(
  call: OperationCall,
  login: SecretRecord,
): Promise<string | undefined> {
  if (storedAccount(currentText(call, login)) === undefined) return undefined;
  let home = folderOf(login.name);
  while (home !== "" && !findDefinition(call, home)) home = folderOf(home.slice(0, -1));
  return moveIn(call, home, login);
}

async function moveIn(
  call: OperationCall,
  home: string,
  login: SecretRecord,
): Promise<string | undefined> {
  if (home !== "" && !isMet(call, toReadEnvironment(call, home))) return undefined;
  const outline = await Outline.ofStored(call, home || [folderOf(login.name)]);
  return outline && movesIn(outline, [login])[0]?.sentence;
}

export async function movedFindings(call: OperationCall, login: SecretRecord): Promise<Finding[]> {
  const move = await movedDatabase(call, login);
  if (move === undefined) return [];
  const sentence = `${move}.`;
  return [{ verdict: listsAddresses(call, login) ? "fails" : "untried", sentence, hasMoved: true }];
}

/** An unlisted address in any environment that uses the login may still accept an old password. */
export async function objectionsTo(call: OperationCall, login: SecretRecord): Promise<Finding[]> {
  const own = await movedFindings(call, login);
  for (const folder of own.length === 0 ? await reachedBy(call, [login.name]) : []) {
    if ((await moveIn(call, folder, login)) === undefined) continue;
    const sentence = `${folder} uses it at another address, which a rotation does not reach.`;
    return [{ verdict: listsAddresses(call, login) ? "fails" : "untried", sentence }];
  }
  return own;
}

/** For a caller who may not read the values: whether the rotation's owner would see a lock-out. */
export async function hasMovedForOwner(call: OperationCall, login: SecretRecord): Promise<boolean> {
  const { rotation } = login;
  if (!rotation || !principalIn(rotation.principal)) return false;
  const objections = await objectionsTo(inNameOf(call, rotation), login);
  return objections.some(({ verdict }) => verdict === "fails");
}

/** Why the scheduled rotation must wait. The environment is read as the rotation's owner. */
export async function movedProblem(
  call: OperationCall,
  login: SecretRecord,
): Promise<Problem | undefined> {
  const { name, rotation } = login;
  if (!rotation || !principalIn(rotation.principal) || !listsAddresses(call, login)) {
    return undefined;
  }
  const waits = `The rotation of ${name} waits`;
  if (!call.deps.group.view.isIndexComplete()) {
    return warningOf(`${waits}: the index is being rebuilt.`, "It starts after that.");
  }
  if ((await movedDatabase(inNameOf(call, rotation), login)) === undefined) return undefined;
  // A caller of `doctor` may be unable to read the environment, so the variable is not named.
  return warningOf(
    `${waits}: a variable takes its password, but connects to another address.`,
    `Do what ${quotedCommand("rotation check", name)} says.`,
  );
}

/** Without the list, another address may be a pooler through which rotations have always worked. */
function listsAddresses(call: OperationCall, login: SecretRecord): boolean {
  return membersIfAny(currentText(call, login))?.["sameServer"] !== undefined;
}

function currentText({ deps }: OperationCall, login: SecretRecord): string {
  return valueOf(deps, login, login.labels.get(currentLabel))?.text ?? "";
}
