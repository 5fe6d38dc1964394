// The signatures that a node has accepted for writes without a client request token, for as long as
// each is valid. Every node remembers its own: a copy sent to another node is not recognized there.
import type { EpochMs } from "../../base/ids.ts";

/** About 16 MB: a hundred a second for as long as they are valid. */
const standardMost = 65_536;

/** A signature is exact only to the second, so two honest calls can have the same one. */
const repeatableMs = 5_000;

interface Use {
  readonly firstAt: EpochMs;
  readonly validUntil: EpochMs;
  /** Accepted requests that changed something, or may have. */
  count: number;
}

export class UsedSignatures {
  readonly #most: number;
  /** In the order they came. */
  readonly #uses = new Map<string, Use>();

  /** When there are `most`, the oldest is forgotten for each new one. */
  constructor(most: number = standardMost) {
    this.#most = most;
  }

  get size(): number {
    return this.#uses.size;
  }

  /** Whether the signature is new here, or first arrived within the last five seconds. */
  use(signature: string, validUntil: EpochMs, now: EpochMs): boolean {
    this.#forgetOld(now);
    const use = this.#uses.get(signature) ?? { firstAt: now, validUntil, count: 0 };
    if (now - use.firstAt > repeatableMs) return false;
    use.count += 1;
    this.#uses.set(signature, use);
    return true;
  }

  /** One of its requests changed nothing. If none did, the signature is new again. */
  forget(signature: string): void {
    const use = this.#uses.get(signature);
    if (use !== undefined && --use.count === 0) this.#uses.delete(signature);
  }

  #forgetOld(now: EpochMs): void {
    for (const [signature, { validUntil }] of this.#uses) {
      if (validUntil >= now && this.#uses.size < this.#most) return;
      this.#uses.delete(signature);
    }
  }
}
