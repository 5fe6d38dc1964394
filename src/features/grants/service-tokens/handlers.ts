// Creates, lists, renews and revokes service tokens. Each change is one batch of records, so a
// token never exists without its user, its grant, and a credential or a trust.
import { supportsInEveryRegion } from "../../../core/services/regions/linked-levels.ts";
import { epochMs, optionalTime } from "../../../base/ids.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { OperationOf, ResponseOf } from "../../../contract/operations.ts";
import { changeShared } from "../../../core/services/access/change-access.ts";
import { nameReceiver } from "../../../core/services/access/credential-receivers.ts";
import { readPage } from "../../../core/services/all-records.ts";
import { entityId } from "../../../core/services/entity-names.ts";
import type { Handler, HandlersFor, OperationCall } from "../../../core/services/operation-call.ts";
import type { RecordReader } from "../../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { parsePrefix } from "../folders.ts";
import { warningsFor } from "../grant-warnings.ts";
import { findMissingSources } from "../missing-sources.ts";
import { endCredentials, mintCredential } from "../service-token-credentials.ts";
import {
  findGrant,
  findTokenUser,
  isTokenUser,
  isUsable,
  listCredentials,
  toUserName,
  type TokenUser,
} from "../service-token-records.ts";
import { defaultLevel } from "./requirements.ts";
import { invalid } from "../../../contract/errors/invalid.ts";
import { mayOnFolder } from "../../../core/services/access/folder-resource.ts";
import { nameServiceToken } from "../../../core/access/principal.ts";
import {
  addTrust,
  describeTrust,
  listOpenProviders,
  parseWorkload,
  warnOfTrust,
} from "./trusts.ts";
import { addTokenUser, removeTokenUser, requireRoom } from "../token-users.ts";

type Description = NonNullable<ResponseOf<"CreateServiceToken">["serviceToken"]>;

const daySeconds = 86_400;

const createServiceToken: Handler<"CreateServiceToken"> = async (call, request) => {
  const { name, level = defaultLevel, kind = "token" } = request;
  const folder = parsePrefix(request.prefix);
  if (folder === "") throw invalid("prefix", "be a folder such as shop/prod/");
  const workload = await parseWorkload(call, request);
  const lifetimeSeconds = workload ? 0 : (request.lifetimeSeconds ?? 90 * daySeconds);
  await requireRoom(call, folder);
  const coversSubfolders = await supportsInEveryRegion(call.deps.group.view, "widerTrusts");
  const principal = `user/${toUserName(folder, name)}`;
  const credential = workload ? undefined : mintCredential(call, { principal, folder, kind });
  const { grant, serviceToken } = await changeShared(call, (records, setting) => {
    const namesake = findTokenUser(records, folder, name)?.serviceToken;
    if (namesake?.kind === "sync") {
      throw refuseCall("service_token_is_sync", { name, prefix: folder });
    }
    if (namesake !== undefined) {
      const trusting = (workload ?? namesake.workload) && ({ isTrust: true } as const);
      throw refuseCall("service_token_exists", { name, prefix: folder, ...trusting });
    }
    const terms = { folder, name, kind, lifetimeSeconds, workload };
    const { user, grant: added } = addTokenUser(call, records, setting, { ...terms, level });
    credential?.add(records, setting.now, lifetimeSeconds);
    if (workload !== undefined) {
      addTrust(call, records, user, {
        ...workload,
        lifetimeSeconds: request.lifetimeSeconds,
        coversSubfolders,
      });
    }
    return {
      grant: added,
      serviceToken: describe(call, records, needToken(records, folder, name)),
    };
  });
  const { missingShares } = await findMissingSources(call, grant, principal);
  const ofTrust = workload ? warnOfTrust(call.deps, workload) : [];
  const warnings = [...(await warningsFor(call, principal, grant)), ...ofTrust];
  return { serviceToken, ...credential?.secret, warnings, missingShares };
};

const listServiceTokens: Handler<"ListServiceTokens"> = async (call, request) => {
  const prefix = parsePrefix(request.prefix ?? "*");
  const page = await readPage(call, "ListServiceTokens", recordTables.principal, {
    nextToken: request.nextToken,
    filter: { prefix },
    matches: ({ serviceToken }) =>
      serviceToken?.folder.startsWith(prefix) === true &&
      serviceToken.kind !== "sync" &&
      mayOnFolder(call, "ListServiceTokens", serviceToken.folder),
  });
  const { records } = call.deps.access.known;
  const users = page.records.filter(isTokenUser);
  const showsProviders =
    request.nextToken === undefined && mayOnFolder(call, "ListServiceTokens", prefix);
  return {
    serviceTokens: users.map((each) => describe(call, records, each)),
    nextToken: page.nextToken,
    openProviders: showsProviders ? await listOpenProviders(call.deps) : [],
  };
};

const renewServiceToken: Handler<"RenewServiceToken"> = async (call, request) => {
  const { name, overlapSeconds = daySeconds, lifetimeSeconds } = request;
  const folder = parsePrefix(request.prefix);
  const before = needToken(call.deps.access.known.records, folder, name);
  const { kind } = before.serviceToken;
  const credential = mintCredential(call, { principal: entityId(before), folder, kind });
  const serviceToken = await changeShared(call, (records, { now }) => {
    const user = needToken(records, folder, name);
    if (user.serviceToken.workload !== undefined) {
      throw refuseCall("service_token_without_credential", { name, prefix: folder });
    }
    if (findGrant(records, user) === undefined) {
      throw refuseCall("service_token_without_grant", { name, prefix: folder });
    }
    endCredentials(records, user, { now, at: now + overlapSeconds * 1_000 });
    credential.add(records, now, lifetimeSeconds ?? user.serviceToken.lifetimeSeconds);
    return describe(call, records, needToken(records, folder, name));
  });
  return { serviceToken, ...credential.secret, warnings: warnIfDisabled(before) };
};

/** A disabled token can be renewed, so that a leaked credential ends before it is enabled again. */
function warnIfDisabled(user: TokenUser): readonly string[] {
  if (!user.disabled) return [];
  return [
    `The ${nameServiceToken(user.serviceToken)} is disabled, so the new credential does not work until an administrator runs ${quotedCommand("access enable", entityId(user))}.`,
  ];
}

const revokeServiceToken: Handler<"RevokeServiceToken"> = async (call, { prefix, name }) => {
  await changeShared(call, (records) => {
    removeTokenUser(call, records, needToken(records, parsePrefix(prefix), name));
  });
  return {};
};

function needToken(records: RecordReader, folder: string, name: string): TokenUser {
  const user = findTokenUser(records, folder, name);
  if (user === undefined) throw refuseCall("service_token_not_found", { name, prefix: folder });
  if (user.serviceToken.kind === "sync") {
    throw refuseCall("service_token_is_sync", { name, prefix: folder });
  }
  return user;
}

function describe({ deps }: OperationCall, records: RecordReader, user: TokenUser): Description {
  const { folder, name, kind } = user.serviceToken;
  return {
    prefix: folder,
    name,
    principal: entityId(user),
    level: findGrant(records, user)?.level,
    kind,
    createdDate: epochMs(user.createdAt),
    disabled: user.disabled,
    ...describeTrust(deps, records, user),
    credentials: listCredentials(records, user).map((credential) => ({
      id: credential.id,
      receivedBy: credential.receiver && nameReceiver(records, credential.receiver),
      createdDate: epochMs(credential.createdAt),
      expiresDate: optionalTime(credential.expiresAt),
      lastUsedDate: deps.access.uses.lastUsed(credential),
      active: isUsable(credential, deps.clock.now()),
    })),
  };
}

export const serviceTokenHandlers: HandlersFor<OperationOf<"ServiceTokens">> = {
  CreateServiceToken: createServiceToken,
  ListServiceTokens: listServiceTokens,
  RenewServiceToken: renewServiceToken,
  RevokeServiceToken: revokeServiceToken,
};
