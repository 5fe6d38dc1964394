// The memory of a node that the bodies of strangers may take together: nobody can be told from
// anybody before the whole of a body is there to be checked against its signature.
import type { FullPart } from "../../contract/errors/requests.ts";

export interface BodyRoom {
  readonly bytes: number;
  /** Of which the callers of one network have no more than this: others still find room. */
  readonly networkBytes: number;
}

/** Bytes that are there to be taken, and are given back. */
export class BodyBudget {
  readonly #networkBytes: number;
  #left: number;
  /** By network, as `callerNetwork` has it. */
  readonly #taken = new Map<string, number>();

  constructor({ bytes, networkBytes }: BodyRoom) {
    this.#left = bytes;
    this.#networkBytes = networkBytes;
  }

  /** Takes so many, if they are left. Otherwise gives back what is full. */
  take(network: string, bytes: number): FullPart | undefined {
    const taken = (this.#taken.get(network) ?? 0) + bytes;
    if (taken > this.#networkBytes) return "bodies_bytes_per_address";
    if (bytes > this.#left) return "bodies_bytes";
    this.#note(network, taken);
    this.#left -= bytes;
    return undefined;
  }

  giveBack(network: string, bytes: number): void {
    this.#note(network, (this.#taken.get(network) ?? 0) - bytes);
    this.#left += bytes;
  }

  #note(network: string, taken: number): void {
    if (taken === 0) this.#taken.delete(network);
    else this.#taken.set(network, taken);
  }
}
