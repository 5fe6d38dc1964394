// Operations on access keys and tokens. A secret is returned only once, when it is created.
import { utf8 } from "../../../base/bytes.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { epochMs } from "../../../base/ids.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import { mintAccessKey, mintToken } from "../../crypto/credential-text.ts";
import type { AccessKeyRecord, AccessTokenRecord } from "../../../generated/record-types.ts";
import { dayMs } from "../../secrets/limits.ts";
import { changeAccess } from "./change-access.ts";
import { entityId, parseEntity, needPrincipal } from "../entity-names.ts";
import { toReceiver } from "./credential-receivers.ts";
import { addAccessKey, addToken, removeCredential } from "./plan-entities.ts";
import { PlannedRecords, changeRecords } from "../change-records.ts";
import type { Handler, OperationCall, AuthorizedCall } from "../operation-call.ts";
import type { RecordTable } from "../../storage/codecs/record-table.ts";
import { nextMark } from "./revocations.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { findTrust } from "../authorization/trusts.ts";

export const createAccessKey: Handler<"CreateAccessKey"> = async (call, request) => {
  const target = parseEntity(call.deps.identity.account, "principal", request.principal);
  const minted = mintAccessKey(call.deps.entropy);
  using secret = Plaintext.take(utf8(minted.secretAccessKey));
  const home = { id: minted.accessKeyId, principal: entityId(target) };
  const sealedSecret = call.keyring.sealAccessKey(home, secret);
  const createdDate = await changeAccess(call, (records, { now: createdAt }) => {
    const receiver = findReceiver(call, records, home.principal);
    addAccessKey(records, { ...home, sealedSecret, createdAt, receiver });
    return createdAt;
  });
  return { ...minted, createdDate };
};

/**
 * Offboarding must also find a credential that an administrator has added to a service token.
 * Throws `service_token_is_sync`, because only the server acts as the user of a sync.
 */
function findReceiver(call: OperationCall, records: PlannedRecords, principal: string) {
  const token = records.get(recordTables.principal, principal)?.serviceToken;
  if (token?.kind === "sync") {
    throw refuseCall("service_token_is_sync", { name: token.name, prefix: token.folder });
  }
  return token && toReceiver(call, token.folder);
}

export const describeAccessKey: Handler<"DescribeAccessKey"> = async (
  call,
  { accessKeyId: id },
) => {
  const key = call.deps.access.known.accessKey(id);
  if (key === undefined) throw refuseCall("access_key_not_found", { id });
  return {
    principal: key.principal,
    credential: { kind: "access-key", ...credentialView(call, key) },
  };
};

export const createToken: Handler<"CreateToken"> = async (call, request) => {
  const target = parseEntity(call.deps.identity.account, "principal", request.principal);
  const { lifetimeSeconds, description = "" } = request;
  const { token, id, secretSha256 } = mintToken(call.deps.entropy);
  const expiresAt = await changeAccess(call, (records, { now: createdAt }) => {
    const end = lifetimeSeconds === undefined ? undefined : createdAt + lifetimeSeconds * 1_000;
    const principal = entityId(target);
    const receiver = findReceiver(call, records, principal);
    addToken(records, {
      id,
      principal,
      secretSha256,
      createdAt,
      expiresAt: end,
      description,
      receiver,
    });
    return end;
  });
  const expiresDate = expiresAt === undefined ? undefined : epochMs(expiresAt);
  return { tokenId: id, token, expiresDate };
};

export const updateAccessKey: Handler<"UpdateAccessKey"> = async (call, request) => {
  await changeCredential(call, request, {
    table: recordTables.accessKey,
    id: request.accessKeyId,
    change: (key) => ({ ...key, active: request.active }),
  });
  return {};
};

export const updateToken: Handler<"UpdateToken"> = async (call, request) => {
  await changeCredential(call, request, {
    table: recordTables.accessToken,
    id: request.tokenId,
    change: (token) => ({
      ...token,
      active: request.active,
      ...(token.active !== request.active && {
        deactivations: nextMark(token.deactivations, call.deps.clock.now()),
      }),
    }),
  });
  return {};
};

export const deleteAccessKey: Handler<"DeleteAccessKey"> = async (call, request) => {
  await changeCredential(call, request, {
    table: recordTables.accessKey,
    id: request.accessKeyId,
    change: () => undefined,
  });
  return {};
};

export const deleteToken: Handler<"DeleteToken"> = async (call, request) => {
  await changeCredential(call, request, {
    table: recordTables.accessToken,
    id: request.tokenId,
    change: () => undefined,
  });
  return {};
};

export const listCredentials: Handler<"ListCredentials"> = async (call, request) => {
  const target = parseEntity(call.deps.identity.account, "principal", request.principal);
  const records = new PlannedRecords(call.deps.group.view);
  const { accessKeys, tokens } = needPrincipal(records, entityId(target));
  return {
    credentials: [
      ...accessKeys.flatMap((id) => {
        const key = records.get(recordTables.accessKey, id);
        return key === undefined ? [] : [{ kind: "access-key", ...credentialView(call, key) }];
      }),
      ...tokens.flatMap((id) => {
        const token = records.get(recordTables.accessToken, id);
        if (token === undefined) return [];
        return [{ kind: "token", ...credentialView(call, token), description: token.description }];
      }),
    ],
  };
};

type CredentialRecord = AccessKeyRecord | AccessTokenRecord;

function credentialView({ deps }: OperationCall, credential: CredentialRecord) {
  return {
    id: credential.id,
    active: credential.active,
    createdDate: epochMs(credential.createdAt),
    expiresDate: credential.expiresAt === undefined ? undefined : epochMs(credential.expiresAt),
    lastUsedDate: deps.access.uses.lastUsed(credential),
  };
}

interface CredentialChange<Credential extends CredentialRecord> {
  readonly table: RecordTable<Credential>;
  readonly id: string;
  /** Returning undefined deletes the credential. */
  readonly change: (credential: Credential) => Credential | undefined;
}

async function changeCredential<Credential extends CredentialRecord>(
  call: AuthorizedCall,
  request: { readonly principal: string },
  { table, id, change }: CredentialChange<Credential>,
): Promise<void> {
  const target = parseEntity(call.deps.identity.account, "principal", request.principal);
  const holder = entityId(target);

  await changeAccess(call, (records) => {
    const found = records.get(table, id);
    if (found?.principal !== holder) throw refuseCall("credential_not_found", { id, holder });
    const changed = change(found);
    if (changed === undefined) removeCredential(records, table, found);
    else records.put(table, id, changed);
  });
}

/** Internal: nodes report credential uses to the leader. The stored day never decreases. */
export const noteCredentialUses: Handler<"NoteCredentialUses"> = async (call, request) => {
  const today = Math.floor(call.deps.clock.now() / dayMs);
  const day = Math.min(request.day, today);
  await changeRecords(call, (records) => {
    for (const id of request.credentials) {
      const key = noteUse(records, recordTables.accessKey, { id, day });
      if (key !== undefined) bind(call, records, key);
      noteUse(records, recordTables.accessToken, { id, day });
      const used = findTrust(id, (each) => records.get(recordTables.trust, each));
      if (used !== undefined) noteUse(records, recordTables.trust, { id: used.id, day });
    }
  });
  return {};
};

/** Returns the updated record, or undefined if nothing changed. */
function noteUse<Record extends Pick<AccessKeyRecord, "lastUsedDay">>(
  records: PlannedRecords,
  table: RecordTable<Record>,
  { id, day }: { readonly id: string; readonly day: number },
): Record | undefined {
  const found = records.get(table, id);
  if (found === undefined || (found.lastUsedDay ?? 0) >= day) return undefined;
  const used = { ...found, lastUsedDay: day };
  records.put(table, id, used);
  return used;
}

/** If release 0.1.0 encrypted the key without binding it to its principal, binds it on use. */
function bind({ deps }: OperationCall, records: PlannedRecords, key: AccessKeyRecord): void {
  const sealedSecret = deps.keys.keyring()?.bindAccessKey(key, key.sealedSecret);
  if (sealedSecret === undefined) return;
  records.put(recordTables.accessKey, key.id, { ...key, sealedSecret });
}
