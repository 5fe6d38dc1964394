// Operations on identity providers, and on the bindings that map their identities to principals.
import { oidcProviderArn, withoutScheme } from "../../access/web-identity.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { hasSameBytes } from "../../../base/bytes.ts";
import { epochMs } from "../../../base/ids.ts";
import type { BoundIdentity, IdentityProvider } from "../../../generated/record-types.ts";
import type { PlannedRecords } from "../change-records.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import { changeAccess } from "./change-access.ts";
import { entityId, parseEntity, needPrincipal, type EntityName } from "../entity-names.ts";
import { audiencesOf, issuerId, nodeNamePrefix } from "../authorization/outside-identity.ts";
import { changedTags, removeProvider } from "./plan-entities.ts";
import { validatedProvider, requireAuthorities, storedAudiences } from "./provider-check.ts";
import { namedAfter, providerNamed } from "./entity-resource.ts";
import { readPage } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { invalid } from "../../../contract/errors/invalid.ts";
import { chooseOpening } from "./open-providers.ts";
import { isOpenToOwners } from "../authorization/trusts.ts";

/** Per provider. Authenticating a token scans all of its provider's bindings. */
const maxBindings = 200;

export const putIdentityProvider: Handler<"PutIdentityProvider"> = async (call, request) => {
  const { functionRules, identity, access } = call.deps;
  const isNew = request.provider === undefined;
  const target = nameProvider(identity.account, request);
  const { provider, replacedIssuer } = await changeAccess(call, (records, { now }) => {
    const { name } = target;
    const before = records.get(recordTables.identityProvider, name);
    const described = validatedProvider(request, functionRules, before);
    if (before !== undefined && isNew) throw refuseCall("entity_exists", target);
    if (before !== undefined) records.remove(recordTables.identityIssuer, issuerId(before.issuer));
    const holder = records.get(recordTables.identityIssuer, issuerId(described.issuer));
    if (holder !== undefined && holder.provider !== name) {
      throw refuseCall("entity_exists", { kind: "provider", name: holder.provider });
    }
    // A stored provider may have no setting, which must stay absent: see claimed-names.ts.
    const trustsAddresses = request.trustAddresses ?? (before ? before.trustsAddresses : false);
    const put = { name, ...described, ...carriedOver(before, request, now), trustsAddresses };
    // A set-up script that runs again must not end sessions.
    const settings = before !== undefined && isSame(before, put) ? before : put;
    const forOwners = chooseOpening(request.forOwners, put, { before, known: access.known });
    const stored = { ...settings, forOwners };
    records.put(recordTables.identityProvider, name, stored);
    records.put(recordTables.identityIssuer, issuerId(described.issuer), { provider: name });
    const stopsTrusts = before?.forOwners === true && before.issuer !== stored.issuer;
    return { provider: stored, replacedIssuer: stopsTrusts ? before.issuer : undefined };
  });
  return { provider: providerView(call, provider), replacedIssuer };
};

/** IAM's request has no name, so its provider is named after the issuer. */
function nameProvider(
  account: string,
  { provider, issuer }: RequestOf<"PutIdentityProvider">,
): EntityName {
  if (provider !== undefined) return parseEntity(account, "provider", provider);
  if (issuer === undefined) throw invalid("provider", "not be null without issuer");
  return namedAfter(withoutScheme(issuer));
}

function isSame(before: IdentityProvider, after: IdentityProvider): boolean {
  const table = recordTables.identityProvider;
  return hasSameBytes(
    table.encode(before),
    table.encode({ ...after, changedAt: before.changedAt, forOwners: before.forOwners }),
  );
}

function carriedOver(
  before: IdentityProvider | undefined,
  request: RequestOf<"PutIdentityProvider">,
  now: number,
): Pick<IdentityProvider, "createdAt" | "changedAt" | "identities" | "tags"> {
  const { createdAt = now, changedAt = 0, identities = [], tags = [] } = before ?? {};
  // Strictly increasing, so that identities verified before this change become invalid.
  const next = Math.max(now, changedAt + 1);
  return { createdAt, changedAt: next, identities, tags: changedTags(tags, request) };
}

export const describeIdentityProvider: Handler<"DescribeIdentityProvider"> = async (
  call,
  request,
) => {
  const target = providerNamed(call, request.provider);
  const provider = call.deps.access.known.identityProvider(target.name);
  if (provider === undefined) throw refuseCall("entity_not_found", target);
  return { provider: providerView(call, provider) };
};

export const updateIdentityProvider: Handler<"UpdateIdentityProvider"> = async (call, request) => {
  const target = providerNamed(call, request.provider);
  const provider = await changeAccess(call, (records, { now }) => {
    const before = needProvider(records, target.name);
    if (before.kind !== "oidc") throw invalid("provider", "be an OIDC provider");
    const trust = changedTrust(before, request);
    const { trustAddresses: trustsAddresses = before.trustsAddresses } = request;
    // Sessions that were named by an unverified address end with the trust in it.
    const endsTrust = trustsAddresses === false && before.trustsAddresses !== false;
    // A change of tags alone does not interrupt the provider's callers.
    const isKept = !endsTrust && JSON.stringify(trust) === JSON.stringify(changedTrust(before, {}));
    const changedAt = isKept ? before.changedAt : Math.max(now, before.changedAt + 1);
    const tags = changedTags(before.tags, request);
    const changed = { ...before, ...trust, trustsAddresses, changedAt, tags };
    records.put(recordTables.identityProvider, target.name, changed);
    return changed;
  });
  return { provider: providerView(call, provider) };
};

type Update = Partial<RequestOf<"UpdateIdentityProvider">>;

function changedTrust(
  before: IdentityProvider,
  update: Update,
): Pick<IdentityProvider, "audience" | "moreAudiences" | "thumbprints" | "authorities"> {
  const { addAudiences = [], removeAudiences = [], thumbprints = [] } = update;
  const { authorities = before.authorities } = update;
  if (authorities !== "") requireAuthorities(authorities);
  const kept = audiencesOf(before).filter((each) => !removeAudiences.includes(each));
  const isReplaced = thumbprints.length > 0 || update.clearThumbprints === true;
  return {
    ...storedAudiences([...kept, ...addAudiences]),
    thumbprints: isReplaced ? [...thumbprints] : before.thumbprints,
    authorities,
  };
}

export const listIdentityProviders: Handler<"ListIdentityProviders"> = async (call, request) => {
  const { identityProvider: table } = recordTables;
  const page = await readPage(call, "ListIdentityProviders", table, request);
  const providers = page.records.map((each) => providerView(call, each));
  return { providers, nextToken: page.nextToken };
};

export const deleteIdentityProvider: Handler<"DeleteIdentityProvider"> = async (call, request) => {
  const target = providerNamed(call, request.provider);
  await changeAccess(call, (records) => {
    removeProvider(records, needProvider(records, target.name));
  });
  return {};
};

export const bindIdentity: Handler<"BindIdentity"> = async (call, request) => {
  const { identity, entropy } = call.deps;
  const target = parseEntity(identity.account, "principal", request.principal);
  const { name } = parseEntity(identity.account, "provider", request.provider);
  const claims = completeTags(request.claims);
  requireDistinctKeys(claims);
  const id = Buffer.from(entropy.bytes(10)).toString("hex");
  const identityId = await changeAccess(call, (records, { now: createdAt }) => {
    const provider = needProvider(records, name);
    if (provider.kind === "certificates") requireOneName(claims);
    const principal = entityId(target);
    const { uniqueId } = needPrincipal(records, principal);
    const twin = provider.identities.find((each) => claimsText(each.claims) === claimsText(claims));
    if (twin?.uniqueId === uniqueId) return twin.id;
    // Two bindings with the same claims would lock the workload out.
    if (
      twin !== undefined &&
      records.get(recordTables.principal, twin.principal)?.uniqueId === twin.uniqueId
    ) {
      throw refuseCall("binding_exists", {
        provider: name,
        principal: twin.principal,
        id: twin.id,
      });
    }
    if (provider.identities.length >= maxBindings) {
      throw refuseCall("access_limit", { what: "bound_identities", limit: maxBindings });
    }
    const bound: BoundIdentity = { id, principal, uniqueId, claims, createdAt };
    const identities = [...provider.identities.filter((each) => each !== twin), bound];
    records.put(recordTables.identityProvider, name, { ...provider, identities });
    return id;
  });
  return { identityId };
};

function claimsText(claims: BoundIdentity["claims"]): string {
  return JSON.stringify(claims.map(({ key, value }) => JSON.stringify([key, value])).sort());
}

export const unbindIdentity: Handler<"UnbindIdentity"> = async (call, request) => {
  const { account } = call.deps.identity;
  const target = parseEntity(account, "principal", request.principal);
  const { name } = parseEntity(account, "provider", request.provider);
  await changeAccess(call, (records) => {
    const provider = needProvider(records, name);
    const { identityId: id } = request;
    const holder = entityId(target);
    const isOther = (bound: BoundIdentity): boolean =>
      bound.id !== id || bound.principal !== holder;
    const identities = provider.identities.filter(isOther);
    if (identities.length === provider.identities.length) {
      throw refuseCall("credential_not_found", { id, holder });
    }
    records.put(recordTables.identityProvider, name, { ...provider, identities });
  });
  return {};
};

/** Throws `entity_not_found`. */
function needProvider(records: PlannedRecords, name: string): IdentityProvider {
  const found = records.get(recordTables.identityProvider, name);
  if (found === undefined) throw refuseCall("entity_not_found", { kind: "provider", name });
  return found;
}

/** Throws `validation_failed`. A certificate is bound by one URI or DNS name, not its subject. */
function requireOneName(claims: readonly { readonly key: string; readonly value: string }[]): void {
  const [claim, ...others] = claims;
  const isName = claim !== undefined && (claim.key === "uri" || claim.key === "dns");
  if (isName && others.length === 0 && !claim.value.startsWith(nodeNamePrefix)) return;
  throw refuseCall("validation_failed", {
    violations: [
      "Value at 'claims' failed to satisfy constraint: Member must be a single certificate name, " +
        "uri or dns, that does not identify a node",
    ],
  });
}

type ProviderDescription = NonNullable<ResponseOf<"PutIdentityProvider">["provider"]>;

function providerView({ deps }: OperationCall, provider: IdentityProvider): ProviderDescription {
  const { name, issuer, audience, keysUrl, identities } = provider;
  return {
    provider: entityId({ kind: "provider", name }),
    kind: provider.kind,
    arn: provider.kind === "oidc" ? oidcProviderArn(deps.identity.account, issuer) : undefined,
    audiences: audiencesOf(provider),
    thumbprints: provider.thumbprints,
    tags: provider.tags,
    trustAddresses: provider.kind === "oidc" ? (provider.trustsAddresses ?? true) : undefined,
    forOwners: provider.kind === "oidc" ? isOpenToOwners(provider, deps.access.known) : undefined,
    issuer,
    keysUrl,
    audience: audience === "" ? undefined : audience,
    createdDate: epochMs(provider.createdAt),
    changedDate: epochMs(provider.changedAt),
    identities: identities.map(({ id, principal, claims, createdAt }) => {
      return { identityId: id, principal, claims, createdDate: epochMs(createdAt) };
    }),
  };
}
