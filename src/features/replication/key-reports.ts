// A region tells another what it has of some keys: their states, versions and last use, but no
// material. The question and its answer are fields of an offer.
import { setTimeout as sleep } from "node:timers/promises";
import type { QueryView } from "../../core/machine/state-view.ts";
import type { KeyReport, OtherRegions } from "../../core/services/extensions.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { counterOf, type Fields } from "../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../core/storage/codecs/message-fields.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { isParticipant } from "./peer-gaps.ts";
import { isLinkError, type RegionWire } from "./region-wire.ts";

/** With 1,000 versions for each key, the response still fits into one message. */
const maxAsked = 100;
/** A person may be waiting, and a region that is cut off does not refuse the connection. */
const timeoutMs = 4_000;

export function reportKeys(
  view: QueryView,
  from: string,
  { keyIds }: Fields<"RegionOffer">,
): Fields<"KeyReport">[] {
  const asked = isParticipant(view, from) ? (keyIds ?? []).slice(0, maxAsked) : [];
  return asked.map((keyId) => {
    const { versions = [], usedAt } = readRecord(view, recordTables.applicationKey, keyId) ?? {};
    const state = readRecord(view, recordTables.key, keyId)?.state;
    return { keyId, state, versionIds: versions.map(({ id }) => id), usedAtMs: usedAt };
  });
}

export function askAboutKeys(
  { group }: ServiceDeps,
  wire: RegionWire,
): OtherRegions["askAboutKeys"] {
  return async (region, keyIds) => {
    const known = readRecord(group.view, recordTables.region, region);
    if (!known?.clusterId) return undefined;
    const reports = new Map<string, KeyReport>();
    try {
      for (let at = 0; at < keyIds.length; at += maxAsked) {
        // Like a probe, it claims a backlog, so that the region keeps its last announcement.
        const offer = { owed: 1, keyIds: keyIds.slice(at, at + maxAsked) };
        const late = sleep(timeoutMs, undefined, { ref: false });
        const response = await Promise.race([wire.ask(known, "offer", offer), late]);
        if (response === undefined) return undefined;
        // A region that no longer shares identities with this one says nothing, but has its keys.
        if (!response.keys?.length) return undefined;
        for (const each of response.keys ?? []) reports.set(textOr(each.keyId), toReport(each));
      }
    } catch (error) {
      if (!isLinkError(error)) throw error;
      return undefined;
    }
    return reports;
  };
}

function toReport({ state, versionIds, usedAtMs }: Fields<"KeyReport">): KeyReport {
  const usedAt = counterOf(usedAtMs, "the last use of a key");
  return {
    state: textOr(state),
    versionIds: versionIds ?? [],
    usedAt: usedAt === 0 ? undefined : usedAt,
  };
}
