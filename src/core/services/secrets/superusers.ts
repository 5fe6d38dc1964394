// A rotated or a leased secret may log in with a superuser's secret, which the field `masterarn` of
// its value names. Rotation, leases and replication all find that secret here.
import { arnIn, secretRegionIn } from "../../../base/arn.ts";
import { jsonFields, plainValue } from "../../../base/json-object.ts";
import { RefusedError } from "../../../contract/errors/errors.ts";
import { errorOf, type Problem } from "../../../contract/health/finding.ts";
import { OpenError } from "../../crypto/open-error.ts";
import { hasStoredValue } from "../../secrets/owning-service.ts";
import { isReplica } from "../../secrets/placement.ts";
import { currentLabel, type SecretRecord } from "../../secrets/secret.ts";
import type { Dependent } from "../dependents.ts";
import { requireKeyring, type ServiceDeps } from "../deps.ts";
import { kindOf } from "../extensions.ts";
import { decryptValue } from "../keys/stored-value.ts";
import { nameVisibleTo } from "../listing/visible-secrets.ts";
import type { OperationCall } from "../operation-call.ts";
import { decodeOrigin, principalIn } from "../principal-codec.ts";
import { isMet, required } from "../requirements.ts";
import { WorkSlices } from "../work-slices.ts";
import { resourceNamed } from "./find-secret.ts";
import { secretRequirements } from "./requirements.ts";

type Call = Pick<OperationCall, "deps" | "keyring">;

/** Returns undefined if the secret names no superuser, or one that is not in this region. */
export function superuserOf(call: Call, secret: SecretRecord): SecretRecord | undefined {
  const secretId = findSuperuserId(call, secret);
  return secretId === undefined ? undefined : resourceNamed(call.deps, secretId).secret;
}

function findSuperuserId(call: Call, secret: SecretRecord): string | undefined {
  if (secret.rotation === undefined && hasStoredValue(secret)) return undefined;
  const named = readField(call, secret, "masterarn");
  // A rotation takes an ARN of any region for the local secret.
  const { region } = call.deps.identity;
  return named ? arnIn(named, secretRegionIn(named) ?? region, region) : undefined;
}

/** Returns the encoded principal with whose permissions the superuser's secret is read. */
export function superuserReader(deps: ServiceDeps, user: SecretRecord): Uint8Array | undefined {
  return (
    kindOf(deps.extensions.secretKinds, user)?.superuserReader(user) ?? user.rotation?.principal
  );
}

export function mayReadSuperuser(
  deps: ServiceDeps,
  user: SecretRecord,
  { arn: secretId }: SecretRecord,
): boolean {
  const stored = superuserReader(deps, user);
  const principal = stored && principalIn(stored);
  if (stored === undefined || principal === undefined) return false;
  const reader = { deps, caller: { principal, ...decodeOrigin(stored) } };
  return isMet(reader, required(secretRequirements, reader, "GetSecretValue", { secretId }));
}

/** Returns undefined if the value has no such field, or if its key is disabled. */
function readField(call: Call, secret: SecretRecord, field: string): string | undefined {
  const { name, arn, labels } = secret;
  const versionId = labels.get(currentLabel);
  const sealed = versionId && call.deps.group.view.sealedValue(name, versionId, "once");
  if (!sealed) return undefined;
  try {
    using value = decryptValue(call, { arn, versionId, kind: sealed.kind }, sealed, "once");
    const { buffer, byteOffset, length } = value.reveal();
    const bytes = Buffer.from(buffer, byteOffset, length);
    // A string cannot be wiped, so the bytes are searched first.
    const found = bytes.includes(field) ? jsonFields(bytes.toString())?.get(field) : undefined;
    return found === undefined ? undefined : plainValue(found);
  } catch (error) {
    if (error instanceof OpenError || error instanceof RefusedError) return undefined;
    throw error;
  }
}

const verbs = { rotation: "is rotated", lease: "leases its logins" };

type LoginKind = keyof typeof verbs;

/**
 * Yields each login of that kind that names a superuser, with the superuser's name or ARN. No index
 * has that, so each login's value is decrypted. It examines at most `limit` logins.
 */
export async function* listSuperuserNeeds(
  deps: ServiceDeps,
  kind: LoginKind,
  limit = Infinity,
): AsyncGenerator<{ readonly user: SecretRecord; readonly secretId: string }> {
  const slices = new WorkSlices(deps.clock, Infinity);
  let examined = 0;
  for await (const user of deps.extensions.dependents[kind]?.(deps.group.view) ?? []) {
    if (slices.isOver()) await slices.rest();
    const call = { deps, keyring: requireKeyring(deps.keys) };
    const secretId = user.deletion ? undefined : findSuperuserId(call, user);
    if (secretId !== undefined) yield { user, secretId };
    examined += 1;
    if (examined === limit) return;
  }
}

export async function findSuperuserDependents(
  call: OperationCall,
  kind: LoginKind,
  secrets: ReadonlySet<string>,
): Promise<Dependent[]> {
  const { deps } = call;
  // Most secrets have no `host` and so are no superuser's, which spares the search.
  const stored = [...secrets].flatMap((name) => deps.group.view.secret(name) ?? []);
  if (!stored.some((each) => readField(call, each, "host") !== undefined)) return [];
  const maySee = nameVisibleTo(call);
  const found: Dependent[] = [];
  for await (const { user, secretId } of listSuperuserNeeds(deps, kind)) {
    const { secret: superuser } = resourceNamed(deps, secretId);
    if (superuser === undefined || !secrets.has(superuser.name)) continue;
    const subject = maySee(user.name) ? user.name : "A secret that you may not see";
    found.push({
      kind,
      name: user.name,
      sentence: `${subject} ${verbs[kind]} with the superuser in ${maySee(superuser.name) ? superuser.name : "one of these secrets"}.`,
      mayRead: () => mayReadSuperuser(deps, user, superuser),
    });
  }
  return found;
}

/** Keep this limit in step with docs/reference/limits.md. */
const maxChecked = 5_000;

/** Reports the logins that cannot read their superuser's secret, whose name is part of a value. */
export async function checkSuperusers(deps: ServiceDeps, kind: LoginKind): Promise<Problem[]> {
  if (!deps.group.view.isIndexComplete()) return [];
  const problems: Problem[] = [];
  for await (const { user, secretId } of listSuperuserNeeds(deps, kind, maxChecked)) {
    const { secret } = resourceNamed(deps, secretId);
    const isUsable = secret && !secret.deletion && mayReadSuperuser(deps, user, secret);
    if (isUsable || isReplica(user)) continue;
    const message = `${user.name} ${verbs[kind]} with a superuser's secret that is deleted, or that the principal who set it up may not read.`;
    const remedy = "Restore that secret or the access to it, or name another superuser.";
    problems.push({ ...errorOf(message, remedy), secret: user.name });
  }
  return problems;
}
