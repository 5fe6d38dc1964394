// What the listings of principals, groups and policies share.
import { iamPath } from "../../../base/arn.ts";
import { epochMs } from "../../../base/ids.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type { Group, PrincipalRecord } from "../../../generated/record-types.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import type { OperationCall } from "../operation-call.ts";
import { derivedId, entityId } from "../entity-names.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

export function isUnder(
  pathPrefix: string | undefined,
  { arn }: { readonly arn: string },
): boolean {
  return iamPath(arn).startsWith(pathPrefix ?? "");
}

export type PolicyArns = (name: string) => string;

/** Looks up managed policies' ARNs for one response, each once. */
export function policyArns({ deps }: OperationCall): PolicyArns {
  const arns = new Map<string, string>();
  return (name) => {
    const arn = arns.get(name) ?? readRecord(deps.group.view, recordTables.policy, name)?.arn;
    arns.set(name, arn ?? name);
    return arn ?? name;
  };
}

export function kindOf(record: Group | PrincipalRecord): string {
  return "kind" in record ? record.kind : "group";
}

type EntityReference = NonNullable<ResponseOf<"DescribeGroup">["members"]>[number];

export function referenceTo(record: Group | PrincipalRecord): EntityReference {
  return {
    id: entityId({ kind: kindOf(record), name: record.name }),
    arn: record.arn,
    uniqueId: "uniqueId" in record ? record.uniqueId : derivedId("AGPA", record),
    createdDate: epochMs(record.createdAt),
  };
}
