// The one list of what a person leaves behind, for a revocation and for an offboarding: service
// tokens, trusts, syncs, webhooks and the grants that they gave. Each entry has the command that
// ends it, and names only what the caller may see.
import { commandLine } from "../../contract/commands/remedy.ts";
import { overlaps } from "../../core/access/grant-scope.ts";
import { foldedAddress, personId } from "../../core/access/principal.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { listSyncs } from "../../core/services/access/sync-records.ts";
import { personNamed } from "../../core/services/authorization/persons.ts";
import { entityId } from "../../core/services/entity-names.ts";
import type { Loss } from "../../core/services/extensions.ts";
import { isBehind } from "../../core/services/prediction/who.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import type { Holding } from "../../generated/public-contract.ts";
import type { CredentialReceiver, Grant, Sync } from "../../generated/record-types.ts";
import { givenBy, makerTest } from "./given-grants.ts";
import {
  findGrant,
  findTokenTrust,
  isUsable,
  listCredentials,
  listTokenUsers,
  type TokenUser,
} from "./service-token-records.ts";

interface Departure {
  readonly holder: string;
  /** For an offboarding, this is the empty string. */
  readonly prefix: string;
  readonly loss: Loss;
  /** The revoked grants. If the holder is a group, its members acted under one of these. */
  readonly grants?: readonly Grant[];
}

export type LeftBehind = Holding & {
  readonly kind:
    | "service token"
    | "trusted workload"
    | "sync"
    | "sync's credential"
    | "webhook"
    | "grant to another";
  readonly name: string;
  readonly command: string;
};

const askOwner = "ask an owner of its folder to review it";

type IsTheirs = (receiver: CredentialReceiver | undefined) => boolean;

export async function listLeftBehind(
  call: CallerInState,
  departure: Departure,
): Promise<readonly LeftBehind[]> {
  const { holder, prefix, loss, grants } = departure;
  const given = await givenBy(call, holder, prefix, grants);
  return [
    // Only an owner can set up a token, a trust or a sync.
    ...(loss === "ownership" || loss === "everything" ? await listReaders(call, departure) : []),
    ...listWebhooks(call, departure),
    ...given.map((each) => ({ ...each, kind: "grant to another" }) as const),
  ];
}

/** Lists the syncs whose destination the holder has chosen, without checking permissions. */
export async function listSyncsChosenBy(call: CallerInState, holder: string): Promise<Sync[]> {
  const isTheirs = testReceiver(call, { holder });
  return (await listSyncs(call.deps.group.view)).filter(({ creator }) => isTheirs(creator));
}

export function nameSync(call: CallerInState, { name, folder, destination }: Sync): string {
  return mayOnFolder(call, "ListSyncs", folder)
    ? `the sync ${name} of ${folder} to ${destination}`
    : "a sync that you may not see";
}

function testReceiver(
  { deps }: CallerInState,
  { holder, grants = [] }: Pick<Departure, "holder" | "grants">,
): IsTheirs {
  const { records } = deps.access.known;
  const isHolder = makerTest(records, holder);
  // Release 0.8.0 recorded only an address, which may have been reassigned since.
  const names = (personNamed(records, holder)?.persons ?? []).flatMap((person) => [
    personId(person),
    ...person.addresses.filter(({ isVerified }) => isVerified).map(({ address }) => address),
  ]);
  const known = new Set(names.map(foldedAddress));
  return (receiver) =>
    receiver !== undefined &&
    (isHolder(receiver.name) ||
      known.has(foldedAddress(receiver.name)) ||
      grants.some(({ id }) => id === receiver.grantId));
}

/** Lists what goes on reading values, in the folder or around it. */
async function listReaders(call: CallerInState, departure: Departure): Promise<LeftBehind[]> {
  const { group, access } = call.deps;
  const isTheirs = testReceiver(call, departure);
  const found: LeftBehind[] = [];
  for await (const user of listTokenUsers(call.deps)) {
    if (!overlaps(user.serviceToken.folder, departure.prefix)) continue;
    if (findGrant(access.known.records, user) === undefined) continue;
    found.push(...listToken(call, user, isTheirs), ...listTrust(call, user, isTheirs));
  }
  for (const sync of await listSyncs(group.view)) {
    if (overlaps(sync.folder, departure.prefix)) found.push(...listSync(call, sync, isTheirs));
  }
  return found;
}

/** Lists the token if the holder has received a credential of it that still works. */
function listToken(call: CallerInState, user: TokenUser, isTheirs: IsTheirs): LeftBehind[] {
  const { access, clock } = call.deps;
  const { name, folder: environment } = user.serviceToken;
  const isKnown = listCredentials(access.known.records, user).some(
    (each) => isUsable(each, clock.now()) && isTheirs(each.receiver),
  );
  if (!isKnown) return [];
  const token = { kind: "service token", givesAccess: true } as const;
  if (!mayOnFolder(call, "ListServiceTokens", environment)) {
    const command = "ask an owner of its folder to renew it";
    return [{ ...token, name: "a service token that you may not see", command }];
  }
  const command = commandLine("token renew", name, { environment, overlap: "0s" });
  const title = `the service token ${name} of ${environment}`;
  return [{ ...token, name: title, command, prefix: environment, serviceToken: name }];
}

/**
 * Lists the token if the holder has chosen its subject. Only a person can judge whether the holder
 * still controls that workload. A stopped trust is listed too: opening its provider resumes it.
 */
function listTrust(call: CallerInState, user: TokenUser, isTheirs: IsTheirs): LeftBehind[] {
  const { access, clock } = call.deps;
  const { name, folder: environment, workload } = user.serviceToken;
  const { creator, expiresAt = Infinity } = findTokenTrust(access.known.records, user)?.trust ?? {};
  if (workload === undefined || !isTheirs(creator) || expiresAt <= clock.now()) return [];
  const kind = "trusted workload";
  if (!mayOnFolder(call, "ListServiceTokens", environment)) {
    const hidden = "a service token that you may not see, which trusts a workload";
    return [{ kind, name: hidden, command: askOwner }];
  }
  const title = `the service token ${name} of ${environment}, which trusts ${workload.subject} of ${workload.provider}`;
  const command = commandLine("token revoke", name, { environment });
  return [{ kind, name: title, command, principal: entityId(user) }];
}

/** Lists the sync if the holder chose its destination, and its credential if they gave that. */
function listSync(call: CallerInState, sync: Sync, isTheirs: IsTheirs): LeftBehind[] {
  const { name, folder: environment } = sync;
  const title = nameSync(call, sync);
  const known: LeftBehind[] = [];
  if (isTheirs(sync.credentialGiver)) {
    const command = commandLine("sync update", name, { environment });
    known.push({ kind: "sync's credential", name: `the credential of ${title}`, command });
  }
  if (isTheirs(sync.creator)) {
    const command = commandLine("sync delete", name, { environment });
    known.push({ kind: "sync", name: title, command });
  }
  const isHidden = known.length > 0 && !mayOnFolder(call, "ListSyncs", environment);
  return isHidden ? [{ kind: "sync", name: title, command: askOwner }] : known;
}

function listWebhooks(call: CallerInState, { holder, prefix, loss }: Departure): LeftBehind[] {
  const { access, extensions } = call.deps;
  const person = personNamed(access.known.records, holder);
  const silenced = extensions.findSilenced?.(call, {
    prefix,
    loss,
    isHolder: (creator) => isBehind({ holder, person }, creator),
  });
  return (silenced ?? []).map((each) => ({ ...each, kind: "webhook" }));
}
