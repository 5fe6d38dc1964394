// What the keys from before `server restore --new-keys` reveal, and has not been changed since.
// Nothing is stored for an item, so one that returns by a rollback or from a replica is listed too.
import { optionalTime } from "../../base/ids.ts";
import { autoMark, markIn } from "../../contract/sensitive.ts";
import { undecryptableGap, unsearchedCopies } from "./shared/theft.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { readRecord, recordsIn, type RecordTable } from "../../core/storage/codecs/record-table.ts";
import { signOnClients } from "../../core/services/access/sign-on-clients.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import type { AuthorizedCall, Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import {
  isExposedPart,
  namesRecordedId,
  partDigest,
} from "../../core/services/exposure/exposed-values.ts";
import {
  keyReplacement,
  revealedUntil,
  wasRevealed,
} from "../../core/services/exposure/key-replacement.ts";
import {
  mayRead,
  valueOf,
  type OpenedValue,
  type StoredPart,
} from "../../core/services/exposure/stored-parts.ts";
import { versionState, type Comparison } from "../../core/services/exposure/version-state.ts";
import { otherLoginParts } from "../../core/services/exposure/earlier-logins.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { isBootstrapToken, displayName } from "../../core/access/principal.ts";
import { kindOf } from "../../core/services/extensions.ts";
import { pendingRecordId, unrecordedValues } from "./record-stolen-values.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { searchProposals } from "./proposed-values.ts";
import { StolenRows } from "./stolen-rows.ts";
import { listPossiblyUsedKeys, listUsedKeys, type UsedKey } from "../encryption/api.ts";

interface Exposure {
  readonly kind: string;
  readonly name: string;
  readonly principal?: string;
  readonly active?: boolean;
  readonly isUnverified?: boolean;
  readonly hasAutoMark?: boolean;
  readonly parts?: readonly { digest: string; field: string | undefined; hasParts: boolean }[];
}

export interface ExposurePage {
  readonly exposures: readonly Exposure[];
  readonly next: string | undefined;
  readonly undecryptable?: readonly string[];
  /** Whether a secret was not compared with the others. */
  readonly isPartial?: boolean;
  readonly possiblyUsedKeys?: readonly string[];
}

/** Examines one page. `at` is the time of the replacement. */
export type ExposureSource = (
  deps: ServiceDeps,
  at: number,
  after: string | undefined,
) => Promise<ExposurePage>;

export const maxExamined = 1_000;
/** Each stolen version of a secret is compared, so a whole page could outlast the call. */
const pageMs = 2_000;
const maxShownParts = 10;
/** Before every version. */
const never = -1;

function inTable<Content>(
  table: RecordTable<Content>,
  exposed: (record: Content, at: number) => readonly Exposure[],
): ExposureSource {
  return async ({ group }, at, after) => {
    const page = await group.view.records({
      table: table.name,
      prefix: "",
      after,
      limit: maxExamined,
    });
    const exposures = page.flatMap(({ content }) => exposed(table.decode(content), at));
    return { exposures, next: page[maxExamined - 1]?.id };
  };
}

export const credentialSources: readonly ExposureSource[] = [
  inTable(recordTables.accessKey, ({ id: name, principal, active, createdAt }, at) =>
    createdAt <= at ? [{ kind: "access-key", name, principal, active }] : [],
  ),
  inTable(recordTables.accessToken, (token, at) => {
    const { id: name, principal, active, createdAt } = token;
    return isBootstrapToken(token) && createdAt <= at
      ? [{ kind: "token", name, principal, active }]
      : [];
  }),
  // Another region had only the shared webhooks.
  (deps, at, after) =>
    inTable(recordTables.webhook, ({ name, createdAt, sharedId }) =>
      createdAt <= at && (sharedId !== undefined || !keyReplacement(deps.group.view)?.region)
        ? [{ kind: "webhook", name }]
        : [],
    )(deps, at, after),
  async ({ group }, at) => ({
    next: undefined,
    exposures: signOnClients(recordsIn(group.view))
      .filter(({ sealedSecret, changedAt }) => sealedSecret !== undefined && changedAt <= at)
      .map(({ provider: name }) => ({ kind: "sso-client", name })),
  }),
  // A restore with new keys removes the credential here, but it still works at the destination.
  inTable(recordTables.sync, ({ folder, name, credentialGivenAt }, at) =>
    credentialGivenAt <= at ? [{ kind: "sync", name: folder + name }] : [],
  ),
];

function secretsByOrder(isReadable: Examined["isReadable"], rows?: StolenRows): ExposureSource {
  return async (deps, at, after) => {
    const range = {
      direction: "ascending",
      after: Number(after ?? 0),
      limit: maxExamined,
    } as const;
    const names = await deps.group.view.namesByOrder(range);
    const endMs = deps.clock.monotonicMs() + pageMs;
    let last = names[maxExamined - 1];
    function* inTime(): Generator<{ readonly name: string }> {
      for (const each of names) {
        yield each;
        if (deps.clock.monotonicMs() <= endMs) continue;
        last = each;
        return;
      }
    }
    const examined = { names: inTime(), isReadable, rows, comparison: "parts and runs" } as const;
    const page = await exposedSecrets(deps, at, examined);
    return { ...page, next: last?.order.toString() };
  };
}

interface Examined {
  readonly names: Iterable<{ readonly name: string }>;
  /** Only such a secret is compared with other secrets. */
  readonly isReadable: (secret: SecretRecord, versionId?: string) => boolean;
  readonly comparison: Comparison;
  readonly rows?: StolenRows | undefined;
}

export async function exposedSecrets(
  deps: ServiceDeps,
  at: number,
  { names, isReadable, comparison, rows }: Examined,
): Promise<Omit<ExposurePage, "next">> {
  const slices = new WorkSlices(deps.clock, Infinity);
  const [exposures, undecryptable] = [[] as Exposure[], [] as string[]];
  let isPartial = false;
  const examine = async (secret: SecretRecord): Promise<Exposure | undefined> => {
    const { name } = secret;
    // A secret that the stolen region never had is exposed only if it reuses a stolen value.
    const isRevealed = wasRevealed(deps.group.view, secret);
    const produced = isRevealed
      ? kindOf(deps.extensions.secretKinds, secret)?.exposureOf(secret)
      : undefined;
    if (produced !== undefined) return { kind: produced, name };
    if (!hasStoredValue(secret)) return undefined;
    const value = valueOf(deps, secret, secret.labels.get(currentLabel));
    if (value === undefined) {
      undecryptable.push(name);
      return { kind: "secret", name };
    }
    const reach = { at: isRevealed ? at : never, isReadable, comparison };
    const exposure = await exposureOf(deps, secret, value, reach);
    isPartial ||= exposure?.kind !== "secret" && !isReadable(secret);
    return exposure;
  };
  for (const { name } of names) {
    if (slices.isOver()) await slices.rest();
    const secret = deps.group.view.secret(name, "once");
    if (secret === undefined) continue;
    const exposure = await examine(secret);
    if (exposure !== undefined) exposures.push(exposure);
    await rows?.add(secret, exposure);
  }
  return { exposures, undecryptable, isPartial };
}

/** What the current value has of those that were written until `at`. */
async function exposureOf(
  deps: ServiceDeps,
  secret: SecretRecord,
  value: OpenedValue,
  { at, ...examined }: Omit<Examined, "names"> & { readonly at: number },
): Promise<Exposure | undefined> {
  const old = [...secret.versions].filter(([, { createdAt }]) => createdAt <= at).map(([id]) => id);
  const isOld = old.includes(secret.labels.get(currentLabel) ?? "");
  const isReadable = examined.isReadable(secret);
  const other = isOld ? [] : otherLoginParts(deps, secret, value, examined.isReadable);
  const known: StoredPart[] = [];
  for (const part of [...value.parts, ...(other ?? [])]) {
    if (isOld || (isReadable && (await isExposedPart(deps, secret, part)))) known.push(part);
  }
  // The records cover whole parts. An old value may also be pending, or have been edited.
  const compared = isOld ? [] : old.slice(examined.comparison === "parts" ? -2 : 0);
  const states = compared.map((id) => {
    const isOpen = isReadable && examined.isReadable(secret, id);
    return versionState(deps, secret, id, isOpen ? examined.comparison : "parts");
  });
  const sensitive = known.filter(({ kind }) => kind === "sensitive");
  const isCertain =
    sensitive.length > 0 || states.some((each) => !/^(?:replaced|plain|unverified)$/.test(each));
  const { name, tags } = secret;
  if (!isCertain) {
    if (states.includes("unverified")) {
      return { kind: "secret", name, parts: [], isUnverified: true };
    }
    if (known.length === 0 && !states.includes("plain")) return undefined;
    return {
      kind: "plain",
      name,
      parts: [],
      ...((markIn(tags) ?? autoMark) === autoMark && { hasAutoMark: true }),
    };
  }
  const shown = (isReadable ? sensitive.slice(0, maxShownParts) : []).map((part) => {
    const { field, hasParts } = part;
    return {
      digest: partDigest(requireKeyring(deps.keys), part),
      field: field?.slice(0, 256),
      hasParts,
    };
  });
  return { kind: "secret", name, parts: shown };
}

export const listExposures: Handler<"ListExposures"> = async (call, request) => {
  const { nextToken: token, includePlain = false, accepted = [] } = request;
  const at = revealedUntil(call.deps);
  const listing = { operation: "ListExposures", query: "" } as const;
  // The cast is safe: only this function creates tokens for this listing.
  const [first, after] = (openPosition(call, listing, token) ?? [0]) as [number, string?];
  const gap = pendingRecordId(call.deps.group.view) && unrecordedValues;
  const response = {
    keysReplacedAt: optionalTime(at),
    exposures: [] as Exposure[],
    gap,
    ...(accepted.length > 0 && { isAcknowledged: true }),
  };
  if (at === undefined || request.acceptOnly) return response;
  const rows = request.withRows ? new StolenRows(call, at) : undefined;
  const pages: ExposurePage[] = [];
  let nextToken: string | undefined;
  for (const [index, source] of sourcesFor(call, rows).entries()) {
    if (index < first) continue;
    const page = await source(call.deps, at, index === first ? after : undefined);
    const { exposures, next } = page;
    pages.push(page);
    response.gap ??= gapOf(page, accepted);
    response.exposures.push(...exposures.filter(({ kind }) => includePlain || kind !== "plain"));
    if (next === undefined) continue;
    nextToken = sealPosition(call, listing, [index, next]);
    break;
  }
  const checklist = rows && { ...checklistOf(call, pages, accepted), rows: rows.rows, gap };
  return { ...response, nextToken, checklist };
};

function sourcesFor(call: OperationCall, rows: StolenRows | undefined): readonly ExposureSource[] {
  return [
    ...credentialSources,
    secretsByOrder((secret, versionId) => mayRead(call, secret, versionId), rows),
    async (_deps, _at, after) => ({
      exposures: [],
      next: await rows?.addAbsent(after, maxExamined),
    }),
    (_deps, _at, after) => exposedProposals(call, after, rows),
    exposedKeys,
    inTable(recordTables.sync, (sync) => {
      rows?.addSync(sync);
      return [];
    }),
  ];
}

/**
 * Lists the used keys that have a version from before the theft. A rotation does not remove such a
 * key from the list, because the thief can still decrypt what that version has encrypted.
 *
 * A key without a recorded use is no finding, since most such keys only encrypt secrets.
 */
async function exposedKeys(deps: ServiceDeps, at: number): Promise<ExposurePage> {
  const stolenAmong = (keys: readonly Pick<UsedKey, "name" | "application">[]): string[] =>
    keys
      .filter(({ application }) => application.versions.some(({ theftAt }) => theftAt < at))
      .map(({ name }) => name);
  return {
    exposures: stolenAmong(await listUsedKeys(deps)).map((name) => ({ kind: "key", name })),
    possiblyUsedKeys: stolenAmong(await listPossiblyUsedKeys(deps)).slice(0, maxExamined),
    next: undefined,
  };
}

/** Lists the pending proposals that would put a stolen value back into use. */
async function exposedProposals(
  call: OperationCall,
  after: string | undefined,
  rows: StolenRows | undefined,
): Promise<ExposurePage> {
  const { copies, ...page } = await searchProposals(
    call,
    after,
    async (part, value) => part.kind === "sensitive" && isExposedPart(call.deps, value, part),
  );
  for (const { name, proposal } of copies) rows?.addProposed(name, proposal.id);
  return { ...page, exposures: copies.map(({ name }) => ({ kind: "proposal", name })) };
}

function checklistOf(
  { deps: { group }, caller }: AuthorizedCall,
  pages: readonly ExposurePage[],
  accepted: readonly string[],
) {
  const id = namesRecordedId(keyReplacement(group.view)?.at ?? 0);
  return {
    undecryptable: pages.flatMap(({ undecryptable = [] }) => undecryptable),
    isPartial: pages.some(({ isPartial }) => isPartial),
    possiblyUsedKeys: pages.flatMap(({ possiblyUsedKeys = [] }) => possiblyUsedKeys),
    hasAllNames: readRecord(group.view, recordTables.exposedValue, id) !== undefined,
    acceptedBy: accepted.length > 0 ? displayName(caller.principal) : undefined,
  };
}

function gapOf(
  { undecryptable: all = [], isPartial }: ExposurePage,
  accepted: readonly string[],
): string | undefined {
  const undecryptable = all.filter((name) => !accepted.includes(name));
  if (undecryptable.length > 0) return undecryptableGap(undecryptable);
  return isPartial ? unsearchedCopies : undefined;
}
