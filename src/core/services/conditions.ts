// Ongoing conditions, which no single log entry causes. Each feature finds its own in a periodic
// scan on the leader, and webhooks announce them.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { QueryView, IndexedName } from "../machine/state-view.ts";
import type { EventType } from "../../contract/webhook-events.ts";
import type { SecretEvent } from "../secrets/secret-event.ts";
import type { IndexName } from "../secrets/queries/index-entries.ts";
import type { SecretRecord } from "../secrets/secret.ts";
import { isReplica, isHiddenTombstone } from "../secrets/placement.ts";
import type { CallerInState } from "./requirements.ts";

export interface Condition extends WebhookEvent {
  /** The condition is announced once while this stays the same. Default: `key`. */
  readonly episode?: string;
  /** The event tells of an action at the time `at`. A later webhook does not get it. */
  readonly isAction?: true;
}

export interface Scan {
  readonly view: QueryView;
  readonly now: number;
  readonly region: string;
  readonly clusterId: string;
  /** The origin of the web console; undefined if it is switched off. */
  readonly consoleUrl: string | undefined;
  readonly signal: AbortSignal;
  /** How many index entries the scan has read so far. */
  examined: number;
}

export type FindConditions = (scan: Scan) => readonly Condition[] | Promise<readonly Condition[]>;

/** For each kind of condition that any number of secrets can have. */
export const maxConditions = 5_000;
const pageSize = 100;

export interface WebhookEvent {
  readonly type: EventType;
  /** Identifies the event, and is the same on every leader. The event's ID is derived from it. */
  readonly key: string;
  readonly at: number;
  /** A human-readable message of one or two sentences. */
  readonly summary: string;
  /** Never a secret value, nor a message from a rotation target. */
  readonly detail: Readonly<Record<string, string | number | boolean | null>>;
  /** The secret that the event concerns, with its tags at the time of the event. */
  readonly secret?: Pick<SecretEvent, "name" | "arn" | "tags">;
  /** The prefix of an access request, or the folder of a proposal or a service token. */
  readonly folder?: string;
  /** Replaces the usual check of whether a webhook's creator may see the event. */
  readonly isVisibleTo?: (creator: CallerInState) => boolean;
  /** A page of the console. */
  readonly url?: string | undefined;
}

export function isoTime(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
}

/** Yields the secrets in an index that are neither deleted nor replicas, with the index term. */
export async function* ownSecrets(
  scan: Pick<Scan, "view" | "examined"> & Partial<Pick<Scan, "signal">>,
  index: IndexName,
  prefix: string,
): AsyncGenerator<readonly [SecretRecord, string]> {
  const { view, signal } = scan;
  let after: IndexedName | undefined;
  do {
    const range = { index, prefix, direction: "ascending", after, limit: pageSize } as const;
    const page = await view.indexed(range);
    for (const { name, term } of page) {
      const secret = signal?.aborted ? undefined : view.secret(name, "once");
      if (secret !== undefined && isOwn(secret)) yield [secret, term];
    }
    scan.examined += page.length;
    after = page.at(-1);
    await nextTurn();
  } while (after !== undefined && !signal?.aborted);
}

function isOwn(secret: SecretRecord): boolean {
  return secret.deletion === undefined && !isReplica(secret) && !isHiddenTombstone(secret);
}
