// The part of the check `environments` that finds the service tokens of folders which are gone.
import { sharedFolderOf } from "../../base/share-holders.ts";
import { quotedCommand } from "../commands/remedy.ts";
import { pagesOf } from "../pages.ts";
import { notChecked, warningOf, type Finding, type Problem } from "./finding.ts";
import type { ApiClient } from "../api-client.ts";

/** Never rejects. It covers the service tokens that the caller may list. */
export async function checkIdleTokens(client: ApiClient): Promise<Finding[]> {
  const problems: Problem[] = [];
  try {
    for (const [folder, names] of await listNamesByFolder(client)) {
      if (await isGone(client, folder)) problems.push(...names.map((name) => warnOf(name, folder)));
    }
  } catch (error) {
    const { code, message } = error as Error & { code?: string };
    if (code !== "access_denied") problems.push(notChecked(message));
  }
  return problems.map((each) => ({ check: "environments", ...each }));
}

async function listNamesByFolder(
  client: ApiClient,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const byFolder = new Map<string, string[]>();
  for await (const page of pagesOf((nextToken) => client.listServiceTokens({ nextToken }))) {
    for (const { name, prefix } of page.serviceTokens) {
      byFolder.set(String(prefix), [...(byFolder.get(String(prefix)) ?? []), String(name)]);
    }
  }
  return byFolder;
}

function warnOf(name: string, folder: string): Problem {
  const revocation = quotedCommand("token revoke", name, { environment: folder });
  return warningOf(
    `The service token ${name} opens ${folder}, which has no secrets.`,
    `If that environment is gone, run ${revocation}, or ${quotedCommand("retire", folder)} for all of its access.`,
  );
}

async function isGone(client: ApiClient, prefix: string): Promise<boolean> {
  // The folder of previews is meant to be empty at times.
  if (sharedFolderOf(`${prefix}1/`) === prefix) return false;
  for await (const page of pagesOf((nextToken) => client.listFolder({ prefix, nextToken }))) {
    if (page.isPartial === true || page.secretList.length + page.folders.length > 0) return false;
  }
  return true;
}
