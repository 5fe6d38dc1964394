// Registers the services that manage secrets.
import { changeNoted } from "../regions/access-changes.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { epochMs } from "../../../base/ids.ts";
import { entityId, parseEntity, needPrincipal } from "../entity-names.ts";
import { type PlannedRecords } from "../change-records.ts";
import { requireDecidesHere } from "../regions/identity-home.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { principalOfService } from "./ownership.ts";
import { readPage } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

const { managingService: table } = recordTables;

function changeServices(
  call: OperationCall,
  plan: (records: PlannedRecords) => void,
): Promise<void> {
  return changeNoted(call, (records) => {
    requireDecidesHere(records, call.deps.identity.region);
    plan(records);
  });
}

export const registerManagingService: Handler<"RegisterManagingService"> = async (
  call,
  { name, rotationFunction, ...request },
) => {
  const { identity, functionRules, clock } = call.deps;
  const principal = entityId(parseEntity(identity.account, "principal", request.principal));
  await changeServices(call, (records) => {
    const { uniqueId } = needPrincipal(records, principal);
    if (rotationFunction !== undefined && !functionRules.builtIn.includes(rotationFunction)) {
      const registered = records.get(recordTables.rotationFunction, rotationFunction);
      if (!registered) throw refuseCall("rotation_function_unknown", { name: rotationFunction });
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
