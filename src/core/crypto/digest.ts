// An unkeyed digest for comparing public strings. It is not a MAC: never pass it a secret value.
import { createHash } from "node:crypto";
import { hex, utf8 } from "../../base/bytes.ts";

/** SHA-256 in hexadecimal. */
export function digestOf(text: string): string {
  return hex(createHash("sha256").update(utf8(text)).digest());
}
