// Registers, lists and removes a region's rotation functions. A listing includes the built-in ones.
import { changeNoted } from "../../../core/services/regions/access-changes.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import {
  decidingRegion,
  sourceCluster,
  requireDecidesHere,
} from "../../../core/services/regions/identity-home.ts";
import { type PlannedRecords } from "../../../core/services/change-records.ts";
import { functionAddress, type FunctionRules } from "../../../core/services/outbound-hosts.ts";
import { isMet, own } from "../../../core/services/requirements.ts";
import type { Handler } from "../../../core/services/operation-call.ts";
import type { RequestOf } from "../../../contract/operations.ts";
import { rotationFunctionArn } from "./rotation-functions.ts";
import { allOf } from "../../../core/services/all-records.ts";
import { recordTables, identityHomeId } from "../../../core/storage/codecs/record-tables.ts";

const { rotationFunction: table, identityHome } = recordTables;

/** Replaces a registered function of the same name. Throws `rotation_function_place_invalid`. */
export const registerRotationFunction: Handler<"RegisterRotationFunction"> = async (
  call,
  request,
) => {
  const { deps } = call;
  const problem = placeProblem(request, deps.functionRules);
  if (problem !== undefined) throw refuseCall("rotation_function_place_invalid", { problem });
  await changeNoted(call, (records) => {
    const scope = scopeHere(records, deps.identity.region);
    records.put(table, request.name, { ...request, scope, createdAt: deps.group.stateTime() });
  });
  return { arn: rotationFunctionArn(deps.identity, request.name) };
};

export const listRotationFunctions: Handler<"ListRotationFunctions"> = async (call) => {
  const { functionRules, identity } = call.deps;
  const registered = (await allOf(call.deps.group.view, table)).map(([each]) => each);
  const builtIn = functionRules.builtIn.map((name) => ({ name, builtin: name }));
  // The query of a URL may be the function's key.
  const seesQuery = isMet(call, [own({ operation: "RegisterRotationFunction", context: {} })]);
  const shown = (url?: string) => (seesQuery ? url : url?.replace(/[?#].*/s, ""));
  const functions = [...builtIn, ...registered].map((each) => ({
    name: each.name,
    arn: rotationFunctionArn(identity, each.name),
    url: "url" in each ? shown(each.url) : undefined,
    grpc: "grpc" in each ? each.grpc : undefined,
    builtin: each.builtin,
  }));
  return { functions };
};

/** In a region that follows another region's identities, a registered function is local. */
function scopeHere(records: PlannedRecords, region: string): "local" | "shared" | undefined {
  const home = records.get(identityHome, identityHomeId);
  if (home === undefined) return undefined;
  return decidingRegion(home) === region ? "shared" : "local";
}

/** Throws `rotation_function_unknown`, and `identities_elsewhere` for another region's function. */
export const removeRotationFunction: Handler<"RemoveRotationFunction"> = async (call, { name }) => {
  await changeNoted(call, (records) => {
    const { region } = call.deps.identity;
    const found = records.get(table, name);
    if (found === undefined) throw refuseCall("rotation_function_unknown", { name });
    if (found.scope === "shared") requireDecidesHere(records, region);
    records.remove(table, name);
    // It may have shadowed a shared function, which only a full transfer restores.
    const home = records.get(identityHome, identityHomeId);
    if (home === undefined || home.region === region) return;
    records.put(identityHome, identityHomeId, { ...home, heardFrom: sourceCluster(home) });
  });
  return {};
};

function placeProblem(
  { name, url, grpc, builtin }: RequestOf<"RegisterRotationFunction">,
  rules: FunctionRules,
): string | undefined {
  const known = rules.builtIn.join(", ");
  if (rules.builtIn.includes(name)) {
    return `${name} is the name of a built-in function. Choose another name.`;
  }
  if ([url, grpc, builtin].filter((place) => place !== undefined).length !== 1) {
    return "Specify exactly one of a URL, a gRPC address and a built-in function.";
  }
  if (builtin !== undefined) {
    return rules.builtIn.includes(builtin)
      ? undefined
      : `There is no built-in function ${builtin}. Choose one of: ${known}.`;
  }
  const address = functionAddress({ name, url, grpc }, rules);
  return typeof address === "string" ? address : undefined;
}
