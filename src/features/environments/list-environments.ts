// The handler of ListEnvironments. It lists the environments under a prefix, or those that include
// or use one source, and leaves out any whose definition the caller may not see. For `doctor`, it
// also lists the folders without a definition that have undeclared references.
import { PageBudget } from "../../contract/codec.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import { folderOf } from "../../contract/references.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import { environmentTerm, sourceTerm } from "../../core/secrets/queries/index-entries.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import type { NodeReads } from "./cached-reads.ts";
import { State } from "./planned-batch.ts";
import { listUndeclared, searchUndefinedFolders } from "./undeclared.ts";
import { checkEnvironment } from "./problems.ts";
import {
  describeReviewEnd,
  findDefinition,
  indexedDefinitions,
  maySeeDefinition,
  readDefinition,
} from "./definitions.ts";
import { TokenCheck } from "./token-check.ts";
import { SourceCache } from "./sources.ts";
import { dayToTime } from "../../core/services/secrets/secret-view.ts";

const pageSize = 100;
/** With `check`, a page ends after this time, as soon as it has at least one environment. */
const checkingMs = 500;

export function listEnvironments({ admission }: NodeReads): Handler<"ListEnvironments"> {
  return async (call, request) => {
    if (request.withoutDefinition === true) {
      return admission.run(call.caller, 0, () => listUndefined(call, request));
    }
    // The empty prefix matches every environment.
    const { prefix: wanted = "", source } = request;
    const listing = { operation: "ListEnvironments", query: [wanted, source] } as const;
    const lookup = source === undefined ? environmentTerm(wanted) : sourceTerm(source);
    const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
    const budget = new PageBudget("ListEnvironments");
    const environments: NonNullable<ResponseOf<"ListEnvironments">["environments"]>[number][] = [];
    const cache = new SourceCache();
    const tokens = new TokenCheck(call);
    const untilMs = call.deps.clock.monotonicMs() + checkingMs;
    // A check costs as much as an uncached read, so it waits in the same queue.
    const checkInTurn = (folder: string) =>
      admission.run(call.caller, 0, () =>
        planUntilApplied({}, () => checkOne(new State(call, cache), folder, tokens)),
      );
    // The cast is safe because this function encrypted the token. The token holds the position of
    // the last environment that was returned, so it reveals nothing about hidden ones.
    let after = openPosition(call, listing, request.nextToken) as IndexPlace | undefined;
    for await (const { name, ...place } of indexedDefinitions(
      call.deps.group.view,
      lookup,
      after,
    )) {
      if (slices.isOver()) await slices.rest();
      const prefix = folderOf(name);
      const secret = prefix.startsWith(wanted) ? findDefinition(call, prefix) : undefined;
      if (secret === undefined || !maySeeDefinition(call, prefix)) continue;
      const definitionVersionId = secret.definition?.versionId;
      const definition = readDefinition(call, secret);
      const isLate = request.check === true && call.deps.clock.monotonicMs() > untilMs;
      const isFull = environments.length >= (isLate ? 1 : pageSize);
      const check = request.check === true && !isFull ? await checkInTurn(prefix) : undefined;
      const isProtected = secret.definition?.isProtected;
      const lastReadDate = dayToTime(call.deps.accessNotes.shown(secret).accessedDay);
      const entry = {
        prefix,
        definition,
        definitionVersionId,
        isProtected,
        ...describeReviewEnd(secret),
        ...(lastReadDate && { lastReadDate }),
        ...(check && { check }),
      };
      if (isFull || !budget.takes({ environments: [entry] })) {
        return { environments, nextToken: sealPosition(call, listing, after) };
      }
      environments.push(entry);
      after = place;
    }
    return { environments };
  };
}

async function checkOne(state: State, folder: string, tokens: TokenCheck) {
  const check = await checkEnvironment(state, folder);
  const undeclared = check.problems.length > 0 ? await listUndeclared(state, folder) : [];
  const lockedOut = check.problems.length === 0 ? await tokens.findLockedOut(folder) : [];
  return { ...check, undeclared, lockedOut };
}

async function listUndefined(
  call: OperationCall,
  { prefix = "", nextToken }: RequestOf<"ListEnvironments">,
): Promise<ResponseOf<"ListEnvironments">> {
  const listing = { operation: "ListEnvironments", query: [prefix, "", "undefined"] } as const;
  // The token is encrypted, so its position does not reveal a secret that the caller cannot see.
  const start = openPosition(call, listing, nextToken) as IndexPlace | undefined;
  const untilMs = call.deps.clock.monotonicMs() + checkingMs;
  const { folders, after } = await searchUndefinedFolders(call, { prefix, start, untilMs });
  return { environments: folders, nextToken: after && sealPosition(call, listing, after) };
}
