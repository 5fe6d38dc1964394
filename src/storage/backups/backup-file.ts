// The bytes of a backup as they arrive, from a file, a pipe or a socket, in the lengths that its
// reader asks for.
import type { ByteSource } from "./backup-records.ts";

export class ChunkReader implements ByteSource, AsyncDisposable {
  readonly #chunks: AsyncIterator<Uint8Array, unknown>;
  #buffer: Uint8Array = new Uint8Array(0);

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  async read(count: number): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    let missing = count;
    while (missing > 0) {
      if (this.#buffer.length === 0) {
        const next = await this.#chunks.next();
        if (next.done === true) break;
        this.#buffer = next.value;
      }
      const part = this.#buffer.subarray(0, missing);
      this.#buffer = this.#buffer.subarray(part.length);
      missing -= part.length;
      parts.push(part);
    }
    const [only, ...others] = parts;
    return others.length === 0 ? (only ?? new Uint8Array(0)) : Buffer.concat(parts);
  }

  /** Closes the stream. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.();
  }
}
