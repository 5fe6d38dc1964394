// Node.js 20 deadlocks if it collects the job of `generateKeyPairSync` while it exports one of the
// keys as a JWK, because both take the key's lock. A copy of the key has a lock of its own.
import { createPrivateKey, createPublicKey, type KeyPairKeyObjectResult } from "node:crypto";

export function detached(pair: KeyPairKeyObjectResult): KeyPairKeyObjectResult {
  const privateKey = createPrivateKey(pair.privateKey.export({ type: "pkcs8", format: "pem" }));
  return { privateKey, publicKey: createPublicKey(privateKey) };
}
