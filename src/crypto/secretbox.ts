// NaCl's secretbox (XSalsa20-Poly1305), by tweetnacl, or by libsodium where the optional package
// `sodium-native` could be installed: the same bytes in a fifth of the time.
import nacl from "tweetnacl";
import { hasSameBytes, shortLivedBytes } from "../base/bytes.ts";
import { sodium as installed } from "./sodium.ts";

export const nonceBytes = nacl.secretbox.nonceLength;
/** How much longer a box is than what is in it. */
export const boxOverheadBytes = nacl.secretbox.overheadLength;

export interface Secretbox {
  /** Gives bytes to be copied by whoever keeps them. */
  seal(plaintext: Uint8Array, nonce: Uint8Array, key: Uint8Array): Uint8Array;
  /** Fresh bytes, which the caller wipes; nothing for a box of another key, nonce or content. */
  open(box: Uint8Array, nonce: Uint8Array, key: Uint8Array): Uint8Array | undefined;
}

export const portableSecretbox: Secretbox = {
  seal: (plaintext, nonce, key) => nacl.secretbox(plaintext, nonce, key),
  open: (box, nonce, key) => {
    const opened = nacl.secretbox.open(box, nonce, key);
    if (opened === null) return undefined;
    // What nacl gives is a window into a larger buffer, of which all is wiped.
    const plaintext = Uint8Array.from(opened);
    new Uint8Array(opened.buffer).fill(0);
    return plaintext;
  },
};

/** Nothing where the package is not there, or was built for another machine. */
export function nativeSecretbox(): Secretbox | undefined {
  const sodium = installed;
  if (sodium === undefined) return undefined;
  const native: Secretbox = {
    seal: (plaintext, nonce, key) => {
      const box = shortLivedBytes(plaintext.length + boxOverheadBytes);
      sodium.crypto_secretbox_easy(box, plaintext, nonce, key);
      return box;
    },
    open: (box, nonce, key) => {
      if (box.length < boxOverheadBytes) return undefined;
      const plaintext = new Uint8Array(box.length - boxOverheadBytes);
      return sodium.crypto_secretbox_open_easy(plaintext, box, nonce, key) ? plaintext : undefined;
    },
  };
  return isAlike(native) ? native : undefined;
}

/** What it seals now must open for ever, on machines that do not have it too. */
function isAlike(native: Secretbox): boolean {
  const [plaintext, nonce, key] = [100, nonceBytes, 32].map((length) =>
    Uint8Array.from({ length }, (_, at) => (at * 7) & 0xff),
  ) as [Uint8Array, Uint8Array, Uint8Array];
  const box = portableSecretbox.seal(plaintext, nonce, key);
  const opened = native.open(box, nonce, key);
  return (
    hasSameBytes(native.seal(plaintext, nonce, key), box) &&
    opened !== undefined &&
    hasSameBytes(opened, plaintext)
  );
}

export const secretbox: Secretbox = nativeSecretbox() ?? portableSecretbox;
