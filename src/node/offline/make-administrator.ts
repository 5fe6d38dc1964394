// Writes the file that a node's `administratorFile` names. It holds only the digest of a token, so
// no credential can be stolen from it. The token itself is shown once.
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { systemClock } from "../../base/clock.ts";
import { systemEntropy } from "../../base/entropy.ts";
import type { MakeAdministratorOrder } from "../../contract/local/offline-order.ts";
import { mintToken } from "../../core/crypto/credential-text.ts";
import { administratorLifetimeMs } from "../../core/services/authorization/temporary-administrators.ts";
import { OfflineRefusal, type Report } from "./report.ts";

/** Throws `OfflineRefusal`, or a system error, for example if the file already exists. */
export async function makeAdministrator({
  file,
  account,
}: Omit<MakeAdministratorOrder, "kind">): Promise<Report> {
  if (!/^\d{12}$/.test(account)) {
    throw new OfflineRefusal(`"${account}" is not a valid account ID: use twelve digits`);
  }
  if (file === "-") {
    throw new OfflineRefusal("Name a file to write: standard output is where the token is shown");
  }
  const { token } = mintToken(systemEntropy);
  const now = systemClock.now();
  const content = {
    principalArn: `arn:aws:iam::${account}:user/administrator`,
    tokenSha256: createHash("sha256").update(token).digest("hex"),
    createdAt: new Date(now).toISOString(),
    until: new Date(now + administratorLifetimeMs).toISOString(),
  };
  writeFileSync(file, `${JSON.stringify(content, undefined, 2)}\n`, { mode: 0o600, flag: "wx" });
  return {
    facts: [
      ["file", "administratorFile", file],
      ["token", "HOLDFAST_TOKEN", token],
    ],
    text:
      "Name the file in the config.json of every node, and start or restart them. The token is shown\n" +
      "only once, and is valid for an hour: use it to create a permanent administrator.",
  };
}
