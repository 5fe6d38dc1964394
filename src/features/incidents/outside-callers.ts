// The callers of identity providers, for ListSecretAccess: workloads, people and groups.
import type { IdentityProvider, PrincipalRecord } from "../../generated/record-types.ts";
import { allOf, contentsOf } from "../../core/services/all-records.ts";
import { providerOfHolder } from "../../core/services/authorization/grant-holders.ts";
import { webIdentityOf } from "../../core/services/authorization/outside-identity.ts";
import { issuerOf, personNamed, shownPerson } from "../../core/services/authorization/persons.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { entityId } from "../../core/services/entity-names.ts";
import { allTables } from "../../core/services/access/request-records.ts";
import {
  asItself,
  callersOfPerson,
  throughEachBinding,
} from "../../core/services/prediction/callers.ts";
import type { AccessPath, AccessPaths, Candidate } from "./access-paths.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

/** `principals`: those that the caller may see. */
export async function outsiders(
  deps: ServiceDeps,
  principals: readonly PrincipalRecord[],
): Promise<readonly Candidate[]> {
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
  const candidates = new Map<string, Candidate[1]>();
  for (const provider of providers) {
    candidates.set(`provider/${provider.name}`, (paths) => ofTokens(deps, provider, byId, paths));
  }
  for (const { grants } of allTables) {
    for await (const [{ holder }] of contentsOf(view, grants)) {
      const provider = providers.find(({ name }) => name === providerOfHolder(holder));
      if (provider === undefined || personNamed(records, holder)?.grantee) continue;
      candidates.set(holder, (paths) => ofGrants(deps, provider, holder, paths));
    }
  }
  for await (const [person] of contentsOf(view, recordTables.person)) {
    const provider = providers.find((each) => issuerOf(each) === person.issuer);
    if (provider === undefined) continue;
    candidates.set(shownPerson(records, provider, person), async (paths) => {
      const found: AccessPath[] = [];
      for (const each of callersOfPerson(deps, provider, person)) {
        found.push(...(await paths.of(each)));
      }
      return found;
    });
  }
  return [...candidates];
}

/** The holders of a provider's tokens, and its bindings. */
async function ofTokens(
  deps: ServiceDeps,
  provider: IdentityProvider,
  principals: ReadonlyMap<string, PrincipalRecord>,
  paths: AccessPaths,
): Promise<readonly AccessPath[]> {
  const token = { provider, claims: new Map(), expiresAt: deps.clock.now() };
  const { known } = deps.access;
  const found = [...(await paths.of(webIdentityOf(token, { known, ...deps.identity })))];
  for (const binding of provider.identities) {
    const record = principals.get(binding.uniqueId);
    if (record === undefined) continue;
    const claims = binding.claims.map(({ key, value }) => `${key} is ${value}`).join(" and ");
    const condition = `if ${claims || "a grant or an approval rule names the person"}`;
    for (const path of await ofBound(deps, record, paths)) {
      const through = [entityId(record), ...path.through];
      found.push({ ...path, through, conditions: [condition, ...path.conditions] });
    }
  }
  return found;
}

async function ofBound(deps: ServiceDeps, record: PrincipalRecord, paths: AccessPaths) {
  const [plain, ...named] = record.kind === "role" ? paths.sessionsOf(record) : [];
  const found = [
    ...(await paths.of(asItself(deps, record))),
    ...(plain ? await paths.of(plain) : []),
  ];
  const isNew = ({ through }: AccessPath): boolean =>
    found.every((each) => each.through.join() !== through.join());
  for (const session of named) found.push(...(await paths.ofSession(session)).filter(isNew));
  return found;
}

/** A group, or a person who has not signed in, may come in through any binding. */
async function ofGrants(
  deps: ServiceDeps,
  provider: IdentityProvider,
  holder: string,
  paths: AccessPaths,
): Promise<readonly AccessPath[]> {
  for (const caller of throughEachBinding(deps, provider, holder)) {
    const direct = await paths.direct(caller);
    const reasons = direct?.reasons.filter((each) => each.endsWith(` to ${holder}`)) ?? [];
    if (direct !== undefined && reasons.length > 0) return [{ ...direct, reasons }];
  }
  return [];
}
