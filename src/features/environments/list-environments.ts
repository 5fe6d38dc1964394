// ListEnvironments: by folder, or those that depend on one source.
import { PageBudget } from "../../contract/codec.ts";
import { folderOf } from "../../contract/references.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import { environmentTerm, sourceTerm } from "../../core/secrets/queries/index-entries.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import {
  findDefinition,
  indexedDefinitions,
  maySeeDefinition,
  readDefinition,
} from "./definitions.ts";

const pageSize = 100;

export const listEnvironments: Handler<"ListEnvironments"> = async (call, request) => {
  const { prefix: wanted = "", source } = request;
  const listing = { operation: "ListEnvironments", query: [wanted, source] } as const;
  const lookup = source === undefined ? environmentTerm(wanted) : sourceTerm(source);
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const budget = new PageBudget("ListEnvironments");
  const environments = [];
  // The token was encrypted by this function, and depends only on what the caller was shown.
  let after = openPosition(call, listing, request.nextToken) as IndexPlace | undefined;
  for await (const { name, ...place } of indexedDefinitions(call.deps.group.view, lookup, after)) {
    if (slices.isOver()) await slices.rest();
    const prefix = folderOf(name);
    const secret = prefix.startsWith(wanted) ? findDefinition(call, prefix) : undefined;
    if (secret === undefined || !maySeeDefinition(call, prefix)) continue;
    const definitionVersionId = secret.definition?.versionId;
    const entry = { prefix, definition: readDefinition(call, secret), definitionVersionId };
    if (environments.length === pageSize || !budget.takes({ environments: [entry] })) {
      return { environments, nextToken: sealPosition(call, listing, after) };
    }
    environments.push(entry);
    after = place;
  }
  return { environments };
};
