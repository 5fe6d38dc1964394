// Finds the service tokens that can no longer read their environment, for `doctor`. A revocation of
// a share is never held up, so this is where its owner learns of it.
import { sharedFolderOf } from "../../base/share-holders.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { asItself } from "../../core/services/prediction/callers.ts";
import { predict } from "../../core/services/prediction/predict.ts";
import type { LockedOutToken } from "../../generated/public-contract.ts";
import { listTokenUsers, type TokenUser } from "../grants/api.ts";
import { findDefinition } from "./definitions.ts";
import { findNeeds, isShared } from "./needs.ts";

/** Keep this limit in step with environments.proto. */
const maxNamed = 5;

/** One instance serves a page of environments, and lists the tokens only once. */
export class TokenCheck {
  readonly #call: OperationCall;
  #users: Promise<readonly TokenUser[]> | undefined;

  constructor(call: OperationCall) {
    this.#call = call;
  }

  /** Syncs have a check of their own, and a disabled token is meant to read nothing. */
  async findLockedOut(folder: string): Promise<LockedOutToken[]> {
    const call = this.#call;
    const { deps } = call;
    this.#users ??= Array.fromAsync(listTokenUsers(deps));
    const folders = [folder, sharedFolderOf(folder)];
    const users = (await this.#users).filter(
      ({ serviceToken, disabled }) =>
        folders.includes(serviceToken.folder) && serviceToken.kind !== "sync" && !disabled,
    );
    const needs = users.length > 0 ? await findNeeds(call, folder) : undefined;
    if (needs === undefined) return [];
    const declared = findDefinition(call, folder)?.definition?.sources ?? [];
    const unshared = needs.sources.filter(
      (each) => declared.includes(each) && !isShared(call, folder, each),
    );
    return users
      .filter((user) => predict(deps, asItself(deps, user), needs.toBeReader) === undefined)
      .slice(0, maxNamed)
      .map(({ serviceToken }) => ({
        ...(mayOnFolder(call, "ListServiceTokens", folder) && { name: serviceToken.name }),
        unshared,
      }));
  }
}
