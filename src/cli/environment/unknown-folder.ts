// Notices a first write whose folder is probably mistyped. After `set -e shop/prdo/ KEY=new`,
// production would go on with its old value, and nobody would know.
import type { Command } from "commander";
import { someOf } from "../../base/text.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { hazard, type Hazard } from "../../contract/hazards.ts";
import { folderOf } from "../../contract/references.ts";
import { fetchDefinitions } from "../../features/environments/shared/read-definitions.ts";
import { hasUsualName } from "../../features/environments/shared/stages.ts";
import { unlessDenied } from "../core/errors.ts";
import type { Session } from "./session.ts";

export async function findUnknownFolder(session: Session, self: Command): Promise<Hazard[]> {
  const { client, home: folder } = session;
  if (!session.isBareFolder || session.folders.at(-1)?.secrets.length !== 0) return [];
  const hazards = await findNewSibling(client, folder);
  if (hazards.length > 0) return hazards;
  await (await import("../guesses/names.ts")).warnIfMistyped(client, folder, self);
  return [];
}

/** Checks the folder of `import --prefix`, which opens no environment. */
export async function findUnknownPrefix(client: HoldfastClient, prefix: string): Promise<Hazard[]> {
  const hazards = await findNewSibling(client, prefix);
  if (hazards.length === 0) return [];
  const listing = client.listSecrets({ filters: [{ key: "name", values: [prefix] }] });
  return (await unlessDenied(listing))?.secretList.length === 0 ? hazards : [];
}

async function findNewSibling(client: HoldfastClient, folder: string): Promise<Hazard[]> {
  const parent = folderOf(folder.slice(0, -1));
  // Top-level folders belong to different teams, so a new one is no surprise.
  if (parent === "" || hasUsualName(folder)) return [];
  const defined = [...(await fetchDefinitions(client, { prefix: parent })).keys()];
  const siblings = defined.filter((each) => folderOf(each.slice(0, -1)) === parent);
  return siblings.length > 0
    ? [hazard("folder_unknown", { folder, others: someOf(siblings) })]
    : [];
}
