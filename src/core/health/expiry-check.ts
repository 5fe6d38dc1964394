// The health check `expiry`, which shows a reader their part of the list of expiries.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import {
  notChecked,
  notCheckedYet,
  warningOf,
  type Problem,
  type Verdict,
} from "../../contract/health/finding.ts";
import { describeExpiry, type Expiry } from "../services/expiries.ts";
import type { Evidence } from "../services/extensions.ts";
import { nameVisibleTo } from "../services/listing/visible-secrets.ts";
import { ofMembers } from "./member-reports.ts";
import type { RecentExpiries } from "./recent-expiries.ts";

/** Further entries of a kind are only counted. */
const maxNamedPerKind = 20;

export async function checkExpiries(evidence: Evidence, recent: RecentExpiries): Promise<Verdict> {
  const unreported = ofMembers(evidence.reports, ({ serverCaProblem }) =>
    serverCaProblem === undefined ? undefined : notCheckedYet(serverCaProblem),
  );
  const problems = await findProblems(evidence, recent);
  return [
    [...problems, ...unreported],
    "No token that is used in this region, and none of its certificates or secrets, expires soon. Replicas are checked in their primary region.",
  ];
}

async function findProblems(evidence: Evidence, recent: RecentExpiries): Promise<Problem[]> {
  const { deps, caller } = evidence;
  if (!deps.group.view.isIndexComplete()) return [notChecked("the index is being rebuilt")];
  const all = await recent.list(evidence);
  if (all === undefined) return [notCheckedYet("the search is still running")];
  const maySeeSecret = nameVisibleTo(evidence);
  const isVisible = ({ secret, isVisibleTo }: Expiry): boolean => {
    if (caller.principal.kind === "node") return true;
    return secret === undefined ? (isVisibleTo?.(evidence) ?? true) : maySeeSecret(secret.name);
  };
  const now = deps.group.stateTime();
  return [...new Set(all.map(({ kind }) => kind))].flatMap((kind) => {
    const entries = all.filter((entry) => entry.kind === kind);
    const visible = entries.filter(isVisible);
    const problems = visible.slice(0, maxNamedPerKind).map((entry) => toProblem(entry, now));
    const unnamed = visible.length - problems.length;
    const hidden = entries.length - visible.length;
    const count = (message: string, remedy: string): void => {
      problems.push({ ...warningOf(message, remedy), kind, isRestricted: true });
    };
    if (unnamed > 0) {
      count(`More ${kind}s that expire soon: ${unnamed}.`, "They are named as you renew these.");
    }
    if (hidden > 0) {
      const remedy = `Ask an administrator to run ${quotedCommand("doctor")}.`;
      count(`Expiring ${kind}s that you may not see: ${hidden}.`, remedy);
    }
    return problems;
  });
}

/** Even what has expired is a warning, because it may no longer be needed. */
function toProblem(entry: Expiry, now: number): Problem {
  const { kind, member, secret, isVisibleTo, renewal } = entry;
  return {
    ...warningOf(describeExpiry(entry, now), renewal),
    kind,
    member,
    secret: secret?.name,
    isRestricted: secret !== undefined || isVisibleTo !== undefined,
  };
}
