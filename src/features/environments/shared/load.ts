// The one loader of an environment's secrets, for the command line and the console.
import type {
  EnvironmentSecret,
  GetEnvironmentResponse,
} from "../../../generated/public-contract.ts";
import type { Folder, FolderSecret } from "./variables.ts";

export interface LoadedFolder extends Folder {
  readonly definitionVersionId?: string | undefined;
  /** The caller may not see all of its secrets. */
  readonly isPartial: boolean;
  /** The folder on which they may then request access. */
  readonly requestablePrefix?: string | undefined;
}

/** The response of the view `secrets` or `sources`, as the planner and the evaluator take it. */
export function foldersIn({ folders }: GetEnvironmentResponse): readonly LoadedFolder[] {
  return folders.map(({ prefix = "", isPartial = false, secrets, ...rest }) => ({
    ...rest,
    prefix,
    isPartial,
    secrets: secrets.map(secretIn),
  }));
}

export function secretIn(secret: EnvironmentSecret): FolderSecret {
  const { name = "", versionId, mark, kmsKeyId, primaryRegion, details } = secret;
  const { isDeleted = false, isRotated = false, isLeased = false } = secret;
  const value = secret.secretString ?? secret.secretBinary;
  const state = { isDeleted, isRotated, isLeased, ...(details && { details }) };
  return { name, versionId, value, mark, kmsKeyId, primaryRegion, ...state };
}
