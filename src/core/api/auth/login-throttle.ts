// Throttles failed authentication, counted per source network and per access key ID. The first few
// failures get an immediate response; later ones are delayed. A caller who authenticates is never
// delayed, even after failures from the same network or with the same key.
import { setTimeout as pauseFor } from "node:timers/promises";
import type { Clock } from "../../../base/clock.ts";
import { refuseCall, type RefusedError } from "../../../contract/errors/errors.ts";
import { TokenBuckets } from "../../../base/token-buckets.ts";
import type { OnLimit } from "../../../contract/limit-names.ts";
import { callerNetwork } from "./client-address.ts";

export interface ThrottleSettings {
  /** Failures per minute, per network or access key, that get an immediate response. */
  readonly perMinute: number;
  /** How long the response to each further failure is delayed. */
  readonly delayMs: number;
  /** How many may wait concurrently; the next is rejected immediately. */
  readonly waiting: number;
}

export const defaultThrottle: ThrottleSettings = {
  perMinute: 10,
  delayMs: 1_000,
  waiting: 256,
};

export interface FailedLogin {
  /** The client's IP address. */
  readonly address: string | undefined;
  /** As presented in the request: the key may not exist. */
  readonly accessKeyId: string | undefined;
  /** The error to return, unless too many failures are already waiting. */
  readonly refused: RefusedError;
}

interface LoginThrottleDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly settings?: ThrottleSettings;
  readonly pause?: (ms: number) => Promise<unknown>;
  readonly onLimit?: OnLimit;
}

/** The maximum number of networks, and of access keys, that are tracked. */
const maxCachedKeys = 10_000;
/** One network may hold at most 1/`networkDivisor` of the waiting slots. */
const networkDivisor = 8;

export class LoginThrottle {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #settings: ThrottleSettings;
  readonly #pause: (ms: number) => Promise<unknown>;
  readonly #onLimit: OnLimit | undefined;
  readonly #networks: TokenBuckets;
  readonly #accessKeys: TokenBuckets;
  /** The number of delayed responses per network. */
  readonly #waiting = new Map<string, number>();
  #waitingInAll = 0;

  constructor(deps: LoginThrottleDeps) {
    const { clock, settings = defaultThrottle, pause = pauseUnseen, onLimit } = deps;
    this.#clock = clock;
    this.#onLimit = onLimit;
    this.#settings = settings;
    this.#pause = pause;
    const { perMinute } = settings;
    const buckets = { capacity: perMinute, perSecond: perMinute / 60, keys: maxCachedKeys };
    this.#networks = new TokenBuckets(buckets);
    this.#accessKeys = new TokenBuckets(buckets);
  }

  /**
   * Resolves, after any delay, with the error to return: `refused`, or immediately `rate_exceeded`
   * if too many responses are already delayed.
   */
  async hold({ address, accessKeyId, refused }: FailedLogin): Promise<RefusedError> {
    const network = callerNetwork(address);
    if (this.#isWithinRate(network, accessKeyId)) return refused;
    const { delayMs, waiting } = this.#settings;
    if (this.#waitingInAll >= waiting) {
      return refuseCall("rate_exceeded", { of: "waiting_sign_ins" });
    }
    const ofNetwork = this.#waiting.get(network) ?? 0;
    if (ofNetwork * networkDivisor >= waiting) {
      return refuseCall("rate_exceeded", { of: "waiting_sign_ins_per_address" });
    }
    this.#waitingInAll += 1;
    this.#waiting.set(network, ofNetwork + 1);
    try {
      await this.#pause(delayMs);
    } finally {
      this.#waitingInAll -= 1;
      this.#leave(network);
    }
    return refused;
  }

  #isWithinRate(network: string, accessKeyId: string | undefined): boolean {
    const nowMs = this.#clock.monotonicMs();
    const isNetworkWithin = this.#networks.take(network, nowMs);
    const isKeyWithin = accessKeyId === undefined || this.#accessKeys.take(accessKeyId, nowMs);
    if (!isNetworkWithin) this.#onLimit?.("failed_sign_ins_per_address");
    if (!isKeyWithin) this.#onLimit?.("failed_sign_ins_per_access_key");
    return isNetworkWithin && isKeyWithin;
  }

  #leave(network: string): void {
    const left = (this.#waiting.get(network) ?? 1) - 1;
    if (left === 0) this.#waiting.delete(network);
    else this.#waiting.set(network, left);
  }
}

/** The timer does not keep the process alive. */
function pauseUnseen(ms: number): Promise<unknown> {
  return pauseFor(ms, undefined, { ref: false });
}
