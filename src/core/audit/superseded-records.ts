// A read may be recorded while its quorum round is in progress (api/audit-gate.ts). If it then ends
// differently, a second record supersedes the first. Searches and reports skip the first.
import type { AuditEvent } from "./audit-event.ts";

const marker = '"supersedes":';
const newline = 0x0a;
/** The two records are seconds apart, so only the most recently seen IDs matter. */
const maxIds = 100_000;

export class SupersededRecords {
  readonly #ids = new Set<string>();

  has({ eventID, requestID }: AuditEvent): boolean {
    return this.#ids.size > 0 && this.#ids.has(`${requestID ?? ""} ${eventID}`);
  }

  /** Notes which records the lines in `bytes` supersede. */
  note(bytes: Uint8Array): void {
    const lines = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let at = lines.indexOf(marker); at !== -1;) {
      const end = lines.indexOf(newline, at);
      if (end === -1) return;
      this.#noteLine(lines.toString("utf8", lines.lastIndexOf(newline, at) + 1, end));
      at = lines.indexOf(marker, end);
    }
  }

  /** For reading oldest first: yields each file's content after noting it and the next file. */
  async *readAhead<File>(
    files: readonly File[],
    read: (file: File) => Promise<Uint8Array>,
  ): AsyncGenerator<Uint8Array> {
    let previous: Uint8Array | undefined;
    for (const file of files) {
      const bytes = await read(file);
      this.note(bytes);
      if (previous !== undefined) yield previous;
      previous = bytes;
    }
    if (previous !== undefined) yield previous;
  }

  /** Parses the line, because a caller can put the marker into its request's parameters. */
  #noteLine(line: string): void {
    try {
      const { requestID, additionalEventData } = JSON.parse(line) as AuditEvent;
      const id = additionalEventData?.["supersedes"];
      if (typeof id === "string") this.#ids.add(`${requestID ?? ""} ${id}`);
    } catch {
      // A damaged record is for `audit verify` to report.
    }
    if (this.#ids.size > maxIds) this.#ids.delete(this.#ids.values().next().value ?? "");
  }
}
