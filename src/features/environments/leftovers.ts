// Reports what a new environment takes over because of its name. Grants and service tokens name
// folders, so those of an earlier application open the next one that is called the same.
import { without } from "../../base/objects.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { definitionName, isMarkedAsDefinition } from "../../contract/environment-definition.ts";
import { folderOf } from "../../contract/references.ts";
import { secretOf, withoutExceptions } from "../../core/access/grant-scope.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { environmentTerm } from "../../core/secrets/queries/index-entries.ts";
import { allTables } from "../../core/services/access/request-records.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { holderIdsOf, holderNamed } from "../../core/services/authorization/grant-holders.ts";
import { isShare } from "../../core/services/authorization/shares.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { Leftovers } from "../../generated/public-contract.ts";
import type { Grant } from "../../generated/record-types.ts";
import { grantView, isInForce, maySeeGrant } from "../grants/api.ts";
import { findDefinition, indexedDefinitions, readIndexPage } from "./definitions.ts";
import { isDescribable } from "./sources.ts";

type Held = readonly [holder: string, grant: Grant];

const maxNamed = 20;

/** One instance serves all environments of a batch, and reads the grants at most once. */
export class LeftoverSearch {
  readonly #call: OperationCall;
  readonly #seenApplications = new Set<string>();
  #grants: Promise<readonly Held[]> | undefined;

  constructor(call: OperationCall) {
    this.#call = call;
  }

  async find(environment: string): Promise<readonly Leftovers[]> {
    const application = folderOf(environment.slice(0, -1));
    // The folder of previews is meant to be empty at times, and to keep its token.
    const isNew =
      application !== "" &&
      sharedFolderOf(environment) === environment &&
      !this.#seenApplications.has(application) &&
      !(await this.#hasEnvironment(application));
    this.#seenApplications.add(application);
    const all = await (this.#grants ??= this.#readGrants());
    const onFolder = (folder: string): readonly Held[] =>
      all.filter(([, { prefix }]) => withoutExceptions(prefix) === folder);
    const onSecrets = all.filter(([, { prefix }]) => secretOf(prefix)?.startsWith(environment));
    const own = {
      ...this.#describe(environment, [...onFolder(environment), ...onSecrets]),
      hasDeletedSecrets: await this.#hasDeletedSecrets(environment),
      isProtected: this.#wasProtected(environment),
      hasEarlierTokens: this.#hasEarlierTokens(environment, onFolder(environment)),
    };
    return [...(isNew ? [this.#describe(application, onFolder(application))] : []), own].filter(
      (found) => Object.values(without(found, "folder")).flat().some(Boolean),
    );
  }

  #describe(folder: string, held: readonly Held[]): Leftovers {
    const call = this.#call;
    const serviceTokens: string[] = [];
    const grants: string[] = [];
    const others = { otherServiceTokens: 0, otherGrants: 0 };
    for (const [stored, grant] of held) {
      const { serviceToken, sync, holder } = grantView(call.deps, stored, grant);
      const named = serviceToken === undefined ? grants : serviceTokens;
      if (named.length < maxNamed && maySeeGrant(call, grant, folder)) {
        const secret = secretOf(grant.prefix);
        const whom = sync === undefined ? holder : `the sync ${sync}`;
        named.push(serviceToken ?? `${grant.level}${secret ? ` on ${secret}` : ""} to ${whom}`);
      } else others[serviceToken === undefined ? "otherGrants" : "otherServiceTokens"] += 1;
    }
    return { folder, serviceTokens, grants, ...others };
  }

  async #readGrants(): Promise<readonly Held[]> {
    const { deps, caller } = this.#call;
    const { records } = deps.access.known;
    const ownIds = holderIdsOf(records, caller.principal);
    const all: Held[] = [];
    for (const tables of allTables) {
      for await (const [{ holder, grants }, id] of contentsOf(deps.group.view, tables.grants)) {
        if (ownIds.has(id) || holderNamed(records, holder)?.id !== id) continue;
        const held = grants.filter((each) => !isShare(each) && isInForce(each, deps.clock.now()));
        for (const grant of held) all.push([holder, grant]);
      }
    }
    return all;
  }

  /** Release 0.9.0 left the tokens of an environment that it deleted. */
  #hasEarlierTokens(folder: string, held: readonly Held[]): boolean {
    const { deps } = this.#call;
    const deletedAt = deps.group.view.secret(definitionName(folder))?.deletion?.requestedAt;
    if (deletedAt === undefined) return false;
    return held.some(
      ([holder, { createdAt }]) =>
        createdAt < deletedAt && deps.access.known.principal(holder)?.record.serviceToken,
    );
  }

  /** A new definition restores the deleted one, and protection belongs to that secret. */
  #wasProtected(folder: string): boolean {
    const secret = this.#call.deps.group.view.secret(definitionName(folder));
    if (secret?.deletion === undefined || isEmptied(secret)) return false;
    return secret.definition?.isProtected === true;
  }

  async #hasEnvironment(folder: string): Promise<boolean> {
    const { view } = this.#call.deps.group;
    for await (const { name } of indexedDefinitions(view, environmentTerm(folder))) {
      if (findDefinition(this.#call, folderOf(name)) !== undefined) return true;
    }
    return false;
  }

  /** One page is enough, because an environment that was deleted has no other secrets. */
  async #hasDeletedSecrets(folder: string): Promise<boolean> {
    const { view } = this.#call.deps.group;
    const { entries } = await readIndexPage(view, "name", folder, undefined);
    return entries
      .flatMap(({ name }) => view.secret(name) ?? [])
      .filter((each) => each.deletion !== undefined && !isEmptied(each))
      .some((each) => !isMarkedAsDefinition(each) && isDescribable(this.#call, each));
  }
}
