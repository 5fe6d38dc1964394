// The next batch as it grows: of several changes to one key, the last one counts.
import type { Change } from "./database.ts";

export class PendingBatch {
  readonly #changes: Change[] = [];

  put(key: Uint8Array, value: Uint8Array): void {
    this.#changes.push({ type: "put", key, value });
  }

  del(key: Uint8Array): void {
    this.#changes.push({ type: "del", key });
  }

  changes(): readonly Change[] {
    return this.#changes;
  }
}
