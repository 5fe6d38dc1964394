// Hides what consoles call just to draw their screens. Any client can pose as a browser, so a
// read of a value, a change or a failure is never hidden. A CSV download has every record.
import Toggle from "@cloudscape-design/components/toggle";
import { useState, type ReactNode } from "react";
import type { AuditRecord } from "../../generated/public-contract.ts";
import type { RequestOf } from "../api.ts";

const routine =
  /^(?:Status|WhoAmI|Watch|Check(?:Permissions|Health)|SearchAudit|LintPolicy|GetSecretHistory|GetUsage|GetEnvironment|(?:List|Describe)\w+)$/;

function isRoutine({ eventName = "", outcome, json = "{}" }: AuditRecord): boolean {
  if (outcome !== "success" || !routine.test(eventName)) return false;
  return (JSON.parse(json) as { userAgent?: string }).userAgent?.startsWith("Mozilla/") === true;
}

interface RoutineFilter {
  readonly maxResults: number;
  readonly visible: (records?: readonly AuditRecord[]) => readonly AuditRecord[];
  readonly toggle: (records?: readonly AuditRecord[]) => ReactNode;
}

/** A search for one operation hides nothing. */
export function useRoutineFilter({ action }: RequestOf<"SearchAudit">): RoutineFilter {
  const [showsAll, setShowsAll] = useState(false);
  const hides = !showsAll && action === undefined;
  return {
    // The server cannot leave them out, so a page has room for those that are hidden here.
    maxResults: hides ? 250 : 50,
    visible: (records = []) => records.filter((record) => !hides || !isRoutine(record)),
    toggle: (records = []) => (
      <Toggle
        checked={!hides}
        disabled={action !== undefined}
        onChange={({ detail }) => {
          setShowsAll(detail.checked);
        }}
      >
        Show the console's own listings and checks
        {hides && ` (${records.filter(isRoutine).length} hidden)`}
      </Toggle>
    ),
  };
}
