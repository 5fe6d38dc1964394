// X25519 and Ed25519 key pairs, derived from 32-byte seeds: the key that signs a region's audit
// logs, and the pair of keys by which regions authenticate each other.
import {
  createPrivateKey,
  createPublicKey,
  hkdfSync,
  verify,
  type KeyObject,
  sign,
  diffieHellman,
} from "node:crypto";
import { inspect } from "node:util";
import { concat } from "../../base/bytes.ts";
import { contextOf, type Purpose, purposes } from "./purpose.ts";
import { keyBytes, type SecretKey } from "./secret-key.ts";
import { OpenError } from "./open-error.ts";

const signatureBytes = 64;

/** The last byte of each curve's OID, the only difference in their DER prefixes (RFC 8410). */
const curves = { x25519: 0x6e, ed25519: 0x70 } as const;
type Curve = keyof typeof curves;

export function isSignedBy(
  signing: Uint8Array,
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  if (signing.length !== keyBytes || signature.length !== signatureBytes) return false;
  return verify(null, message, publicKey("ed25519", signing), signature);
}

/** Derives a seed for one purpose. The caller keeps ownership of `seed`. */
function derivedSeed(seed: SecretKey, purpose: Purpose): Uint8Array {
  const context = contextOf(purpose, []);
  return new Uint8Array(hkdfSync("sha256", seed.reveal(), new Uint8Array(0), context, keyBytes));
}

/** The seed is wiped. */
function privateKey(curve: Curve, seed: Uint8Array): KeyObject {
  const prefix = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, curves[curve], 4, 0x22, 4, 0x20];
  const der = concat([Uint8Array.from(prefix), seed]);
  // Pass a view: a copy would stay, unwiped, in the pool that Node's small buffers share.
  const key = createPrivateKey({ key: Buffer.from(der.buffer), format: "der", type: "pkcs8" });
  der.fill(0);
  seed.fill(0);
  return key;
}

function publicKey(curve: Curve, bytes: Uint8Array): KeyObject {
  // JWK (RFC 8037): OpenSSL parses DER ten times slower, and a replication batch needs three keys.
  const crv = curve === "x25519" ? "X25519" : "Ed25519";
  const x = Buffer.from(bytes).toString("base64url");
  return createPublicKey({ key: { kty: "OKP", crv, x }, format: "jwk" });
}

function publicBytes(pair: KeyObject): Uint8Array {
  const der = createPublicKey(pair).export({ format: "der", type: "spki" });
  return Uint8Array.from(der.subarray(-keyBytes));
}

export class AuditSigner {
  /** 32 bytes; the same for as long as the region has its root key. */
  readonly publicKey: Uint8Array;
  readonly #key: KeyObject;

  /** The caller keeps ownership of the root key. */
  constructor(rootKey: SecretKey) {
    this.#key = privateKey("ed25519", derivedSeed(rootKey, purposes.auditSigning));
    this.publicKey = publicBytes(this.#key);
  }

  sign(message: Uint8Array): Uint8Array {
    return Uint8Array.from(sign(null, message, this.#key));
  }

  toJSON(): string {
    return "[audit signer]";
  }

  [inspect.custom](): string {
    return "[audit signer]";
  }
}

/** The public keys that a region sends to other regions, 32 bytes each. */
export interface LinkPublicKeys {
  readonly agreement: Uint8Array;
  readonly signing: Uint8Array;
}

export class LinkKeys {
  readonly publicKeys: LinkPublicKeys;
  readonly #agreement: KeyObject;
  readonly #signing: KeyObject;

  /** The caller keeps ownership of the seed. */
  constructor(seed: SecretKey) {
    this.#agreement = privateKey("x25519", derivedSeed(seed, purposes.regionAgreement));
    this.#signing = privateKey("ed25519", derivedSeed(seed, purposes.regionSigning));
    this.publicKeys = {
      agreement: publicBytes(this.#agreement),
      signing: publicBytes(this.#signing),
    };
  }

  /** X25519 key agreement. Throws `OpenError` for a malformed or small-order public key. */
  agree(other: Uint8Array): Uint8Array {
    return agreed(this.#agreement, other);
  }

  sign(message: Uint8Array): Uint8Array {
    return Uint8Array.from(sign(null, message, this.#signing));
  }

  toJSON(): string {
    return "[region keys]";
  }

  [inspect.custom](): string {
    return "[region keys]";
  }
}

/** X25519 key agreement with an ephemeral key pair made from `seed`, which is wiped. */
export function agreeOnce(
  seed: Uint8Array,
  other: Uint8Array,
): { readonly publicKey: Uint8Array; readonly shared: Uint8Array } {
  const pair = privateKey("x25519", seed);
  return { publicKey: publicBytes(pair), shared: agreed(pair, other) };
}

function agreed(own: KeyObject, other: Uint8Array): Uint8Array {
  if (other.length !== keyBytes) throw new OpenError("malformed");
  try {
    const shared = diffieHellman({ privateKey: own, publicKey: publicKey("x25519", other) });
    return Uint8Array.from(shared);
  } catch {
    // OpenSSL rejects small-order points, whose shared secret would be zero for every key.
    throw new OpenError("not_authentic");
  }
}
