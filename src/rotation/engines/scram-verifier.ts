// What PostgreSQL keeps of a password, made on our side: it is sent in place of the password, which
// then stands in no statement, no log and no statistics (RFC 5803, SCRAM-SHA-256; before it, MD5).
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

/** In hexadecimal, so nothing in it ends a text. */
export function md5Verifier(username: string, password: string): string {
  return `md5${createHash("md5")
    .update(password + username)
    .digest("hex")}`;
}

/** The form in which clients send it (RFC 4013); what is prohibited there goes as it is. */
function prepared(password: string): string {
  return password
    .replaceAll(/[\u00A0\u1680\u2000-\u200B\u202F\u205F\u3000]/g, " ")
    .replaceAll(
      /\u00AD|\u034F|\u1806|[\u180B-\u180D]|\u200C|\u200D|\u2060|[\uFE00-\uFE0F]|\uFEFF/g,
      "",
    )
    .normalize("NFKC");
}
