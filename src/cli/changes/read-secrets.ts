// Reading many secrets, for the commands that plan changes to them.
import type { HoldfastClient } from "../../client/client.ts";
import { isOutage } from "../../client/call-errors.ts";
import type { SecretListEntry } from "../../generated/public-contract.ts";
import { allPages } from "../core/connection.ts";
import { CommandFailure, isCallError, UsageError } from "../core/errors.ts";
import { showProgress } from "../core/output.ts";
import { byName } from "../../base/objects.ts";
import { prefixForm } from "../../features/scan/shared/load-values.ts";
import { leasedReason } from "../../contract/skip-leased.ts";
import type { Value } from "../../contract/secret-value.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export type ListedSecret = SecretListEntry & { readonly name: string };

/** By name, with definitions and deleted secrets. Throws `UsageError` for an invalid prefix. */
export async function secretsUnder(
  client: HoldfastClient,
  prefix: string,
): Promise<ListedSecret[]> {
  if (!prefixForm.test(prefix)) {
    throw new UsageError(
      'Invalid prefix: expected the start of a name, such as prod/, without a leading "!"',
    );
  }
  const filters = prefix === "" ? undefined : [{ key: "name", values: [prefix] }];
  const request = { filters, includePlannedDeletion: true, includeDefinitions: true };
  const { secretList } = await allPages("secretList", (nextToken) =>
    client.listSecrets({ ...request, maxResults: 100, nextToken }),
  );
  return secretList
    .filter((secret): secret is ListedSecret => secret.name?.startsWith(prefix) === true)
    .sort(byName);
}

export async function readValue(
  client: HoldfastClient,
  secretId: string,
  versionId: string,
): Promise<Value> {
  const { secretString, secretBinary } = await client.getSecretValue({ secretId, versionId });
  return { secretString, secretBinary };
}

/** Why one secret cannot be read. Rethrows an error that is not about that secret. */
export function readProblem(error: unknown): string {
  const isOfCaller =
    isCallError(error) && ["credentials_expired", "unrecognized_client"].includes(error.code);
  if (!isCallError(error) || isOutage(error.code) || isOfCaller) throw error;
  return error.message;
}

export function leasedFailure(name: string): CommandFailure {
  return new CommandFailure(
    "secret_leased",
    `Cannot use ${name}: ${leasedReason}`,
    `${quotedCommand("lease list")} shows the leased secrets.`,
  );
}

const concurrency = 16;

/** Like `Promise.all` of a map, with a bound on concurrent calls and a progress line. */
export async function forEachSecret<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  using progress = showProgress("Reading secrets", items.length);
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += concurrency) {
    results.push(...(await Promise.all(items.slice(at, at + concurrency).map(work))));
    progress.update(results.length);
  }
  return results;
}

/** Without system tags, such as the one that names a secret's service: no request may set them. */
export function userTags<Tag extends { readonly key?: string | undefined }>(
  tags: readonly Tag[] = [],
): Tag[] {
  return tags.filter(({ key = "" }) => !key.startsWith("aws:"));
}
