// Finds the environments that another region would no longer serve whole if a rule were removed.
//
// An environment stops there if its definition goes. It also stops if the definition stays, by
// another rule or as an explicit replica, while a secret that a read needs goes. For example, the
// rule for `shared/` is removed, and `shop/prod/` inherits `shared/HOST`. If production has a HOST
// of its own, no read needs the shared one. But a read still fails if nothing is left of `shared/`.
import { definitionName } from "../../../contract/environment-definition.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import { folderOf } from "../../../contract/references.ts";
import { definesEnvironment } from "../../../core/secrets/commands/accept-definition.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import { WorkSlices } from "../../../core/services/work-slices.ts";
import type { StoredRule } from "../../../generated/record-types.ts";
import {
  findMissingFolders,
  enclosingFolders,
  findNeeds,
  listSources,
  maySeeDefinition,
  withSnapshot,
} from "../../environments/api.ts";
import { allDependencies, isWanted } from "./apply-rules.ts";
import { isAbsentFrom } from "./environment-sources.ts";
import { withoutRuleReplica } from "./rules.ts";

/** Keep these limits in step with docs/reference/limits.md. */
const maxNamed = 20;
/** Beyond this many, an environment counts as stopped if any secret in its sources goes. */
const maxEvaluated = 200;

interface Environment {
  readonly name: string;
  readonly isProtected: boolean;
}

/** Says whether the other region would lose its replica of a secret. */
type IsLost = (name: string) => boolean;

/** `remaining` are the rules for the region `to`, without the one that is to be removed. */
export async function findStoppedEnvironments(
  call: OperationCall,
  to: string,
  remaining: readonly StoredRule[],
): Promise<ResponseOf<"PlanUnprotectRegion">> {
  const { deps, caller, keyring } = call;
  const { view } = deps.group;
  const wanted = { rules: remaining, dependencies: await allDependencies(call, remaining) };
  const target = { region: to, keyring, now: deps.clock.now() };
  const losesReplica = (secret: SecretRecord | undefined): boolean =>
    secret !== undefined &&
    secret.deletion === undefined &&
    !isWanted(wanted, secret) &&
    withoutRuleReplica(secret, target) !== undefined;
  const isLost: IsLost = (name) => losesReplica(view.secret(name, "once"));

  const served: Environment[] = [];
  const foldersWithLosses = new Set<string>();
  for await (const secret of sharedSecrets(view, (each) => !isAbsentFrom(to, each), caller)) {
    if (losesReplica(secret)) {
      for (const folder of enclosingFolders(secret.name)) foldersWithLosses.add(folder);
    }
    if (!definesEnvironment(secret)) continue;
    const isProtected = secret.definition?.isProtected === true;
    served.push({ name: folderOf(secret.name), isProtected });
  }

  const slices = new WorkSlices(deps.clock, caller.deadlineMs);
  const visible: Environment[] = [];
  let hiddenCount = 0;
  let evaluated = 0;
  for (const environment of served.sort(compareEnvironments)) {
    if (slices.isOver()) await slices.rest();
    const { name } = environment;
    if (!isLost(definitionName(name))) {
      const sources = listSources(view, name);
      if (!sources.some((each) => foldersWithLosses.has(each) || isLost(each))) continue;
      evaluated += 1;
      const isStopped =
        evaluated > maxEvaluated ||
        (await needsLostSecret(call, name, isLost)) ||
        (await losesIncludedFolder(call, name, to, isLost));
      if (!isStopped) continue;
    }
    if (maySeeDefinition(call, name)) visible.push(environment);
    else hiddenCount += 1;
  }
  const environments = visible.slice(0, maxNamed);
  return { environments, moreCount: visible.length - environments.length, hiddenCount };
}

function compareEnvironments(one: Environment, other: Environment): number {
  return Number(other.isProtected) - Number(one.isProtected) || (one.name < other.name ? -1 : 1);
}

/** An environment that cannot be evaluated may need any secret in its sources. */
async function needsLostSecret(
  call: OperationCall,
  folder: string,
  isLost: IsLost,
): Promise<boolean> {
  const needs = await findNeeds(call, folder);
  if (needs === undefined) return true;
  const { view } = call.deps.group;
  // The definition of an included folder is needed for the secrets that it lists under `uses`.
  const definitions = needs.sources
    .filter((source) => source.endsWith("/"))
    .map(definitionName)
    .filter((name) => view.secret(name)?.definition?.sources.some((use) => needs.secrets.has(use)));
  return [...needs.secrets, ...definitions].some(isLost);
}

function losesIncludedFolder(
  call: OperationCall,
  folder: string,
  to: string,
  isLost: IsLost,
): Promise<boolean> {
  return withSnapshot(call, folder, async (snapshot) => {
    const countMissing = (isThere: (secret: SecretRecord) => boolean): number => {
      const folders = snapshot.folders.map((each) => ({
        ...each,
        definition: each.definedBy && isThere(each.definedBy) ? each.definition : undefined,
        members: each.members.filter(isThere),
      }));
      return findMissingFolders({ ...snapshot, folders }).length;
    };
    const before = countMissing((each) => !isAbsentFrom(to, each));
    return countMissing((each) => !isAbsentFrom(to, each) && !isLost(each.name)) > before;
  });
}
