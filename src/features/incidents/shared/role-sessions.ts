// Decides whether a deleted token or access key may have left a role session that still works.
//
// A role session that release 0.9.0 has issued outlives the credential that started it, and no
// region stores it. The audit logs show when the credential's owner last assumed a role, though not
// under which release. The owner's record shows when its sessions were last ended. Ending them also
// ends the sessions that were chained from them.
//
// For example, `user/ci` assumes a role at 09:00, and its token is deleted at 10:00. The token's
// row stays open until `access end-sessions user/ci` has run, or until 03:00 on the next day.
//
// A console session needs no such check, because it ends with its credential.
import type { AuditRecord } from "../../../generated/public-contract.ts";
import { commandLine } from "../../../contract/commands/remedy.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { nearestRegion, type Inquiry } from "./inquiry.ts";
import { codeOf } from "../../../contract/api-client.ts";

/** This is 12 hours for a session, five chained ones of an hour, and an hour for clock skew. */
export const maxSessionChainMs = 18 * 3_600_000;

export function describeLeftSessions(owner: string): string {
  return `role sessions that the token started may still work; end them: ${commandLine("access end-sessions", owner)}`;
}

interface CredentialEvent {
  readonly owner: string;
  readonly at: number | undefined;
}

interface SessionTimes {
  /** The last time at which the owner may have started a session. It is infinite if unknown. */
  readonly startedAt: number;
  /** Every region rejects the owner's sessions from before this time. */
  readonly endedAt: number;
}

/** Caches what it reads from the audit logs for one report. */
export class RoleSessions {
  readonly #inquiry: Inquiry;
  readonly #timesByOwner = new Map<string, SessionTimes>();
  #deletions: ReadonlyMap<string, CredentialEvent> | undefined;

  constructor(inquiry: Inquiry) {
    this.#inquiry = inquiry;
  }

  async mayOutlive(owner: string, credentialId: string): Promise<boolean> {
    const since = Date.now() - maxSessionChainMs;
    const times = this.#timesByOwner.get(owner) ?? (await this.#fetchTimes(owner, since));
    this.#timesByOwner.set(owner, times);
    const oldestWorking = Math.max(since, times.endedAt);
    if (times.startedAt < oldestWorking) return false;
    // The owner may go on assuming roles with a new credential. Those sessions do not count.
    this.#deletions ??= await fetchCredentialEvents(this.#inquiry, [
      "DeleteToken",
      "DeleteAccessKey",
    ]);
    return (this.#deletions.get(credentialId)?.at ?? Infinity) >= oldestWorking;
  }

  /** A session may have started wherever the audit records could not be read. */
  async #fetchTimes(who: string, since: number): Promise<SessionTimes> {
    const inquiry = this.#inquiry;
    const unfinished = new Set(inquiry.unreachable);
    let startedAt = 0;
    let endedAt = Infinity;
    await inquiry.inEachRegion(async (region) => {
      unfinished.add(region);
      const pages = pagesOf((nextToken) =>
        inquiry.call(region, "SummarizeAudit", { who, view: "calls", since, nextToken }),
      );
      for await (const { activities, missingNodes, missingRecords, sessionsEndedDate } of pages) {
        for (const { operation, lastDate = Infinity } of activities) {
          if (operation === "AssumeRole") startedAt = Math.max(startedAt, lastDate);
        }
        for (const { untilDate = Infinity } of missingRecords) {
          startedAt = Math.max(startedAt, untilDate);
        }
        if (missingNodes.length > 0) startedAt = Infinity;
        endedAt = Math.min(endedAt, sessionsEndedDate ?? 0);
      }
      unfinished.delete(region);
    });
    return unfinished.size > 0 ? { startedAt: Infinity, endedAt: 0 } : { startedAt, endedAt };
  }
}

interface AuditedCredential {
  readonly requestParameters?: Partial<Record<"principal" | "tokenId" | "accessKeyId", string>>;
  readonly responseElements?: { readonly tokenId?: string };
}

/**
 * Returns the successful calls of these operations in the nearest region's audit log, by the ID of
 * their credential. If the search fails, the result is incomplete. That is safe, because a row
 * never closes for lack of an event.
 */
export async function fetchCredentialEvents(
  inquiry: Inquiry,
  operations: readonly ("CreateToken" | "DeleteToken" | "DeleteAccessKey")[],
): Promise<ReadonlyMap<string, CredentialEvent>> {
  const records: AuditRecord[] = [];
  try {
    for (const action of operations) {
      const pages = pagesOf((nextToken) =>
        inquiry.call(nearestRegion, "SearchAudit", { action, outcome: "success", nextToken }),
      );
      for await (const page of pages) records.push(...page.records);
    }
  } catch (error) {
    if (codeOf(error) === undefined) throw error;
  }
  return new Map(records.flatMap(readEvent));
}

function readEvent({ json = "{}", eventTime }: AuditRecord): [string, CredentialEvent][] {
  const { requestParameters: request, responseElements } = JSON.parse(json) as AuditedCredential;
  const id = responseElements?.tokenId ?? request?.tokenId ?? request?.accessKeyId;
  return id && request?.principal ? [[id, { owner: request.principal, at: eventTime }]] : [];
}
