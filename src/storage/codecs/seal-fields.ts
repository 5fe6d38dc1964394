// How a region's unseal key is had, as fields of the messages in log.proto and back.
import type { SealSource, ShareCheck } from "../../contract/seal-source.ts";
import type { RootSeal } from "../../keys/keyring-record.ts";
import { counterOf, MalformedBytesError, present, type Fields } from "./internal-codec.ts";

function sealSourceTo(source: SealSource): Fields<"SealSource"> {
  switch (source.kind) {
    case "passphrase":
      return { passphrase: { salt: source.salt, costLog2: source.costLog2 } };
    case "shares": {
      const { setId, threshold, checks } = source;
      return {
        shares: { setId, threshold, checks: checks.map(({ x, digest }) => ({ x, digest })) },
      };
    }
    case "command":
      return { command: { wrappedKey: source.wrappedKey } };
  }
}

function sealSourceFrom(field: Fields<"SealSource">): SealSource {
  const { passphrase, shares, command } = field;
  if (passphrase) {
    const costLog2 = counterOf(passphrase.costLog2, "the cost of a passphrase");
    return { kind: "passphrase", salt: passphrase.salt ?? new Uint8Array(), costLog2 };
  }
  if (shares) {
    return {
      kind: "shares",
      setId: shares.setId ?? "",
      threshold: counterOf(shares.threshold, "how many shares are needed"),
      checks: (shares.checks ?? []).map(checkFrom),
    };
  }
  if (command) return { kind: "command", wrappedKey: command.wrappedKey ?? new Uint8Array() };
  throw new MalformedBytesError("Cannot read a seal: its kind is not known");
}

export function rootSealTo({ source, ...fields }: RootSeal): Fields<"RootSeal"> {
  const { sealId, unsealCommitment, sealedRootKey } = fields;
  const had = source === undefined ? {} : { source: sealSourceTo(source) };
  return { sealId, unsealCommitment, sealedRootKey, ...had };
}

/** Of a `RootSeal`, or of the same fields of a `Keyring`. */
export function rootSealFrom(field: Fields<"RootSeal"> | null | undefined): RootSeal {
  const { sealId, unsealCommitment, sealedRootKey, source } = present(field, "a seal");
  return {
    sealId: sealId ?? "",
    unsealCommitment: unsealCommitment ?? new Uint8Array(),
    sealedRootKey: sealedRootKey ?? new Uint8Array(),
    ...(source ? { source: sealSourceFrom(source) } : {}),
  };
}

function checkFrom({ x, digest }: Fields<"ShareCheck">): ShareCheck {
  return { x: counterOf(x, "the place of a share"), digest: digest ?? new Uint8Array() };
}
