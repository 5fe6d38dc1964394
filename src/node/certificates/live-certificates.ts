// A certificate, its key and the authorities beside it, as they are in their files now: whoever
// speaks TLS is told when they have been replaced. What cannot be used is not taken, and the last
// that could be stays.
import { ConfigurationError } from "../../base/configuration-error.ts";
import type { Clock } from "../../base/clock.ts";
import type { EpochMs } from "../../base/ids.ts";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import type { Log } from "../../observability/log.ts";
import {
  objectionToNew,
  objectionToTexts,
  ownCertificate,
  validityOf,
  type Validity,
  type CertificateTexts,
} from "./certificate-check.ts";
import { ExpiryWarnings } from "./expiry-warnings.ts";

/** What the certificate is for: `server` for callers, `peer` for nodes and other regions. */
export type CertificateUse = "server" | "peer";

export interface CertificateState {
  readonly use: CertificateUse;
  readonly expiresAt: EpochMs;
  /** How often new ones were taken. */
  readonly replaced: number;
  /** How often files were found that cannot be used. */
  readonly refused: number;
}

export interface LiveCertificateParts {
  readonly use: CertificateUse;
  /** Their paths. */
  readonly files: CertificateTexts;
  readonly log: Log;
  readonly clock: Pick<Clock, "now">;
}

export class LiveCertificates {
  readonly #parts: LiveCertificateParts;
  readonly #warnings: ExpiryWarnings;
  readonly #listeners: (() => void)[] = [];
  #current: CertificateTexts;
  #validity: Validity;
  #replaced = 0;
  #refused = 0;
  /** What was wrong when it was last looked: that is told once. */
  #objection: string | undefined;

  /** Throws `ConfigurationError` when what is there at the start cannot be used at all. */
  constructor(parts: LiveCertificateParts) {
    const { use, files } = parts;
    this.#parts = parts;
    this.#warnings = new ExpiryWarnings(parts);
    const found = readTexts(files);
    const objection = typeof found === "string" ? found : objectionToTexts(found);
    if (typeof found === "string" || objection !== undefined) {
      throw new ConfigurationError(`tls.${use}: ${files.cert} cannot be used: ${objection ?? ""}.`);
    }
    this.#current = found;
    this.#validity = validityOf(ownCertificate(found));
  }

  /** As they are in use now. */
  get current(): CertificateTexts {
    return this.#current;
  }

  get state(): CertificateState {
    const { until: expiresAt } = this.#validity;
    const { use } = this.#parts;
    return { use, expiresAt, replaced: this.#replaced, refused: this.#refused };
  }

  /** Called back each time others are in use. */
  onReplaced(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Looks at the files. */
  look(): void {
    const { use, files, log, clock } = this.#parts;
    const found = readTexts(files);
    const objection = typeof found === "string" ? found : this.#objectionTo(found);
    if (objection !== undefined && objection !== this.#objection) {
      this.#refused += 1;
      log.error(`The new ${use} certificate cannot be used, and the last one stays in use`, {
        reason: objection,
      });
    }
    this.#objection = objection;
    if (objection === undefined && typeof found !== "string") this.#take(found);
    this.#warnings.look(this.#validity, clock.now());
  }

  #objectionTo(found: CertificateTexts): string | undefined {
    if (isSame(found, this.#current)) return undefined;
    return objectionToNew(found, ownCertificate(this.#current), this.#parts.clock.now());
  }

  #take(found: CertificateTexts): void {
    if (isSame(found, this.#current)) return;
    this.#current = found;
    this.#validity = validityOf(ownCertificate(found));
    this.#replaced += 1;
    const { until } = this.#validity;
    this.#parts.log.notice(`A new ${this.#parts.use} certificate is in use`, {
      reason: `good until ${new Date(until).toISOString()}`,
    });
    for (const listener of this.#listeners) listener();
  }
}

/** The texts, or why there are none. */
export function readTexts({ cert, key, ca }: CertificateTexts): CertificateTexts | string {
  try {
    return {
      cert: readTextFile(cert, maxFileBytes.certificates),
      key: readTextFile(key, maxFileBytes.certificates),
      ...(ca === undefined ? {} : { ca: readTextFile(ca, maxFileBytes.certificates) }),
    };
  } catch (error) {
    return `a file cannot be read (${readFailure(error)})`;
  }
}

function isSame(one: CertificateTexts, other: CertificateTexts): boolean {
  return one.cert === other.cert && one.key === other.key && one.ca === other.ca;
}
