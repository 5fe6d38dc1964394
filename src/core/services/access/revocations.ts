// When regions share identities, every revocation is recorded. A region whose identities are about
// to replace another's first applies that region's records, so neither a failover nor a restore
// brings back a principal, credential or session that any region knows to be revoked.
import type { EpochMs } from "../../../base/ids.ts";
import { maxLoginLifeMs } from "../../../contract/leases.ts";
import type {
  IdentityProvider,
  PrincipalRecord,
  Revocation,
} from "../../../generated/record-types.ts";
import type { RecordPlace } from "../../machine/record-place.ts";
import type { StateView } from "../../machine/state-view.ts";
import { type RecordTable, readRecord, recordsIn } from "../../storage/codecs/record-table.ts";
import type { PlannedRecords } from "../change-records.ts";
import { sessionKeyId } from "../authorization/session-key.ts";
import { disabledKeyKind, mergeKeyRevocation } from "../keys/shared-state.ts";
import { putRevocation, revocationCount, revocationId } from "../regions/revocation-records.ts";
import {
  removeCredential,
  removePrincipal,
  removeProvider,
  removeGrants,
} from "./plan-entities.ts";
import { distrustStolen } from "../regions/distrust.ts";
import { narrowingsIn } from "./narrowings.ts";
import { personRevocation } from "../authorization/known-principals.ts";
import { recordTables, identityHomeId } from "../../storage/codecs/record-tables.ts";
import { removeWebhook } from "../webhook-records.ts";

const { accessKey, accessToken, identityHome, identityProvider, principal } = recordTables;
const { accessRequest, revocation: table } = recordTables;

type RevokingView = Pick<StateView, "record">;
type Enforcement = (records: PlannedRecords, revocation: Revocation) => void;

/** How each kind of revocation is applied. None of them ever grants access. */
const kinds = {
  "principal-deleted": onPrincipal(removePrincipal),
  "principal-disabled": onPrincipal((records, found, { holder, count }) => {
    if (isInForce(count)) records.put(principal, holder, { ...found, disabled: true });
  }),
  "sessions-ended": onPrincipal((records, found, { holder, count }) => {
    const sessionsEnded = Math.max(count, found.sessionsEnded ?? 0);
    records.put(principal, holder, { ...found, sessionsEnded });
  }),
  "key-deleted": deletion(accessKey),
  "key-disabled": deactivation(accessKey),
  "key-ends": earlierEnd(accessKey),
  "token-deleted": deletion(accessToken),
  "token-ends": earlierEnd(accessToken),
  "token-disabled": (records, revocation) => {
    deactivation(accessToken)(records, revocation);
    // The token's console sessions stay revoked, even if the token has been reactivated.
    const found = records.get(accessToken, revocation.subject);
    if (found === undefined) return;
    const deactivations = nextMark(found.deactivations, revocation.at);
    records.put(accessToken, revocation.subject, { ...found, deactivations });
  },
  "binding-deleted": (records, { holder, subject }) => {
    const provider = records.get(identityProvider, holder);
    if (provider === undefined) return;
    const identities = provider.identities.filter(({ id }) => id !== subject);
    records.put(identityProvider, holder, { ...provider, identities });
  },
  "provider-deleted": (records, { holder, subject }) => {
    const provider = records.get(identityProvider, holder);
    if (provider === undefined || uniqueIdOf(provider) !== subject) return;
    removeProvider(records, provider);
  },
  "grant-deleted": (records, { holder, subject }) => {
    removeGrants(records, recordTables.grants, holder, ({ id }) => id === subject);
  },
  "request-closed": (records, { holder, subject, at }) => {
    removeGrants(records, recordTables.grants, holder, ({ id }) => id === subject);
    const found = records.get(accessRequest, subject);
    if (found === undefined || found.closed !== undefined) return;
    const closed = { name: "Another region", personIds: [], at, region: "" };

    records.put(accessRequest, subject, { ...found, state: "ended", closed });
  },
  "webhook-deleted": (records, { holder, subject }) => {
    if (records.get(recordTables.webhook, holder)?.sharedId === subject) {
      removeWebhook(records, holder);
    }
  },
  // `holder` lists the regions that were linked; see exposure/shared-credentials.ts.
  "keys-replaced": (records) => {
    records.remove(recordTables.sessionKey, sessionKeyId);
  },
  // `holder` is the cluster whose keys were stolen.
  "region-stolen": distrustStolen,
  [disabledKeyKind]: (records, { subject }) => {
    mergeKeyRevocation(records, subject);
  },
} satisfies Readonly<Record<string, Enforcement>>;

interface Change extends Pick<Revocation, "holder" | "subject"> {
  readonly kind: keyof typeof kinds;
  /** Computes the new count from the recorded one. */
  readonly count: (known: number) => number;
}

const revoked = (known: number): number => (isInForce(known) ? known : known + 1);
const lifted = (known: number): number => (isInForce(known) ? known + 1 : known);

/**
 * The next value of a revocation counter that sessions carry. It advances to at least the current
 * time, so a region that lost a revocation in a restore or failover does not reuse a value that a
 * session already has.
 */
export function nextMark(current: number | undefined, now: number): number {
  return Math.max((current ?? 0) + 1, now);
}

/** Includes the creation time, so a provider recreated under the same name has a different ID. */
function uniqueIdOf({ name, createdAt }: IdentityProvider): string {
  return `${name} ${createdAt}`;
}

/** A revocation makes the count odd, and lifting it makes the count even. */
export function isInForce(count: number): boolean {
  return count % 2 === 1;
}

/** Adds a record to the plan for each revocation in it. `view` is the state before the plan. */
export function recordRevocations(records: PlannedRecords, view: RevokingView, at: EpochMs): void {
  const isShared = records.get(identityHome, identityHomeId) !== undefined;
  // Leases read the revocations of credentials, and `doctor` reads when a sync's user was disabled.
  // Every region therefore records those.
  const isReadHere = ({ table: name, id }: RecordPlace): boolean =>
    name === principal.name
      ? records.get(principal, id)?.serviceToken?.kind === "sync"
      : [accessKey.name, accessToken.name].includes(name);
  const changes = records.writes
    .filter((write) => isShared || isReadHere(write))
    .flatMap(({ table: name, id }) => changesIn[name]?.({ records, view, id, at }) ?? []);
  for (const { count: next, ...change } of changes) {
    putRevocation(records, { ...change, count: next(revocationCount(records, change)), at });
  }
  if (!isShared) return;
  const states = { records, before: recordsIn(view), at };
  for (const write of records.writes) {
    for (const each of narrowingsIn(write, states)) putRevocation(records, each);
  }
}

/** Recorded even if identities are not shared: a person has no other record to hold the count. */
export function endPersonSessions(records: PlannedRecords, person: string, at: EpochMs): void {
  const { id, kind, subject } = personRevocation(person);
  const count = nextMark(records.get(table, id)?.count, at);
  putRevocation(records, { kind, subject, holder: "", count, at });
}

/** Returns whether the state changed. A disabled person can neither authenticate nor act. */
export function setPersonState(
  records: PlannedRecords,
  person: string,
  state: "disabled" | "enabled",
  at: EpochMs,
): boolean {
  const { kind, subject } = personRevocation(person, "person-disabled");
  const before = revocationCount(records, { kind, subject });
  // Each offboarding counts again, so a reinstatement lifts only one that its region knew of.
  const count = state === "disabled" ? revoked(nextMark(before, at)) : lifted(before);
  putRevocation(records, { kind, subject, holder: "", count, at });
  return isInForce(count) !== isInForce(before);
}

/** Applies another region's revocation, unless the local count is already at least as high. */
export function mergeRevocation(records: PlannedRecords, revocation: Revocation): void {
  if (revocation.count <= revocationCount(records, revocation)) return;
  records.put(table, revocationId(revocation), revocation);
  // A newer release may have more kinds, and narrowings.ts applies its own.
  if (!Object.hasOwn(kinds, revocation.kind)) return;
  kinds[revocation.kind as Change["kind"]](records, revocation);
}

interface Written {
  readonly records: PlannedRecords;
  readonly view: RevokingView;
  readonly id: string;
  readonly at: EpochMs;
}

const changesIn: Readonly<Record<string, (written: Written) => readonly Change[]>> = {
  [principal.name]: principalChanges,
  [accessKey.name]: (written) => credentialChanges("key", accessKey, written),
  [accessToken.name]: (written) => credentialChanges("token", accessToken, written),
  [identityProvider.name]: providerChanges,
  [recordTables.grants.name]: grantChanges,
  [recordTables.webhook.name]: ({ records, view, id: holder }) => {
    const subject = readRecord(view, recordTables.webhook, holder)?.sharedId;
    return subject === undefined || records.get(recordTables.webhook, holder)
      ? []
      : [{ kind: "webhook-deleted", holder, subject, count: revoked }];
  },
  [accessRequest.name]: ({ records, id: subject }) => {
    const { closed, holder } = records.get(accessRequest, subject) ?? {};
    return closed && holder
      ? [{ kind: "request-closed", holder: holder.id, subject, count: revoked }]
      : [];
  },
};

function grantChanges({ records, view, id: holder }: Written): readonly Change[] {
  const left = new Set(records.get(recordTables.grants, holder)?.grants.map(({ id }) => id));
  return (readRecord(view, recordTables.grants, holder)?.grants ?? [])
    .filter(({ id, isRequested }) => !isRequested && !left.has(id))
    .map(({ id }) => ({ kind: "grant-deleted", holder, subject: id, count: revoked }));
}

function providerChanges({ records, view, id: holder }: Written): readonly Change[] {
  const before = readRecord(view, identityProvider, holder);
  const after = records.get(identityProvider, holder);
  if (before === undefined) return [];
  const left = new Set(after?.identities.map(({ id }) => id));
  const unbound = before.identities
    .filter(({ id }) => !left.has(id))
    .map(({ id }): Change => ({ kind: "binding-deleted", holder, subject: id, count: revoked }));
  if (after !== undefined) return unbound;
  return [
    ...unbound,
    { kind: "provider-deleted", holder, subject: uniqueIdOf(before), count: revoked },
  ];
}

function principalChanges({ records, view, id }: Written): readonly Change[] {
  const [before, after] = [readRecord(view, principal, id), records.get(principal, id)];
  if (before === undefined) return [];
  const of = { holder: id, subject: before.uniqueId };
  if (after === undefined) return [{ ...of, kind: "principal-deleted", count: revoked }];
  const { disabled, sessionsEnded = 0 } = after;
  const changes: Change[] = [];
  if (disabled !== before.disabled) {
    changes.push({ ...of, kind: "principal-disabled", count: disabled ? revoked : lifted });
  }
  if (sessionsEnded > (before.sessionsEnded ?? 0)) {
    changes.push({ ...of, kind: "sessions-ended", count: () => sessionsEnded });
  }
  return changes;
}

interface Credential {
  readonly principal: string;
  readonly active: boolean;
  readonly expiresAt?: number | undefined;
}

/** Whether the credential ended so long ago that no session or leased login of it is left. */
export function isSpent({ expiresAt = Infinity }: Credential, now: number): boolean {
  return expiresAt + maxLoginLifeMs <= now;
}

/**
 * Converts a credential's end to the count of its revocation, or the other way. Of two records the
 * higher count wins, and so the earlier end does.
 */
function invertEnd(value: number): number {
  return Number.MAX_SAFE_INTEGER - value;
}

function credentialChanges<Content extends Credential>(
  kind: "key" | "token",
  credentials: RecordTable<Content>,
  { records, view, id, at }: Written,
): readonly Change[] {
  const [before, after] = [readRecord(view, credentials, id), records.get(credentials, id)];
  // The deletion of a principal covers its credentials.
  if (before === undefined || records.get(principal, before.principal) === undefined) return [];
  if (after === undefined && isSpent(before, at)) return [];
  const of = { holder: before.principal, subject: id };
  if (after === undefined) return [{ ...of, kind: `${kind}-deleted`, count: revoked }];
  const { expiresAt = Infinity } = after;
  if (expiresAt < (before.expiresAt ?? Infinity)) {
    return [
      { ...of, kind: `${kind}-ends`, count: (known) => Math.max(known, invertEnd(expiresAt)) },
    ];
  }
  if (after.active === before.active) return [];
  return [{ ...of, kind: `${kind}-disabled`, count: after.active ? lifted : revoked }];
}

/** Matches by unique ID, so a new principal with the same name is not affected. */
function onPrincipal(
  enforce: (records: PlannedRecords, found: PrincipalRecord, revocation: Revocation) => void,
): Enforcement {
  return (records, revocation) => {
    const found = records.get(principal, revocation.holder);
    if (found?.uniqueId === revocation.subject) enforce(records, found, revocation);
  };
}

function deletion<Content extends Credential>(credentials: RecordTable<Content>): Enforcement {
  return (records, { subject: id }) => {
    const found = records.get(credentials, id);
    if (found !== undefined) removeCredential(records, credentials, { ...found, id });
  };
}

function earlierEnd<Content extends Credential>(credentials: RecordTable<Content>): Enforcement {
  return (records, { subject: id, count }) => {
    const found = records.get(credentials, id);
    if (found === undefined) return;
    const expiresAt = Math.min(found.expiresAt ?? Infinity, invertEnd(count));
    records.put(credentials, id, { ...found, expiresAt });
  };
}

function deactivation<Content extends Credential>(credentials: RecordTable<Content>): Enforcement {
  return (records, { subject: id, count }) => {
    const found = records.get(credentials, id);
    if (found === undefined || !isInForce(count)) return;
    records.put(credentials, id, { ...found, active: false });
  };
}
