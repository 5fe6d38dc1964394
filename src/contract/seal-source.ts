// Where the key comes from that opens a region's keys, if not from a file on every node: plain
// data, for the replicated state and for the one who has to bring the key.

/** Everything in it may be read by anybody who reads the store: none of it opens anything alone. */
export type SealSource =
  /** Derived from what a person knows, with scrypt. */
  | {
      readonly kind: "passphrase";
      readonly salt: Uint8Array;
      /** scrypt's N is two to the power of this. */
      readonly costLog2: number;
    }
  /** Split among people, of whom `threshold` have to come together. */
  | {
      readonly kind: "shares";
      /** Tells one splitting from another. */
      readonly setId: string;
      readonly threshold: number;
      /** One for each share, in the order they were handed out. */
      readonly checks: readonly ShareCheck[];
    }
  /** Wrapped by a key management service or a security module that a program of the node asks. */
  | { readonly kind: "command"; readonly wrappedKey: Uint8Array };

/** Tells a right share from a wrong one, and gives neither away. */
export interface ShareCheck {
  /** Where the share lies on the polynomial: 1 to 255. */
  readonly x: number;
  readonly digest: Uint8Array;
}
