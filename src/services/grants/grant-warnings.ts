// What would keep a new grant or a revocation from working. A warning names only what the caller
// may see.
import { decide } from "../../access/decide.ts";
import type { Principal } from "../../access/principal.ts";
import type { Grant, GrantHolder } from "../../generated/record-types.ts";
import { currentLabel, type SecretRecord } from "../../secrets/secret.ts";
import { evaluationOf } from "../authorization/evaluation.ts";
import { toDecrypt } from "../keys/key-use.ts";
import { nameVisibleTo } from "../listing/visible-secrets.ts";
import type { OperationCall } from "../operation-call.ts";
import { overlaps, prefixText } from "../../access/grant-policy.ts";
import { contentsOf } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { isAmong } from "../authorization/grant-holders.ts";
import { mayOnFolder } from "./folders.ts";

const maxChecked = 1_000;

export async function warningsFor(
  call: OperationCall,
  holder: string,
  grant: Grant,
): Promise<readonly string[]> {
  const { view } = call.deps.group;
  const { prefix, level } = grant;
  const range = { index: "name", prefix, direction: "ascending", after: undefined } as const;
  const names = level === "list" ? [] : await view.indexed({ ...range, limit: maxChecked + 1 });
  const isVisible = nameVisibleTo(call);
  const blocked = names
    .flatMap(({ name }) => view.secret(name, "once") ?? [])
    .filter((secret) => isStoppedByKey(call, holder, grant, secret) && isVisible(secret.name));
  const among = names.length > maxChecked ? ` of the first ${maxChecked}` : "";
  const namesake = prefix.slice(0, -1);
  return [
    ...blocked
      .slice(0, 1)
      .map(
        ({ name }) =>
          `${blocked.length}${among} secret(s) in the folder, such as ${name}, have a KMS key whose policy does not let ${holder} decrypt. Change that with "holdfast key policy put".`,
      ),
    ...(namesake !== "" && view.secret(namesake, "once") && isVisible(namesake)
      ? [`The secret ${namesake} is not in the folder ${prefix}, so the grant does not cover it.`]
      : []),
  ];
}

/** A group or a person has no ARN, so it needs a key policy that delegates to the account. */
function isStoppedByKey(
  call: OperationCall,
  holder: string,
  grant: Grant,
  { arn, labels, versions }: SecretRecord,
): boolean {
  const { access, identity } = call.deps;
  const { known, region, clock } = access;
  const versionId = labels.get(currentLabel);
  const [use] = toDecrypt(call, versionId && versions.get(versionId)?.keyRef, { arn, versionId });
  const granted = use && known.granted(grant);
  if (use === undefined || granted === undefined) return false;
  const record = known.principal(holder)?.record;
  const principal: Principal = {
    arn: record?.arn ?? `arn:aws:iam::${identity.account}:user/`,
    account: identity.account,
    kind: "user",
    userId: record?.uniqueId,
  };
  const effective = { identity: [granted], boundary: undefined, tags: [] };
  const permission = { ...use, requester: { principal, context: use.context } };
  const { request, policies } = evaluationOf(permission, {
    known,
    effective,
    region,
    now: clock.now(),
  });
  return !decide(request, policies).allowed;
}

/** A manager may have named itself in a rule, which outlasts its grant. */
export async function rulesNaming(
  call: OperationCall,
  holder: GrantHolder,
  revoked: string,
): Promise<readonly string[]> {
  const warnings: string[] = [];
  const { view } = call.deps.group;
  for await (const [{ prefix, rules }] of contentsOf(view, recordTables.approvalRules)) {
    const isNamed = rules.some(({ approvers, breakGlass }) =>
      isAmong([...approvers, ...breakGlass], new Set([holder.id])),
    );
    if (isNamed && overlaps(prefix, revoked) && mayOnFolder(call, "ListApprovalRules", prefix)) {
      warnings.push(
        `An approval rule on ${prefixText(prefix)} still lets ${holder.name} approve or break the glass.`,
      );
    }
  }
  return warnings;
}
