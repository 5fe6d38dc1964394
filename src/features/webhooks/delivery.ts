// Webhook delivery on one node. Once a second, the leader starts and stops one sender for each
// webhook and replicates their progress; every node reports its own expiring certificates. Nothing
// here runs as part of a write.
import type { Backoff } from "../../base/backoff.ts";
import type { NodeId } from "../../base/ids.ts";
import type { ExpiringCertificates, WebhookProgress } from "../../generated/record-types.ts";
import type { Metric } from "../../core/observability/node-metrics.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import type { Dispatcher } from "../../core/services/dispatch/dispatcher.ts";
import { nodeCaller } from "../../core/services/node-caller.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { allWebhooks } from "./registry.ts";
import { Sender, type SenderDeps } from "./sender.ts";
import { BackgroundJob, type JobDeps } from "../../core/services/background-job.ts";
import type { Clock } from "../../base/clock.ts";
import { isOnHold } from "../../core/storage/recovery-hold.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { webhookTables } from "./tables.ts";
import type { Scan, Condition } from "../../core/services/conditions.ts";
import { webhookNames } from "../../core/services/webhook-records.ts";
import { listExpiries, type ExpiryScan } from "../../core/services/expiries.ts";
import { announceExpiry } from "./expiries.ts";

export interface DeliveryDeps extends Pick<SenderDeps, "services" | "log" | "wire">, JobDeps {
  readonly clock: Clock;
  readonly nodeId: NodeId;
  readonly clusterId: string;
  readonly consoleUrl?: string | undefined;
  readonly dispatcher: Pick<Dispatcher, "call">;
  readonly memberReports: () => Promise<ExpiryScan["reports"]>;
  readonly expiringCertificates: () => ExpiringCertificates;
}

export interface Pace {
  readonly tickMs: number;
  readonly scanMs: number;
  readonly retry: Backoff;
}

const usualPace: Pace = {
  tickMs: 1_000,
  scanMs: 10_000,
  retry: { firstMs: 1_000, mostMs: 300_000 },
};
/** The pause after a scan grows with its work, so that scans take a small share of a core. */
const restMsPerSecret = 2;
/** Short, because a node that is stopping waits for it. */
const proposalTimeoutMs = 1_500;

interface Running {
  readonly sender: Sender;
  readonly ended: Promise<void>;
  /** The sender's state at the last checkpoint. */
  progress: WebhookProgress;
  announced: readonly string[];
}

export class WebhookDelivery {
  readonly #deps: DeliveryDeps;
  readonly #pace: Pace;
  readonly #job: BackgroundJob;
  readonly #closed = new AbortController();
  /** By webhook ID. */
  readonly #running = new Map<string, Running>();
  readonly counts = { delivered: 0, failed: 0, dropped: 0 };

  #scan: Promise<void> | undefined;
  #nextScanMs = 0;

  constructor(deps: DeliveryDeps, pace = usualPace) {
    this.#deps = deps;
    this.#pace = pace;
    const { tickMs } = pace;
    // Every node reports its certificates, and only the leader sends.
    const round = (): Promise<number> => this.#job.guard("tick", this.#onTick()).then(() => tickMs);
    this.#job = new BackgroundJob(deps, { name: "webhooks", round, firstMs: tickMs });
  }

  /** How many webhooks' last attempt failed. */
  get failing(): number {
    const all = [...this.#running.values()];
    return all.filter(({ sender }) => sender.progress.consecutiveFailures > 0).length;
  }

  /** Call before giving up leadership: the final checkpoint saves receivers from duplicates. */
  async close(): Promise<void> {
    const closing = this.#job.close();
    const running = [...this.#running.values()];
    for (const { sender } of running) sender.stopIfObsolete();
    const current = running.filter(({ sender }) => !sender.isStopped);
    this.#closed.abort();
    for (const { sender } of running) sender.stop();
    await Promise.all([closing, this.#scan]);
    await this.#job.guard("tick", this.#checkpoint(current));
    await Promise.all(running.map(({ ended }) => ended));
  }

  async #onTick(): Promise<void> {
    const { group } = this.#deps.services;
    if (this.#term() === undefined) this.#job.setOutcome("idle");
    else if (this.failing > 0) this.#job.setOutcome({ error: "delivery_failed" });
    if (this.#running.size === 0 && webhookNames(group.view).length === 0) return;
    // A sender that waits to retry would notice only minutes later.
    for (const { sender } of this.#running.values()) sender.stopIfObsolete();
    const term = this.#term();
    if (term !== undefined) {
      await this.#startSenders(term);
      this.#startScan();
      await this.#checkpoint([...this.#running.values()].filter(({ sender }) => !sender.isStopped));
    }
    if (webhookNames(group.view).length > 0) await this.#reportCertificates();
  }

  /** The current Raft term if this node may send events, otherwise undefined. */
  #term(): number | undefined {
    const { group, keys } = this.#deps.services;
    const leadership = group.leadership();
    const isActive = keys.keyring() !== undefined && !isOnHold(group.view);
    return isActive && leadership.kind === "leader" ? leadership.term : undefined;
  }

  async #startSenders(term: number): Promise<void> {
    const { services, log, wire } = this.#deps;
    const { view } = services.group;
    if (allWebhooks(view).every(({ id }) => this.#running.has(id))) return;
    // A new leader must first apply its predecessor's last checkpoint.
    await services.group.readBarrier(this.#caller());
    const deps: SenderDeps = {
      services,
      log,
      wire,
      idleMs: this.#pace.tickMs / 4,
      retry: this.#pace.retry,
      count: (outcome) => (this.counts[outcome] += 1),
      mayGoOn: () => !this.#closed.signal.aborted && this.#term() === term,
    };
    for (const webhook of allWebhooks(view)) {
      const progress = readRecord(view, recordTables.webhookProgress, webhook.name);
      if (this.#running.has(webhook.id) || progress === undefined) continue;
      if (this.#job.isBackingOff(webhook.id)) continue;
      const sender = new Sender(deps, webhook, progress);
      const ended = this.#job
        .guard(webhook.id, sender.run())
        .then(() => void this.#running.delete(webhook.id));
      this.#running.set(webhook.id, { sender, ended, progress, announced: sender.announced });
      this.#nextScanMs = 0;
    }
  }

  #startScan(): void {
    const { services, clock, clusterId, consoleUrl } = this.#deps;
    const { view } = services.group;
    const isDue = this.#scan === undefined && clock.monotonicMs() >= this.#nextScanMs;
    // An incomplete index would make ongoing conditions appear to have ended.
    if (!isDue || !view.isIndexComplete()) return;
    const scan = {
      view,
      clusterId,
      consoleUrl,
      region: services.identity.region,
      now: services.group.stateTime(),
      signal: this.#closed.signal,
      examined: 0,
    };
    this.#nextScanMs = Infinity;
    const offered = findConditions(this.#deps, scan).then((conditions) => {
      for (const { sender } of this.#running.values()) sender.offer(conditions);
    });
    this.#scan = this.#job.guard("scan", offered).then(() => {
      const restMs = Math.max(this.#pace.scanMs, scan.examined * restMsPerSecret);
      this.#nextScanMs = Math.min(this.#nextScanMs, clock.monotonicMs() + restMs);
      this.#scan = undefined;
    });
  }

  /** Commits all cursors in one log entry. That entry alone never triggers another checkpoint. */
  async #checkpoint(all: readonly Running[]): Promise<void> {
    for (const each of all) {
      const { announced, webhook } = each.sender;
      if (announced === each.announced) continue;
      await this.#write([each], (records) => {
        records.put(recordTables.webhookConditions, webhook.name, { digests: [...announced] });
      });
      each.announced = announced;
    }
    if (!all.some(hasProgressed)) return;
    const taken = new Map(all.map((each) => [each, each.sender.progress]));
    await this.#write(all, (records, each) => {
      const progress = taken.get(each) ?? each.progress;
      records.put(recordTables.webhookProgress, each.sender.webhook.name, progress);
    });
    for (const [each, progress] of taken) each.progress = progress;
  }

  /** Writes nothing for a webhook that was deleted, or created again, meanwhile. */
  #write(
    running: readonly Running[],
    put: (records: PlannedRecords, each: Running) => void,
  ): Promise<void> {
    return changeRecords({ deps: this.#deps.services, caller: this.#caller() }, (records) => {
      for (const each of running) {
        const { name, id } = each.sender.webhook;
        if (records.get(recordTables.webhook, name)?.id === id) put(records, each);
      }
    });
  }

  async #reportCertificates(): Promise<void> {
    const { services, nodeId, dispatcher, expiringCertificates } = this.#deps;
    const { server, peer } = expiringCertificates();
    const known = readRecord(services.group.view, webhookTables.expiringCertificates, nodeId);
    if (known?.server === server && known?.peer === peer) return;
    await dispatcher.call("NoteCertificates", this.#caller(), {
      nodeId,
      server: server ?? 0,
      peer: peer ?? 0,
    });
  }

  #caller(): Caller {
    const { services, nodeId } = this.#deps;
    const deadlineMs = services.clock.monotonicMs() + proposalTimeoutMs;
    return nodeCaller(services, nodeId, { deadlineMs });
  }
}

async function findConditions(
  { services: { extensions }, memberReports }: DeliveryDeps,
  scan: Scan,
): Promise<readonly Condition[]> {
  const found: Condition[] = [];
  for (const find of extensions.conditions ?? []) found.push(...(await find(scan)));
  const expiryScan = { ...scan, reports: await memberReports(), examined: 0 };
  const expiries = await listExpiries(extensions.expiries ?? [], expiryScan);
  scan.examined += expiryScan.examined;
  return [...found, ...expiries.map((entry) => announceExpiry(entry, scan.now))];
}

function hasProgressed({ sender: { progress: now }, progress: then }: Running): boolean {
  const counts = ["delivered", "consecutiveFailures", "gaps", "reportedLosses"] as const;
  return now.cursor > then.cursor + 1 || counts.some((count) => now[count] !== then[count]);
}

export function webhookMetrics(delivery: WebhookDelivery): readonly Metric[] {
  return [
    {
      name: "holdfast_webhook_events_total",
      help: "Webhook events delivered or dropped, and failed attempts. A gap counts as one drop.",
      kind: "counter",
      labels: ["outcome"],
      read: () => Object.entries(delivery.counts).map(([outcome, count]) => [{ outcome }, count]),
    },
    {
      name: "holdfast_webhooks_failing",
      help: "Webhooks whose last attempt failed; 0 on a follower.",
      kind: "gauge",
      read: () => [[{}, delivery.failing]],
    },
  ];
}
