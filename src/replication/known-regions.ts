// The other regions that this one knows, and where its own nodes listen for them.
import { nodeId } from "../base/ids.ts";
import { refuseCall } from "../contract/errors/errors.ts";
import type { LinkPublicKeys } from "../crypto/link-keys.ts";
import type { KnownRegion } from "../generated/record-types.ts";
import type { QueryView } from "../machine/state-view.ts";
import { members } from "../raft/configuration.ts";
import type { OperationCall } from "../services/operation-call.ts";
import { readRecord, recordTables } from "../storage/codecs/record-table.ts";

/** More than these know each other nowhere. */
export const knownRegionsMax = 32;

/** In the order of their names. */
export async function knownRegions(view: QueryView): Promise<readonly KnownRegion[]> {
  const { region: table } = recordTables;
  const range = { table: table.name, prefix: "", after: undefined, limit: knownRegionsMax };
  return (await view.records(range)).map(({ content }) => table.decode(content));
}

/** `host:port` of the members that listen for other regions. */
export async function ownAddresses(view: QueryView): Promise<readonly string[]> {
  const { "region-listener": table } = recordTables;
  const range = { table: table.name, prefix: "", after: undefined, limit: 100 };
  const present = members(view.configuration());
  return (await view.records(range))
    .filter(({ id }) => present.has(nodeId(id)))
    .map(({ content }) => table.decode(content).address);
}

/** Throws `region_unknown`. */
export function requireKnown({ parts }: Pick<OperationCall, "parts">, region: string): KnownRegion {
  const known = readRecord(parts.group.view, recordTables.region, region);
  if (known === undefined) throw refuseCall("region_unknown", { region });
  return known;
}

/**
 * One that is forgotten may still be the home of copies here. What it said last stays written down.
 * Throws `region_unknown`.
 */
export function requireHeardOf({ parts }: Pick<OperationCall, "parts">, region: string): void {
  const { region: regions, "region-cursor": cursors } = recordTables;
  const isHeardOf = [regions, cursors].some(
    ({ name }) => parts.group.view.record({ table: name, id: region }) !== undefined,
  );
  if (!isHeardOf) throw refuseCall("region_unknown", { region });
}

export function publicKeysOf({ agreementKey, signingKey }: KnownRegion): LinkPublicKeys {
  return { agreement: agreementKey, signing: signingKey };
}
