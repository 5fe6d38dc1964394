// The approval rules that outlast a revocation: those that name the holder, and those that it set.
import { overlaps, prefixText, withoutExceptions } from "../../core/access/grant-scope.ts";
import type { Principal } from "../../core/access/principal.ts";
import type { ApprovalRule } from "../../generated/record-types.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import {
  holderIdsOf,
  holdersNamed,
  isAmong,
} from "../../core/services/authorization/grant-holders.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import { makerTest } from "./given-grants.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { commandWithout } from "../../core/services/regions/access-changes.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";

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
    const rights = [
      ...(isAmong(rule.approvers, ids) ? ["approve"] : []),
      ...(isAmong(rule.breakGlass, ids) ? ["break the glass"] : []),
    ];
    const isParty = rights.length > 0;
    const isSetter = rule.setBy !== undefined && isMaker(rule.setBy);
    if (!isVisible && (isParty || isSetter)) {
      messages.push(
        `${holder} is named in, or set, an approval rule that you may not see. Ask an administrator to check it.`,
      );
    }
    if (isVisible && isParty) {
      messages.push(
        `An approval rule on ${folder} still lets ${holder} ${rights.join(" or ")}. To take them, or their whole group, out of it: ${commandWithout(records, folder, rule, ids)}`,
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
  const { group, access, clock } = call.deps;
  const own = holderIdsOf(access.known.records, call.caller.principal);
  const found: { folder: string; rule: ApprovalRule; isVisible: boolean }[] = [];
  for await (const [{ prefix, rules }] of contentsOf(group.view, recordTables.approvalRules)) {
    // A request under these rules opens their folder, and the sources shared with its readers.
    const opened = [{ prefix }, ...access.known.derivedBy({ prefix, level: "read" }, clock.now())];
    if (!opened.some((each) => overlaps(each.prefix, revoked))) continue;
    const isVisible =
      rules.some(({ approvers }) => isAmong(approvers, own)) ||
      mayOnFolder(call, "ListApprovalRules", revoked.startsWith(prefix) ? revoked : prefix);
    found.push(...rules.map((rule) => ({ folder: prefixText(prefix), rule, isVisible })));
  }
  return found;
}
