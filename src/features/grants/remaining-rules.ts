// The approval rules that outlast a revocation: those that name the holder, and those that it set.
import { overlaps, prefixText, withoutExceptions } from "../../core/access/grant-scope.ts";
import type { Principal } from "../../core/access/principal.ts";
import { shellWord } from "../../base/env-file.ts";
import type { ApprovalRule, GrantHolder } from "../../generated/record-types.ts";
import { recordTables, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { holderIdsOf, holdersNamed, holderText, isAmong } from "../../core/services/authorization/grant-holders.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import { mayOnFolder } from "./folders.ts";
import { makerTest } from "./given-grants.ts";

export interface RevokedHolder {
  readonly holder: string;
  readonly callers: readonly Principal[];
  readonly prefix: string;
}

export async function remainingRules(
  call: CallerInState,
  { holder, callers, prefix: revoked }: RevokedHolder,
): Promise<readonly string[]> {
  const { records } = call.deps.access.known;
  const ids = new Set([
    ...holdersNamed(records, holder).map(({ id }) => id),
    ...callers.flatMap((each) => [...holderIdsOf(records, each)]),
  ]);
  const isMaker = makerTest(records, holder);
  const messages: string[] = [];
  for (const { folder, rule, isVisible } of await rulesAround(call, withoutExceptions(revoked))) {
    const isParty = isAmong([...rule.approvers, ...rule.breakGlass], ids);
    const isSetter = rule.setBy !== undefined && isMaker(rule.setBy);
    if (!isVisible && (isParty || isSetter)) {
      messages.push(
        `${holder} is named in, or set, an approval rule that you may not see. Ask an administrator to check it.`,
      );
    }
    if (isVisible && isParty) {
      messages.push(
        `An approval rule on ${folder} still lets ${holder} approve or break the glass. To take them, or their whole group, out of it: ${commandWithout(records, folder, rule, ids)}`,
      );
    }
    if (isVisible && isSetter) {
      // Deleting it would let the rules of the folder around it apply.
      messages.push(
        `${holder} set an approval rule on ${folder}, which stays. To replace it: ${commandWithout(records, folder, { ...rule, approvers: [], breakGlass: [] }, ids)}`,
      );
    }
  }
  return messages;
}

async function rulesAround(call: CallerInState, revoked: string) {
  const { group, access } = call.deps;
  const own = holderIdsOf(access.known.records, call.caller.principal);
  const found: { folder: string; rule: ApprovalRule; isVisible: boolean }[] = [];
  for await (const [{ prefix, rules }] of contentsOf(group.view, recordTables.approvalRules)) {
    if (!overlaps(prefix, revoked)) continue;
    const isVisible =
      rules.some(({ approvers }) => isAmong(approvers, own)) ||
      mayOnFolder(call, "ListApprovalRules", prefix.length > revoked.length ? prefix : revoked);
    found.push(...rules.map((rule) => ({ folder: prefixText(prefix), rule, isVisible })));
  }
  return found;
}

/** The command replaces the rule, so it repeats every other term. */
export function commandWithout(
  records: RecordReader,
  folder: string,
  { level, required, maxSeconds, ...parties }: ApprovalRule,
  ids: ReadonlySet<string>,
): string {
  const words = (holders: readonly GrantHolder[]): string =>
    holders.map((each) => shellWord(holderText(records, each))).join(" ");
  const others = (holders: readonly GrantHolder[]) => holders.filter(({ id }) => !ids.has(id));
  const [approvers, breakGlass] = [others(parties.approvers), words(others(parties.breakGlass))];
  // The operator names a replacement, because fewer approvals would weaken the rule.
  const isShort = approvers.length < Math.min(required, parties.approvers.length || 1);
  return [
    `holdfast access approval set ${shellWord(folder)} --level ${level}`,
    `--required ${required} --max ${maxSeconds}s`,
    ["--approvers", words(approvers), isShort && "WHO"].filter(Boolean).join(" "),
    `--requesters ${words(parties.requesters) || "WHO"}`,
    ...(breakGlass === "" ? [] : [`--break-glass ${breakGlass}`]),
  ].join(" ");
}
