// Keeps a scheduled rotation from breaking an application whose database has moved.
//
// Suppose that DB_URL takes its password from the secret DB_LOGIN, whose host is `old-db`, and an
// operator points DB_URL at `new-db`. A rotation would change the password at `old-db`, and give
// the application a password that `new-db` rejects.
//
// If the login has the field `sameServer`, even an empty one, all its addresses are known. Any
// other address in the login's own environment then fails the rotation's check, and the scheduled
// rotation waits. Without that field, the other address may be a connection pooler, so the check
// only warns, with the verdict `untried`.
//
// Variables are read with the permissions of the caller or of the rotation's owner, who is the
// principal that configured it. A variable that this principal may not read is never reported.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { warningOf, type Problem } from "../../contract/health/finding.ts";
import {
  storedAccount,
  findDefinition,
  toReadEnvironment,
  findAddressMismatches,
  Outline,
  findReachedEnvironments,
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

/** Returns a finding if a variable in the login's own environment uses it at another address. */
export async function checkForMovedDatabase(
  call: OperationCall,
  login: SecretRecord,
): Promise<Finding[]> {
  const mismatch = await findMismatchInOwnEnvironment(call, login);
  if (mismatch === undefined) return [];
  return [{ verdict: mismatchVerdict(call, login), sentence: `${mismatch}.`, hasMoved: true }];
}

/**
 * Returns a finding if an environment that the caller may read uses the login at an address that
 * the login does not list.
 *
 * A rotation may not reach that address, so it does not prove that an old password is retired.
 */
export async function findUnlistedAddresses(
  call: OperationCall,
  login: SecretRecord,
): Promise<Finding[]> {
  const inOwnEnvironment = await checkForMovedDatabase(call, login);
  if (inOwnEnvironment.length > 0) return inOwnEnvironment;
  for (const folder of await findReachedEnvironments(call, [login.name])) {
    if ((await findMismatch(call, folder, login)) === undefined) continue;
    const sentence = `${folder} uses it at another address, which a rotation does not reach.`;
    return [{ verdict: mismatchVerdict(call, login), sentence }];
  }
  return [];
}

/**
 * Whether the database has moved, judged by the variables that the rotation's owner may read. The
 * result names no variable, so it can be shown to a caller who may not read them.
 */
export async function hasMovedForOwner(call: OperationCall, login: SecretRecord): Promise<boolean> {
  const { rotation } = login;
  if (!rotation || !principalIn(rotation.principal)) return false;
  const findings = await findUnlistedAddresses(inNameOf(call, rotation), login);
  return findings.some(({ verdict }) => verdict === "fails");
}

/** Returns why the scheduled rotation must wait, if its owner can see that the database moved. */
export async function findReasonToWait(
  call: OperationCall,
  login: SecretRecord,
): Promise<Problem | undefined> {
  const { name, rotation } = login;
  if (!rotation || !principalIn(rotation.principal) || !listsAddresses(call, login)) {
    return undefined;
  }
  const waits = `The rotation of ${name} waits`;
  // Without the index, the node cannot list the variables to check their addresses.
  if (!call.deps.group.view.isIndexComplete()) {
    return warningOf(`${waits}: the index is being rebuilt.`, "It starts after that.");
  }
  const mismatch = await findMismatchInOwnEnvironment(inNameOf(call, rotation), login);
  if (mismatch === undefined) return undefined;
  // A caller of `doctor` may be unable to read the environment, so the variable is not named.
  return warningOf(
    `${waits}: a variable takes its password, but connects to another address.`,
    `Do what ${quotedCommand("rotation check", name)} says.`,
  );
}

/** The login's own environment is the nearest enclosing folder that has a definition. */
async function findMismatchInOwnEnvironment(
  call: OperationCall,
  login: SecretRecord,
): Promise<string | undefined> {
  if (storedAccount(currentText(call, login)) === undefined) return undefined;
  let folder = folderOf(login.name);
  while (folder !== "" && !findDefinition(call, folder)) folder = folderOf(folder.slice(0, -1));
  return findMismatch(call, folder, login);
}

/**
 * Returns a message about the first variable of `environment` that uses the login at an unlisted
 * address. If `environment` is the empty string, this function searches the login's folder instead.
 */
async function findMismatch(
  call: OperationCall,
  environment: string,
  login: SecretRecord,
): Promise<string | undefined> {
  const hasDefinition = environment !== "";
  if (hasDefinition && !isMet(call, toReadEnvironment(call, environment))) return undefined;
  const target = hasDefinition ? environment : [folderOf(login.name)];
  const outline = await Outline.buildFromStore(call, target);
  return outline && findAddressMismatches(outline, [login])[0]?.sentence;
}

function mismatchVerdict(call: OperationCall, login: SecretRecord): Finding["verdict"] {
  return listsAddresses(call, login) ? "fails" : "untried";
}

function listsAddresses(call: OperationCall, login: SecretRecord): boolean {
  const text = currentText(call, login);
  return text !== undefined && membersIfAny(text)?.["sameServer"] !== undefined;
}

function currentText({ deps }: OperationCall, login: SecretRecord): string | undefined {
  return valueOf(deps, login, login.labels.get(currentLabel))?.text;
}
