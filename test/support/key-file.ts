// An unseal key file, as an operator would create it.
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";

export function createUnsealKeyFile(path: string): void {
  writeFileSync(path, randomBytes(32), { mode: 0o600, flag: "wx" });
}
