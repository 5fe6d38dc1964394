// Issues and ends the credentials of a service token.
import { utf8 } from "../../base/bytes.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { mintAccessKey, mintToken } from "../../core/crypto/credential-text.ts";
import { toReceiver } from "../../core/services/access/credential-receivers.ts";
import {
  addAccessKey,
  addToken,
  maxTokens,
  removeCredential,
} from "../../core/services/access/plan-entities.ts";
import { isSpent } from "../../core/services/access/revocations.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { RecordTable } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { listCredentials, type Credential, type TokenUser } from "./service-token-records.ts";

interface NewCredential {
  /** These fields go into the response, and are never stored as they are. */
  readonly secret: Partial<Record<"token" | "tokenId" | "accessKeyId" | "secretAccessKey", string>>;
  add(records: PlannedRecords, now: number, lifetimeSeconds: number): void;
}

/** A plan may run several times, so the credential is minted once, before it. */
export function mintCredential(
  call: OperationCall,
  { principal, folder, kind }: Readonly<Record<"principal" | "folder" | "kind", string>>,
): NewCredential {
  const receiver = toReceiver(call, folder);
  const termsAt = (createdAt: number, lifetimeSeconds: number) => {
    return { principal, receiver, createdAt, expiresAt: createdAt + lifetimeSeconds * 1_000 };
  };
  if (kind === "token") {
    const { token, id, secretSha256 } = mintToken(call.deps.entropy);
    return {
      secret: { token, tokenId: id },
      add(records, now, lifetimeSeconds) {
        addToken(records, { ...termsAt(now, lifetimeSeconds), id, secretSha256, description: "" });
      },
    };
  }
  const secret = mintAccessKey(call.deps.entropy);
  const id = secret.accessKeyId;
  using plaintext = Plaintext.take(utf8(secret.secretAccessKey));
  const sealedSecret = call.keyring.sealAccessKey({ id, principal }, plaintext);
  return {
    secret,
    add(records, now, lifetimeSeconds) {
      addAccessKey(records, { ...termsAt(now, lifetimeSeconds), id, sealedSecret });
    },
  };
}

/**
 * Makes every credential of the user end at the time `at`, unless it ends earlier. That is recorded
 * as a revocation, and so survives a failover.
 *
 * Deleting a credential also ends the leased logins that it has read. A renewal with an overlap
 * therefore keeps a credential that has ended, unless the new one needs its room.
 */
export function endCredentials(
  records: PlannedRecords,
  user: TokenUser,
  { now, at }: Readonly<Record<"now" | "at", number>>,
): void {
  const surplus = listCredentials(records, user)
    .slice(maxTokens - 1)
    .map(({ id }) => id);
  const end = <Kind extends Credential>(table: RecordTable<Kind>, id: string): void => {
    const credential = records.get(table, id);
    if (credential === undefined) return;
    const expiresAt = Math.min(credential.expiresAt ?? Infinity, at);
    const isInTheWay = expiresAt <= now && surplus.includes(id);
    if (at <= now || isInTheWay || isSpent(credential, now)) {
      removeCredential(records, table, credential);
    } else records.put(table, id, { ...credential, expiresAt });
  };
  for (const id of user.accessKeys) end(recordTables.accessKey, id);
  for (const id of user.tokens) end(recordTables.accessToken, id);
}
