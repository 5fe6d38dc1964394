// Whether a node would unseal itself after a restart. A running node does not need its unseal key,
// so it would not notice that a rekey has made its key file useless.
import { errorOf, warningOf, type Problem } from "../../../contract/health/finding.ts";
import { KeyringError, type KeyringHome } from "../../crypto/keyring-fields.ts";
import { openRootKey } from "../../crypto/open-keyring.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import { isKeySourceError, type UnsealKeySource } from "./unseal-key-sources.ts";

const staysSealed = "The node would stay sealed after a restart";

/** Does not run a key program, because every metrics scrape calls this function. */
export async function restartProblem(
  record: KeyringRecord,
  home: KeyringHome,
  sources: readonly UnsealKeySource[],
): Promise<Problem | undefined> {
  // Without a source, the operator has chosen to unseal it manually.
  if (sources.length === 0) return undefined;
  const kind = record.source?.kind ?? "key_file";
  if (kind === "passphrase" || kind === "shares") {
    return warningOf(
      `${staysSealed} until it is unsealed manually: its configured key is no longer used.`,
      'Set "unseal" in its configuration to [{"kind": "by_hand"}], and restart it.',
    );
  }
  const fitting = sources.filter((source) => source.kind === kind);
  if (fitting.length === 0) {
    const needed = kind === "command" ? "key program" : "key file";
    return errorOf(
      `${staysSealed}: the region's keys need a ${needed}, and it has none.`,
      `Add the ${needed} under "unseal" in its configuration, and restart it.`,
    );
  }
  return kind === "command" ? undefined : keyFileProblem(record, home, fitting);
}

async function keyFileProblem(
  record: KeyringRecord,
  home: KeyringHome,
  sources: readonly UnsealKeySource[],
): Promise<Problem | undefined> {
  for (const source of sources) if (await opens(source, record, home)) return undefined;
  const file = sources[0]?.file ?? "its key file";
  return errorOf(
    `${staysSealed}: ${file} is unreadable, or is not the current unseal key.`,
    `Copy the current unseal key to ${file}, with mode 600. Keep the old key for older backups.`,
  );
}

async function opens(
  source: UnsealKeySource,
  record: KeyringRecord,
  home: KeyringHome,
): Promise<boolean> {
  try {
    using unsealKey = await source.fetch(record.source, record.sealedIn);
    openRootKey(record, { home, unsealKey })[Symbol.dispose]();
    return true;
  } catch (error) {
    if (isKeySourceError(error) || error instanceof KeyringError) return false;
    throw error;
  }
}
