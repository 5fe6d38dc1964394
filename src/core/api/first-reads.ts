// The audit records of a read of an environment. A node remembers who has read which versions in
// this hour, so that a repeat needs only one record. A read that it forgot is recorded in full.
import { hash } from "node:crypto";
import { LruCache, maxCachedCallers } from "../../base/lru-cache.ts";
import { personOf, type Principal } from "../access/principal.ts";
import type { AuditEvent } from "../audit/audit-event.ts";
import { eventText } from "../audit/chain.ts";
import { sourceEvent, type SourceList } from "../audit/source-records.ts";
import type { RequestSubject } from "../services/authorization/caller.ts";
import { recordsOf, type AuditedRequest } from "./audited-event.ts";
import { fittingText } from "./audited-parameters.ts";

type Reads = NonNullable<RequestSubject["reads"]>;

const hourMs = 3_600_000;
/** With the fields that the chain adds, a compact record stays within 64 kB. */
const maxEventBytes = 63_500;

const environmentReads = new Set(["GetSecretValue", "BatchGetSecretValue", "GetEnvironment"]);

/** The sources of the environments that a request read. Plans and reviews have none. */
export function sourcesRead({ eventName = "", subject }: AuditedRequest): RequestSubject["reads"] {
  return subject?.reads && environmentReads.has(eventName) ? subject.reads : undefined;
}

/** An environment is no secret, so on either API its read is recorded as GetEnvironment. */
export const environmentRecords: typeof recordsOf = (request, response) =>
  recordsOf(request, response).map(([each, outcome]) => {
    const isEnvironment = request.subject?.environments?.includes(outcome.secrets?.[0] ?? "");
    return [isEnvironment ? { ...each, eventName: "GetEnvironment" } : each, outcome];
  });

interface EncodedList {
  readonly json: string;
  readonly bytes: number;
  readonly digest: string;
}

export interface CompactableRead {
  readonly key: string;
  readonly list: EncodedList;
  /** A repeat has this promise, which resolves when the first read's records are durable. */
  readonly first: Promise<void> | undefined;
}

export class FirstReads {
  readonly #recorded = new LruCache<string, Promise<void>>(2 * maxCachedCallers);
  /** A cached environment reports the same array for every read. */
  readonly #lists = new WeakMap<Reads, EncodedList | undefined>();

  /** Returns undefined if no compact record can list these sources. */
  find(principal: Principal, reads: Reads, nowMs: number): CompactableRead | undefined {
    if (!this.#lists.has(reads)) this.#lists.set(reads, encode(reads));
    const list = this.#lists.get(reads);
    if (list === undefined) return undefined;
    const reader = principal.session?.role.uniqueId ?? principal.arn;
    const key = `${Math.floor(nowMs / hourMs)} ${list.digest} ${reader} ${personOf(principal)}`;
    return { key, list, first: this.#recorded.get(key) };
  }

  /** Reads that arrive before `durable` settles are repeats too, and fail if it rejects. */
  remember({ key }: CompactableRead, durable: Promise<void>): void {
    this.#recorded.set(key, durable);
    durable.catch(() => {
      this.#recorded.delete(key);
    });
  }
}

function encode(reads: Reads): EncodedList | undefined {
  const arnPrefix = /^.*:/.exec(reads[0]?.arn ?? "")?.[0] ?? "";
  // Readers derive `secretId` from the ARN, so the ARN must need no truncation or masking.
  const isListable = reads.every(
    ({ arn }) => arn.startsWith(arnPrefix) && fittingText(arn) === arn,
  );
  const json = JSON.stringify({
    arnPrefix,
    versions: reads.map(({ arn, versionId }) => [arn.slice(arnPrefix.length), versionId]),
  } satisfies SourceList);
  const bytes = Buffer.byteLength(json);
  if (!isListable || bytes > maxEventBytes) return undefined;
  return { json, bytes, digest: hash("sha256", json, "base64") };
}

/** Returns undefined if the record would be too large. */
export function compactEvents(call: AuditEvent, list: EncodedList): AuditEvent[] | undefined {
  const bytes = Buffer.byteLength(eventText(call)) + list.bytes;
  return bytes > maxEventBytes ? undefined : [Object.assign(call, { sourcesJson: list.json })];
}

export function fullEvents(call: AuditEvent, reads: Reads, uuid: () => string): AuditEvent[] {
  const sources = reads.map(({ arn, versionId }) =>
    sourceEvent(call, { arn, secretId: fittingText(arn), versionId }, uuid()),
  );
  return [call, ...sources];
}
