// The principals and people that a plan checks for a lock-out: those whom `who-can` could name.
import { definitionName } from "../../contract/environment-definition.ts";
import { allOf } from "../../core/services/all-records.ts";
import { entityId } from "../../core/services/entity-names.ts";
import type { CallersAround } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { callersNamed } from "../../core/services/prediction/callers.ts";
import { isMet, required } from "../../core/services/requirements.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { mayOnFolder, manageGrantOf } from "../grants/api.ts";
import { outsiders } from "./outside-callers.ts";
import { incidentRequirements } from "./requirements.ts";
import { sightOf } from "./secret-access.ts";
import type { Principal } from "../../core/access/principal.ts";

export function knownCallers(call: OperationCall): CallersAround {
  const [{ deps }, { principal }] = [call, call.caller];
  // The configuration file's administrator has more rights than the user with its ARN.
  const isCaller = ({ arn }: Principal): boolean =>
    principal.kind === "administrator" && arn === principal.arn;
  const find: CallersAround = async (folder) => {
    const all = (await allOf(deps.group.view, recordTables.principal)).map(([each]) => each);
    const { sees, seesHolders } = sightOf(call, definitionName(folder), all);
    const principals = all.filter(sees);
    const others = seesHolders ? (await outsiders(deps, principals)).map(([name]) => name) : [];
    const callers = [...principals.map(entityId), ...others].flatMap((name) =>
      callersNamed(deps, name).map((each) => [name, isCaller(each) ? principal : each] as const),
    );
    return { callers, isPartial: principals.length < all.length || !seesHolders };
  };
  const byRights = new Map<string, ReturnType<CallersAround>>();
  return async (folder) => {
    const request = { secretId: definitionName(folder) };
    if (!isMet(call, required(incidentRequirements, call, "ListSecretAccess", request))) {
      return undefined;
    }
    const rights = [
      manageGrantOf(call, folder, 0) !== undefined,
      mayOnFolder(call, "ListGrants", folder) && mayOnFolder(call, "ListApprovalRules", folder),
    ].join();
    if (!byRights.has(rights)) byRights.set(rights, find(folder));
    return byRights.get(rights);
  };
}
