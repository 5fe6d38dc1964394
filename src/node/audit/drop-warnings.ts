// Says in the log when a sink drops records: at once, and then once a minute while it goes on.
import type { AuditSink } from "../../audit/audit-sinks.ts";
import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../observability/log.ts";

const restMs = 60_000;

export function warnOfDrops(
  sink: AuditSink,
  name: string,
  { log, clock }: { readonly log: Pick<Log, "warn">; readonly clock: Pick<Clock, "monotonicMs"> },
): AuditSink {
  let told = 0;
  let toldAtMs = -Infinity;
  const look = (): void => {
    const now = clock.monotonicMs();
    if (sink.dropped === told || now - toldAtMs < restMs) return;
    told = sink.dropped;
    toldAtMs = now;
    log.warn("Audit records were dropped on the way to a sink; the files have them", {
      reason: `${name}: ${told} since the start`,
    });
  };
  return {
    offer: (lines, count) => {
      sink.offer(lines, count);
      look();
    },
    get dropped() {
      return sink.dropped;
    },
    close: async () => {
      await sink.close();
      toldAtMs = -Infinity;
      look();
    },
  };
}
