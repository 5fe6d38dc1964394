// The conditions of the core: certificates and secrets that are about to expire.
import { expiryTag } from "../../contract/sensitive.ts";
import { members } from "../../core/raft/configuration.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { webhookTables } from "./tables.ts";
import {
  isoTime,
  type WebhookEvent,
  type Scan,
  type Condition,
  maxConditions,
  ownSecrets,
} from "../../core/services/conditions.ts";

/** An expiry is announced when it is this many days away; 0 is the expiry itself. */
const noticeDays = [0, 1, 7, 30];

export async function expiries(scan: Scan): Promise<readonly Condition[]> {
  return [...expiringCertificates(scan), ...(await expiringSecrets(scan))];
}

function expiringCertificates({ view, now }: Scan): readonly Condition[] {
  return [...members(view.configuration())].flatMap((nodeId) =>
    (["server", "peer"] as const).flatMap((certificate) => {
      const until = readRecord(view, webhookTables.expiringCertificates, nodeId)?.[certificate];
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
