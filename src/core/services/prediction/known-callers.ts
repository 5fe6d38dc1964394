// Lists the callers that a region knows of, and says which of them the current caller may see.
// `who-can` and the search for lock-outs try these callers, so they agree on who exists.
import { definitionName } from "../../../contract/environment-definition.ts";
import type { IdentityProvider, Person, PrincipalRecord } from "../../../generated/record-types.ts";
import { secretPrefix } from "../../access/grant-scope.ts";
import type { Principal } from "../../access/principal.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { mayOnFolder } from "../access/folder-resource.ts";
import { manageGrantOf } from "../access/held-grants.ts";
import { allTables } from "../access/request-records.ts";
import { accessRequirements } from "../access/requirements.ts";
import { allOf, contentsOf } from "../all-records.ts";
import { providerOfHolder } from "../authorization/grant-holders.ts";
import { issuerOf, personNamed, shownPerson } from "../authorization/persons.ts";
import type { ServiceDeps } from "../deps.ts";
import { entityId } from "../entity-names.ts";
import type { OperationCall } from "../operation-call.ts";
import {
  isMet,
  own,
  required,
  unlessDenied,
  type Requirement,
  type Scope,
  type PartialRequest,
} from "../requirements.ts";
import { secretResource } from "../secrets/requirements.ts";
import { callersNamed } from "./callers.ts";

/** What a caller needs to learn who has access to a secret. */
export function* toListAccess(
  scope: Scope,
  request: PartialRequest<"ListSecretAccess">,
): Generator<Requirement> {
  const resource = secretResource(scope, request);
  yield own(scope, resource);
  yield own({ ...scope, operation: "GetResourcePolicy" }, resource);
}

interface Sight {
  readonly sees: (record: PrincipalRecord) => boolean;
  readonly seesHolders: boolean;
  /** Whether the policies of those whom the caller sees must stay hidden. */
  readonly isRedacted: boolean;
}

/** The secret's manager sees everyone whom no Deny hides from it, but not their policies. */
export function sightOf(call: OperationCall, name: string, all: readonly PrincipalRecord[]): Sight {
  const prefix = secretPrefix(name);
  const isManager = manageGrantOf(call, prefix, 0) !== undefined;
  const may = (needed: readonly Requirement[]): boolean =>
    isMet(
      call,
      isManager ? needed.map((each) => ("action" in each ? unlessDenied(each) : each)) : needed,
    );
  const toSeeProviders = own({ operation: "ListIdentityProviders", context: {} });
  return {
    sees: (record: PrincipalRecord) => may(toTest(call, record)),
    seesHolders:
      may([toSeeProviders]) &&
      mayOnFolder(call, "ListGrants", prefix) &&
      mayOnFolder(call, "ListApprovalRules", prefix),
    isRedacted:
      isManager && !isMet(call, [toSeeProviders, ...all.flatMap((each) => toTest(call, each))]),
  };
}

function toTest(call: OperationCall, record: PrincipalRecord): readonly Requirement[] {
  return [...required(accessRequirements, call, "TestAccess", { principal: entityId(record) })];
}

/**
 * A caller that an identity provider authenticates: the holder of one of its tokens, a group or a
 * person that only a grant names, or a person who has signed in.
 */
export type Outsider = { readonly provider: IdentityProvider } & (
  | { readonly kind: "tokens" | "holder" }
  | { readonly kind: "person"; readonly person: Person }
);

/** Returns the outsiders by name. Only the bindings to `principals` count. */
export async function listOutsiders(
  deps: ServiceDeps,
  principals: readonly PrincipalRecord[],
): Promise<ReadonlyMap<string, Outsider>> {
  const { view } = deps.group;
  const { records } = deps.access.known;
  const byId = new Map(principals.map((each) => [each.uniqueId, each]));
  const all = (await allOf(view, recordTables.identityProvider)).map(([provider]) => provider);
  const providers = all.map((provider) => ({
    ...provider,
    identities: provider.identities.filter(
      ({ uniqueId }) => byId.get(uniqueId)?.disabled === false,
    ),
  }));
  const outsiders = new Map<string, Outsider>();
  if (providers.length === 0) return outsiders;
  for (const provider of providers) {
    outsiders.set(`provider/${provider.name}`, { kind: "tokens", provider });
  }
  for (const { grants } of allTables) {
    for await (const [{ holder }] of contentsOf(view, grants)) {
      const provider = providers.find(({ name }) => name === providerOfHolder(holder));
      if (provider === undefined || personNamed(records, holder)?.grantee) continue;
      outsiders.set(holder, { kind: "holder", provider });
    }
  }
  for await (const [person] of contentsOf(view, recordTables.person)) {
    const provider = providers.find((each) => issuerOf(each) === person.issuer);
    if (provider === undefined) continue;
    outsiders.set(shownPerson(records, provider, person), { kind: "person", provider, person });
  }
  return outsiders;
}

export interface KnownCaller {
  /** This is the name that ListSecretAccess shows. A person may be several callers. */
  readonly name: string;
  readonly principal: Principal;
}

/** Lists every principal and person, whether or not the current caller may see them. */
export async function listCallers({ deps, caller }: OperationCall): Promise<KnownCaller[]> {
  // The configuration file's administrator has more rights than the user with its ARN.
  const isCaller = ({ arn }: Principal): boolean =>
    caller.principal.kind === "administrator" && arn === caller.principal.arn;
  const principals = (await allOf(deps.group.view, recordTables.principal)).map(([each]) => each);
  const outsiders = await listOutsiders(deps, principals);
  return [...principals.map(entityId), ...outsiders.keys()].flatMap((name) =>
    callersNamed(deps, name).map((each) => ({
      name,
      principal: isCaller(each) ? caller.principal : each,
    })),
  );
}

/** Returns whether ListSecretAccess on the folder's definition could show a name to the caller. */
export function findVisibleCallers(call: OperationCall, folder: string): (name: string) => boolean {
  const secretId = definitionName(folder);
  const table = { ListSecretAccess: toListAccess };
  if (!isMet(call, required(table, call, "ListSecretAccess", { secretId }))) return () => false;
  const { sees, seesHolders } = sightOf(call, secretId, []);
  return (name) => {
    const record = call.deps.access.known.principal(name)?.record;
    return record === undefined ? seesHolders : sees(record);
  };
}
