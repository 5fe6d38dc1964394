// Commands on the region's keyring: initializing it once, and rewrapping its root key under another
// unseal key.
import { accept } from "../../contract/errors/errors.ts";
import type { SealSource } from "../../contract/seal-source.ts";
import type { KeyringRecord, RootSeal } from "../keys/keyring-record.ts";
import type { Applied } from "./applied.ts";
import type { Command } from "./command.ts";
import type { RowChange, StateView } from "./state-view.ts";

/** Stores the region's keyring. The first command wins; later ones return the stored keyring. */
export interface InitializeKeys {
  readonly kind: "initialize_keys";
  readonly keyring: KeyringRecord;
}

export interface InitializeKeysReply {
  readonly keyring: KeyringRecord;
}

/** Replaces the seal (the wrapped root key). The root key itself does not change. */
export interface ReplaceSeal {
  readonly kind: "replace_seal";
  /** The `sealId` to replace. If it is not the current one, nothing changes. */
  readonly replaces: string;
  readonly seal: RootSeal;
}

export interface ReplaceSealReply {
  /** The current seal; undefined if the region has no keyring yet. */
  readonly sealId: string | undefined;
}

export type KeysCommand = InitializeKeys | ReplaceSeal;

export function isOfKeys(command: Command): command is KeysCommand {
  return command.kind === "initialize_keys" || command.kind === "replace_seal";
}

export function applyToKeys(view: StateView, command: KeysCommand): Applied {
  const existing = view.keyring();
  return command.kind === "initialize_keys"
    ? initializeKeys(existing, command)
    : replaceSeal(existing, command);
}

/** Never overwrites a keyring: a later proposer receives the stored one and must use it. */
function initializeKeys(existing: KeyringRecord | undefined, { keyring }: InitializeKeys): Applied {
  if (existing !== undefined) {
    return { changes: [], outcome: accept(undefined, { keyring: existing }) };
  }
  return { changes: [written(keyring)], outcome: accept(undefined, { keyring }) };
}

/** Writes a single row, so that at every moment either the old or the new seal is stored. */
function replaceSeal(
  existing: KeyringRecord | undefined,
  { replaces, seal }: ReplaceSeal,
): Applied {
  if (existing?.sealId !== replaces) {
    return { changes: [], outcome: accept(undefined, { sealId: existing?.sealId }) };
  }
  const record: Omit<KeyringRecord, "source"> & { source?: SealSource } = { ...existing, ...seal };
  // A seal that uses a key file has no `source`, so drop the one left by the previous seal.
  if (seal.source === undefined) delete record.source;
  return {
    changes: [written(record)],
    outcome: accept(undefined, { sealId: seal.sealId }),
  };
}

function written(record: KeyringRecord): RowChange {
  return { row: "keyring", record };
}
