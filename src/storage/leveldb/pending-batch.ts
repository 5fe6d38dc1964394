// The next batch as it grows: of several changes to one key, the last one counts.
import { latin1Text } from "../../base/bytes.ts";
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

/** Bytes as a map key: one character a byte. */
export function keyText(key: Uint8Array): string {
  return latin1Text(key, 0, key.length);
}
