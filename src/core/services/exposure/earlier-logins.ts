// Which earlier logins of a secret its database may still accept.
import { jsonFields } from "../../../base/json-object.ts";
import { isSameSecret } from "../../../base/same-secret.ts";
import { currentLabel, previousLabel, type SecretRecord } from "../../secrets/secret.ts";
import type { ServiceDeps } from "../deps.ts";
import { valueOf, type OpenedValue, type StoredPart } from "./stored-parts.ts";

const singleUser = /single-?user/i;

/** Whether the login from before a rotation goes on working until the next one. */
export function needsTwoRotations({ rotation }: SecretRecord, current: OpenedValue): boolean {
  if (rotation === undefined) return false;
  if (keepsFormerPassword(rotation.functionArn, current)) return true;
  const hasSuperuser = jsonFields(current.text ?? "")?.has("masterarn") === true;
  return hasSuperuser && !singleUser.test(rotation.functionArn);
}

/** A function may be registered under any name, so the value's engine counts too. */
function keepsFormerPassword(functionArn: string, { text = "" }: OpenedValue): boolean {
  return /\b(redis|valkey)\b/i.test(`${functionArn} ${jsonFields(text)?.get("engine")}`);
}

/** Undefined if such a login may not be read, or cannot be decrypted. */
export function otherLoginParts(
  deps: ServiceDeps,
  secret: SecretRecord,
  current: OpenedValue,
  isReadable: (secret: SecretRecord, versionId: string) => boolean,
): readonly StoredPart[] | undefined {
  const all = otherLoginIds(deps, secret, current).map((id) =>
    isReadable(secret, id) ? valueOf(deps, secret, id)?.parts : undefined,
  );
  return all.every((parts) => parts !== undefined) ? all.flat() : undefined;
}

interface StoredLogin {
  readonly id: string;
  readonly username: string | undefined;
  readonly password: string | undefined;
}

/** The versions with an earlier login that may still work. */
export function otherLoginIds(
  deps: ServiceDeps,
  secret: SecretRecord,
  current: OpenedValue,
): string[] {
  const { rotation, labels } = secret;
  const own = loginIn(labels.get(currentLabel) ?? "", current);
  const isRedis = rotation !== undefined && keepsFormerPassword(rotation.functionArn, current);
  if (!isRedis && own.username === undefined) return [];
  const earlier = earlierIds(secret, current)
    .map((id) => loginIn(id, valueOf(deps, secret, id)))
    .filter(({ username, password }) => (isRedis ? password : username) !== undefined);
  const turns = lastTurns([...earlier, own]);
  const lastRotated = [...earlier, own].findLast((each) => precedesRotationEnd(secret, each));
  const working = [...turns].flatMap(([username, turn]) => {
    if (username !== own.username) return isRedis ? turn : turn.slice(-1);
    // A rollback does not change the database, which may have a later password.
    const undone = turn.slice(turn.findIndex((each) => hasSamePassword(each, own)));
    const held = lastRotated?.username === username ? sinceRotation(secret, turn) : turn;
    const kept = isRedis ? [...held, ...undone] : undone;
    return [...new Set(kept)].filter((each) => !hasSamePassword(each, own));
  });
  return working.map(({ id }) => id);
}

function hasSamePassword(one: StoredLogin, other: StoredLogin | undefined): boolean {
  return isSameSecret(Buffer.from(one.password ?? ""), Buffer.from(other?.password ?? ""));
}

function loginIn(id: string, value: OpenedValue | undefined): StoredLogin {
  const fields = jsonFields(value?.text ?? "");
  return { id, username: fields?.get("username"), password: fields?.get("password") };
}

/** A database's rotation never removes a user, so all its versions count. */
function earlierIds(secret: SecretRecord, current: OpenedValue): readonly string[] {
  const previous = secret.labels.get(previousLabel);
  if (previous === undefined) return [];
  const isSingle = singleUser.test(secret.rotation?.functionArn ?? "");
  const ids =
    isSingle || needsTwoRotations(secret, current) ? [...secret.versions.keys()] : [previous];
  return ids.slice(0, ids.indexOf(previous) + 1);
}

/** Each user's versions since a return to it with a new password, which replaces all others. */
function lastTurns(logins: readonly StoredLogin[]): Map<string | undefined, StoredLogin[]> {
  const turns = new Map<string | undefined, StoredLogin[]>();
  let turn: StoredLogin[] = [];
  for (const login of logins) {
    const last = turns.get(login.username) ?? [];
    const continues = last === turn || last.some((each) => hasSamePassword(each, login));
    turn = continues ? last : [];
    turn.push(login);
    turns.set(login.username, turn);
  }
  return turns;
}

/** A rotation leaves its own password and the one before it. A manual change may remove none. */
function sinceRotation(secret: SecretRecord, turn: readonly StoredLogin[]): readonly StoredLogin[] {
  const last = turn.findLastIndex((each) => precedesRotationEnd(secret, each));
  const former = turn.findLastIndex((each, at) => at < last && !hasSamePassword(each, turn[last]));
  return turn.slice(Math.max(former, 0));
}

function precedesRotationEnd({ rotation, versions }: SecretRecord, { id }: StoredLogin): boolean {
  return (versions.get(id)?.createdAt ?? 0) <= (rotation?.rotatedAt ?? 0);
}
