// The callers of identity providers, for ListSecretAccess: workloads, people and groups.
import type { IdentityProvider, PrincipalRecord } from "../../generated/record-types.ts";
import { webIdentityOf } from "../../core/services/authorization/outside-identity.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { entityId } from "../../core/services/entity-names.ts";
import {
  asItself,
  callersOfPerson,
  throughEachBinding,
} from "../../core/services/prediction/callers.ts";
import type { AccessPath, AccessPaths, Candidate } from "./access-paths.ts";
import { listOutsiders } from "../../core/services/prediction/known-callers.ts";
import type { Principal } from "../../core/access/principal.ts";

/** `principals`: those that the caller may see. */
export async function outsiders(
  deps: ServiceDeps,
  principals: readonly PrincipalRecord[],
): Promise<readonly Candidate[]> {
  const byId = new Map(principals.map((each) => [each.uniqueId, each]));
  return Array.from(await listOutsiders(deps, principals), ([name, outsider]): Candidate => {
    const { provider } = outsider;
    switch (outsider.kind) {
      case "tokens":
        return [name, (paths) => ofTokens(deps, provider, byId, paths)];
      case "holder":
        return [name, (paths) => ofGrants(deps, provider, name, paths)];
      case "person":
        return [name, (paths) => ofEach(callersOfPerson(deps, provider, outsider.person), paths)];
    }
  });
}

async function ofEach(
  callers: readonly Principal[],
  paths: AccessPaths,
): Promise<readonly AccessPath[]> {
  const found: AccessPath[] = [];
  for (const each of callers) found.push(...(await paths.of(each)));
  return found;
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
