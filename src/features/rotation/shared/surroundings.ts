// What a rotation set-up asks the server before it writes: the values of other environments,
// and how the secrets that hold the password are protected.
import type {
  GetEnvironmentResponse,
  ListEnvironmentsRequest,
  ListEnvironmentsResponse,
} from "../../../generated/public-contract.ts";
import { foldersIn, secretIn } from "../../environments/shared/load.ts";
import type { Protection } from "../../environments/shared/changes.ts";
import { commonProtection, type Describer } from "../../environments/shared/carried-settings.ts";
import { hasVariables } from "../../environments/shared/variables.ts";
import { unreadableAmong, type PermissionChecker } from "../../../contract/permissions.ts";
import { SetupRejected } from "../../environments/shared/login-account.ts";
import type { Sources } from "../../environments/shared/what-if.ts";

export interface Target {
  readonly name?: string;
  readonly folders?: readonly string[];
}

export interface SetupClient extends Describer, PermissionChecker {
  getEnvironment(
    request: Target & { view: "secrets" | "sources" },
  ): Promise<GetEnvironmentResponse>;
  listEnvironments(request: ListEnvironmentsRequest): Promise<ListEnvironmentsResponse>;
}

/** Undefined unless the caller may read it all. It asks first: a denied read can raise an alarm. */
export async function readSources(
  reader: SetupClient,
  target: Target,
): Promise<Sources | undefined> {
  const listed = foldersIn(await reader.getEnvironment({ ...target, view: "secrets" }));
  if (listed.some(({ isPartial }) => isPartial)) return undefined;
  const names = listed.flatMap(({ secrets, definition }) => [
    ...secrets.filter(hasVariables).map(({ name }) => name),
    ...(definition?.uses ?? []),
  ]);
  if ((await unreadableAmong(reader, names)).length > 0) return undefined;
  const response = await reader.getEnvironment({ ...target, view: "sources" });
  const folders = foldersIn(response).map((folder, at) => {
    const deleted = listed[at]?.secrets.filter(({ isDeleted }) => isDeleted) ?? [];
    return { ...folder, secrets: [...folder.secrets, ...deleted] };
  });
  return { folders, used: response.used.map(secretIn) };
}

export async function requireNoPolicy(reader: SetupClient, names: Iterable<string>): Promise<void> {
  for (const secretId of new Set(names)) {
    if (!(await reader.getResourcePolicy({ secretId })).resourcePolicy) continue;
    throw new SetupRejected(
      `${secretId} has a resource policy, which would not apply to the login's secret`,
      "Remove the policy, set up the rotation, and then attach the policy to both secrets.",
    );
  }
}

/** For a new secret that takes over the password of `holders`. */
export async function protectionOf(
  reader: SetupClient,
  holders: readonly string[],
): Promise<Protection> {
  const protection = await commonProtection(reader, holders);
  if (typeof protection !== "string") return protection;
  throw new SetupRejected(protection, "The login's secret takes those over, so make them agree.");
}
