// The only error that decryption throws.

/** `malformed`: unknown format. `not_authentic`: wrong key, wrong context, or modified data. */
export type OpenFailure = "malformed" | "not_authentic";

/** Reports the kind of failure, and never includes the input. */
export class OpenError extends Error {
  override readonly name = "OpenError";
  readonly failure: OpenFailure;

  constructor(failure: OpenFailure) {
    super(sentences[failure]);
    this.failure = failure;
  }
}

const sentences: Readonly<Record<OpenFailure, string>> = {
  malformed: "Cannot decrypt: the ciphertext has an unknown format",
  not_authentic: "Cannot decrypt: the key or context is wrong, or the ciphertext was modified",
};
