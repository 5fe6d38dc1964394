// libsodium's sealed box, with which GitHub receives a secret. The library has about 400 KiB of
// WebAssembly, so it loads only when a sync first writes to GitHub.

/** Returns undefined for a key that libsodium rejects, such as one of 32 zero bytes. */
export type SealBox = (plaintext: string, publicKey: Uint8Array) => Uint8Array | undefined;

export const publicKeyBytes = 32;

export async function loadSealedBox(): Promise<SealBox> {
  const { default: sodium } = await import("libsodium-wrappers");
  await sodium.ready;
  return (plaintext, publicKey) => {
    try {
      return sodium.crypto_box_seal(plaintext, publicKey);
    } catch {
      return undefined;
    }
  };
}
