// Converts a GetEnvironment response to the folders with which the command line and the console
// work. The generated types make names optional, although the server always sends them. The
// defaults are applied here, so that other code can rely on each folder's prefix and each secret's
// name.
import type {
  EnvironmentSecret,
  GetEnvironmentResponse,
} from "../../../generated/public-contract.ts";
import type { Folder, FolderSecret } from "./variables.ts";

export interface LoadedFolder extends Folder {
  readonly definitionVersionId?: string | undefined;
  readonly isProtected?: boolean | undefined;
  readonly reviewEndDate?: number | undefined;
  /** This is true if the folder may have secrets that the caller is not allowed to see. */
  readonly isPartial: boolean;
  /** If some secrets are hidden, the caller can make an access request for this folder. */
  readonly requestablePrefix?: string | undefined;
}

/** Returns the folders of a response to a request with the view `secrets` or `sources`. */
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
