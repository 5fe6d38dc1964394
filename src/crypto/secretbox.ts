// NaCl's secretbox (XSalsa20-Poly1305), by tweetnacl, or by libsodium where the package has a
// binary for the platform: the same bytes in a fifth of the time.
import nacl from "tweetnacl";
import { hasSameBytes } from "../base/bytes.ts";
import { sodium as installed } from "./sodium.ts";

export const nonceBytes = nacl.secretbox.nonceLength;
/** How much longer a box is than what is in it. */
export const boxOverheadBytes = nacl.secretbox.overheadLength;

export interface Secretbox {
  /** Fills `box`, which is longer than the plaintext by `boxOverheadBytes`. */
  seal(box: Uint8Array, plaintext: Uint8Array, nonce: Uint8Array, key: Uint8Array): void;
  /**
   * Fills `plaintext`, which is shorter than the box by as much. False for a box of another key,
   * nonce or content: nothing of it is in `plaintext` then.
   */
  open(plaintext: Uint8Array, box: Uint8Array, nonce: Uint8Array, key: Uint8Array): boolean;
}

export const portableSecretbox: Secretbox = {
  seal: (box, plaintext, nonce, key) => {
    box.set(nacl.secretbox(plaintext, nonce, key));
  },
  open: (plaintext, box, nonce, key) => {
    const opened = nacl.secretbox.open(box, nonce, key);
    if (opened === null) return false;
    plaintext.set(opened);
    // What nacl gives is a window into a larger buffer, of which all is wiped.
    new Uint8Array(opened.buffer).fill(0);
    return true;
  },
};

/** Nothing where the package is not there, or was built for another machine. */
export function nativeSecretbox(): Secretbox | undefined {
  const sodium = installed;
  if (sodium === undefined) return undefined;
  const native: Secretbox = {
    seal: sodium.crypto_secretbox_easy,
    open: (plaintext, box, nonce, key) =>
      box.length >= boxOverheadBytes &&
      sodium.crypto_secretbox_open_easy(plaintext, box, nonce, key),
  };
  return isAlike(native) ? native : undefined;
}

/** What it seals now must open for ever, on machines that do not have it too. */
function isAlike(native: Secretbox): boolean {
  const [plaintext, nonce, key] = [100, nonceBytes, 32].map((length) =>
    Uint8Array.from({ length }, (_, at) => (at * 7) & 0xff),
  ) as [Uint8Array, Uint8Array, Uint8Array];
  const box = nacl.secretbox(plaintext, nonce, key);
  const [sealed, opened] = [new Uint8Array(box.length), new Uint8Array(plaintext.length)];
  native.seal(sealed, plaintext, nonce, key);
  const isOpen = native.open(opened, box, nonce, key);
  return isOpen && hasSameBytes(sealed, box) && hasSameBytes(opened, plaintext);
}

export const secretbox: Secretbox = nativeSecretbox() ?? portableSecretbox;
