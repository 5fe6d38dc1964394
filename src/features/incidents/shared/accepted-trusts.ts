// What a workload reads counts as known to the leaver who trusted it, until an operator accepts the
// trust's row. No region stores an acceptance, so its time comes from the audit log.
//
// For example, Ann's job reads the old key on Monday, and its replacement on Wednesday. If the
// trust was first accepted on Tuesday, only the old key has a row. If on Thursday, both have.
import { pagesOf } from "../../../contract/pages.ts";
import { acceptanceLine } from "./acceptance-file.ts";
import { createdVersion } from "./checklist.ts";
import { nearestRegion, type Inquiry, type RegionActivity } from "./inquiry.ts";
import type { RevocationResult } from "./revoke-leaver.ts";

interface AuditedOffboard {
  readonly requestParameters?: { readonly who?: string; readonly accepted?: readonly string[] };
}

/** Leaves out the versions that an accepted trust first read after its acceptance. */
export async function withoutAcceptedReads(
  inquiry: Inquiry,
  activities: readonly RegionActivity[],
  { trusts, names }: RevocationResult,
  accepted: readonly string[] = [],
): Promise<readonly RegionActivity[]> {
  const principals = new Map<string, string>();
  for (const [principal, name] of trusts) {
    const forms = [name, acceptanceLine(name, createdVersion)];
    if (!forms.some((each) => accepted.includes(each))) continue;
    for (const each of forms) principals.set(each, principal);
  }
  if (principals.size === 0) return activities;
  const times = await findAcceptanceTimes(inquiry, names, principals);
  return activities.filter(
    ({ principal = "", firstDate = 0 }) => firstDate <= (times.get(principal) ?? Infinity),
  );
}

/**
 * `principals` maps an acceptance to the principal of its trust. Only a report about the leaver
 * counts, because that is the one in which the leaver could not have accepted anything.
 */
async function findAcceptanceTimes(
  inquiry: Inquiry,
  leaverNames: ReadonlySet<string>,
  principals: ReadonlyMap<string, string>,
): Promise<ReadonlyMap<string, number>> {
  const times = new Map<string, number>();
  const search = { action: "Offboard", outcome: "success" };
  const pages = pagesOf((nextToken) =>
    inquiry.call(nearestRegion, "SearchAudit", { ...search, nextToken }),
  );
  const note = (json: string, at: number): void => {
    const { who, accepted = [] } = (JSON.parse(json) as AuditedOffboard).requestParameters ?? {};
    if (who === undefined || !leaverNames.has(who)) return;
    for (const principal of accepted.flatMap((each) => principals.get(each) ?? [])) {
      times.set(principal, Math.min(at, times.get(principal) ?? Infinity));
    }
  };
  try {
    for await (const { records } of pages) {
      for (const { json = "{}", eventTime = Infinity } of records) note(json, eventTime);
    }
  } catch (error) {
    inquiry.fail("Cannot find out when a trust was accepted", error);
  }
  return times;
}
