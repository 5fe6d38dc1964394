// Delivers one webhook's events, one at a time and in order. There is no queue in memory: changes
// are read from the events that every node keeps for Watch, behind a cursor that is replicated.
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { backoffMs, type Backoff } from "../../base/backoff.ts";
import { hasSameBytes } from "../../base/bytes.ts";
import { logIndex } from "../../base/ids.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import type { Webhook, WebhookProgress } from "../../generated/record-types.ts";
import type { EventPage, IndexedEvent, QueryView } from "../../core/machine/state-view.ts";
import type { Log } from "../../core/observability/log.ts";
import type { RegionWire } from "../replication/api.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { isMove, type SecretEvent } from "../../core/secrets/secret-event.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { changeEvents, eventId, restatedEvent, type ChangeEvent } from "./events.ts";
import { MovedSecrets, type Doubt } from "./moved-secrets.ts";
import { Subscription } from "./registry.ts";
import { attemptTimeoutMs, send, type Attempt } from "./send.ts";
import { batchedTypes, batchMessage, inBatches, restatedMessage } from "./slack-changes.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Condition, WebhookEvent } from "../../core/services/conditions.ts";
import { RefusedError } from "../../contract/errors/errors.ts";

export interface SenderDeps {
  readonly services: ServiceDeps;
  readonly wire: RegionWire;
  readonly log: Pick<Log, "notice" | "warn" | "error">;
  /** The pause of a sender that has nothing to send. */
  readonly idleMs: number;
  readonly retry: Backoff;
  readonly count: (outcome: "delivered" | "failed" | "dropped") => void;
  /** Whether this node may still send: it is unsealed, and still the leader in the same term. */
  readonly mayGoOn: () => boolean;
}

type Outcome = "delivered" | "dropped" | "skipped";

const pageEvents = 200;
/** An event is retried until it is this old. */
const maxAgeMs = dayMs;
/** These statuses reject one event, which must not hold back the others for a day. */
const rejections: ReadonlySet<number | undefined> = new Set([400, 413, 422]);
const maxRejections = 3;
/** Limits the rounds of `#restate`. The primary region announces any further changes itself. */
const maxRestatements = 3;

export class Sender {
  readonly webhook: Webhook;
  /** Both are replaced, never changed, so the checkpoint can compare them by identity. */
  progress: WebhookProgress;
  announced: readonly string[];
  readonly #deps: SenderDeps;
  readonly #subscription: Subscription;
  readonly #moved: MovedSecrets;
  readonly #stopped = new AbortController();
  #attempt: AbortController | undefined;
  #conditions: readonly Condition[] | undefined;

  constructor(deps: SenderDeps, webhook: Webhook, progress: WebhookProgress) {
    const { view } = deps.services.group;
    this.#deps = deps;
    this.webhook = webhook;
    this.progress = progress;
    this.announced = readRecord(view, recordTables.webhookConditions, webhook.name)?.digests ?? [];
    this.#subscription = new Subscription(deps.services, webhook);
    this.#moved = new MovedSecrets(deps);
  }

  /** Hands over the latest scan's conditions, replacing any that the sender has not taken yet. */
  offer(conditions: readonly Condition[]): void {
    this.#conditions = conditions;
  }

  stop(): void {
    this.#stopped.abort();
    this.#attempt?.abort();
  }

  get isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  /** Stops if the webhook was deleted or replaced, or this node may no longer send. */
  stopIfObsolete(): void {
    if (this.isStopped) return;
    const { services, mayGoOn } = this.#deps;
    const { name, credentials } = this.webhook;
    const stored = readRecord(services.group.view, recordTables.webhook, name);
    // A shared webhook keeps the ID of the twin that it replaces, but is encrypted again.
    const exists = stored !== undefined && hasSameBytes(stored.credentials, credentials);
    if (!exists || !mayGoOn()) this.stop();
  }

  /** Resolves after `stop`, or when this node may no longer send. */
  async run(): Promise<void> {
    try {
      for (;;) {
        this.#requireRunning();
        await this.#sendConditions();
        const isBehind = await this.#sendChanges();
        await this.#reportLosses();
        if (!isBehind) await this.#pause(this.#deps.idleMs);
      }
    } catch (error) {
      if (!this.isStopped) throw error;
    }
  }

  /** Sends one page of changes. Returns whether more may be waiting. */
  async #sendChanges(): Promise<boolean> {
    const { services, log } = this.#deps;
    const { page, hasGap } = await pageAfter(services.group.view, this.progress.cursor);
    if (!(await this.#findInheritors(page.events.map(({ event }) => event.name)))) return false;
    if (hasGap) {
      const cursor = (page.events[0]?.index ?? page.through + 1) - 1;
      this.#update({ cursor, gaps: this.progress.gaps + 1 });
      this.#deps.count("dropped");
      log.error("Part of a webhook's backlog is no longer stored", { reason: this.webhook.name });
    }
    await this.#sendPage(page);
    this.#update({ cursor: page.through });
    return page.events.length >= pageEvents;
  }

  /** False while the index is being rebuilt. */
  async #findInheritors(names: readonly string[]): Promise<boolean> {
    try {
      await this.#subscription.findInheritors(names);
      return true;
    } catch (error) {
      if (error instanceof RefusedError && error.refusal.code === "index_rebuilding") return false;
      throw error;
    }
  }

  async #sendPage(page: EventPage): Promise<void> {
    const changes = changeEvents(page).filter((event) => this.#subscription.matches(event));
    const moves = page.events.filter(
      ({ event }) => (isMove(event) || isArrival(event)) && this.#subscription.follows(event),
    );
    const batches =
      this.webhook.format === "slack" ? inBatches(changes) : changes.map((each) => [each]);
    const messages = batches.map((batch) => ({ index: batch[0]?.index ?? 0, batch }));
    const steps = [...messages, ...moves].sort((one, other) => one.index - other.index);
    if (steps.length === 0) return;
    this.#moved.beginPage(
      page,
      [...changes, ...moves].map((step) => ("event" in step ? step.event : step.secret).name),
    );
    for (const step of steps) {
      // Hold the cursor while restatements are pending, so that a new leader finds them again.
      if (this.#moved.doubts.size === 0) this.#update({ cursor: step.index - 1 });
      if (!("event" in step)) await this.#sendTogether(step.batch);
      else if (isArrival(step.event)) await this.#moved.noteArrival(step);
      else if (this.#moved.note(step) === "gap") this.#countFailover();
    }
    await this.#restate();
  }

  /** Sends the changes as one message. If one is no longer due, the others make a new message. */
  async #sendTogether(events: readonly ChangeEvent[]): Promise<void> {
    const [first] = events;
    if (first === undefined) return;
    const isSlack = this.webhook.format === "slack";
    const message = isSlack ? await batchMessage(this.#deps.services, first, events) : first;
    let due = events;
    const isDue = async () => (due = await this.#stillDue(events)).length === events.length;
    if ((await this.#deliver(message, isDue)) === "skipped") await this.#sendTogether(due);
  }

  async #stillDue(events: readonly ChangeEvent[]): Promise<readonly ChangeEvent[]> {
    const subscription = this.#subscription;
    const current: ChangeEvent[] = [];
    for (const event of events) {
      const change: IndexedEvent = { index: logIndex(event.index), event: event.secret };
      if (!(await this.#moved.isOutdated(change))) current.push(event);
      else if (subscription.maySee(event)) {
        this.#drop(event);
        this.#moved.doubt(change);
      }
    }
    return current.filter((each) => subscription.maySee(each) || subscription.suspension());
  }

  /** Counts a gap: the lost region may have left changes unannounced, or announced lost ones. */
  #countFailover(): void {
    this.#update({ gaps: this.progress.gaps + 1 });
    this.#deps.count("dropped");
    this.#deps.log.warn("A webhook may have missed events in a failover", {
      reason: this.webhook.name,
    });
  }

  /**
   * Sends each doubtful secret's current state. That may change meanwhile, so each round rechecks.
   */
  async #restate(): Promise<void> {
    const moved = this.#moved;
    for (let round = 0; round < maxRestatements && moved.doubts.size > 0; round += 1) {
      moved.expire();
      for (const doubt of moved.doubts.values()) await this.#resolve(doubt);
    }
    moved.doubts.clear();
  }

  async #resolve({ cause, changedAt }: Doubt): Promise<void> {
    const moved = this.#moved;
    const { group, clock } = this.#deps.services;
    const { name, kind } = cause.event;
    const state = await moved.stateOf(name);
    // The secret is gone, but perhaps only from this region, so there is no known state to send.
    if (state === undefined && kind === "superseded") this.#countFailover();
    if (state === undefined || state.changedAt === changedAt) {
      moved.doubts.delete(name);
      return;
    }
    // Another secret may have the name by now, and the creator must be allowed to see that one.
    const { arn, tags = [] } = group.view.secret(name) ?? cause.event;
    const secret = { name, arn, tags };
    const event = restatedEvent({ index: cause.index, secret }, state, clock.now());
    const restated = this.webhook.format === "slack" ? restatedMessage(event, name) : event;
    const isCurrent = async () => (await moved.stateOf(name))?.changedAt === state.changedAt;
    if (this.#subscription.matches(restated)) await this.#deliver(restated, isCurrent);
    moved.doubt(cause, state.changedAt);
  }

  async #sendConditions(): Promise<void> {
    const conditions = this.#conditions;
    if (conditions === undefined) return;
    this.#conditions = undefined;
    const wanted = conditions.filter(({ type }) => this.#subscription.takesType(type));
    if (!(await this.#findInheritors(wanted.flatMap(({ secret }) => secret?.name ?? [])))) return;
    const standing = new Map<string, Condition>();
    for (const [at, each] of wanted.entries()) {
      if (at % pageEvents === 0) await nextTurn();
      if (!this.#isWanted(each)) continue;
      standing.set(digestOf(`${each.type} ${each.episode ?? each.key}`).slice(0, 16), each);
    }
    const kept = new Set(this.announced.filter((digest) => standing.has(digest)));
    if (kept.size < this.announced.length) this.announced = [...kept];
    for (const [digest, condition] of standing) {
      if (kept.has(digest)) continue;
      const outcome = await this.#deliver(condition, () => this.#stillStands(condition));
      if (outcome === "skipped") await nextTurn();
      else this.announced = [...this.announced, digest];
    }
  }

  /** An action, or a step of a request or proposal, is announced only to older webhooks. */
  #isWanted(condition: Condition): boolean {
    const isDated = condition.isAction === true || condition.folder !== undefined;
    const isPast = isDated && condition.at < this.webhook.createdAt;
    // The message of the applied batch names both persons.
    const isRepeated =
      this.webhook.format === "slack" &&
      condition.detail["state"] === "applied" &&
      batchedTypes.every((type) => this.#subscription.takesType(type));
    return !isPast && !isRepeated && this.#subscription.matches(condition);
  }

  /** False if a later scan shows that the condition has ended, so that it is not announced late. */
  #stillStands({ type, key, episode = key }: Condition): boolean {
    const isSame = (each: Condition): boolean =>
      each.type === type && (each.episode ?? each.key) === episode;
    return this.#conditions?.some(isSame) ?? true;
  }

  async #reportLosses(): Promise<void> {
    const { dropped, gaps, reportedLosses } = this.progress;
    if (dropped + gaps === reportedLosses) return;
    const { name } = this.webhook;
    await this.#deliver({
      type: "webhook.dropped",
      // Each region counts its own losses.
      key: `${dropped} ${gaps} ${this.#deps.services.identity.region}`,
      at: this.#deps.services.clock.now(),
      summary: `Webhook ${name} has missed events. Since it was created: ${dropped} dropped, ${gaps} gaps in its backlog.`,
      detail: { webhook: name, dropped, gaps },
    });
    this.#update({ reportedLosses: dropped + gaps });
  }

  async #deliver(
    event: WebhookEvent,
    isDue: () => boolean | Promise<boolean> = () => true,
  ): Promise<Outcome> {
    const { services } = this.#deps;
    for (let rejected = 0; await isDue();) {
      this.#requireRunning();
      const suspension = this.#subscription.suspension();
      if (suspension === undefined && !this.#subscription.maySee(event)) break;
      const attempt = suspension === undefined ? await this.#send(event) : { failure: suspension };
      this.#record(event, attempt);
      if (attempt.failure === undefined) return "delivered";
      rejected += Number(rejections.has(attempt.statusCode));
      if (rejected >= maxRejections || services.clock.now() - event.at >= maxAgeMs) {
        this.#drop(event);
        return "dropped";
      }
      await this.#backOff(attempt);
      this.#moved.expire();
    }
    return "skipped";
  }

  #backOff({ retryAfterMs = 0 }: Attempt): Promise<void> {
    const { services, retry } = this.#deps;
    const jitter = 0.5 + services.entropy.below(500) / 1_000;
    const waitMs = backoffMs(retry, this.progress.consecutiveFailures, jitter);
    return this.#pause(Math.min(Math.max(waitMs, retryAfterMs), retry.mostMs));
  }

  async #send(event: WebhookEvent): Promise<Attempt> {
    const attempt = (this.#attempt = new AbortController());
    const timer = setTimeout(attempt.abort.bind(attempt), attemptTimeoutMs);
    try {
      return await send(this.#deps.services, this.webhook, event, attempt.signal);
    } finally {
      clearTimeout(timer);
    }
  }

  #record({ type }: WebhookEvent, { failure }: Attempt): void {
    const { services, log, count } = this.#deps;
    const { consecutiveFailures: failures, delivered } = this.progress;
    const [now, { name }] = [services.clock.now(), this.webhook];
    this.#stopped.signal.throwIfAborted();
    count(failure === undefined ? "delivered" : "failed");
    if (failure === undefined) {
      if (failures > 0) log.notice("A webhook is delivering again", { reason: name });
      const last = { lastDeliveryAt: now, lastEventType: type };
      this.#update({ delivered: delivered + 1, consecutiveFailures: 0, ...last });
    } else {
      if (failures === 0) log.warn("A webhook is failing", { reason: `${name}: ${failure}` });
      this.#update({ consecutiveFailures: failures + 1, lastFailureAt: now, lastFailure: failure });
    }
  }

  #drop(event: WebhookEvent): void {
    // Otherwise each dropped `webhook.dropped` event would cause another.
    if (event.type === "webhook.dropped") return;
    this.#deps.count("dropped");
    this.#update({ dropped: this.progress.dropped + 1 });
    const reason = `${this.webhook.name}: ${event.type} ${eventId(this.webhook, event)}`;
    this.#deps.log.error("A webhook event was dropped", { reason });
  }

  #update(change: Partial<WebhookProgress>): void {
    this.progress = { ...this.progress, ...change };
  }

  #pause(ms: number): Promise<void> {
    return pause(ms, undefined, { signal: this.#stopped.signal });
  }

  #requireRunning(): void {
    this.stopIfObsolete();
    this.#stopped.signal.throwIfAborted();
  }
}

function isArrival({ kind, isOfReplica }: SecretEvent): boolean {
  return kind === "created" && isOfReplica === true;
}

/** The changes after `cursor`. If this node no longer stores them, the oldest that it has. */
export async function pageAfter(
  view: QueryView,
  cursor: number,
): Promise<{ readonly page: EventPage; readonly hasGap: boolean }> {
  const isStored = async (index: number): Promise<boolean> =>
    (await view.eventsAfter(logIndex(index), 1)) !== "too_old";
  for (let from = cursor; ;) {
    const page = await view.eventsAfter(logIndex(from), pageEvents);
    if (page !== "too_old") return { page, hasGap: from !== cursor };
    // A binary search: after a restore, the first stored entry is a billion entries away.
    for (let step = 2 ** 40; step >= 1; step /= 2) {
      if (!(await isStored(from + step))) from += step;
    }
    from += 1;
  }
}
