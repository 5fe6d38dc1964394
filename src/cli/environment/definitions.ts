// Finds the definitions of environments: `env list`, `env show`, and what other commands need.
import { endlessReview, requiresReview } from "../../contract/errors/required-review.ts";
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Definition } from "../../contract/environment-definition.ts";
import { unlessDenied, UsageError } from "../core/errors.ts";
import {
  fetchDefinitions,
  fetchEnvironments,
  emptyDefinition,
} from "../../features/environments/shared/read-definitions.ts";
import type { Output } from "../core/output.ts";
import { environmentOf, findFolderProject, type Environment } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import { isoDate } from "../core/output.ts";

/** For a command that works on the definition, and so reads no value. Throws `UsageError`. */
export async function definable(
  name: string,
  definition: "required" | "optional",
): Promise<Environment> {
  const environment = await environmentOf(name);
  if (environment.definition !== undefined) return { ...environment, definition, isUnread: true };
  throw new UsageError(
    `The project file has version 2, which ignores definitions: convert it with ${quotedCommand("setup", "APPLICATION")}, or name a folder, such as ${environment.folders.at(-1)}`,
  );
}

export function viewOf(folder: string, definition: Definition): Record<string, unknown> {
  const { include, uses, allow, offline } = definition;
  return { Folder: folder, Include: include, Uses: uses, Allow: allow, Offline: offline };
}

/** An environment without a review has neither field, and a review without an end has no date. */
export function describeReview(
  folder: { readonly reviewEndDate?: number | undefined } | undefined,
): object {
  const until = folder?.reviewEndDate ?? endlessReview;
  const end = until !== endlessReview && { ReviewEnds: isoDate(until) };
  return requiresReview(folder) ? { RequiresReview: true, ...end } : {};
}

export async function list(
  client: HoldfastClient,
  typed: string | undefined,
  self: Command,
): Promise<Output> {
  const project = typed === undefined ? (await findFolderProject())?.project : undefined;
  const prefix = project?.application ?? typed;
  const found = await fetchEnvironments(client, { prefix });
  if (found.size === 0 && typed !== undefined) {
    await (await import("../guesses/names.ts")).warnIfMistyped(client, typed, self);
  }
  const Environments = Array.from(
    found,
    ([folder, { definition, isProtected, lastReadDate, ...rest }]) => ({
      ...viewOf(folder, definition),
      Protected: isProtected,
      ...describeReview(rest),
      LastRead: lastReadDate === undefined ? undefined : isoDate(lastReadDate).slice(0, 10),
    }),
  );
  return {
    json: { Environments },
    columns: [
      "Environments",
      "Folder",
      "Include",
      "Uses",
      "Protected",
      "LastRead",
      "RequiresReview",
    ],
  };
}

export async function show(name: string, self: Command): Promise<Output> {
  using session = await openEnvironment(await definable(name, "required"), "read", self);
  const { client, home, definition = emptyDefinition } = session;
  const others = await unlessDenied(fetchDefinitions(client, { source: home }));
  const Protected = session.folders.at(-1)?.isProtected === true;
  const IncludedBy = others && [...others.keys()];
  return {
    json: {
      ...viewOf(home, definition),
      Protected,
      ...describeReview(session.folders.at(-1)),
      IncludedBy,
    },
  };
}
