// ListEnvironments: by folder, or those that depend on one source.
import { PageBudget } from "../../contract/codec.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { folderOf } from "../../contract/references.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import { environmentTerm, sourceTerm } from "../../core/secrets/queries/index-entries.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { readsOf } from "./cached-reads.ts";
import { checkEnvironment } from "./check-batch.ts";
import {
  findDefinition,
  indexedDefinitions,
  maySeeDefinition,
  readDefinition,
} from "./definitions.ts";
import { SourceCache } from "./sources.ts";

const pageSize = 100;
/** With `check`, a page takes no further environment after this time. */
const checkingMs = 500;

export const listEnvironments: Handler<"ListEnvironments"> = async (call, request) => {
  const { prefix: wanted = "", source } = request;
  const listing = { operation: "ListEnvironments", query: [wanted, source] } as const;
  const lookup = source === undefined ? environmentTerm(wanted) : sourceTerm(source);
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const budget = new PageBudget("ListEnvironments");
  const environments: NonNullable<ResponseOf<"ListEnvironments">["environments"]>[number][] = [];
  const [cache, untilMs] = [new SourceCache(), call.deps.clock.monotonicMs() + checkingMs];
  const checked = (folder: string) =>
    readsOf(call.deps).admission.run(call.caller, 0, () =>
      planUntilApplied({}, () => checkEnvironment(call, folder, cache)),
    );
  // The token was encrypted by this function, and depends only on what the caller was shown.
  let after = openPosition(call, listing, request.nextToken) as IndexPlace | undefined;
  for await (const { name, ...place } of indexedDefinitions(call.deps.group.view, lookup, after)) {
    if (slices.isOver()) await slices.rest();
    const prefix = folderOf(name);
    const secret = prefix.startsWith(wanted) ? findDefinition(call, prefix) : undefined;
    if (secret === undefined || !maySeeDefinition(call, prefix)) continue;
    const definitionVersionId = secret.definition?.versionId;
    const definition = readDefinition(call, secret);
    const isLate = request.check === true && call.deps.clock.monotonicMs() > untilMs;
    const isFull = environments.length >= (isLate ? 1 : pageSize);
    const check = request.check === true && !isFull ? await checked(prefix) : undefined;
    const entry = { prefix, definition, definitionVersionId, ...(check && { check }) };
    if (isFull || !budget.takes({ environments: [entry] })) {
      return { environments, nextToken: sealPosition(call, listing, after) };
    }
    environments.push(entry);
    after = place;
  }
  return { environments };
};
