// The seal of a root key in each of the ways in which its unseal key is had.
import type { SealSource } from "../../../src/contract/seal-source.ts";
import type { ReplaceSeal } from "../../../src/core/machine/keyring-commands.ts";

const bytes = (first: number, length: number): Uint8Array =>
  Uint8Array.from({ length }, (_, place) => first + place);

/** All but a key file, for which there is nothing to say. */
export const sealSources: readonly SealSource[] = [
  { kind: "passphrase", salt: bytes(7, 16), costLog2: 17 },
  {
    kind: "shares",
    setId: "a1b2c3d4e5f60718",
    threshold: 2,
    checks: [
      { x: 1, digest: bytes(8, 8) },
      { x: 255, digest: bytes(9, 8) },
    ],
  },
  { kind: "command", wrappedKey: bytes(10, 8) },
];

export const sealReplacements: readonly ReplaceSeal[] = [
  {},
  ...sealSources.map((source) => ({ source })),
].map((had) => ({
  kind: "replace_seal",
  replaces: "seal-1",
  seal: {
    sealId: "seal-2",
    unsealCommitment: bytes(1, 8),
    sealedRootKey: bytes(2, 8),
    ...had,
  },
}));
