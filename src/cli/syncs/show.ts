// `holdfast sync list` and `show`, and finding the sync that a command names.
import type { Command } from "commander";
import { oneLine } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { describeSelection, nameState } from "../../features/syncs/shared/words.ts";
import type { SyncDescription } from "../../generated/public-contract.ts";
import { allPages, clientOptionsOf, connect } from "../core/connection.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { isoDate, isStructured, reply, type Output } from "../core/output.ts";
import { findFolder } from "../environment/service-tokens.ts";
import { aligned } from "../environment/show.ts";
import { describeAllowed } from "./allowed.ts";

export interface Options {
  readonly environment?: string;
}

export type Found = SyncDescription & { readonly prefix: string; readonly name: string };

/** Without -e, the name alone will do if only one sync has it. */
export async function findSync(
  client: HoldfastClient,
  name: string,
  options: Options,
): Promise<Found> {
  const prefix = options.environment === undefined ? undefined : await findFolder(options);
  const page = (nextToken?: string) => client.listSyncs({ prefix, name, nextToken });
  const { syncs } = await allPages("syncs", page);
  const [only, ...others] = syncs.filter((each) => (prefix ?? each.prefix) === each.prefix);
  if (only?.prefix === undefined) {
    const where = prefix === undefined ? "" : ` in ${prefix}`;
    const hint = `${quotedCommand("sync list")} shows the syncs.`;
    throw new CommandFailure("command_failed", `You see no sync named ${name}${where}`, hint);
  }
  if (others.length === 0) return { ...only, prefix: only.prefix, name };
  const folders = [only, ...others].map((each) => each.prefix).join(", ");
  throw new UsageError(
    `Several environments have a sync named ${name}. Add -e with one of ${folders}`,
  );
}

export function describeState(sync: SyncDescription): string {
  const { name, prefix, destination, cause, notes } = sync;
  const state = `The sync ${name} of ${prefix} to ${destination} is ${nameState(sync)}.`;
  return oneLine([state, ...(cause === undefined ? [] : [cause]), ...notes].join(" "));
}

export async function list(options: Options, self: Command): Promise<Output> {
  const prefix = options.environment === undefined ? undefined : await findFolder(options);
  using client = await connect(clientOptionsOf(self));
  const first = await client.listSyncs({ prefix });
  const { syncs } = await allPages("syncs", async (nextToken?: string) =>
    nextToken === undefined ? first : await client.listSyncs({ prefix, nextToken }),
  );
  const rows = syncs.map((sync) => [
    ...[sync.prefix, sync.name, sync.destination].map(String),
    nameState(sync),
    sync.comparedDate === undefined ? "" : isoDate(sync.comparedDate),
  ]);
  const table = aligned([["ENVIRONMENT", "NAME", "DESTINATION", "STATE", "COMPARED"], ...rows]);
  const causes = syncs.filter(({ cause, notes }) => cause ?? notes[0]).map(describeState);
  const lines = [
    syncs.length > 0 ? table : "You see no syncs.",
    ...causes,
    ...(first.allowed.length > 0 ? [describeAllowed(first.allowed)] : []),
  ];
  return reply(
    "ListSyncsResponse",
    { syncs, allowed: first.allowed },
    { text: lines.join("\n"), rows },
  );
}

export async function showOne(name: string, options: Options, self: Command): Promise<Output> {
  using client = await connect(clientOptionsOf(self));
  const sync = await findSync(client, name, options);
  if (isStructured(self) || sync.selection === undefined) return reply("SyncDescription", sync);
  const { selection, principal, ...rest } = sync;
  const { json } = reply("SyncDescription", { ...rest, state: nameState(sync) });
  return { json: { ...json, Variables: describeSelection(selection), InPoliciesAs: principal } };
}
