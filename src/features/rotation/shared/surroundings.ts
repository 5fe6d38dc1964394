// Reads what a rotation set-up must know before it writes: the values of the environments that it
// affects, and how the secrets that now hold the password are protected.
//
// A set-up moves a database password out of variables such as DB_URL into a secret that Holdfast
// can rotate, called the login's secret. The checks in this file reject the set-up if the password
// would lose a resource policy in that move, or if the secrets that now hold it disagree on the KMS
// key or on a tag's value. Nothing in this file changes a secret.
import { foldersIn, secretIn } from "../../environments/shared/load.ts";
import type { Protection } from "../../environments/shared/changes.ts";
import { commonProtection } from "../../environments/shared/carried-settings.ts";
import { hasVariables } from "../../environments/shared/variables.ts";
import { unreadableAmong } from "../../../contract/permissions.ts";
import { SetupRejected } from "../../environments/shared/login-account.ts";
import type { Sources } from "../../environments/shared/what-if.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

/** Selects an environment by its name or, if it has no definition, by its folders. */
export interface EnvironmentSelector {
  readonly name?: string;
  readonly folders?: readonly string[];
}

/**
 * Reads an environment's stored values. Returns undefined unless the caller may read all of them.
 * This function checks the permissions before it reads, because a denied read can raise an alarm.
 */
export async function readSources(
  client: ApiClient,
  environment: EnvironmentSelector,
): Promise<Sources | undefined> {
  const listed = foldersIn(await client.getEnvironment({ ...environment, view: "secrets" }));
  if (listed.some(({ isPartial }) => isPartial)) return undefined;
  const names = listed.flatMap(({ secrets, definition }) => [
    ...secrets.filter(hasVariables).map(({ name }) => name),
    ...(definition?.uses ?? []),
  ]);
  if ((await unreadableAmong(client, names)).length > 0) return undefined;
  const response = await client.getEnvironment({ ...environment, view: "sources" });
  // Add the secrets that are scheduled for deletion, because a new secret cannot take their names.
  const folders = foldersIn(response).map((folder, at) => {
    const deleted = listed[at]?.secrets.filter(({ isDeleted }) => isDeleted) ?? [];
    return { ...folder, secrets: [...folder.secrets, ...deleted] };
  });
  return { folders, used: response.used.map(secretIn) };
}

/** Rejects the set-up if a secret has a resource policy, which the login's secret would lack. */
export async function requireNoPolicy(client: ApiClient, names: Iterable<string>): Promise<void> {
  for (const secretId of new Set(names)) {
    const { resourcePolicy } = await client.getResourcePolicy({ secretId });
    if (!resourcePolicy) continue;
    throw new SetupRejected(
      `${secretId} has a resource policy, which would not apply to the login's secret`,
      "Remove the policy, set up the rotation, and then attach the policy to both secrets.",
    );
  }
}

/**
 * Returns the KMS key, tags and description that a new login inherits from the secrets that now
 * hold its password. Rejects the set-up if those secrets disagree on the key or on a tag's value.
 */
export async function requireCommonProtection(
  client: ApiClient,
  passwordSecrets: readonly string[],
): Promise<Protection> {
  const protection = await commonProtection(client, passwordSecrets);
  if (typeof protection !== "string") return protection;
  throw new SetupRejected(protection, "The login's secret takes those over, so make them agree.");
}
