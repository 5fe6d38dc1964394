// Validates a share before it is granted, and warns of the effects of granting or revoking it.
//
// A share such as `holdfast access grant readers/shop/prod/ read shared/prod/` opens its source,
// `shared/prod/`, to everyone who has a grant on `shop/prod/`. That can reach further than the
// caller expects, and revoking it can stop an environment from being read, so both operations
// return warnings. A warning names only the rules, environments and shares that the caller may see.
import { commandLine } from "../../contract/commands/remedy.ts";
import { folderOfReaders, shareHolder } from "../../base/share-holders.ts";
import type { GrantTerms } from "../../core/access/grant-policy.ts";
import { folderPrefix } from "../../base/folder-prefix.ts";
import { contains, overlaps, prefixText, sourcePrefix } from "../../core/access/grant-scope.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { rulesFor } from "../../core/services/authorization/grant-holders.ts";
import { type Share, isShare, shareIdPrefix } from "../../core/services/authorization/shares.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { someOf } from "../../base/text.ts";
import { isInForce } from "./folders.ts";
import { maySeeGrant } from "./given-grants.ts";
import { listSourcesByEnvironment } from "./missing-sources.ts";
import type { Remaining } from "./remaining-access.ts";
import { holderName } from "../../core/services/access/holder-names.ts";
import { invalid } from "../../contract/errors/invalid.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";

/**
 * A share opens the source `prefix` to everyone who has a grant on the folder `readersOf`. `prefix`
 * has the form in which grants are stored: `shared/` for a folder, or `shared/db$` for one secret.
 */
export type ShareScope = Pick<Share, "readersOf" | "prefix">;

const maxNamedShares = 20;

/**
 * Returns the folder in a holder such as `readers/shop/prod/`, and undefined for any other kind of
 * holder. Throws `validation_failed` if no valid folder follows `readers/`.
 */
export function parseReadersFolder(holder: string | undefined): string | undefined {
  if (holder === undefined) return undefined;
  const text = folderOfReaders(holder);
  if (text === undefined) return undefined;
  const folder = folderPrefix(text);
  if (!folder) throw invalid("holder", "have a folder after readers/, such as readers/shop/prod/");
  return folder;
}

/** Normalizes a holder's name as `holderName` does, but also accepts `readers/FOLDER/`. */
export function grantHolderName(call: Pick<OperationCall, "deps">, text: string): string {
  const folder = parseReadersFolder(text);
  return folder === undefined ? holderName(call, text) : shareHolder(folder);
}

/** Throws `validation_failed` unless the share is valid. */
export function requireShareable({
  level,
  prefix,
  readersOf,
}: ShareScope & Pick<Share, "level">): void {
  if (level !== "list" && level !== "read") throw invalid("level", "be list or read for a share");
  if (prefix.startsWith(readersOf)) throw invalid("prefix", "be outside the folder of its readers");
}

/**
 * Throws `validation_failed` if a new share would open an environment inside its source. An include
 * leaves such an environment out, so its readers do not need it. An existing share may be renewed.
 */
export async function requireNoNestedEnvironment(
  call: OperationCall,
  share: ShareScope & Pick<Share, "level">,
): Promise<void> {
  const { access, clock } = call.deps;
  const exists = access.known
    .sharesNear(share.readersOf)
    .filter(({ readersOf, prefix }) => readersOf === share.readersOf && prefix === share.prefix)
    .some((each) => isInForce(each, clock.now()) && [share.level, "read"].includes(each.level));
  const nested = exists ? [] : await findOpenedEnvironments(call, share);
  if (nested.length === 0) return;
  throw invalid(
    "prefix",
    `contain no environment, but has ${someOf(nested)}. Share each environment by itself, or move the shared values to a folder of their own`,
  );
}

/** Lists the folders and secrets that a grant opens through shares, as a user writes them. */
export function alsoOpens({ access, clock }: ServiceDeps, grant: GrantTerms): readonly string[] {
  const derived = access.known.derivedBy(grant, clock.now());
  return [...new Set(derived.map(({ prefix }) => prefixText(prefix)))].sort();
}

/** Warns of the access that a new share gives and that the caller may not expect. */
export async function shareWarnings(
  call: OperationCall,
  { readersOf, prefix }: ShareScope,
): Promise<readonly string[]> {
  const bypassed = await findBypassedRules(call, prefix);

  const warnings: string[] = [];
  if (bypassed.length > 0) {
    warnings.push(
      `The readers of ${readersOf} bypass the approval rules on ${someOf(bypassed)}: they reach ${prefixText(prefix)} without a request.`,
    );
  }
  if (!mayOnFolder(call, "DescribeSecret", readersOf)) {
    warnings.push(
      `You may not see ${readersOf}, so Holdfast cannot tell you whether it exists. Check the spelling, because the share applies to any folder of that name.`,
    );
  }
  return warnings;
}

/** Names the environments inside a share's source, which its readers do not need. */
export async function findOpenedEnvironments(
  call: OperationCall,
  { readersOf, prefix }: ShareScope,
): Promise<readonly string[]> {
  const slices = new WorkSlices(call.deps.clock, Infinity);
  const environments = await listSourcesByEnvironment(call, prefix, slices);
  return [...environments.keys()].filter((each) => each !== prefix && !each.startsWith(readersOf));
}

/**
 * Names the folders whose approval rules a share of `source` bypasses. These are the nearest folder
 * with rules at or above the source, and every folder with rules inside the source.
 */
export async function findBypassedRules(
  call: OperationCall,
  source: string,
): Promise<readonly string[]> {
  const { group, access } = call.deps;
  const nearest = rulesFor(access.known.records, source, "list").prefix;
  const bypassed: string[] = [];
  for await (const [rules] of contentsOf(group.view, recordTables.approvalRules)) {
    if (rules.prefix !== nearest && !rules.prefix.startsWith(source)) continue;
    // A caller who may list the source's rules may also see the rules that the source inherits.
    const listedOn = rules.prefix === nearest ? source : rules.prefix;
    const isVisible = mayOnFolder(call, "ListApprovalRules", listedOn);
    bypassed.push(isVisible ? prefixText(rules.prefix) : "a folder that you may not see");
  }
  return bypassed;
}

/**
 * Warns of the shares that open a part of `folder` without a request under its approval rules. A
 * share between two folders inside it is left out, because its readers need a grant in `folder`
 * anyway.
 */
export async function warnOfBypassingShares(
  call: OperationCall,
  folder: string,
): Promise<readonly string[]> {
  const { group, clock } = call.deps;
  const warnings = new Set<string>();
  for await (const [{ grants }] of contentsOf(group.view, recordTables.grants, shareIdPrefix)) {
    for (const share of grants.filter(isShare)) {
      const isFromOutside = overlaps(share.prefix, folder) && !share.readersOf.startsWith(folder);
      if (!isFromOutside || !isInForce(share, clock.now())) continue;
      const source = prefixText(share.prefix);
      const revoke = commandLine("access revoke", shareHolder(share.readersOf), source);
      warnings.add(
        maySeeGrant(call, share, folder)
          ? `The readers of ${share.readersOf} bypass this rule: a share lets them ${share.level} ${source} without a request. To end it: ${revoke}`
          : "A share that you may not see bypasses this rule. Ask an administrator to check it.",
      );
    }
  }
  const all = [...warnings];
  const more = all.length - maxNamedShares;
  return more > 0
    ? [...all.slice(0, maxNamedShares), `${more} more shares bypass this rule.`]
    : all;
}

/**
 * Returns the warnings for a share that has been revoked or lowered to `list`. They name the
 * environments whose readers have lost a source, and the overlapping shares that still give access.
 */
export async function findRemainingShares(
  call: OperationCall,
  revoked: ShareScope,
  isNext?: (share: Share) => boolean,
): Promise<Remaining> {
  const { readersOf, prefix } = revoked;
  const { access, clock } = call.deps;
  const remaining = access.known
    .sharesNear(readersOf)
    .filter((each) => isInForce(each, clock.now()) && !isNext?.(each))
    .filter((each) => overlaps(each.readersOf, readersOf) && overlaps(each.prefix, prefix));
  const environments = await listSourcesByEnvironment(
    call,
    readersOf,
    new WorkSlices(clock, Infinity),
  );
  const lockedOut = findLockedOut(environments, revoked, remaining);

  const source = prefixText(prefix);
  const undo = commandLine("access grant", shareHolder(readersOf), "read", source);
  const warnings: string[] = [];
  if (lockedOut.length > 0) {
    warnings.push(
      `${source} is a source of ${someOf(lockedOut)}, whose readers are now denied unless they may read it in another way. To undo this: ${undo}`,
    );
  } else if (!mayOnFolder(call, "DescribeSecret", readersOf)) {
    warnings.push(
      `You may not see the environments in ${readersOf}, which may need ${source}. To undo this: ${undo}`,
    );
  }
  // If the caller lowered the share from `read` to `list`, that share is still in `remaining`. The
  // caller meant to keep it, so do not warn that it stays.
  const others = remaining.filter((each) => each.readersOf !== readersOf || each.prefix !== prefix);
  warnings.push(...others.map((each) => describeRemaining(call, each, prefix)));
  return { warnings, hasRemainingAccess: others.length > 0 };
}

/** Returns the environments that have a source which only the revoked share opened. */
function findLockedOut(
  sourcesByEnvironment: ReadonlyMap<string, readonly string[]>,
  { readersOf, prefix }: ShareScope,
  remaining: readonly Share[],
): readonly string[] {
  const reliedOnShare = (source: string): boolean =>
    overlaps(source, prefix) && !source.startsWith(readersOf);
  const lockedOut: string[] = [];
  for (const [environment, sources] of sourcesByEnvironment) {
    const usable = remaining.filter(
      (each) => each.level === "read" && [environment, readersOf].includes(each.readersOf),
    );
    const isStillShared = (source: string): boolean =>
      usable.some((each) => contains(each.prefix, source));
    const affected = sources.map(sourcePrefix).filter(reliedOnShare);
    if (!affected.every(isStillShared)) lockedOut.push(environment);
  }
  return lockedOut;
}

function describeRemaining(call: OperationCall, share: Share, revokedSource: string): string {
  if (!maySeeGrant(call, share, revokedSource)) {
    return "A share that you may not see stays. Ask an administrator to check it.";
  }
  const source = prefixText(share.prefix);
  const revoke = commandLine("access revoke", shareHolder(share.readersOf), source);
  return `${source} stays shared with the readers of ${share.readersOf}. To end that: ${revoke}`;
}
