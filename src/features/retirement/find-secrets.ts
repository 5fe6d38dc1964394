// Finds the secrets of a folder, with their replicas and leased logins, and what needs them.
import { quotedCommand, commandLine } from "../../contract/commands/remedy.ts";
import { definedFolder } from "../../contract/environment-definition.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { explicitCopies, homeRegionOf, isReplica } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { findRetirement } from "../../core/services/authorization/retired-folders.ts";
import type { Dependent } from "../../core/services/dependents.ts";
import { findDependentsOf } from "../../core/services/secrets/find-dependents.ts";
import { kindOf } from "../../core/services/extensions.ts";
import { mayDescribe } from "../../core/services/listing/visible-secrets.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { readIndexPage } from "../environments/api.ts";
import { toHidden, type Found, type Search } from "./found.ts";

/** Keep this limit in step with docs/reference/limits.md. */
const maxSecrets = 2_000;

/** Throws `retirement_too_large` and `index_rebuilding`. */
export async function listSecrets(
  { deps }: OperationCall,
  folder: string,
): Promise<SecretRecord[]> {
  const { view } = deps.group;
  const secrets: SecretRecord[] = [];
  let liveCount = 0;
  for (let after: IndexPlace | undefined; ;) {
    const { entries, isLast } = await readIndexPage(view, "name", folder, after);
    for (const secret of entries.flatMap(({ name }) => view.secret(name) ?? [])) {
      if (isLive(secret)) liveCount += 1;
      if (secret.name.startsWith(folder) && !isEmptied(secret)) secrets.push(secret);
    }
    if (liveCount > maxSecrets) {
      throw refuseCall("retirement_too_large", { folder, limit: maxSecrets });
    }
    if (isLast) return secrets;
    after = entries.at(-1);
  }
}

export function isLive({ deletion }: SecretRecord): boolean {
  return deletion === undefined;
}

function maySee(call: OperationCall, secret: SecretRecord): boolean {
  return mayDescribe(call, { named: secret.name, arn: secret.arn, secret });
}

export function findSecrets({ call, secrets, isOnlyRegional }: Search): readonly Found[] {
  const considered = secrets.filter((each) => !isOnlyRegional || !isReplica(each));
  const items = considered.flatMap((secret) => {
    const found = describeSecret(call, secret);
    const shown = found.length === 0 || maySee(call, secret) ? found : [toHidden("secret")];
    return isLive(secret) ? shown.map((each) => ({ ...each, secretName: secret.name })) : shown;
  });
  return items.sort((one, other) => positionOf(one) - positionOf(other));
}

/** Finds the secrets that keep their names until their recovery window ends. */
export function findRetiredSecrets({ call, secrets }: Search): readonly Found[] {
  const { records } = call.deps.access.known;
  return secrets
    .filter((each) => !isReplica(each) && findRetirement(records, each) !== undefined)
    .map((secret) => {
      const { name } = secret;
      const command = commandLine("secret delete", name, { permanently: true });
      const found = { kind: "retired_secret", title: name, id: name, command } as const;
      return maySee(call, secret) ? found : toHidden("retired_secret");
    });
}

/**
 * A secret with replicas cannot be deleted. Logins can be dropped only while their superuser's
 * secret exists. Definitions go last, because without its definition a nested environment would
 * become a part of the one around it.
 */
const removalOrder = ["replicas", "leased_secret", "logins", "secret", "definition"];

function positionOf(found: Found): number {
  return removalOrder.indexOf(folderDefinedBy(found) === undefined ? found.kind : "definition");
}

function folderDefinedBy({ kind, id }: Found): string | undefined {
  return kind === "secret" && id !== undefined ? definedFolder(id) : undefined;
}

/** Returns an obstacle for a definition whose folder has one of the secrets that are `staying`. */
export function keepDefinition(found: Found, staying: readonly string[]): string | undefined {
  const folder = folderDefinedBy(found);
  if (folder === undefined || !staying.some((name) => name.startsWith(folder))) return undefined;
  return `It stays, with any protection, while another secret of ${folder} does.`;
}

function describeSecret(call: OperationCall, secret: SecretRecord): readonly Found[] {
  const { name } = secret;
  const named = { title: name, id: name };
  if (isReplica(secret)) {
    const obstacle = `Its primary region is ${homeRegionOf(secret)}. Run this retirement there.`;
    return isLive(secret) ? [{ ...named, kind: "secret", obstacle }] : [];
  }
  if (hasAllow(call, secret)) {
    const remedy = isLive(secret)
      ? `An administrator can delete the policy with ${quotedCommand("secret policy delete", name)}.`
      : `Delete the secret permanently with ${quotedCommand("secret delete", name, { permanently: true })}.`;
    const obstacle = `Its resource policy would apply to a new secret of that name. ${remedy}`;
    return [{ ...named, kind: "secret", obstacle }];
  }
  const found: Found[] = [];
  const leasing = kindOf(call.deps.extensions.secretKinds, secret);
  if (leasing !== undefined && (isLive(secret) || leasing.isInUse(secret))) {
    found.push({
      ...named,
      kind: "logins",
      command: commandLine("lease revoke", { secret: name }),
    });
  }
  if (!isLive(secret)) return found;
  const regions = explicitCopies(secret).map(({ region }) => region);
  if (regions.length > 0) {
    found.push({
      kind: "replicas",
      id: name,
      title: `${name} in ${regions.join(", ")}`,
      regions,
      command: commandLine("secret remove-regions", name, ...regions),
      undoCommand: commandLine("secret replicate", name, ...regions),
    });
  }
  const kind = hasStoredValue(secret) ? "secret" : "leased_secret";
  return [...found, { ...named, kind, command: commandLine("secret delete", name) }];
}

function hasAllow({ deps }: OperationCall, { name, hasResourcePolicy }: SecretRecord): boolean {
  const document = hasResourcePolicy ? deps.group.view.resourcePolicy(name) : undefined;
  if (document === undefined) return false;
  const { statements } = deps.access.known.compiled(name, document, "resource").policy;
  return statements.some(({ statement }) => statement.effect === "allow");
}

/** Finds what is outside the folder and needs a part of it. */
export async function findDependents({
  call,
  folder,
  secrets,
}: Search): Promise<Pick<ResponseOf<"PlanRetirement">, "dependents" | "hasProtectedDependent">> {
  const isOutside = ({ name }: Dependent): boolean => !name.startsWith(folder);
  const live = secrets.filter(isLive).map(({ name }) => name);
  const outside = (await findDependentsOf(call, live)).filter(isOutside);
  // A login that loses its superuser may be a variable of a protected environment.
  const logins = outside
    .filter(({ kind }) => kind === "rotation" || kind === "lease")
    .map(({ name }) => name);
  const indirect = (await findDependentsOf(call, logins, ["environment"])).filter(isOutside);
  return {
    dependents: [...new Set(outside.map(({ sentence }) => sentence))],
    hasProtectedDependent: [...outside, ...indirect].some(({ isProtected }) => isProtected),
  };
}
