// A trail that a test can look at, and break.
import type { AuditEvent } from "../../../src/core/audit/audit-event.ts";
import { refuseCall } from "../../../src/contract/errors/errors.ts";
import { AuditGate, type AuditGateDeps } from "../../../src/core/api/audit-gate.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";
import { SetClock } from "../../support/set-clock.ts";

export class RecordedTrail {
  readonly events: AuditEvent[] = [];
  missed = 0;
  isWritable = true;
  /** How many are on the disk: those that somebody waits for, after a while. */
  synced = 0;
  /** Breaks while a record is written, and not before. */
  isBreaking = false;

  record(event: AuditEvent): void {
    this.events.push(event);
  }

  async recordFirst(...events: readonly AuditEvent[]): Promise<void> {
    this.events.push(...events);
    if (this.isBreaking || !this.isWritable) throw refuseCall("audit_unavailable", {});
    await new Promise((resolve) => setImmediate(resolve));
    this.synced += events.length;
  }

  miss(): void {
    this.missed += 1;
  }
}

export function recordedCalls(
  trail: AuditGateDeps["trail"],
  clock: AuditGateDeps["clock"] = new SetClock(),
): AuditGate {
  const entropy = numberedEntropy("audit");
  return new AuditGate({ region: "us-east-1", account: "000000000000", clock, entropy, trail });
}
