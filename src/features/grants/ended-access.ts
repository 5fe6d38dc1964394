// Ends the service tokens, syncs and shares of an environment with the write that removes it.
//
// Tokens name a folder, so they would otherwise open the next environment of that name. They are
// records of the identities, and no command changes both records and secrets. The order therefore
// errs on the safe side if the leader fails in between:
//
// 1. The write is checked, so that a rejection changes nothing.
// 2. The tokens and syncs end. No sync can then delete its copies for lack of variables.
// 3. The write is committed.
// 4. The shares end, which an environment that still had the include would have needed.
import { shareHolder } from "../../base/share-holders.ts";
import { commandLine } from "../../contract/commands/remedy.ts";
import { definedFolder } from "../../contract/environment-definition.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { prefixText } from "../../core/access/grant-scope.ts";
import { supports } from "../../core/machine/feature-level.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { toSyncKey } from "../../core/services/access/sync-records.ts";
import type { Share } from "../../core/services/authorization/shares.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { endShares, findEndingShares, losesSource } from "./ended-shares.ts";
import {
  findGrant,
  findTokenUser,
  listTokenUsers,
  type TokenUser,
} from "./service-token-records.ts";
import { removeTokenUser } from "./token-users.ts";
import { grantTables } from "./tables.ts";

type Planned = ReadonlyMap<string, PlannedSecret>;

interface Write<Reply> {
  readonly planned: Planned;
  /** Throws what `commit` would throw now. */
  readonly check: () => Promise<void>;
  readonly commit: () => Promise<Reply>;
}

/** Throws `service_tokens_elsewhere`, and what the write throws. */
export async function withEndedAccess<Reply>(
  call: OperationCall,
  { planned, check, commit }: Write<Reply>,
): Promise<Reply> {
  const deleted = listDeletedEnvironments(planned);
  if (deleted.length === 0 && ![...planned.values()].some(losesSource)) return commit();
  const users = await findEndingTokens(call, planned);
  const shares = await findEndingShares(call, planned);
  const { records } = call.deps.access.known;
  const ended = deleted.map((folder) => ({
    folder,
    tokens: users.flatMap((each) =>
      each.serviceToken.folder === folder ? repeat(records, each) : [],
    ),
    shares: shares.filter(({ readersOf }) => readersOf === folder).map(repeatShare),
  }));
  if (users.length > 0) {
    await check();
    await endTokens(call, users);
  }
  const reply = await commit();
  try {
    await endShares(call, shares);
    await noteEnded(call, ended);
  } catch (error) {
    // The write has succeeded, and must not be reported as failed. `doctor` names an unused share.
    if (!(error instanceof RefusedError)) throw error;
  }
  return reply;
}

function listDeletedEnvironments(planned: Planned): readonly string[] {
  return [...planned].flatMap(([name, { before, after }]) => {
    const isGone = after === undefined || after.deletion !== undefined;
    return isGone && before && definesEnvironment(before) ? (definedFolder(name) ?? []) : [];
  });
}

/** Returns the tokens and syncs of exactly the environments that the batch deletes. */
export async function findEndingTokens(
  call: OperationCall,
  planned: Planned,
): Promise<TokenUser[]> {
  const deleted = listDeletedEnvironments(planned);
  if (deleted.length === 0) return [];
  const users = await Array.fromAsync(listTokenUsers(call.deps));
  return users.filter(({ serviceToken }) => deleted.includes(serviceToken.folder));
}

async function endTokens(call: OperationCall, users: readonly TokenUser[]): Promise<void> {
  const { access, identity, trail } = call.deps;
  const [first] = users;
  if (first !== undefined && !decidesHere(access.known.records, identity.region)) {
    throw refuseCall("service_tokens_elsewhere", { prefix: first.serviceToken.folder });
  }
  await changeShared(call, (records) => {
    for (const { serviceToken } of users) {
      const user = findTokenUser(records, serviceToken.folder, serviceToken.name);
      if (user !== undefined) removeTokenUser(call, records, user);
    }
  });
  for (const { folder: prefix, name, kind } of users.map(({ serviceToken }) => serviceToken)) {
    trail.record("EndServiceToken", { prefix, name, kind, requestId: call.caller.requestId });
  }
}

function repeat(records: RecordReader, user: TokenUser): readonly string[] {
  const { name, folder: environment, kind, workload } = user.serviceToken;
  const sync = records.get(recordTables.sync, toSyncKey(user.serviceToken));
  if (sync !== undefined) {
    const { destination: to, url, only, except } = sync;
    return [commandLine("sync create", name, { environment, to, url, only, except, adopt: true })];
  }
  const level = findGrant(records, user)?.level;
  if (level === undefined) return [];
  const aws = kind === "access-key";
  return [commandLine("token create", name, { environment, level, aws, ...workload })];
}

function repeatShare({ readersOf, level, prefix }: Share): string {
  return commandLine("access grant", shareHolder(readersOf), level, prefixText(prefix));
}

/** An earlier deletion's record is replaced, also by nothing. The sweep removes the last one. */
async function noteEnded(
  call: OperationCall,
  ended: readonly { folder: string; tokens: readonly string[]; shares: readonly string[] }[],
): Promise<void> {
  const { group, clock } = call.deps;
  if (ended.length === 0 || !supports(group.view, "endedAccess")) return;
  const { endedAccess: table } = grantTables;
  await changeRecords(call, (records) => {
    for (const { folder, tokens, shares } of ended) {
      if (tokens.length + shares.length > 0) {
        records.put(table, folder, { at: clock.now(), tokens, shares });
      } else if (records.get(table, folder) !== undefined) records.remove(table, folder);
    }
  });
}

/** Says what someone who restores the environment must create again. Only owners see its tokens. */
export function listToCreateAgain(
  call: OperationCall,
  folder: string,
): { readonly toCreateAgain: readonly string[]; readonly needsOwner: boolean } {
  const { tokens = [], shares = [] } =
    call.deps.access.known.records.get(grantTables.endedAccess, folder) ?? {};
  const needsOwner = tokens.length > 0 && !mayOnFolder(call, "ListServiceTokens", folder);
  return { toCreateAgain: needsOwner ? shares : [...tokens, ...shares], needsOwner };
}
