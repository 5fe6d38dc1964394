// Computes PostgreSQL's password verifiers: SCRAM-SHA-256 (RFC 5803) and the older MD5. One is sent
// instead of the password, which therefore appears in no statement, log or statistics.
import { createHash, createHmac, pbkdf2Sync } from "node:crypto";

export interface ScramParameters {
  readonly salt: Uint8Array;
  readonly rounds: number;
}

export function scramVerifier(password: string, { salt, rounds }: ScramParameters): string {
  const salted = pbkdf2Sync(prepared(password), salt, rounds, 32, "sha256");
  const clientKey = createHmac("sha256", salted).update("Client Key").digest();
  const storedKey = createHash("sha256").update(clientKey).digest("base64");
  const serverKey = createHmac("sha256", salted).update("Server Key").digest("base64");
  const shownSalt = Buffer.from(salt).toString("base64");
  return `SCRAM-SHA-256$${rounds}:${shownSalt}$${storedKey}:${serverKey}`;
}

/** Undefined for anything but a SCRAM-SHA-256 verifier. */
export function scramParametersOf(verifier: string): ScramParameters | undefined {
  const [, rounds, salt] = /^SCRAM-SHA-256\$(\d+):([^$]+)\$/.exec(verifier) ?? [];
  if (salt === undefined) return undefined;
  return { salt: Buffer.from(salt, "base64"), rounds: Number(rounds) };
}

/** The result is alphanumeric, so it needs no escaping in an SQL literal. */
export function md5Verifier(username: string, password: string): string {
  return `md5${createHash("md5")
    .update(password + username)
    .digest("hex")}`;
}

/** SASLprep (RFC 4013), as clients apply it. Prohibited characters are passed through. */
function prepared(password: string): string {
  return password
    .replaceAll(/[\u00A0\u1680\u2000-\u200B\u202F\u205F\u3000]/g, " ")
    .replaceAll(
      /\u00AD|\u034F|\u1806|[\u180B-\u180D]|\u200C|\u200D|\u2060|[\uFE00-\uFE0F]|\uFEFF/g,
      "",
    )
    .normalize("NFKC");
}
