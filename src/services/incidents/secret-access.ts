// ListSecretAccess: tries the call as every kind of caller that the region can authenticate.
import { levelFor, prefixText } from "../../access/grant-policy.ts";
import { operations } from "../../contract/operations.ts";
import type {
  GrantHolder,
  IdentityProvider,
  PrincipalRecord,
} from "../../generated/record-types.ts";
import { isHolder } from "../../secrets/placement.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { accessRequirements } from "../access/requirements.ts";
import { invalid } from "../access/provider-check.ts";
import { isDefaultBinding } from "../access/sign-on-clients.ts";
import { allOf } from "../all-records.ts";
import { holderNamed, providerOfHolder, rulesFor } from "../authorization/grant-holders.ts";
import { webIdentityOf } from "../authorization/outside-identity.ts";
import type { ServiceDeps } from "../deps.ts";
import { operationOf, simulatedRequest } from "../dispatch/simulated-request.ts";
import { entityId } from "../entity-names.ts";
import { mayOnFolder } from "../grants/folders.ts";
import { allTables } from "../grants/request-records.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import { isMet, required } from "../requirements.ts";
import { findSecret } from "../secrets/find-secret.ts";
import { AccessPaths, type AccessPath } from "./access-paths.ts";
import { asItself, asSession, asSignedOn } from "./prediction.ts";
import { allRegions, parseWho } from "./who.ts";
import { personForm } from "../access/incident-requirements.ts";

/** A caller's name, which is unique, and how to find its paths. */
type Candidate = readonly [string, (paths: AccessPaths) => Promise<readonly AccessPath[]>];

const maxPage = { entries: 1_000, ms: 1_000 };

export const listSecretAccess: Handler<"ListSecretAccess"> = async (call, request) => {
  const { deps } = call;
  const { view } = deps.group;
  const secret = findSecret(call, request.secretId);
  const operation = secretOperation(request.action);
  const { action } = operations[operation];
  const listing = { operation: "ListSecretAccess", query: [secret.arn, action] } as const;
  const after = (openPosition(call, listing, request.nextToken) ?? "") as string;
  const all = (await allOf(view, recordTables.principal)).map(([each]) => each);
  const principals = all.filter((each) => mayTest(call, each));
  const wanted = simulatedRequest(deps, operation, { action, resource: secret.name });
  const paths = new AccessPaths(call, { operation, request: wanted.request });
  const roles = principals.filter(({ trustPolicy }) => trustPolicy !== undefined);
  const policies = [view.resourcePolicy(secret.name), ...roles.map((each) => each.trustPolicy)];
  await paths.followRoles(roles, policies.join());

  const seesHolders = maySeeHolders(call, secret.name);
  const left = principals
    .map((each): Candidate => [entityId(each), () => paths.of(asItself(deps, each))])
    .concat(seesHolders ? await outsiders(deps, principals) : [])
    .filter(([name]) => name > after)
    .sort(([one], [other]) => (one < other ? -1 : 1));
  const entries = after === "" && seesHolders ? breakGlass(deps, secret.name, action) : [];
  const endMs = deps.clock.monotonicMs() + maxPage.ms;
  let nextToken: string | undefined;
  for (const [principal, find] of left) {
    entries.push(...distinct(await find(paths)).map((path) => ({ principal, ...path })));
    if (entries.length < maxPage.entries && deps.clock.monotonicMs() < endMs) continue;
    nextToken = sealPosition(call, listing, principal);
    break;
  }
  const regions = (await allRegions(call)).filter((each, at) => at === 0 || isHolder(secret, each));
  const isPartial = principals.length < all.length || !seesHolders;
  return { entries, nextToken, regions, isPartial, name: secret.name };
};

function secretOperation(action = "GetSecretValue") {
  const operation = operationOf(action.includes(":") ? action : `holdfast:${action}`);
  if (operation !== undefined && operations[operation].on === "secret") return operation;
  throw invalid("action", "be an action on one secret, such as secretsmanager:PutSecretValue");
}

function mayTest(call: OperationCall, record: PrincipalRecord): boolean {
  const principal = entityId(record);
  return isMet(call, required(accessRequirements, call, "TestAccess", { principal }));
}

function maySeeHolders(call: OperationCall, name: string): boolean {
  return (
    isMet(call, required(accessRequirements, call, "ListIdentityProviders", {})) &&
    mayOnFolder(call, "ListGrants", name) &&
    mayOnFolder(call, "ListApprovalRules", name)
  );
}

function distinct(paths: readonly AccessPath[]): readonly AccessPath[] {
  return [...new Map(paths.map((path) => [JSON.stringify(path), path])).values()];
}

async function outsiders(
  deps: ServiceDeps,
  principals: readonly PrincipalRecord[],
): Promise<readonly Candidate[]> {
  const { view } = deps.group;
  const holders = new Set<string>();
  for (const { grants } of allTables) {
    for (const [{ holder }] of await allOf(view, grants)) holders.add(holder);
  }
  const byId = new Map(principals.map((each) => [each.uniqueId, each]));
  return (await allOf(view, recordTables.identityProvider)).flatMap(([provider]) => {
    const own = [...holders].filter((name) => providerOfHolder(name) === provider.name);
    return federated(deps, provider, own, byId);
  });
}

/** The holders of a provider's tokens, its bindings, and its persons and groups with grants. */
function federated(
  deps: ServiceDeps,
  provider: IdentityProvider,
  holders: readonly string[],
  principals: ReadonlyMap<string, PrincipalRecord>,
): readonly Candidate[] {
  const bindings = provider.identities.flatMap((binding) => {
    const record = principals.get(binding.uniqueId);
    return record?.disabled === false ? [{ binding, record }] : [];
  });
  const bound: Candidate[1] = async (paths) => {
    const token = { provider, claims: new Map(), expiresAt: deps.clock.now() };
    const found = [...(await paths.of(webIdentityOf(token, deps.identity.account)))];
    for (const { binding, record } of bindings) {
      const claims = binding.claims.map(({ key, value }) => `${key} is ${value}`).join(" and ");
      const condition = `if ${claims || "a grant or an approval rule names the person"}`;
      const sessions = record.kind === "role" ? await paths.of(asSession(deps, record)) : [];
      for (const path of [...(await paths.of(asItself(deps, record))), ...sessions]) {
        const through = [entityId(record), ...path.through];
        found.push({ ...path, through, conditions: [condition, ...path.conditions] });
      }
    }
    return found;
  };
  const usualFirst = bindings.toSorted(
    (one, other) => Number(isDefaultBinding(other.binding)) - Number(isDefaultBinding(one.binding)),
  );
  const records = new Set(usualFirst.map(({ record }) => record));
  const granted = async (holder: string, paths: AccessPaths): Promise<readonly AccessPath[]> => {
    const name = holder.slice(provider.name.length + 1);
    for (const record of records) {
      const direct = await paths.direct(asSignedOn(deps, record, provider, name));
      const reasons = direct?.reasons.filter((each) => each.endsWith(` to ${holder}`)) ?? [];
      if (direct !== undefined && reasons.length > 0) return [{ ...direct, reasons }];
    }
    return [];
  };
  return [
    [`provider/${provider.name}`, bound],
    ...holders.map((holder): Candidate => [holder, (paths) => granted(holder, paths)]),
  ];
}

/** These holders can give themselves a grant without an approval. */
function breakGlass(
  deps: ServiceDeps,
  name: string,
  action: string,
): (AccessPath & { readonly principal: string })[] {
  const level = levelFor(action);
  if (level === undefined) return [];
  const { known } = deps.access;
  const { prefix, rules } = rulesFor(known.records, name, level);
  const isActive = (holder: GrantHolder): boolean => {
    if (holderNamed(known.records, holder.name)?.id !== holder.id) return holder.id === "*";
    const { person } = personForm.test(holder.name) ? parseWho({ deps }, holder.name) : {};
    return !(person
      ? known.isPersonDisabled(person)
      : known.principal(holder.name)?.record.disabled);
  };
  return rules.flatMap((rule) =>
    rule.breakGlass.filter(isActive).map((holder) => ({
      principal: holder.name,
      through: [],
      reasons: [`approval rule ${rule.level} ${prefixText(prefix)}`],
      conditions: ["if they break the glass"],
    })),
  );
}
