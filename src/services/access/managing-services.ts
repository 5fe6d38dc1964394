// Registers the services that manage secrets, and releases a secret from its service.
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import { owningServiceOf, owningServiceTag } from "../../secrets/owning-service.ts";
import { isReplica } from "../../secrets/placement.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { readPage } from "./list-records.ts";
import { entityId, parseEntity } from "./names.ts";
import { needPrincipal } from "./plan-entities.ts";
import { changeRecords, type PlannedRecords } from "../change-records.ts";
import { requireDecidesHere } from "../identity-home.ts";
import { propose, type Handler, type OperationCall } from "../operation-call.ts";
import { findRotationFunction, rotationFunctionArn } from "../rotation/rotation-functions.ts";
import { findLiveSecret } from "../secrets/find-secret.ts";
import { principalOfService } from "../secrets/ownership.ts";

const { managingService: table } = recordTables;

function changeServices(
  call: OperationCall,
  plan: (records: PlannedRecords) => void,
): Promise<void> {
  return changeRecords(call, (records) => {
    requireDecidesHere(records, call.deps.identity.region);
    plan(records);
  });
}

export const registerManagingService: Handler<"RegisterManagingService"> = async (
  call,
  { name, rotationFunction, ...request },
) => {
  const { group, identity, functionRules, clock } = call.deps;
  const principal = entityId(parseEntity(identity.account, "principal", request.principal));
  await changeServices(call, (records) => {
    const { uniqueId } = needPrincipal(records, principal);
    if (rotationFunction !== undefined) {
      const arn = rotationFunctionArn(identity, rotationFunction);
      if (findRotationFunction({ view: group.view, identity, functionRules }, arn) === undefined) {
        throw refuseCall("rotation_function_unknown", { name: rotationFunction });
      }
    }
    const createdAt = records.get(table, name)?.createdAt ?? clock.now();
    records.put(table, name, { name, principal, uniqueId, rotationFunction, createdAt });
  });
  return {};
};

export const listManagingServices: Handler<"ListManagingServices"> = async (call, request) => {
  const { records, nextToken } = await readPage(call, "ListManagingServices", table, request);
  const services = records.map((service) => ({
    name: service.name,
    principal: service.principal,
    active: principalOfService(call, service) !== undefined,
    rotationFunction: service.rotationFunction,
    createdDate: epochMs(service.createdAt),
  }));
  return { services, nextToken };
};

export const deregisterManagingService: Handler<"DeregisterManagingService"> = async (
  call,
  { name },
) => {
  await changeServices(call, (records) => {
    if (records.get(table, name) === undefined) throw refuseCall("service_not_found", { name });
    records.remove(table, name);
  });
  return {};
};

/** Succeeds for a secret that no service manages, so that it can be retried. */
export const releaseSecret: Handler<"ReleaseSecret"> = async (call, { secretId }) => {
  const secret = findLiveSecret(call, secretId);
  if (isReplica(secret)) throw refuseCall("replica_read_only", {});
  const { name, arn } = secret;
  if (owningServiceOf(secret) === undefined) return { arn, name };
  const tagKeys = [owningServiceTag];
  return propose(call, { kind: "untag_resource", name, arn, tagKeys });
};
