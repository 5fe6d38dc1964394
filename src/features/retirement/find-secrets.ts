// Finds the secrets of a folder, with their replicas and leased logins, and what needs them.
import { quotedCommand, commandLine } from "../../contract/commands/remedy.ts";
import { definedFolder } from "../../contract/environment-definition.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { folderOf } from "../../contract/references.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import {
  explicitCopies,
  homeRegionOf,
  isHiddenTombstone,
  isReplica,
} from "../../core/secrets/placement.ts";
import { environmentTerm } from "../../core/secrets/queries/index-entries.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { kindOf } from "../../core/services/extensions.ts";
import { mayDescribe } from "../../core/services/listing/visible-secrets.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import {
  findDefinition,
  indexedDefinitions,
  maySeeDefinition,
  readIndexPage,
} from "../environments/api.ts";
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
      // Of the deleted ones, only those with a policy or with logins still matter.
      const matters =
        isLive(secret) || secret.hasResourcePolicy === true || !hasStoredValue(secret);
      if (matters && secret.name.startsWith(folder) && !isHiddenTombstone(secret)) {
        secrets.push(secret);
      }
    }
    if (liveCount > maxSecrets) {
      throw refuseCall("retirement_too_large", { folder, limit: maxSecrets });
    }
    if (isLast) return secrets;
    after = entries.at(-1);
  }
}

function isLive({ deletion }: SecretRecord): boolean {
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
      : `Delete the secret permanently with ${quotedCommand("secret delete", name, { force: true })}.`;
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

/** Returns a sentence for each environment or leased secret outside that needs the folder. */
export async function findDependents(search: Search): Promise<string[]> {
  const live = search.secrets.filter(isLive);
  if (live.length === 0) return [];
  const environments = await findDependentEnvironments(search, live);
  const leased = await findDependentLeases(search, live);
  return [...new Set([...environments, ...leased])];
}

async function findDependentEnvironments(
  { call, folder }: Search,
  live: readonly SecretRecord[],
): Promise<string[]> {
  // A secret such as `shop/prod/mail/HOST` is a variable of the folder around it, `shop/prod/`,
  // unless `shop/prod/mail/` is an environment of its own.
  const environments = live.filter(definesEnvironment).map(({ name }) => folderOf(name));
  const isInEnvironment = ({ name }: SecretRecord): boolean =>
    environments.some((each) => name.startsWith(each));
  const feedsOuterFolders = !live.every(isInEnvironment);
  const losesVariables = (source: string): boolean => {
    const isOuterFolder = source.endsWith("/") && folder.startsWith(source);
    return source.startsWith(folder) || (isOuterFolder && feedsOuterFolders);
  };

  const sentences: string[] = [];
  for await (const { name } of indexedDefinitions(call.deps.group.view, environmentTerm(""))) {
    const other = folderOf(name);
    const sources = findDefinition(call, other)?.definition?.sources;
    if (sources === undefined || other.startsWith(folder)) continue;
    const source = [other, ...sources].find(losesVariables);
    if (source === undefined) continue;
    sentences.push(
      maySeeDefinition(call, other)
        ? describeDependent(other, source)
        : "An environment that you may not see includes or uses a part of it.",
    );
  }
  return sentences;
}

/** Finds the leased secrets outside whose superuser's secret is in the folder. */
async function findDependentLeases(
  { call, folder }: Search,
  live: readonly SecretRecord[],
): Promise<string[]> {
  const sentences: string[] = [];
  for (const kind of call.deps.extensions.secretKinds ?? []) {
    for (const [name, superuser] of await kind.listSuperusers()) {
      if (name.startsWith(folder) || !live.some((each) => each.name === superuser)) continue;
      const leased = call.deps.group.view.secret(name);
      if (leased === undefined || !isLive(leased)) continue;
      const subject = maySee(call, leased) ? name : "A secret that you may not see";
      sentences.push(`${subject} leases its logins with a secret of this folder.`);
    }
  }
  return sentences;
}

function describeDependent(other: string, source: string): string {
  if (source === other) return `Its secrets are variables of ${other}.`;
  if (source.endsWith("/")) {
    const ending = quotedCommand("env update", other, { removeInclude: source });
    return `${other} includes ${source}. First give it those variables in another way, such as with --include of another folder. Then run ${ending}.`;
  }
  const ending = quotedCommand("env update", other, { removeUse: source });
  return `${other} uses ${source}. First change or unset the variables that refer to it. Then run ${ending}.`;
}
