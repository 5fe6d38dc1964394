// Ongoing conditions, which no single log entry causes. The leader finds them by a periodic scan.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { IndexedName } from "../../core/machine/state-view.ts";
import { members } from "../../core/raft/configuration.ts";
import { knownRegions } from "../replication/known-regions.ts";
import { lagOf } from "../replication/sending/failed-replicas.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { isHiddenTombstone, isReplica } from "../../core/secrets/placement.ts";
import type { IndexName } from "../../core/secrets/queries/index-entries.ts";
import { hourMs } from "../../core/secrets/rotation-window.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { readRecord, recordTables } from "../../core/storage/codecs/record-table.ts";
import { isoTime, type WebhookEvent } from "./events.ts";
import { accessEvents, type AccessScan } from "./access-events.ts";
import { allOf } from "../../core/services/all-records.ts";

export interface Condition extends WebhookEvent {
  /** The condition is announced once while this stays the same. Default: `key`. */
  readonly episode?: string;
}

const expiryTag = "holdfast:expires-at";
/** An expiry is announced when it is this many days away; 0 is the expiry itself. */
const noticeDays = [0, 1, 7, 30];
const maxLagMs = 300_000;
/** Applies separately to overdue rotations and to expiring secrets. */
const maxConditions = 5_000;
const pageSize = 100;

export interface Scan extends AccessScan {
  readonly clusterId: string;
  readonly signal: AbortSignal;
  /** How many index entries the scan has read so far. */
  examined: number;
}

export async function findConditions(scan: Scan): Promise<readonly Condition[]> {
  return [
    ...(await accessEvents(scan)),
    ...failedBackup(scan),
    ...(await failingLeases(scan)),
    ...expiringCertificates(scan),
    ...(await laggingRegions(scan)),
    ...(await overdueRotations(scan)),
    ...(await expiringSecrets(scan)),
  ];
}

function failedBackup({ view, now, clusterId }: Scan): readonly Condition[] {
  const schedule = readRecord(view, recordTables.backupSchedule, "schedule");
  if (schedule?.clusterId !== clusterId || (schedule.failure?.consecutive ?? 0) === 0) return [];
  const lastVerifiedAt = schedule.verified ? isoTime(schedule.verified.createdAt) : null;
  const summary = `A scheduled backup failed. Last verified backup: ${lastVerifiedAt ?? "none"}. "holdfast status" has the cause.`;
  const key = `${clusterId} ${lastVerifiedAt}`;
  return [{ type: "backup.failed", key, at: now, summary, detail: { lastVerifiedAt } }];
}

async function failingLeases({ view, now }: Scan): Promise<readonly Condition[]> {
  const all = await allOf(view, recordTables.leaseStatus);
  return all.flatMap(([{ name, problem, isStuck, since }]) => {
    const { arn, tags = [] } = view.secret(name) ?? {};
    if (problem === undefined || arn === undefined) return [];
    return {
      type: isStuck ? "lease.stuck" : "lease.failing",
      key: `${arn} ${since}`,
      at: now,
      summary: `Secret ${name} cannot ${isStuck ? "revoke" : "create"} logins. "holdfast lease list" has the cause.`,
      detail: { name, since: isoTime(since) },
      secret: { name, arn, tags },
    } as const;
  });
}

function expiringCertificates({ view, now }: Scan): readonly Condition[] {
  return [...members(view.configuration())].flatMap((nodeId) =>
    (["server", "peer"] as const).flatMap((certificate) => {
      const until = readRecord(view, recordTables.expiringCertificates, nodeId)?.[certificate];
      const expiry = until === undefined ? undefined : expiryOf(until, now);
      if (expiry === undefined) return [];
      return {
        type: "certificate.expiring",
        key: `${nodeId} ${certificate} ${expiry.stage}`,
        at: now,
        summary: `The ${certificate} certificate of node ${nodeId} ${expiry.phrase}.`,
        detail: { nodeId, certificate, ...expiry.detail },
      } as const;
    }),
  );
}

async function laggingRegions({ view, now }: Scan): Promise<readonly Condition[]> {
  const found: Condition[] = [];
  for (const { region } of await knownRegions(view)) {
    const { behindSince } = await lagOf(region, view);
    if (behindSince === undefined || now - behindSince < maxLagMs) continue;
    found.push({
      type: "region.lagging",
      key: `${region} ${behindSince}`,
      episode: region,
      at: now,
      summary: `Replication to ${region} has been behind since ${isoTime(behindSince)}. "holdfast region status" has the cause.`,
      detail: { targetRegion: region, behindSince: isoTime(behindSince) },
    });
  }
  return found;
}

/** An overdue rotation has failed, or its next attempt is at most an hour away. */
async function overdueRotations(scan: Scan): Promise<readonly Condition[]> {
  const { now } = scan;
  const found = new Map<string, Condition>();
  // A rotation that fails during the scan moves to the failed index. Read that again, or the
  // condition would seem to have ended.
  for (const index of ["rotation-failed", "rotation", "rotation-failed"] as const) {
    for await (const [secret, term] of ownSecrets(scan, index, "")) {
      if (found.size >= maxConditions || Number(term) > now + hourMs) break;
      const { name, arn, tags = [] } = secret;
      if (deadlineOf(secret) >= now) continue;
      const dueBy = isoTime(deadlineOf(secret));
      found.set(arn, {
        type: "rotation.overdue",
        key: `${arn} ${dueBy}`,
        at: now,
        summary: `The rotation of secret ${name} was due by ${dueBy}. "holdfast rotation show" has the cause.`,
        detail: { name, dueBy },
        secret: { name, arn, tags },
      });
    }
  }
  return [...found.values()];
}

function deadlineOf({ rotation }: SecretRecord): number {
  return (rotation?.isEnabled === true ? rotation.dueBy : undefined) ?? Infinity;
}

/** Over the limit, the secrets whose expiry is nearest to now are kept. */
async function expiringSecrets(scan: Scan): Promise<readonly Condition[]> {
  const found: (readonly [distanceMs: number, Condition])[] = [];
  const trim = (): void => {
    found.sort(([one], [other]) => one - other).splice(maxConditions);
  };
  for await (const [{ name, arn, tags = [] }] of ownSecrets(scan, "tag-key", expiryTag)) {
    const tag = tags.find(({ key }) => key === expiryTag);
    if (tag === undefined) continue;
    const until = parseExpiry(tag.value);
    const expiry = until === undefined ? unreadableExpiry : expiryOf(until, scan.now);
    if (expiry === undefined) continue;
    found.push([
      Math.abs((until ?? 0) - scan.now),
      {
        type: "secret.expiring",
        key: `${arn} ${expiry.stage}`,
        at: scan.now,
        summary: `Secret ${name} ${expiry.phrase}.`,
        detail: { name, ...expiry.detail },
        secret: { name, arn, tags },
      },
    ]);
    if (found.length >= 2 * maxConditions) trim();
  }
  trim();
  return found.map(([, condition]) => condition);
}

/** Accepts a date, which means its start in UTC, or a time with an offset. */
function parseExpiry(text: string): number | undefined {
  const form = /^(\d{4}-\d\d-\d\d)(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/;
  const date = form.exec(text)?.[1];
  const ms = Date.parse(text);
  if (date === undefined || Number.isNaN(ms)) return undefined;
  // Date.parse reads 30 February as a day in March.
  return isoTime(Date.parse(date)).startsWith(date) ? ms : undefined;
}

interface Expiry {
  readonly stage: string;
  readonly phrase: string;
  readonly detail: WebhookEvent["detail"];
}

const unreadableExpiry: Expiry = {
  stage: "unreadable",
  phrase: `has a ${expiryTag} tag that is not a date. Write it as 2030-12-31 or 2030-12-31T12:00:00Z`,
  detail: { expiresAt: null, expired: false },
};

function expiryOf(until: number, now: number): Expiry | undefined {
  const days = noticeDays.find((each) => until - now <= each * dayMs);
  if (days === undefined) return undefined;
  const [expiresAt, expired] = [isoTime(until), days === 0];
  const phrase = `${expired ? "expired" : "expires"} at ${expiresAt}`;
  return { stage: `${until} ${days}`, phrase, detail: { expiresAt, expired } };
}

/** Yields the secrets in an index that are neither deleted nor replicas, with the index term. */
async function* ownSecrets(
  scan: Scan,
  index: IndexName,
  prefix: string,
): AsyncGenerator<readonly [SecretRecord, string]> {
  const { view, signal } = scan;
  let after: IndexedName | undefined;
  do {
    const range = { index, prefix, direction: "ascending", after, limit: pageSize } as const;
    const page = await view.indexed(range);
    for (const { name, term } of page) {
      const secret = signal.aborted ? undefined : view.secret(name, "once");
      if (secret !== undefined && isOwn(secret)) yield [secret, term];
    }
    scan.examined += page.length;
    after = page.at(-1);
    await nextTurn();
  } while (after !== undefined && !signal.aborted);
}

function isOwn(secret: SecretRecord): boolean {
  return secret.deletion === undefined && !isReplica(secret) && !isHiddenTombstone(secret);
}
