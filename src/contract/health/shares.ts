// The check `shares`, for `doctor`. It covers the shares that the caller may list, so the leader's
// background checks do not include it.
import { folderOfReaders } from "../../base/share-holders.ts";
import { someOf } from "../../base/text.ts";
import type {
  GrantDescription,
  ListGrantsRequest,
  ListGrantsResponse,
} from "../../generated/public-contract.ts";
import { quotedCommand } from "../commands/remedy.ts";
import { pagesOf } from "../pages.ts";
import { notChecked, warningOf, type Finding, type Problem } from "./finding.ts";

/** Never rejects. Returns no finding if the caller sees no share. */
export async function checkShares(
  list: (request: ListGrantsRequest) => Promise<ListGrantsResponse>,
): Promise<Finding[]> {
  const shares: GrantDescription[] = [];
  const gaps: Problem[] = [];
  try {
    const pages = pagesOf((nextToken) => list({ readersOf: "*", checkShares: true, nextToken }));
    for await (const { grants } of pages) shares.push(...grants);
  } catch (error) {
    const { code, message } = error as Error & { code?: string };
    if (shares.length > 0 || code !== "access_denied") gaps.push(notChecked(message));
  }
  const { length } = shares.filter(({ shareCheck }) => shareCheck?.isUnused === undefined);
  if (length > 0) gaps.push(notChecked(`The server did not compare ${length} of the shares.`));
  const results = [...shares.flatMap(findProblems), ...gaps];
  if (results.length === 0 && shares.length > 0) {
    const message = `Shares that you may list, and that match the definitions: ${shares.length}.`;
    results.push({ status: "ok", message });
  }
  return results.map((each) => ({ check: "shares", ...each }));
}

function findProblems({ holder = "", prefix = "", shareCheck }: GrantDescription): Problem[] {
  const { isUnused, openedEnvironments = [], bypassedRules = [] } = shareCheck ?? {};
  const share = `The share of ${prefix} with the readers of ${folderOfReaders(holder) ?? holder}`;
  const ending = `run ${quotedCommand("access revoke", holder, prefix)}.`;
  if (isUnused === true) {
    const advice = `Unless it is for environments that come and go, such as previews, ${ending}`;
    return [warningOf(`${share} is needed by no environment.`, advice)];
  }
  const remedy = `Move the shared values to a folder of their own, share that, and ${ending}`;
  const problems: Problem[] = [];
  if (openedEnvironments.length > 0) {
    problems.push(warningOf(`${share} also opens ${someOf(openedEnvironments)}.`, remedy));
  }
  if (bypassedRules.length > 0) {
    const message = `${share} bypasses the approval rules on ${someOf(bypassedRules)}.`;
    problems.push(warningOf(message, remedy));
  }
  return problems;
}
