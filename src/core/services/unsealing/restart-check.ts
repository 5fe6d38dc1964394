// Whether a node would unseal itself after a restart. A running node does not need its unseal key,
// so it would not notice that a rekey has made its key file useless.
import {
  errorOf,
  warningOf,
  type Freshness,
  type Problem,
} from "../../../contract/health/finding.ts";
import { KeyringError, type KeyringHome } from "../../crypto/keyring-fields.ts";
import { openRootKey } from "../../crypto/open-keyring.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import { isKeySourceError, type UnsealKeySource } from "./unseal-key-sources.ts";
import type { KeyProgramTest } from "./key-program-test.ts";

const staysSealed = "The node would stay sealed after a restart";

export interface RestartSetting {
  readonly record: KeyringRecord;
  readonly home: KeyringHome;
  readonly sources: readonly UnsealKeySource[];
}

export async function restartProblem(
  setting: RestartSetting,
  programTest: KeyProgramTest,
  freshness: Freshness,
): Promise<Problem | undefined> {
  const { record, sources } = setting;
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
  const attempt = (): Promise<string | undefined> => tryUnsealing({ ...setting, sources: fitting });
  if (kind === "command") {
    const subject = JSON.stringify([record.sealId, fitting.map(({ program }) => program)]);
    return programTest.findProblem(subject, freshness, attempt);
  }
  if ((await attempt()) === undefined) return undefined;
  const file = fitting[0]?.file ?? "its key file";
  return errorOf(
    `${staysSealed}: ${file} is unreadable, or is not the current unseal key.`,
    `Copy the current unseal key to ${file}, with mode 600. Keep the old key for older backups.`,
  );
}

/** Does what a restart would, and discards the keys. Returns why no source works, if none does. */
async function tryUnsealing({
  record,
  home,
  sources,
}: RestartSetting): Promise<string | undefined> {
  const causes: string[] = [];
  for (const source of sources) {
    try {
      using unsealKey = await source.fetch(record.source, record.sealedIn);
      openRootKey(record, { home, unsealKey })[Symbol.dispose]();
      return undefined;
    } catch (error) {
      if (!isKeySourceError(error) && !(error instanceof KeyringError)) throw error;
      causes.push(error.message);
    }
  }
  return causes.join("; ");
}
