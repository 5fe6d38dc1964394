// The shares of an unseal key that were given to this node, until there are enough. Only a share
// that was proved counts, each in a place of its own: a wrong one, or one given twice, neither
// helps nor undoes what others gave.
import type { ShareProgress } from "../../contract/local/node-order.ts";
import {
  joinShares,
  proveShare,
  type ProvedShare,
  type SharesSource,
} from "../../crypto/key-shares.ts";
import type { SecretKey } from "../../crypto/secret-key.ts";

/** Shares that nobody adds to are forgotten after an hour. */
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
   * Takes a share. Gives the key, which is the caller's, once there are enough, and forgets them.
   * Throws `ShareError`.
   */
  add(text: string, source: SharesSource): SecretKey | undefined {
    // Those of a set that was replaced open nothing any more.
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
