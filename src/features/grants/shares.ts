// What differs when a grant is a share: its holder, its preconditions and its warnings.
import { commandLine } from "../../contract/commands/remedy.ts";
import { folderOfReaders, shareHolder } from "../../base/share-holders.ts";
import type { GrantTerms } from "../../core/access/grant-policy.ts";
import {
  contains,
  folderPrefix,
  overlaps,
  prefixText,
  sourcePrefix,
} from "../../core/access/grant-scope.ts";
import { requireSupport } from "../../core/machine/feature-level.ts";
import { invalid } from "../../core/services/access/provider-check.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { rulesFor } from "../../core/services/authorization/grant-holders.ts";
import type { Share } from "../../core/services/authorization/shares.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { someOf } from "../../base/text.ts";
import { isInForce, mayOnFolder } from "./folders.ts";
import { maySeeGrant } from "./given-grants.ts";
import { environmentsIn } from "./missing-sources.ts";
import { holderName } from "../../core/services/access/holder-names.ts";

type Place = Pick<Share, "readersOf" | "prefix">;

/** The folder of a share's holder; undefined for another holder. Throws `validation_failed`. */
export function readersIn(holder: string | undefined): string | undefined {
  const text = folderOfReaders(holder ?? "");
  if (text === undefined) return undefined;
  const folder = folderPrefix(text);
  if (!folder) throw invalid("holder", "have a folder after readers/, such as readers/shop/prod/");
  return folder;
}

/** As `holderName`, but it also accepts the holder of a share. */
export function grantHolderName(call: Pick<OperationCall, "deps">, text: string): string {
  const folder = readersIn(text);
  return folder === undefined ? holderName(call, text) : shareHolder(folder);
}

/** Throws `validation_failed`, `upgrade_under_way`, and the errors of `shareChecks`. */
export async function requireShareable(
  call: OperationCall,
  { level, prefix, readersOf }: Place & Pick<Share, "level">,
): Promise<void> {
  if (level !== "list" && level !== "read") throw invalid("level", "be list or read for a share");
  if (prefix.startsWith(readersOf)) throw invalid("prefix", "be outside the folder of its readers");
  requireSupport(call.deps.group.view, "shares");
  for (const check of call.deps.extensions.shareChecks) await check(call);
}

/** The folders and secrets that a grant opens through shares, as a user writes them. */
export function alsoOpens({ access, clock }: ServiceDeps, grant: GrantTerms): readonly string[] {
  const derived = access.known.derivedBy(grant, clock.now());
  return [...new Set(derived.map(({ prefix }) => prefixText(prefix)))].sort();
}

/** What a new share opens that its maker may not expect. */
export async function shareWarnings(
  call: OperationCall,
  { readersOf, prefix }: Place,
): Promise<readonly string[]> {
  const { group, access, clock } = call.deps;
  const nearest = rulesFor(access.known.records, prefix, "list").prefix;
  const bypassed: string[] = [];
  for await (const [rules] of contentsOf(group.view, recordTables.approvalRules)) {
    if (rules.prefix !== nearest && !rules.prefix.startsWith(prefix)) continue;
    const isVisible = mayOnFolder(
      call,
      "ListApprovalRules",
      rules.prefix === nearest ? prefix : rules.prefix,
    );
    bypassed.push(isVisible ? prefixText(rules.prefix) : "a folder that you may not see");
  }
  const environments = await environmentsIn(call, prefix, new WorkSlices(clock, Infinity));
  const inner = [...environments.keys()].filter(
    (each) => each !== prefix && !each.startsWith(readersOf),
  );
  return [
    bypassed.length > 0 &&
      `The readers of ${readersOf} bypass the approval rules on ${someOf(bypassed)}: they reach ${prefixText(prefix)} without a request.`,
    !mayOnFolder(call, "DescribeSecret", readersOf) &&
      `You may not see ${readersOf}, so its name was not checked.`,
    inner.length > 0 && `The share also opens the environments ${someOf(inner)}.`,
  ].filter((each) => each !== false);
}

/** After a revocation: the shares that stay, and the environments that have lost a source. */
export async function unshareWarnings(
  call: OperationCall,
  { readersOf, prefix }: Place,
): Promise<readonly string[]> {
  const { access, clock } = call.deps;
  const left = access.known
    .sharesNear(readersOf)
    .filter(
      (each) =>
        isInForce(each, clock.now()) &&
        overlaps(each.readersOf, readersOf) &&
        overlaps(each.prefix, prefix),
    );
  const isLost = (folder: string, source: string): boolean =>
    overlaps(source, prefix) &&
    !source.startsWith(readersOf) &&
    !left.some(
      (each) =>
        each.level === "read" &&
        [folder, readersOf].includes(each.readersOf) &&
        contains(each.prefix, source),
    );
  const environments = await environmentsIn(call, readersOf, new WorkSlices(clock, Infinity));
  const needing = [...environments]
    .filter(([folder, sources]) => sources.some((each) => isLost(folder, sourcePrefix(each))))
    .map(([folder]) => folder);
  const source = prefixText(prefix);
  const undo = commandLine("access grant", shareHolder(readersOf), "read", source);
  const others = left.filter((each) => each.readersOf !== readersOf || each.prefix !== prefix);
  return [
    needing.length > 0
      ? `${source} is a source of ${someOf(needing)}, whose readers are now denied unless they may read it in another way. To undo this: ${undo}`
      : !mayOnFolder(call, "DescribeSecret", readersOf) &&
        `You may not see the environments in ${readersOf}, which may need ${source}. To undo this: ${undo}`,
    ...others.map((each) =>
      maySeeGrant(call, each, prefix)
        ? `${prefixText(each.prefix)} stays shared with the readers of ${each.readersOf}. To end that: ${commandLine("access revoke", shareHolder(each.readersOf), prefixText(each.prefix))}`
        : "A share that you may not see stays. Ask an administrator to check it.",
    ),
  ].filter((each) => each !== false);
}
