// Offboard and Reinstate. Offboarding only revokes, so it is safe to repeat, and a region that is
// cut off from the source of its identities may do it too.
import { refuseCall } from "../../contract/errors/errors.ts";
import { prefixText } from "../../core/access/grant-scope.ts";
import { foldedAddress, personId, displayName } from "../../core/access/principal.ts";
import type { AccessRequest, Sync } from "../../generated/record-types.ts";
import { changeAccess } from "../../core/services/access/change-access.ts";
import { removeCredential, removeGrants } from "../../core/services/access/plan-entities.ts";
import {
  endPersonSessions,
  nextMark,
  recordRevocations,
  setPersonState,
} from "../../core/services/access/revocations.ts";
import { nobodyNamed } from "../../core/services/access/unmatched-names.ts";
import { allOf, contentsOf } from "../../core/services/all-records.ts";
import { holdersNamed } from "../../core/services/authorization/grant-holders.ts";
import { personRevocation } from "../../core/services/authorization/known-principals.ts";
import {
  isReused,
  personHolder,
  personNamed,
  shownPerson,
  type NamedPerson,
} from "../../core/services/authorization/persons.ts";
import { changeRecords, PlannedRecords } from "../../core/services/change-records.ts";
import { revokeJoinToken, tokensCreatedBy } from "../../core/services/cluster/join-tokens.ts";
import { needPrincipal } from "../../core/services/entity-names.ts";
import {
  findTokenUser,
  isDeniedSecret,
  listLeftBehind,
  listSyncsChosenBy,
  nameSync,
} from "../grants/api.ts";
import {
  allTables,
  closeRequest,
  stateOf,
  stepOf,
} from "../../core/services/access/request-records.ts";
import type { AuthorizedCall, Handler } from "../../core/services/operation-call.ts";
import { decidesHere, resetIdentityCursor } from "../../core/services/regions/identity-home.ts";
import { otherAccounts, otherIdentities, strandedRules } from "./loose-ends.ts";
import { allRegions, isBehind, parseWho, type Who } from "../../core/services/prediction/who.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import { invalid } from "../../contract/errors/invalid.ts";

type Holdings = readonly { readonly kind: string; readonly name: string }[];

/** What takes a scan to find. A plan reads each of these records again. */
interface Leaver extends Who {
  readonly call: AuthorizedCall;
  readonly requests: readonly AccessRequest[];
  readonly providers: readonly string[];
  readonly syncs: readonly Sync[];
}

const { accessKey, accessToken, identityProvider, principal: principals } = recordTables;
const [shared, regional] = allTables;

export const offboard: Handler<"Offboard"> = async (call, request) => {
  const { group, identity, clock } = call.deps;
  const { dryRun = false, withoutSource = false } = request;
  const who = parseWho(call, request.who);
  if (!dryRun) requireOther(call, who);
  requireUnambiguous(who);
  const acknowledged = acknowledge(call, who, request);
  if (dryRun && request.acceptOnly) return acknowledged;
  const leaver = await findLeaver(call, who);
  const plan = (records: PlannedRecords): Holdings => {
    const local = revokeGrants(records, leaver, regional);
    const isSource = decidesHere(records, identity.region);
    if (!isSource && !withoutSource && !dryRun) return local;
    const revoked = revokeShared(records, leaver);
    // The source merges the revocations of a follower that has no cursor before it sends to it.
    if (!isSource) resetIdentityCursor(records);
    recordRevocations(records, group.view, clock.now());
    return [...revoked, ...local];
  };
  const revoked = dryRun ? plan(new PlannedRecords(group.view)) : await changeRecords(call, plan);
  const tokens = await tokensCreatedBy(call.deps, (creator) => isBehind(who, creator));
  for (const tokenId of dryRun ? [] : tokens) await revokeJoinToken(call, { tokenId });
  const held = await Promise.all(
    (call.deps.extensions.holdings ?? []).map((each) => each.offboard(call, leaver, { dryRun })),
  );
  return {
    ...held.reduce((all, each) => ({ ...all, ...each }), {}),
    revoked: [
      ...revoked,
      ...named("join token", tokens),
      ...held.flatMap((each) => each.revoked ?? []),
    ],
    remaining: [
      ...(await otherIdentities(call, who)),
      ...(await otherAccounts(call, who)),
      ...(await listLeftBehind(call, { holder: who.holder, prefix: "", loss: "everything" })),
      ...(await strandedRules(call, who)),
      ...held.flatMap((each) => each.remaining ?? []),
    ],
    ...acknowledged,
    isPending: !dryRun && revokeShared(new PlannedRecords(group.view), leaver).length > 0,
    ...(await identitiesOf(leaver)),
    regions: await allRegions(call),
  };
};

export const reinstate: Handler<"Reinstate"> = async (call, request) => {
  const { holder, person } = parseWho(call, request.who);
  await changeAccess(call, (records, { now }) => {
    if (person === undefined) {
      records.put(principals, holder, { ...needPrincipal(records, holder), disabled: false });
      return;
    }
    const { issuer, name } = person;
    const subject = onlySubject(person);
    const own = parseWho(call, personHolder(person.provider, subject)).person?.names ?? [];
    const ids = idsOf({ issuer, names: new Set([foldedAddress(name), ...own]) });
    const blocks = ids.flatMap(
      (id) =>
        records.get(recordTables.revocation, personRevocation(id, "person-disabled").id) ?? [],
    );
    if (blocks.length === 0) throw invalid("who", "be a name under which a person was offboarded");
    // An offboarding in a region that was cut off may have missed some of their names.
    const blockedAt = Math.max(
      ...blocks.filter(({ count }) => count % 2 === 1).map(({ at }) => at),
    );
    if (blockedAt > 0) {
      endPersonSessions(records, personId({ issuer, subject }), now);
      for (const { id } of holdersNamed(records, personHolder(person.provider, subject))) {
        removeGrants(records, shared.grants, id, ({ createdAt }) => createdAt < blockedAt);
      }
    }
    for (const id of ids) setPersonState(records, id, "enabled", now);
  });
  return {};
};

/** Throws `validation_failed`. */
function onlySubject({ name, grantee, persons }: NamedPerson): string {
  if (grantee === undefined && persons.length > 1) {
    throw invalid("who", "name one person, and several have claimed this address: give a subject");
  }
  return (grantee ?? persons[0])?.subject ?? name;
}

/** Whom the name has found. A person of release 0.3.0 may be known only from their requests. */
async function identitiesOf({ call, holder, person, requests }: Leaver) {
  const { known } = call.deps.access;
  const holders = requests.map((each) => each.holder?.name ?? "");
  if (person === undefined) {
    return { isKnown: known.principal(holder) !== undefined || holders.length > 0, aliases: [] };
  }
  const recorded = [...person.names].map((each) => personHolder(person.provider, each));
  const isKnown = person.persons.length + holders.length > 0;
  // Each alias is offboarded in turn, so it must not find anyone else.
  const subjects = new Set(person.persons.map(({ subject }) => subject));
  const isAlias = (name: string): boolean =>
    name !== holder &&
    (personNamed(known.records, name)?.persons ?? []).every(({ subject }) => subjects.has(subject));
  return {
    isKnown,
    isRecorded: person.persons.length > 0,
    aliases: [...new Set([...recorded, ...holders])].filter(isAlias),
    unmatched: isKnown ? undefined : await nobodyNamed(call, person),
  };
}

function requireOther({ caller }: AuthorizedCall, who: Who): void {
  if (who.entity.kind === "role") {
    throw invalid("who", 'be a user or a person; for a role, use a dry run and "role disable"');
  }
  if (isBehind(who, caller.principal)) throw refuseCall("own_offboarding", {});
}

function acknowledge(
  { caller: { principal } }: AuthorizedCall,
  who: Who,
  { accepted = [] }: RequestOf<"Offboard">,
): ResponseOf<"Offboard"> {
  if (accepted.length === 0) return {};
  if (isBehind(who, principal)) {
    throw invalid("accepted", "be empty: nobody accepts their own rows");
  }
  return { isAcknowledged: true, acceptedBy: displayName(principal) };
}

function requireUnambiguous({ person }: Who): void {
  if (person === undefined || !isReused(person)) return;
  const subjects = person.persons.map(({ subject }) => personHolder(person.provider, subject));
  throw invalid("who", `name one of those who have had this address: ${subjects.join(", ")}`);
}

function named(kind: string, names: readonly string[]): Holdings {
  return names.map((name) => ({ kind, name }));
}

function idsOf({ issuer, names }: Pick<NamedPerson, "issuer" | "names">): readonly string[] {
  return [...names].map((subject) => personId({ issuer, subject }));
}

async function findLeaver(call: AuthorizedCall, who: Who): Promise<Leaver> {
  const { view } = call.deps.group;
  const requests: AccessRequest[] = [];
  for (const tables of allTables) {
    for await (const [each] of contentsOf(view, tables.requests)) {
      if (isRequestOf(who, each)) requests.push(each);
    }
  }
  const providers = (await allOf(view, identityProvider)).map(([{ name }]) => name);
  return { ...who, call, requests, providers, syncs: await listSyncsChosenBy(call, who.holder) };
}

/** A request is held by a subject. Only its own record has the address of an unrecorded person. */
function isRequestOf({ holder: own, person }: Who, { holder, requested }: AccessRequest): boolean {
  const { name = "" } = holder ?? {};
  if (person === undefined || !name.startsWith(personHolder(person.provider, ""))) {
    return name === own;
  }
  const byAddress = person.persons.length === 0 ? [requested?.name ?? ""] : [];
  const subject = name.slice(name.indexOf("/") + 1);
  return [subject, ...byAddress].some((each) => person.names.has(foldedAddress(each)));
}

function revokeShared(records: PlannedRecords, leaver: Leaver): Holdings {
  const { person, holder, call } = leaver;
  const held = [...revokeGrants(records, leaver, shared), ...pauseSyncs(records, leaver)];
  if (person === undefined) return [...revokeUser(records, leaver), ...held];
  const now = call.deps.clock.now();
  const disabled = idsOf(person).filter((id) => setPersonState(records, id, "disabled", now));
  for (const id of disabled) endPersonSessions(records, id, now);
  const found = person.persons.map((each) => shownPerson(records, person.provider, each));
  const names = found.length > 0 ? found : [holder];
  return [...named("sign-in and sessions", disabled.length > 0 ? names : []), ...held];
}

/**
 * The leaver may still read a destination that they chose, so it must get no replacement. An owner
 * who resumes such a sync becomes its creator, and so a later offboarding leaves it running.
 */
function pauseSyncs(records: PlannedRecords, { call, syncs }: Leaver): Holdings {
  return syncs.flatMap((sync) => {
    const user = findTokenUser(records, sync.folder, sync.name);
    if (user === undefined || user.disabled) return [];
    records.put(principals, sync.principal, { ...user, disabled: true });
    return { kind: "sync (paused)", name: nameSync(call, sync) };
  });
}

function revokeUser(records: PlannedRecords, { holder, call, providers }: Leaver): Holdings {
  const user = records.get(principals, holder);
  if (user === undefined) return [];
  const sessionsEnded = nextMark(user.sessionsEnded, call.deps.clock.now());
  records.put(principals, holder, { ...user, disabled: true, sessionsEnded });
  for (const id of user.accessKeys) removeCredential(records, accessKey, { id, principal: holder });
  for (const id of user.tokens) removeCredential(records, accessToken, { id, principal: holder });
  const bindings = providers.flatMap((name) => {
    const provider = records.get(identityProvider, name);
    const bound = provider?.identities.filter((each) => each.principal === holder) ?? [];
    if (provider === undefined || bound.length === 0) return [];
    const identities = provider.identities.filter((each) => !bound.includes(each));
    records.put(identityProvider, name, { ...provider, identities });
    return bound.map(({ id }) => `${id} of provider/${name}`);
  });
  return [
    ...named("sign-in and sessions", user.disabled ? [] : [holder]),
    ...named("access key", user.accessKeys),
    ...named("token", user.tokens),
    ...named("binding", bindings),
  ];
}

function revokeGrants(
  records: PlannedRecords,
  { call, holder, requests }: Leaver,
  tables: (typeof allTables)[number],
): Holdings {
  const now = call.deps.clock.now();
  const open = requests
    .flatMap(({ id }) => records.get(tables.requests, id) ?? [])
    .filter((each) => ["pending", "approved"].includes(stateOf(records, each, now)));
  for (const each of open) closeRequest(records, each, { state: "ended", closed: stepOf(call) });
  const grants = holdersNamed(records, holder).flatMap(({ id }) =>
    removeGrants(records, tables.grants, id, () => true),
  );
  const terms = ({ level, prefix }: Pick<AccessRequest, "level" | "prefix">): string =>
    `${level} ${isDeniedSecret(call, prefix) ? "a secret that you may not see" : prefixText(prefix)}`;
  return [...named("access request", open.map(terms)), ...named("grant", grants.map(terms))];
}
