// Certificates in files, as a node has them, and a log that remembers what it was told.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Log, LogFields } from "../../../src/core/observability/log.ts";
import type { CertificateTexts } from "../../../src/node/certificates/certificate-check.ts";

/** Writes them over those of before, and gives back where they are. */
export function written(folder: string, texts: CertificateTexts): CertificateTexts {
  const files = { cert: join(folder, "own.crt"), key: join(folder, "own.key") };
  writeFileSync(files.cert, texts.cert);
  writeFileSync(files.key, texts.key);
  if (texts.ca === undefined) return files;
  const ca = join(folder, "authorities.crt");
  writeFileSync(ca, texts.ca);
  return { ...files, ca };
}

export class RememberingLog implements Log {
  readonly told: string[] = [];

  readonly #tell = (sentence: string, fields: LogFields = {}): void => {
    this.told.push([sentence, fields.reason].filter(Boolean).join(": "));
  };

  readonly fatal = this.#tell;
  readonly error = this.#tell;
  readonly warn = this.#tell;
  readonly notice = this.#tell;
}
