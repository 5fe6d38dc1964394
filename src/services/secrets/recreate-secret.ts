// RecreateSecret: CreateSecret with the ARN that a purged secret had, and without a value. Values
// and the resource policy follow through the ordinary operations, under their own authorization.
//
// Policies and applications trust an ARN, so choosing one is a right of its own. It is needed in
// addition to everything that CreateSecret requires, both of a new secret and of this ARN.
import { parseSecretId } from "../../base/arn.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { requireAllowed, requireAllowedNow, type Handler } from "../operation-call.ts";
import { createSecretWithArn } from "./write-secret.ts";

const pageSize = 100;

/** Throws `secret_arn_mismatch`, `secret_has_orphans`, and what CreateSecret throws. */
export const recreateSecret: Handler<"RecreateSecret"> = async (call, request) => {
  await requireAllowedNow(call, "RecreateSecret", undefined);
  const { name, tags } = request;
  const reference = parseSecretId(call.parts.identity, request.arn);
  if (reference.kind !== "arn" || reference.name !== name) {
    throw refuseCall("secret_arn_mismatch", {});
  }
  const { arn } = reference;
  const resource = { named: name, arn, isNew: true } as const;
  requireAllowed(call, "CreateSecret", resource);
  if (tags !== undefined) requireAllowed(call, "TagResource", resource);
  if (await hasOrphans(call.parts.group.view, name, arn)) {
    throw refuseCall("secret_has_orphans", {});
  }
  const created = await createSecretWithArn(call, request, arn);
  return { arn: created.arn, name: created.name };
};

/** Access to an orphan follows its secret's tags and policy, which the caller would now set. */
async function hasOrphans(view: QueryView, name: string, arn: string): Promise<boolean> {
  const { orphan: table } = recordTables;
  let after: string | undefined;
  do {
    const range = { table: table.name, prefix: `${name} `, after, limit: pageSize };
    const page = await view.records(range);
    if (page.some(({ content }) => table.decode(content).arn === arn)) return true;
    after = page.at(-1)?.id;
  } while (after !== undefined);
  return false;
}
