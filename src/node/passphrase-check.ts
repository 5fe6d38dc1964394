// Whether the file of `--passphrase-file` would unseal the node after a restart. A rekey makes that
// file useless, and the running node would not notice.
import { statSync } from "node:fs";
import { linesIn, readFailure, readTextFile } from "../base/text-file.ts";
import { errorOf, type Problem } from "../contract/health/finding.ts";
import { isUnsealKeyOf } from "../core/crypto/open-keyring.ts";
import { passphraseKey } from "../core/crypto/passphrase-key.ts";
import type { KeyringRecord } from "../core/keys/keyring-record.ts";

const maxBytes = 16 * 1024;

export class PassphraseCheck {
  readonly #file: string;
  /** Deriving a key is slow by design, so a result stands until the seal or the file changes. */
  #last: { readonly subject: string; readonly unseals: Promise<boolean> } | undefined;

  constructor(file: string) {
    this.#file = file;
  }

  /** An operator who has removed the file, or has handed out shares, unseals manually. */
  async findProblem(record: KeyringRecord): Promise<Problem | undefined> {
    const file = this.#file;
    const staysSealed = "The node would stay sealed after a restart";
    try {
      const stats = statSync(file, { throwIfNoEntry: false });
      if (stats?.isFile() !== true || record.source?.kind === "shares") return undefined;
      const subject = [record.sealId, stats.ino, stats.ctimeMs].join();
      if (this.#last?.subject !== subject) {
        this.#last = { subject, unseals: unseals(record, linesIn(readTextFile(file, maxBytes))) };
      }
    } catch (error) {
      return errorOf(`${staysSealed}: ${file} cannot be read (${readFailure(error)}).`);
    }
    if (await this.#last.unseals) return undefined;
    return errorOf(
      `${staysSealed}: ${file} does not contain the current passphrase.`,
      `Write the current passphrase to ${file}, or remove that file and unseal the node manually. Keep the old passphrase for older backups.`,
    );
  }
}

async function unseals(record: KeyringRecord, [line]: readonly string[]): Promise<boolean> {
  if (line === undefined || record.source?.kind !== "passphrase") return false;
  using key = await passphraseKey(line, record.source);
  return isUnsealKeyOf(record, key);
}
