// A stream of bytes from which a parser takes what it understands, and leaves the rest.
import { TextError } from "../../base/text-file.ts";

export type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>;

export class ByteSource implements AsyncIterable<Buffer> {
  readonly #chunks: AsyncIterator<Buffer> | Iterator<Buffer>;
  readonly #returned: Buffer[] = [];

  constructor(chunks: Chunks) {
    this.#chunks =
      Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]();
  }

  /** Up to `max` bytes. Undefined at the end. */
  async next(max = Infinity): Promise<Buffer | undefined> {
    const chunk = this.#returned.pop() ?? ((await this.#chunks.next()).value as Buffer | undefined);
    if (chunk === undefined || chunk.length <= max) return chunk;
    this.unread(chunk.subarray(max));
    return chunk.subarray(0, max);
  }

  unread(bytes: Buffer): void {
    if (bytes.length > 0) this.#returned.push(bytes);
  }

  /** Fewer only at the end. */
  async take(count: number): Promise<Buffer> {
    const chunks: Buffer[] = [];
    for (let left = count; left > 0;) {
      const chunk = await this.next(left);
      if (chunk === undefined) break;
      if (chunk.length === count) return chunk;
      chunks.push(chunk);
      left -= chunk.length;
    }
    return Buffer.concat(chunks);
  }

  async peek(count: number): Promise<Buffer> {
    const bytes = await this.take(count);
    this.unread(bytes);
    return bytes;
  }

  /** The next `count` bytes. Leaving a loop over them early loses none. Throws `TextError`. */
  section(count: number): AsyncIterable<Buffer> {
    let left = count;
    const next = async (): Promise<IteratorResult<Buffer>> => {
      if (left === 0) return { done: true, value: undefined };
      const value = await this.next(left);
      if (value === undefined) throw new TextError("damaged tar archive: it is cut off");
      left -= value.length;
      return { value };
    };
    return { [Symbol.asyncIterator]: () => ({ next }) };
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (let chunk = await this.next(); chunk !== undefined; chunk = await this.next()) yield chunk;
  }

  /** Closes the file, if it was not read to its end. */
  async close(): Promise<void> {
    await this.#chunks.return?.();
  }
}
