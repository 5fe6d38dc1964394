// Says in the log that a certificate will expire: once a day from when a fifth of its life is left,
// or thirty days. Whoever renews certificates by a program does so long before that.
import type { EpochMs } from "../../base/ids.ts";
import type { Log } from "../../observability/log.ts";
import type { Validity } from "./certificate-check.ts";

const dayMs = 86_400_000;
const longestMs = 30 * dayMs;
const shareOfLife = 5;

export interface ExpiryWarningParts {
  readonly use: string;
  readonly log: Pick<Log, "warn" | "error">;
}

export function expiresSoon({ from, until }: Validity, now: EpochMs): boolean {
  return until - now <= Math.min((until - from) / shareOfLife, longestMs);
}

export class ExpiryWarnings {
  readonly #parts: ExpiryWarningParts;
  #toldAt: EpochMs | undefined;

  constructor(parts: ExpiryWarningParts) {
    this.#parts = parts;
  }

  /** Called now and then with the certificate that is in use. */
  look(validity: Validity, now: EpochMs): void {
    const { until } = validity;
    const leftMs = until - now;
    if (!expiresSoon(validity, now)) {
      this.#toldAt = undefined;
      return;
    }
    if (this.#toldAt !== undefined && now - this.#toldAt < dayMs) return;
    this.#toldAt = now;
    const { use, log } = this.#parts;
    const reason = `good until ${new Date(until).toISOString()}`;
    if (leftMs > 0) log.warn(`The ${use} certificate expires soon: replace its files`, { reason });
    else log.error(`The ${use} certificate has expired: replace its files`, { reason });
  }
}
