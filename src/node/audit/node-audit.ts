// The audit trail of a running node, from its configuration: its files, its other sinks, and what
// the calls of both wires are recorded with.
import { ConfigurationError } from "../../base/configuration-error.ts";
import { type AuditSink, CollectorSink, httpsPost, streamSink } from "../../audit/audit-sinks.ts";
import { AuditTrail, type TrailHealth } from "../../audit/audit-trail.ts";
import type { ChainHead } from "../../audit/chain.ts";
import { serviceEvent, type ServiceEventParts } from "../../audit/audit-event.ts";
import { openTrailFolder } from "../../audit/trail-writer.ts";
import type { TrailSigner } from "../../audit/trail-signature.ts";
import { later, type Clock } from "../../base/clock.ts";
import type { Entropy } from "../../base/entropy.ts";
import { maxFileBytes, readTextFile } from "../../base/text-file.ts";
import { certificatesIn } from "../../crypto/certificate-text.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { Log } from "../../observability/log.ts";
import type { NodeTrail, KeyringHolder } from "../../services/parts.ts";
import type { NodeCertificates } from "../certificates/node-certificates.ts";
import type { Configuration } from "../config/config.ts";
import { AuditGate } from "../../api/audit-gate.ts";
import { warnOfDrops } from "./drop-warnings.ts";
import { NodeEvents } from "./node-events.ts";

export interface NodeAudit extends NodeTrail {
  readonly gate: AuditGate;
  /** Called when something has moved on: tells what the node did by itself. Cheap. */
  poll(node: AuditedNode, keys: Pick<KeyringHolder, "status">): void;
  /** Told of what the node's operator asked for, and whether it was done. */
  readonly tellOrder: (order: string, outcome: "done" | "refused") => void;
  /** The last record that is on the disk; nothing when there is no trail. */
  readonly head: () => ChainHead | undefined;
  /** Nothing when there is no trail. */
  readonly health: () => TrailHealth | undefined;
  /** Writes down what the region had committed of the trail. Refuses `audit_unavailable`. */
  readonly recall: (committed: ChainHead) => Promise<void>;
  /** Signs all that is on the disk, if there is a trail. */
  readonly sign: (signer: TrailSigner, appliedIndex: number) => Promise<void>;
  /** Writes what waits. Nothing is recorded any more. */
  close(): Promise<void>;
}

interface AuditedNode {
  status(): { readonly role: string; readonly term: number };
  readonly view: Pick<StateView, "keyring" | "configuration">;
}

export interface NodeAuditParts {
  readonly configuration: Configuration;
  readonly certificates: Pick<NodeCertificates, "server" | "peer">;
  readonly log: Log;
  readonly clock: Clock;
  readonly entropy: Entropy;
}

/** Throws `ConfigurationError` when the trail cannot be written where it is to be. */
export async function openNodeAudit(parts: NodeAuditParts): Promise<NodeAudit> {
  const { configuration, clock, entropy } = parts;
  const { region, account, nodeId } = configuration;
  const home = { region, account, nodeId, clock, uuid: () => entropy.uuid() };
  const trail = configuration.audit.enabled ? await openTrail(parts, home) : undefined;
  const tell: NodeTrail["tell"] = (...event) => {
    trail?.record(serviceEvent(home, ...event));
  };
  const events = new NodeEvents(tell);
  tell("StartNode");
  tellOfCertificates(parts, tell);
  const gate = new AuditGate({ region, account, clock, entropy, trail: trail ?? nowhere });
  return {
    gate,
    poll: (node, keys) => {
      const { role, term } = node.status();
      events.poll({ role, term, isOpen: keys.status().kind === "open", view: node.view });
    },
    tell,
    tellFirst: async (name, each) => {
      if (trail === undefined) return;
      await Promise.all(each.map((told) => trail.recordFirst(serviceEvent(home, name, told))));
    },
    recorded: gate.recorded.bind(gate),
    tellOrder: (order, outcome) => {
      tell("OperateNode", { order, outcome });
    },
    head: () => trail?.head,
    health: () => trail?.health,
    recall: async (committed) => trail?.recall(committed),
    sign: async (signer, appliedIndex) => trail?.sign(signer, appliedIndex),
    close: async () => {
      tell("StopNode");
      await trail?.close();
    },
  };
}

function tellOfCertificates({ certificates }: NodeAuditParts, tell: NodeTrail["tell"]): void {
  const fingerprints = (pem: string) => certificatesIn(pem).map((each) => each.fingerprint256);
  for (const use of ["server", "peer"] as const) {
    certificates[use].onReplaced?.(() => {
      const [certificate] = fingerprints(certificates[use].cert);
      const authorities = use === "peer" ? fingerprints(certificates.peer.ca) : [];
      tell("ReplaceCertificate", { use, certificate, authorities });
    });
  }
}

/** For a node that is told to keep no trail. */
const nowhere = {
  isWritable: true,
  record: () => undefined,
  recordFirst: () => Promise.resolve(),
  miss: () => undefined,
};

async function openTrail(
  parts: NodeAuditParts,
  home: ServiceEventParts & Pick<NodeAuditParts, "clock">,
): Promise<AuditTrail> {
  const { configuration, log } = parts;
  const { audit, dataDir } = configuration;
  const directory = audit.directory ?? `${dataDir}-audit`;
  const mebibyte = 1_048_576;
  try {
    return await AuditTrail.open({
      ...home,
      folder: await openTrailFolder(directory),
      fileBytes: audit.fileMiB * mebibyte,
      keptBytes: audit.keptMiB * mebibyte,
      sinks: sinksOf(parts),
      later,
      onFileChanged: (error) => {
        log.error("The open audit file changed: the trail continues in a new file", { error });
      },
      onDisk: (disk, error) => {
        if (disk === "whole") log.notice("The audit trail is written again");
        else log.error("The audit trail cannot be written: no secret is given out", { error });
      },
    });
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error;
    throw new ConfigurationError(
      `The audit trail cannot be kept in ${directory} (${String(error.code)}): audit.directory ` +
        "names the folder",
      { cause: error },
    );
  }
}

function sinksOf({ configuration, log, clock, entropy }: NodeAuditParts): readonly AuditSink[] {
  const { stdout, https } = configuration.audit;
  const warnings = { log, clock };
  const sinks = stdout ? [warnOfDrops(streamSink(process.stdout), "stdout", warnings)] : [];
  if (https === undefined) return sinks;
  const post = httpsPost({
    url: https.url,
    ca: textOf("audit.https.caFile", https.caFile),
    token: textOf("audit.https.tokenFile", https.tokenFile)?.trim(),
  });
  const draw = (): number => entropy.below(1_000) / 1_000;
  const collector = new CollectorSink({ post, later, draw });
  return [...sinks, warnOfDrops(collector, "https", warnings)];
}

function textOf(field: string, path: string | undefined): string | undefined {
  if (path === undefined) return undefined;
  try {
    return readTextFile(path, maxFileBytes.certificates);
  } catch (error) {
    throw new ConfigurationError(`${field} names ${path}, which cannot be read`, { cause: error });
  }
}
