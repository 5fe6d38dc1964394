// The secret that the members of a self-forming region share (`holdfast server auto`). It is only
// ever the input of HKDF: peers see message authentication codes, never the secret.
import { createHmac, hkdfSync } from "node:crypto";
import { isSameSecret } from "../../base/same-secret.ts";
import { mintAccessKey, mintToken, type AccessKeyPair } from "./credential-text.ts";

/** An impostor can test guesses against a MAC offline, so the secret must be long and random. */
export const minClusterSecretLength = 32;

export class ClusterSecret {
  readonly #secret: string;

  constructor(secret: string) {
    this.#secret = secret;
  }

  /** The first field names the kind of message, so that one kind cannot pass for another. */
  mac(fields: readonly string[]): string {
    return createHmac("sha256", this.#derive(["discovery"], 32))
      .update(JSON.stringify(fields))
      .digest("base64url");
  }

  verify(fields: readonly string[], mac: string): boolean {
    return isSameSecret(Buffer.from(this.mac(fields)), Buffer.from(mac));
  }

  /** Credentials of the region's first user. A restored region's new cluster ID gives new ones. */
  firstCredentials(clusterId: string): AccessKeyPair & { readonly token: string } {
    let count = 0;
    const entropy = {
      bytes: (length: number) => this.#derive(["first-user", clusterId, `${count++}`], length),
    };
    return { token: mintToken(entropy).token, ...mintAccessKey(entropy) };
  }

  #derive(context: readonly string[], length: number): Uint8Array {
    const salt = "holdfast/v1/cluster-secret";
    return new Uint8Array(hkdfSync("sha256", this.#secret, salt, JSON.stringify(context), length));
  }
}
