// Collects the shares of an unseal key on this node until the threshold is reached. Only verified
// shares count, each under its own index, so a wrong or repeated share neither adds to the
// collection nor resets it.
import type { ShareProgress } from "../../../contract/local/node-order.ts";
import {
  joinShares,
  proveShare,
  type ProvedShare,
  type SharesSource,
} from "../../crypto/key-shares.ts";
import type { SecretKey } from "../../crypto/secret-key.ts";

/** The collected shares are wiped an hour after the last one was added. */
const keptMs = 3_600_000;

export class ShareCollection implements Disposable {
  readonly #later: (ms: number, callback: () => void) => () => void;
  readonly #given = new Map<number, ProvedShare>();
  #setId: string | undefined;
  #stopWaiting: () => void = () => undefined;

  constructor(later: (ms: number, callback: () => void) => () => void) {
    this.#later = later;
  }

  /**
   * Adds a share. At the threshold, wipes the shares and returns the key, which the caller then
   * owns. Throws `ShareError`.
   */
  add(text: string, source: SharesSource): SecretKey | undefined {
    // Shares of a set that a rekey has replaced are useless.
    if (this.#setId !== source.setId) this.#forget();
    const share = proveShare(text, source);
    this.#given.get(share.place)?.point.y.fill(0);
    this.#given.set(share.place, share);
    this.#setId = source.setId;
    this.#stopWaiting();
    if (this.#given.size < source.threshold) {
      this.#stopWaiting = this.#later(keptMs, () => {
        this.#forget();
      });
      return undefined;
    }
    try {
      return joinShares([...this.#given.values()]);
    } finally {
      this.#forget();
    }
  }

  progress({ setId, threshold, checks }: SharesSource): ShareProgress {
    const given = this.#setId === setId ? [...this.#given.keys()].sort((a, b) => a - b) : [];
    return { setId, threshold, count: checks.length, given };
  }

  [Symbol.dispose](): void {
    this.#forget();
  }

  #forget(): void {
    this.#stopWaiting();
    for (const { point } of this.#given.values()) point.y.fill(0);
    this.#given.clear();
    this.#setId = undefined;
  }
}
