// Commands on the region's own keys: making them, once, and putting their root key under another
// seal.
import { accept } from "../contract/errors/errors.ts";
import type { SealSource } from "../contract/seal-source.ts";
import type { KeyringRecord, RootSeal } from "../keys/keyring-record.ts";
import type { Applied } from "./applied.ts";
import type { Command } from "./command.ts";
import type { RowChange, StateView } from "./state-view.ts";

/** Gives the region its keys. The first one wins; a later one is answered with what is there. */
export interface InitializeKeys {
  readonly kind: "initialize_keys";
  readonly keyring: KeyringRecord;
}

export interface InitializeKeysReply {
  readonly keyring: KeyringRecord;
}

/** Puts another seal in the place of the one it names: the root key below stays the same. */
export interface ReplaceSeal {
  readonly kind: "replace_seal";
  /** The `sealId` that is to go. If it has gone already, nothing changes. */
  readonly replaces: string;
  readonly seal: RootSeal;
}

export interface ReplaceSealReply {
  /** The seal that stands now; absent while the region has no keys. */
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

/** The first keys stay: whoever comes later is told what there is, and uses that. */
function initializeKeys(existing: KeyringRecord | undefined, { keyring }: InitializeKeys): Applied {
  if (existing !== undefined) {
    return { changes: [], outcome: accept(undefined, { keyring: existing }) };
  }
  return { changes: [written(keyring)], outcome: accept(undefined, { keyring }) };
}

/** In one row, so that one of the two seals opens the root key at any moment, and never neither. */
function replaceSeal(
  existing: KeyringRecord | undefined,
  { replaces, seal }: ReplaceSeal,
): Applied {
  if (existing?.sealId !== replaces) {
    return { changes: [], outcome: accept(undefined, { sealId: existing?.sealId }) };
  }
  const record: Omit<KeyringRecord, "source"> & { source?: SealSource } = { ...existing, ...seal };
  // Under a key file a record has none, and the one before may have had one.
  if (seal.source === undefined) delete record.source;
  return {
    changes: [written(record)],
    outcome: accept(undefined, { sealId: seal.sealId }),
  };
}

function written(record: KeyringRecord): RowChange {
  return { row: "keyring", record };
}
