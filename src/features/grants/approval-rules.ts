// PutApprovalRule, DeleteApprovalRule and ListApprovalRules.
import { rankOf } from "../../core/access/grant-policy.ts";
import { overlaps, prefixText } from "../../core/access/grant-scope.ts";
import { hex } from "../../base/bytes.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { ApprovalRule, GrantHolder } from "../../generated/record-types.ts";
import { recordsIn } from "../../core/storage/codecs/record-table.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { unmatchedHolders } from "../../core/services/access/unmatched-names.ts";
import { allOf, contentsOf, readPage } from "../../core/services/all-records.ts";
import {
  everyPerson,
  holderIdsOf,
  holderText,
  isAmong,
  rulesFor,
  rulesId,
} from "../../core/services/authorization/grant-holders.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import { nameVisibleTo } from "../../core/services/listing/visible-secrets.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { parsePrefix } from "./folders.ts";
import {
  closeRequest,
  idAt,
  pendingMs,
  stateOf,
  stepOf,
} from "../../core/services/access/request-records.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { needHolder } from "../../core/services/access/holder-names.ts";
import { HolderLimits } from "./holder-limits.ts";
import { findMissingSources } from "./missing-sources.ts";
import { alsoOpens, warnOfBypassingShares } from "./shares.ts";
import { requestedTerms } from "./targets.ts";
import { invalid } from "../../contract/errors/invalid.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { displayName } from "../../core/access/principal.ts";

const { approvalRules: table, accessRequest: requests } = recordTables;
const maxFolders = 1_000;
const defaultMaxSeconds = 8 * 3_600;

export const putApprovalRule: Handler<"PutApprovalRule"> = async (call, request) => {
  const { level, required = 1, maxSeconds = defaultMaxSeconds, requesters = [] } = request;
  const prefix = parsePrefix(request.prefix);
  const isFull = (await allOf(call.deps.group.view, table)).length >= maxFolders;
  const pending = await pendingNear(call, prefix);
  const setBy = displayName(call.caller.principal);
  const rule = await changeShared(call, (records, { entropy }) => {
    const before = records.get(table, rulesId(prefix));
    if (isFull && before === undefined) {
      throw refuseCall("access_limit", { what: "approval_rules", limit: maxFolders });
    }
    const holders = (names: readonly string[] = []): GrantHolder[] => [
      ...new Map(
        names.map((name) => needHolder(call, records, name)).map((each) => [each.id, each]),
      ).values(),
    ];
    const added: ApprovalRule = {
      id: hex(entropy.bytes(10)),
      level,
      required,
      maxSeconds,
      approvers: holders(request.approvers),
      requesters: requesters.includes(everyPerson.name) ? [everyPerson] : holders(requesters),
      breakGlass: holders(request.breakGlass),
      setBy,
    };
    requireEnoughApprovers(added);
    // A set-up script that runs again must not cancel requests.
    const same = before?.rules.find((each) => termsOf(each) === termsOf(added));
    if (same !== undefined) return same;
    const rules = [...(before?.rules ?? []).filter((each) => each.level !== level), added];
    rules.sort((one, other) => rankOf(one.level) - rankOf(other.level));
    records.put(table, rulesId(prefix), { prefix, rules });
    closeCancelled(call, records, pending);
    return added;
  });
  const { approvers = [], breakGlass = [] } = request;
  const unmatched = await unmatchedHolders(call, [...approvers, ...requesters, ...breakGlass]);
  const warnings = [
    ...unmatched,
    ...lostBreakGlass(call, prefix),
    ...missedSecret(call, prefix),
    ...(await warnOfBypassingShares(call, prefix)),
  ];
  const { missingShares } = await findMissingSources(
    call,
    await requestedTerms(call, { prefix, level }),
  );
  return { rule: await ruleView(call, prefix, rule), warnings, missingShares };
};

function missedSecret(call: OperationCall, prefix: string): readonly string[] {
  const name = prefix.slice(0, -1);
  if (name === "" || !call.deps.group.view.secret(name) || !nameVisibleTo(call)(name)) return [];
  return [
    `A rule covers a folder, and the secret ${name} is not in ${prefix}, so the rules of the folder around it still apply to that secret.`,
  ];
}

/** The rules of a folder replace those of the folder around it. */
function lostBreakGlass(call: OperationCall, prefix: string): readonly string[] {
  const { records } = call.deps.access.known;
  const hasAny = ({ rules }: ReturnType<typeof rulesFor>): boolean =>
    rules.some(({ breakGlass }) => breakGlass.length > 0);
  const outer = rulesFor(records, prefix.slice(0, -1), "list");
  const isLost = hasAny(outer) && !hasAny(rulesFor(records, prefix, "list"));
  if (!isLost || !mayOnFolder(call, "ListApprovalRules", prefix)) return [];
  return [
    `Those who may break the glass on ${prefixText(outer.prefix)} cannot do so on ${prefix}, which has rules of its own. Name them in this rule to let them.`,
  ];
}

export const deleteApprovalRule: Handler<"DeleteApprovalRule"> = async (call, request) => {
  const { level } = request;
  const prefix = parsePrefix(request.prefix);
  const pending = await pendingNear(call, prefix);
  await changeShared(call, (records) => {
    const before = records.get(table, rulesId(prefix))?.rules ?? [];
    const rules = before.filter((each) => each.level !== level);
    if (rules.length === before.length) {
      throw refuseCall("approval_rule_not_found", { level, prefix: prefixText(prefix) });
    }
    if (rules.length === 0) records.remove(table, rulesId(prefix));
    else records.put(table, rulesId(prefix), { prefix, rules });
    closeCancelled(call, records, pending);
  });
  return {};
};

/** A group or a role stands for any number of persons. */
function requireEnoughApprovers({ approvers, required }: ApprovalRule): void {
  const isCountable = approvers.every(({ name }) => /^(?:user|[^:/]+:person)\//.test(name));
  if (isCountable && approvers.length > 0 && approvers.length < required) {
    throw invalid("required", "be at most the number of approvers");
  }
}

function termsOf({ level, required, maxSeconds, ...parties }: ApprovalRule): string {
  const lists = [parties.approvers, parties.requesters, parties.breakGlass];
  const ids = lists.map((holders) => holders.map(({ id }) => id).sort());
  return JSON.stringify([level, required, maxSeconds, ids]);
}

/** To fit one log entry. Further requests are cancelled too, by `stateOf`, but not announced. */
const maxAnnounced = 100;

async function pendingNear({ deps }: OperationCall, prefix: string): Promise<readonly string[]> {
  const from = idAt(deps.clock.now() - pendingMs);
  const ids: string[] = [];
  for await (const [request] of contentsOf(deps.group.view, requests, "", from)) {
    if (request.state === "pending" && request.prefix.startsWith(prefix)) ids.push(request.id);
  }
  return ids;
}

function closeCancelled(
  call: OperationCall,
  records: PlannedRecords,
  ids: readonly string[],
): void {
  const closed = stepOf(call);
  const cancelled = ids
    .flatMap((id) => records.get(requests, id) ?? [])
    .filter(
      (each) => each.state === "pending" && stateOf(records, each, closed.at) === "cancelled",
    );
  for (const each of cancelled.slice(0, maxAnnounced)) {
    closeRequest(records, each, { state: "cancelled", closed });
  }
}

/** A requester is not shown the rules, whose folders it may otherwise not know of. */
export const listApprovalRules: Handler<"ListApprovalRules"> = async (call, request) => {
  const wanted = parsePrefix(request.prefix ?? "*");
  const stored = recordsIn(call.deps.group.view);
  const ids = holderIdsOf(stored, call.caller.principal);
  const { records, nextToken } = await readPage(call, "ListApprovalRules", table, {
    nextToken: request.nextToken,
    maxResults: 10,
    filter: { wanted },
    matches: ({ prefix, rules }) =>
      overlaps(prefix, wanted) &&
      (rules.some(({ approvers }) => isAmong(approvers, ids)) ||
        mayOnFolder(call, "ListApprovalRules", prefix.length > wanted.length ? prefix : wanted)),
  });
  const limits = request.withLimits === true ? HolderLimits.open(call, wanted) : undefined;
  const views = [];
  for (const { prefix, rules } of records) {
    for (const rule of rules) {
      const parties = [...rule.requesters, ...rule.breakGlass, ...rule.approvers];
      const names = parties.map(({ name }) => name);
      const isLimited = await limits?.limitsAny(names, rule.level);
      views.push({ ...(await ruleView(call, prefix, rule)), ...(limits && { isLimited }) });
    }
  }
  return { rules: views, nextToken };
};

async function ruleView(
  call: OperationCall,
  prefix: string,
  rule: ApprovalRule,
): Promise<NonNullable<ResponseOf<"PutApprovalRule">["rule"]>> {
  const { records } = call.deps.access.known;
  const names = (holders: readonly GrantHolder[]): string[] =>
    holders.map((each) => holderText(records, each));
  return {
    prefix: prefixText(prefix),
    level: rule.level,
    approvers: names(rule.approvers),
    required: rule.required,
    maxSeconds: rule.maxSeconds,
    requesters: names(rule.requesters),
    breakGlass: names(rule.breakGlass),
    alsoOpens: alsoOpens(call.deps, await requestedTerms(call, { prefix, level: rule.level })),
  };
}
