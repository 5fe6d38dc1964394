// Keeps personal overrides out of a protected environment. They apply only to the project's default
// environment (project.ts), and only the server's response says whether that one is protected.
import type { HoldfastClient } from "../../client/client.ts";
import type {
  GetEnvironmentRequest,
  GetEnvironmentResponse,
} from "../../generated/public-contract.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** These are an environment's folders, and the last is the environment's own. */
type Folders = readonly { readonly isProtected?: boolean | undefined }[];

export interface EnvironmentRequest extends GetEnvironmentRequest {
  /** The names of the personal overrides, which count as `overridden` if they apply. */
  readonly personal?: readonly string[];
}

export function takesPersonalOverrides(folders: Folders): boolean {
  return folders.at(-1)?.isProtected !== true;
}

/** Returns the files that apply, and reports one that does not. */
export function applicableOverrides<File extends { file: string; variables: object }>(
  files: readonly File[],
  folders: Folders,
  warn: (warning: string) => void,
): readonly File[] {
  if (takesPersonalOverrides(folders)) return files;
  for (const { file } of files.filter(({ variables }) => Object.keys(variables).length > 0)) {
    const run = quotedCommand("run", { overrides: file });
    warn(`Not using "${file}", because the environment is protected. ${run} would apply it.`);
  }
  return [];
}

/** The variables for which the caller has its own values, in an environment with these folders. */
export function overriddenIn(
  folders: Folders,
  { overridden = [], personal = [] }: EnvironmentRequest,
): readonly string[] {
  return takesPersonalOverrides(folders) ? [...new Set([...overridden, ...personal])] : overridden;
}

/**
 * The server leaves out the values that the caller overrides. So if the environment turns out to be
 * protected, a second request fetches them.
 */
export async function requestEnvironment(
  client: HoldfastClient,
  { personal = [], ...request }: EnvironmentRequest,
): Promise<GetEnvironmentResponse> {
  if (personal.length === 0) return client.getEnvironment(request);
  const overridden = overriddenIn([], { ...request, personal });
  const response = await client.getEnvironment({ ...request, overridden });
  return takesPersonalOverrides(response.folders) ? response : client.getEnvironment(request);
}
