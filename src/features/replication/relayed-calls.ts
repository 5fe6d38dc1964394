// CallRegion: one region passes a caller's request to another, which authorizes and audits it. The
// receiver believes who the caller is only if the two share identities: the sender then has every
// credential anyway. No operation that returns a value is relayed.
import { utf8 } from "../../base/bytes.ts";
import { decodeConsoleRequest } from "../../contract/codec.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import {
  operations,
  publicOperationNamed,
  type PublicOperationName,
} from "../../contract/operations.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import {
  decodeOrigin,
  decodePrincipal,
  encodePrincipal,
} from "../../core/services/principal-codec.ts";
import { bytesOr, textOr } from "../../core/storage/codecs/message-fields.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import type { RegionServiceDeps } from "./known-regions.ts";
import { isParticipant } from "./peer-gaps.ts";
import { reached, type LinkRequest, type LinkResponse, type RegionWire } from "./region-wire.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { invalid } from "../../contract/errors/invalid.ts";

/** Shorter than the sender waits for a response. */
const timeoutMs = 8_000;

export function callRegion(wire: RegionWire): Handler<"CallRegion"> {
  return async ({ deps, caller }, { region, operation, request = "{}" }) => {
    relayedOperation(deps, operation, region);
    const known = readRecord(deps.group.view, recordTables.region, region);
    if (known === undefined) throw refuseCall("region_unknown", { region });
    const principal = encodePrincipal({ ...caller.principal, signedFor: undefined }, caller);
    const relayed = { operation, request, principal, requestId: caller.requestId };
    const { response } = await reached(() => wire.ask(known, "relay", relayed));
    return { response: textOr(response) };
  };
}

export async function serveRelayed(
  { services, dispatcher, signal }: RegionServiceDeps,
  relayed: LinkRequest<"relay">,
  from: string,
): Promise<LinkResponse<"relay">> {
  const operation = relayedOperation(services, textOr(relayed.operation), from);
  if (dispatcher === undefined) throw refuseCall("operation_unimplemented", { operation });
  const caller = {
    principal: decodePrincipal(bytesOr(relayed.principal)),
    ...decodeOrigin(bytesOr(relayed.principal)),
    requestId: textOr(relayed.requestId).slice(0, 64),
    deadlineMs: services.clock.monotonicMs() + timeoutMs,
    signal,
  };
  const request = decodeConsoleRequest(operation, utf8(textOr(relayed.request)));
  const response = await services.trail.recorded(operation, caller, request, (audited) =>
    dispatcher.call(operation, audited, request),
  );
  return { response: JSON.stringify(response) };
}

function relayedOperation({ group }: ServiceDeps, name: string, peer: string): PublicOperationName {
  const operation = publicOperationNamed(name);
  if (operation === undefined || operations[operation].isRelayed !== true) {
    throw invalid("operation", "be one that can be called in another region");
  }
  if (!isParticipant(group.view, peer)) throw refuseCall("region_identities_differ", {});
  return operation;
}
