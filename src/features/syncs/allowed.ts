// The list of the destinations that syncs may have. It is empty until an administrator adds one,
// so that an upgrade lets no value leave the network.
import { X509Certificate } from "node:crypto";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { listSyncs, syncDestinationsId } from "../../core/services/access/sync-records.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Sync, SyncDestination } from "../../generated/record-types.ts";
import { parseAccount, parseUrl } from "./destinations/table.ts";
import { findHostProblem } from "./requests/send.ts";

/** Keep this limit in step with docs/reference/limits.md. */
const maxEntries = 100;

/** `account` is undefined while only the credential can tell it. */
type Place = Pick<Sync, "destination" | "url"> & { readonly account: string | undefined };

export function listEntries(records: RecordReader): readonly SyncDestination[] {
  return records.get(recordTables.syncDestinations, syncDestinationsId)?.entries ?? [];
}

function covers(entry: SyncDestination, { destination, url, account }: Place): boolean {
  const isOfAccount =
    entry.account === undefined || account === undefined || entry.account === account;
  return entry.kind === destination.split(":")[0] && entry.url === url && isOfAccount;
}

export function findEntry(records: RecordReader, place: Place): SyncDestination | undefined {
  const entries = listEntries(records).filter((entry) => covers(entry, place));
  return entries.find(({ caCertificates }) => caCertificates !== undefined) ?? entries[0];
}

export function toNotAllowed({ destination, url, account }: Place): Error {
  const named = [destination.split(":")[0], account].filter(Boolean).join(":");
  return refuseCall("sync_destination_not_allowed", { destination: named, ...(url && { url }) });
}

export function describeEntry({ kind, account, url }: SyncDestination): {
  destination: string;
  url: string | undefined;
} {
  return { destination: account === undefined ? kind : `${kind}:${account}`, url };
}

function isSame(one: SyncDestination, other: SyncDestination): boolean {
  return one.kind === other.kind && one.account === other.account && one.url === other.url;
}

function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0 && !pem.includes("PRIVATE KEY");
  } catch {
    return false;
  }
}

export const allowSyncDestination: Handler<"AllowSyncDestination"> = async (call, request) => {
  const { caCertificates } = request;
  const entry = {
    ...parseAccount(request.destination),
    url: parseUrl(request.url),
    caCertificates,
  };
  const hostProblem = entry.url && findHostProblem(entry.url, call.deps.functionRules);
  if (hostProblem) throw refuseCall("sync_invalid", { problem: `${hostProblem}.` });
  if (caCertificates !== undefined && !isCertificate(caCertificates)) {
    throw refuseCall("sync_invalid", {
      problem: "The CAs must be certificates in PEM, without a key.",
    });
  }
  return changeShared(call, (records) => {
    const before = listEntries(records);
    const kept = caCertificates ?? before.find((each) => isSame(each, entry))?.caCertificates;
    const entries = [
      ...before.filter((each) => !isSame(each, entry)),
      { ...entry, caCertificates: kept },
    ];
    if (entries.length > maxEntries) {
      throw refuseCall("access_limit", { what: "sync_destinations", limit: maxEntries });
    }
    records.put(recordTables.syncDestinations, syncDestinationsId, { entries });
    return { allowed: entries.map(describeEntry) };
  });
};

export const disallowSyncDestination: Handler<"DisallowSyncDestination"> = async (
  call,
  request,
) => {
  const entry = { ...parseAccount(request.destination), url: parseUrl(request.url) };
  const syncs = await listSyncs(call.deps.group.view);
  return changeShared(call, (records) => {
    const before = listEntries(records);
    const entries = before.filter((each) => !isSame(each, entry));
    const toCommand = (each: SyncDestination): string =>
      quotedCommand("sync disallow", describeEntry(each).destination, { url: each.url });
    if (entries.length === before.length) {
      const others = entries.filter(({ kind }) => kind === entry.kind).map(toCommand);
      const advice = others.length > 0 ? ` To end what is allowed, run ${others.join(", ")}.` : "";
      throw refuseCall("sync_invalid", {
        problem: `That is not among the allowed destinations.${advice}`,
      });
    }
    records.put(recordTables.syncDestinations, syncDestinationsId, { entries });
    const place = { ...entry, destination: entry.kind };
    return {
      allowed: entries.map(describeEntry),
      stopped: syncs.filter((sync) => covers(entry, sync) && !findEntry(records, sync)).length,
      warnings: entries
        .filter((each) => covers(each, place))
        .map((each) => `Another entry still allows such syncs. To end it, run ${toCommand(each)}.`),
    };
  });
};
