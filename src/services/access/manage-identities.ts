// The operations on who is known elsewhere: whose word the region takes, and for whom.
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { BoundIdentity, IdentityProvider } from "../../generated/record-types.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import type { PlannedRecords } from "../change-records.ts";
import type { Handler } from "../operation-call.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import { changeAccess, requireAccess } from "./change-access.ts";
import { readPage } from "./list-records.ts";
import { entityId, parseEntity } from "./names.ts";
import { issuerId, nodeNames } from "../authorization/outside-identity.ts";
import { needPrincipal } from "./plan-entities.ts";
import { describedProvider } from "./provider-check.ts";

/** Of one provider: all are read with each of its tokens. */
const identitiesMost = 200;

/** Whoever may change whose word counts could become anybody who is bound: it gives rights. */
export const putIdentityProvider: Handler<"PutIdentityProvider"> = async (call, request) => {
  const { functionRules, identity } = call.parts;
  const target = parseEntity(identity.account, "provider", request.provider);
  const described = describedProvider(request, functionRules);
  const change = { action: "PutIdentityProvider", target, effect: "gives" } as const;
  const provider = await changeAccess(call, change, (records, { now }) => {
    const { name } = target;
    const before = records.get(recordTables.identityProvider, name);
    if (before !== undefined) records.remove(recordTables.identityIssuer, issuerId(before.issuer));
    const holder = records.get(recordTables.identityIssuer, issuerId(described.issuer));
    if (holder !== undefined && holder.provider !== name) {
      throw refuseCall("entity_exists", { kind: "provider", name: holder.provider });
    }
    const { createdAt = now, identities = [] } = before ?? {};
    // Never the same again: it tells what was proved before from what is proved now.
    const changedAt = Math.max(now, (before?.changedAt ?? 0) + 1);
    const put: IdentityProvider = { name, ...described, createdAt, changedAt, identities };
    records.put(recordTables.identityProvider, name, put);
    records.put(recordTables.identityIssuer, issuerId(described.issuer), { provider: name });
    return put;
  });
  return { provider: shownProvider(provider) };
};

export const listIdentityProviders: Handler<"ListIdentityProviders"> = async (call, request) => {
  await requireAccess(call, "ListIdentityProviders", undefined);
  const { identityProvider: table } = recordTables;
  const page = await readPage(call, "ListIdentityProviders", table, request);
  return { providers: page.records.map(shownProvider), nextToken: page.nextToken };
};

export const deleteIdentityProvider: Handler<"DeleteIdentityProvider"> = async (call, request) => {
  const target = parseEntity(call.parts.identity.account, "provider", request.provider);
  const change = { action: "DeleteIdentityProvider", target, effect: "takes" } as const;
  await changeAccess(call, change, (records) => {
    const { name, issuer } = needProvider(records, target.name);
    records.remove(recordTables.identityProvider, name);
    records.remove(recordTables.identityIssuer, issuerId(issuer));
  });
  return {};
};

export const bindIdentity: Handler<"BindIdentity"> = async (call, request) => {
  const { identity, entropy } = call.parts;
  const target = parseEntity(identity.account, "principal", request.principal);
  const { name } = parseEntity(identity.account, "provider", request.provider);
  const claims = completeTags(request.claims);
  requireDistinctKeys(claims);
  const id = Buffer.from(entropy.bytes(10)).toString("hex");
  const change = { action: "BindIdentity", target, effect: "gives" } as const;
  await changeAccess(call, change, (records, { now: createdAt }) => {
    const provider = needProvider(records, name);
    if (provider.kind === "certificates") requireOneName(claims);
    if (provider.identities.length >= identitiesMost) {
      throw refuseCall("access_limit", { what: "bound_identities", limit: identitiesMost });
    }
    const principal = entityId(target);
    const { uniqueId } = needPrincipal(records, principal);
    const bound: BoundIdentity = { id, principal, uniqueId, claims, createdAt };
    const identities = [...provider.identities, bound];
    records.put(recordTables.identityProvider, name, { ...provider, identities });
  });
  return { identityId: id };
};

export const unbindIdentity: Handler<"UnbindIdentity"> = async (call, request) => {
  const { account } = call.parts.identity;
  const target = parseEntity(account, "principal", request.principal);
  const { name } = parseEntity(account, "provider", request.provider);
  const change = { action: "UnbindIdentity", target, effect: "takes" } as const;
  await changeAccess(call, change, (records) => {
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

/** Throws `validation_failed`. A certificate is known by one of its names, never by its subject. */
function requireOneName(claims: readonly { readonly key: string; readonly value: string }[]): void {
  const [claim, ...others] = claims;
  const isName = claim !== undefined && (claim.key === "uri" || claim.key === "dns");
  if (isName && others.length === 0 && !claim.value.startsWith(nodeNames)) return;
  throw refuseCall("validation_failed", {
    violations: [
      "Value at 'claims' failed to satisfy constraint: Member must be a single certificate name, " +
        "uri or dns, that does not identify a node",
    ],
  });
}

type ProviderDescription = NonNullable<ResponseOf<"PutIdentityProvider">["provider"]>;

function shownProvider(provider: IdentityProvider): ProviderDescription {
  const { name, issuer, audience, keysUrl, identities } = provider;
  return {
    provider: entityId({ kind: "provider", name }),
    kind: provider.kind,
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
