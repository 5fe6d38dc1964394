// FindStaleReaders says which readers of a secret hold a value that its references have outdated.
//
// DATABASE_URL has the same version after DB_PASSWORD has changed, so its own reads do not show
// that. A reader is stale if one of these holds for a secret to which the value now refers:
//
// - The reader has fetched that secret, but not the version that the value needs now.
// - The value did not need that version when the reader last read it, and the reader has not
//   fetched it since. That is so after an override was removed, even if the version is old.
//
// A reader who has never fetched an unchanged link is not stale: it resolves the value in another
// environment, which overrides that link. The references are a part of the value, which the caller
// may not be allowed to read. So the response has nothing but the verdicts.
import { maxPageBytes, type TrailCursor } from "../../core/audit/scan-trail.ts";
import type { NodeId } from "../../base/ids.ts";
import type { Activity } from "../../contract/audit-activity.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { ResolveError } from "../../contract/references.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import {
  memberIds,
  memberWaitMs,
  queryMember,
  chooseActivityQuery,
} from "../../core/services/reports/member-queries.ts";
import { limitToOwned } from "../../core/services/reports/owner-view.ts";
import { Chains, present, type Chain } from "../undo/api.ts";
import { togetherMs } from "./shared/questions.ts";

export const findStaleReaders: Handler<"FindStaleReaders"> = async (call, request) => {
  const { secretName, since = 0, readers = [] } = request;
  const chains = new Chains(call, secretName);
  const chainAt = (time: number): Promise<Chain> =>
    chains.at(time).catch((error: unknown) => {
      // Its message could name a secret that the caller may not see.
      if (!(error instanceof ResolveError)) throw error;
      throw refuseCall("environment_unresolved", {
        name: secretName,
        reason: "It exceeds a limit",
      });
    });
  const now = await chainAt(present);
  if (now.links.size === 0) return { isComplete: true };
  const names = new Set([secretName, ...Array.from(now.links.values(), ({ name }) => name)]);
  const { byPerson, isComplete } = await findReads(call, [...names], since);
  const stalePersons: string[] = [];
  const newestFirst = readers.toSorted((one, other) => other.lastDate - one.lastDate);
  for (const { person, lastDate } of newestFirst) {
    const all = byPerson.get(person) ?? [];
    // Otherwise a caller could ask what anyone has read of a secret in another team's folder.
    const reads = all.some(({ target }) => target === secretName) ? all : [];
    if (await isOutdated({ now, chainAt }, reads, lastDate)) stalePersons.push(person);
  }
  return { stalePersons, isComplete };
};

async function isOutdated(
  { now, chainAt }: { readonly now: Chain; readonly chainAt: (time: number) => Promise<Chain> },
  reads: readonly Activity[],
  readAt: number,
): Promise<boolean> {
  const then = await chainAt(readAt);
  const isIn = ({ links }: Chain, id: string): boolean =>
    links.has(id) && links.get(id)?.versionId === now.links.get(id)?.versionId;
  // A new order of includes can lead a reference to a secret that the value already needed.
  if ([...now.links.keys()].every((id) => isIn(then, id)) && then.digest !== now.digest) {
    return true;
  }
  for (const [id, { name, versionId }] of now.links) {
    const ofSecret = reads.filter(({ target }) => target === name);
    const fetchedAt = findLastDate(ofSecret.filter((each) => each.id === versionId));
    const holdsAnother = fetchedAt < findLastDate(ofSecret) - togetherMs;
    if (holdsAnother) return true;
    if (isIn(then, id)) continue;
    // The version that is AWSPREVIOUS now was once fetched as the current one.
    if (fetchedAt < readAt || !isIn(await chainAt(fetchedAt), id)) return true;
  }
  return false;
}

function findLastDate(reads: readonly Activity[]): number {
  return reads.reduce((last, { lastDate = 0 }) => Math.max(last, lastDate), -Infinity);
}

interface Reads {
  readonly byPerson: ReadonlyMap<string | undefined, readonly Activity[]>;
  readonly isComplete: boolean;
}

/** No page token could hold what has been found so far, so the scans end within this call. */
async function findReads(
  call: OperationCall,
  names: readonly string[],
  since: number,
): Promise<Reads> {
  const byPerson = new Map<string | undefined, Activity[]>();
  const query = chooseActivityQuery(call);
  const scanNode = async (nodeId: NodeId, secretName: string): Promise<boolean> => {
    const start = new Date(limitToOwned(call, secretName, since)).toISOString();
    const filter = { view: "reads", secretName, since: start } as const;
    for (let from: TrailCursor | undefined; ;) {
      const bounds = { maxMs: memberWaitMs(call) / 4, maxBytes: maxPageBytes };
      if (bounds.maxMs < minScanMs) return false;
      const result = await queryMember(call, nodeId, query, { filter, from, ...bounds });
      if (typeof result === "string") return false;
      for (const each of result.activities) {
        byPerson.set(each.person, [...(byPerson.get(each.person) ?? []), each]);
      }
      if (result.rest === undefined) return true;
      from = result.rest;
    }
  };
  let isComplete = true;
  for (const name of names) {
    const scans = await Promise.all(memberIds(call).map((nodeId) => scanNode(nodeId, name)));
    isComplete &&= scans.every(Boolean);
  }
  return { byPerson, isComplete };
}

/** With less time than this left, the call gives up so that it can still respond. */
const minScanMs = 100;
