// The handler of GetEnvironment. This file decides what a request reads and which permissions it
// needs at the outset. views.ts builds the response, and authorizes each secret.
//
// A request may name both an environment and a list of folders to fall back on. The choice between
// them reveals that a definition exists only to a caller who may see it, or may list all secrets.
import { refuseCall } from "../../contract/errors/errors.ts";
import { returnsValues } from "../../contract/operations.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import {
  isMet,
  toList,
  type CallerInState,
  type PartialRequest,
  type Requirements,
} from "../../core/services/requirements.ts";
import { readThroughCache, type NodeReads } from "./cached-reads.ts";
import { toReadEnvironment, toSeeDefinition, noteEnvironmentRead } from "./definitions.ts";
import { foldersNamedBy, type Target } from "./snapshot.ts";
import { Views } from "./views.ts";
import { fallsBackOnFolders } from "./readers.ts";
import { recordIdOf } from "../../core/access/principal.ts";
import { isServiceTokenUser } from "../../base/service-token-names.ts";

/**
 * Chooses between the request's `name` and its `folders`. A client that does not know whether
 * `shop/prod/` has a definition sends both, and the folders apply if there is no definition.
 */
function chooseTarget(
  call: CallerInState,
  { name, folders = [], view }: PartialRequest<"GetEnvironment">,
): Target {
  if (name === undefined) return folders;
  if (folders.length === 0) return name;
  return fallsBackOnFolders(call, name, view) ? folders : name;
}

export const toGetEnvironment: Requirements<"GetEnvironment"> = (scope, request) => {
  const { name, view } = request;
  const target = chooseTarget(scope, request);
  if (typeof target === "string") {
    return returnsValues(view)
      ? toReadEnvironment(scope, target)
      : [toSeeDefinition(scope, target)];
  }
  const toListAny = toList(scope);
  if (name === undefined || !returnsValues(view) || isMet(scope, [toListAny])) return [toListAny];
  // The caller may not list, so the call will be denied. The environment's permissions come first,
  // because their denial tells the caller which grant to request.
  return [...toReadEnvironment(scope, name), toListAny];
};

export function getEnvironment(reads: NodeReads): Handler<"GetEnvironment"> {
  return async (call, request) => {
    const target = chooseTarget(call, request);
    if (target.length === 0) throw refuseCall("invalid_name", {});
    const { view = "values", only, overridden } = request;
    const result = await readThroughCache(reads, call, {
      target,
      variant: JSON.stringify([view, only, overridden]),
      run: async (tracked, snapshot) => {
        const views = new Views(tracked, snapshot);
        const response = await views[view](request);
        // Clients of 0.9.0 test this field.
        return { ...response, isUpgraded: true };
      },
      // Do not cache listings or partial results. They name authors and the access that the caller
      // may request, which the cache key does not cover.
      isReusable: ({ folders = [] }) =>
        returnsValues(view) && !folders.some((each) => each.isPartial),
    });
    if (typeof target === "string" && returnsValues(view)) noteEnvironmentRead(call, target);
    // Callers share a cached response, so what concerns only this one is added to a copy.
    const tokenFolder = findTokenFolder(call);
    const isOwn = (folder: string): boolean =>
      foldersNamedBy(target).some((each) => each.startsWith(folder));
    return tokenFolder === undefined || isOwn(tokenFolder) ? result : { ...result, tokenFolder };
  };
}

function findTokenFolder({ deps, caller: { principal } }: CallerInState): string | undefined {
  if (!isServiceTokenUser(principal.arn)) return undefined;
  return deps.access.known.principal(recordIdOf(principal.arn))?.record.serviceToken?.folder;
}
