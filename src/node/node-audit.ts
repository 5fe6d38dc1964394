// The audit trail of a running node: its files, its other sinks, the audit gate, and the events
// that the node records about itself.
import { ConfigurationError } from "../base/configuration-error.ts";
import type { AuditSink } from "../core/audit/audit-sinks.ts";
import { AuditTrail, type TrailHealth } from "../core/audit/audit-trail.ts";
import type { ChainHead } from "../core/audit/chain.ts";
import { serviceEvent, type ServiceEventDeps } from "../core/audit/audit-event.ts";
import { streamSink } from "../core/audit/audit-sinks.ts";
import { trailFolderAt } from "../core/audit/trail-writer.ts";
import type { TrailSigner } from "../core/audit/trail-signature.ts";
import type { Clock } from "../base/clock.ts";
import type { Entropy } from "../base/entropy.ts";
import { certificatesIn } from "../core/crypto/certificate-text.ts";
import type { StateView } from "../core/machine/state-view.ts";
import type { Log } from "../core/observability/log.ts";
import type { NodeTrail, KeyringHolder } from "../core/services/deps.ts";
import type { NodeCertificates } from "./certificates/live-certificates.ts";
import type { Configuration } from "./config/config.ts";
import { AuditGate } from "../core/api/audit-gate.ts";
import type { NodeId } from "../base/ids.ts";
import { members, type Configuration as Membership } from "../core/raft/configuration.ts";
import type { JobDeps } from "../core/services/background-job.ts";
import type { TrailRetention } from "../core/audit/trail-retention.ts";
import { auditDirectory, createRetention } from "./audit-retention.ts";
import { isOfFullDisk } from "./exit.ts";

export interface NodeAudit extends NodeTrail {
  readonly gate: AuditGate;
  /** Records changes of leadership, seal state and membership. Cheap; called on all progress. */
  poll(node: AuditedNode, keys: Pick<KeyringHolder, "status">): void;
  /** Records an operator command and its outcome. */
  readonly recordOrder: (order: string, outcome: "done" | "refused") => void;
  /** The last record on disk. Undefined if auditing is off. */
  readonly head: () => ChainHead | undefined;
  /** Undefined if auditing is off. */
  readonly health: () => TrailHealth | undefined;
  /** Undefined if auditing is off. */
  readonly files: AuditFiles | undefined;
  /** Records the chain head that the region had committed. Rejects with `audit_unavailable`. */
  readonly recall: (committed: ChainHead) => Promise<void>;
  /** Signs all records on disk. Does nothing if auditing is off. */
  readonly sign: (signer: TrailSigner, appliedIndex: number) => Promise<void>;
  /** Flushes pending records. Nothing is recorded afterwards. */
  close(): Promise<void>;
}

interface AuditFiles {
  readonly trail: AuditTrail;
  readonly retention: TrailRetention;
  readonly home: ServiceEventDeps;
  readonly directory: string;
}

interface AuditedNode {
  status(): { readonly role: string; readonly term: number };
  readonly view: Pick<StateView, "keyring" | "configuration">;
}

interface NodeAuditDeps extends JobDeps {
  readonly configuration: Configuration;
  readonly certificates: Pick<NodeCertificates, "server" | "peer">;
  readonly raft: { readonly view: StateView };
  readonly log: Log;
  readonly clock: Clock;
  readonly entropy: Entropy;
}

/** Throws `ConfigurationError` if the audit directory is not writable. */
export async function openNodeAudit(deps: NodeAuditDeps): Promise<NodeAudit> {
  const { configuration, clock, entropy } = deps;
  const { region, account, nodeId } = configuration;
  const home = { region, account, nodeId, clock, uuid: () => entropy.uuid() };
  const trail = configuration.audit.enabled ? await openTrail(deps, home) : undefined;
  const retention = createRetention(deps);
  const report: NodeTrail["record"] = (...event) => {
    trail?.record(serviceEvent(home, ...event));
  };
  const events = new NodeEvents(report);
  report("StartNode");
  reportCertificates(deps, report);
  const gate = new AuditGate({
    region,
    account,
    clock,
    entropy,
    isCompact: configuration.compactAudit === true,
    trail: trail ?? nowhere,
  });
  return {
    gate,
    poll: (node, keys) => {
      const { role, term } = node.status();
      events.poll({ role, term, isOpen: keys.status().kind === "open", view: node.view });
    },
    record: report,
    recordFirst: async (name, each) => {
      if (trail === undefined) return;
      await Promise.all(each.map((fields) => trail.recordFirst(serviceEvent(home, name, fields))));
    },
    recorded: gate.recorded.bind(gate),
    recordOrder: (order, outcome) => {
      report("OperateNode", { order, outcome });
    },
    head: () => trail?.head,
    health: () => trail?.health,
    files: trail && { trail, retention, home, directory: auditDirectory(configuration) },
    recall: async (committed) => trail?.recall(committed),
    sign: async (signer, appliedIndex) => trail?.sign(signer, appliedIndex),
    close: async () => {
      report("StopNode");
      await trail?.close();
    },
  };
}

function reportCertificates({ certificates }: NodeAuditDeps, report: NodeTrail["record"]): void {
  const fingerprints = (pem: string) => certificatesIn(pem).map((each) => each.fingerprint256);
  for (const use of ["server", "peer"] as const) {
    certificates[use].onReplaced?.(() => {
      const [certificate] = fingerprints(certificates[use].cert);
      const authorities = use === "peer" ? fingerprints(certificates.peer.ca) : [];
      report("ReplaceCertificate", { use, certificate, authorities });
    });
  }
}

/** A no-op trail, used when auditing is off. */
const nowhere = {
  isWritable: true,
  record: () => undefined,
  recordFirst: () => Promise.resolve(),
  miss: () => undefined,
};

async function openTrail(
  deps: NodeAuditDeps,
  home: ServiceEventDeps & Pick<NodeAuditDeps, "clock">,
): Promise<AuditTrail> {
  const { configuration, log } = deps;
  const { audit } = configuration;
  const directory = auditDirectory(configuration);
  const mebibyte = 1_048_576;
  try {
    return await AuditTrail.open({
      ...home,
      folder: trailFolderAt(directory),
      fileBytes: audit.fileMiB * mebibyte,
      sinks: audit.stdout ? [warnOfDrops(streamSink(process.stdout), "stdout", deps)] : [],
      later: deps.later,
      onFileChanged: (error) => {
        log.error("The open audit file changed: the trail continues in a new file", { error });
      },
      onDisk: (disk, error) => {
        if (disk === "whole") log.notice("The audit trail is writable again");
        else {
          log.error(
            "The audit trail cannot be written: reads of values and all writes fail until its disk recovers",
            { error },
          );
        }
      },
    });
  } catch (error) {
    if (!(error instanceof Error && "code" in error) || isOfFullDisk(error)) throw error;
    throw new ConfigurationError(
      `Cannot write the audit trail to ${directory} (${String(error.code)}): set audit.directory ` +
        "to a writable directory",
      { cause: error },
    );
  }
}

// Derives audit events for leadership, unsealing and membership changes by comparing the node's
// state with that of the previous poll.

interface NodeStanding {
  readonly role: string;
  readonly term: number;
  /** Whether this node is unsealed. */
  readonly isOpen: boolean;
  readonly view: Pick<StateView, "keyring" | "configuration">;
}

export class NodeEvents {
  readonly #report: NodeTrail["record"];
  #before: Omit<NodeStanding, "view"> | undefined;
  #members: Membership | undefined;
  #hadKeys: boolean | undefined;

  constructor(report: NodeTrail["record"]) {
    this.#report = report;
  }

  /** Cheap when nothing has changed. */
  poll({ view, ...now }: NodeStanding): void {
    const before = this.#before;
    this.#before = now;
    const { role, term, isOpen } = now;
    const isLeader = role === "leader";
    const isNewLeader = isLeader && (before?.role !== role || before.term !== term);
    if (isNewLeader) this.#report("BecomeLeader", { term });
    // A leader creates the keyring, once in a region's lifetime.
    if (this.#hasNewKeys(view) && isLeader) this.#report("CreateKeyring");
    if (isOpen && before?.isOpen !== true) this.#report("UnsealNode");
    this.#pollMembers(view.configuration());
  }

  #hasNewKeys(view: NodeStanding["view"]): boolean {
    if (this.#hadKeys === true) return false;
    const isFirstCheck = this.#hadKeys === undefined;
    this.#hadKeys = view.keyring() !== undefined;
    return this.#hadKeys && !isFirstCheck;
  }

  /** Every node records membership changes, so the node that admits a member cannot hide it. */
  #pollMembers(now: Membership): void {
    const before = this.#members;
    if (before === now) return;
    this.#members = now;
    if (before === undefined) return;
    const known = members(before);
    const present = members(now);
    for (const nodeId of present) {
      if (!known.has(nodeId)) {
        this.#report("AddNode", { nodeId, standing: standingIn(now, nodeId) });
      } else if (before.learners.has(nodeId) && !now.learners.has(nodeId)) {
        this.#report("PromoteNode", { nodeId });
      }
    }
    for (const nodeId of known) if (!present.has(nodeId)) this.#report("RemoveNode", { nodeId });
  }
}

function standingIn({ learners }: Membership, node: NodeId): "learner" | "voter" {
  return learners.has(node) ? "learner" : "voter";
}

const restMs = 60_000;

export function warnOfDrops(
  sink: AuditSink,
  name: string,
  { log, clock }: { readonly log: Pick<Log, "warn">; readonly clock: Pick<Clock, "monotonicMs"> },
): AuditSink {
  let reported = 0;
  let reportedAtMs = -Infinity;
  const check = (): void => {
    const now = clock.monotonicMs();
    if (sink.dropped === reported || now - reportedAtMs < restMs) return;
    reported = sink.dropped;
    reportedAtMs = now;
    log.warn("An audit sink dropped records; they are still in the audit files", {
      reason: `${name}: ${reported} since the start`,
    });
  };
  return {
    offer: (lines, count) => {
      sink.offer(lines, count);
      check();
    },
    get dropped() {
      return sink.dropped;
    },
    close: async () => {
      await sink.close();
      reportedAtMs = -Infinity;
      check();
    },
  };
}
