// Copies audit records that are already in the files to a stream. Nothing waits for a sink: one
// that is slow or full drops records and counts them.
import type { Writable } from "node:stream";

export interface AuditSink {
  /** Queues `count` complete records, in chain order. Never blocks and never throws. */
  offer(lines: Uint8Array, count: number): void;
  /** How many records it has dropped. */
  readonly dropped: number;
  /** Resolves when what it still holds is sent, or when it has waited long enough. */
  close(): Promise<void>;
}

/** What the stream may hold that nobody has taken yet. */
const maxStreamBytes = 64 * 1024 * 1024;

export function streamSink(stream: Pick<Writable, "write" | "writableLength">): AuditSink {
  let dropped = 0;
  return {
    offer: (lines, count) => {
      if (stream.writableLength + lines.length > maxStreamBytes) dropped += count;
      else stream.write(lines);
    },
    get dropped() {
      return dropped;
    },
    close: () => Promise.resolve(),
  };
}
