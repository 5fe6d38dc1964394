// Join tokens and peering tokens give their holder the region's keys or secret values. So a token
// is valid only while its creator is still allowed to create it, and has not been signed out.
import { personOf, type Principal } from "../../access/principal.ts";
import { hex } from "../../../base/bytes.ts";
import { epochMs, nodeId } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import {
  isPersonRevoked,
  isSessionRevoked,
  isSignInRevoked,
  sessionsEndedOf,
} from "../authorization/effective-policies.ts";
import { bindingIn } from "../authorization/outside-identity.ts";
import { changeRecords } from "../change-records.ts";
import type { ServiceDeps } from "../deps.ts";
import type { AuthorizedCall, Handler } from "../operation-call.ts";
import {
  decodeOrigin,
  decodePrincipal,
  encodePrincipal,
  storedPrincipal,
} from "../principal-codec.ts";
import { isMet, required } from "../requirements.ts";
import { allOf } from "../all-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { invitations } from "./requirements.ts";

const { tokenCreator: creators, "region-ticket": tickets } = recordTables;

/** Throughout this file, `digest` is the token's SHA-256 in hex. */
function publicId(digest: string): string {
  return digest.slice(0, 16);
}

/** Must be called before the token is returned to the caller. Returns the token's public ID. */
export async function recordCreator(
  call: AuthorizedCall,
  digest: string,
  expiresAt: number,
): Promise<string> {
  const {
    deps: { group, access },
    caller,
  } = call;
  const principal = storedPrincipal(caller.principal);
  const binding = bindingIn(caller.principal.credential);
  const creator = {
    principal: encodePrincipal(principal, caller),
    sessionsEnded: sessionsEndedOf(caller.principal, access.known),
    credential:
      caller.principal.kind === "user" && binding === undefined
        ? caller.principal.credential
        : undefined,
    provider: binding?.provider,
    bindingId: binding?.id,
    expiresAt,
  };
  const expired = (await allOf(group.view, creators)).filter(
    ([each]) => each.expiresAt + retentionMs < group.stateTime(),
  );
  await changeRecords(call, (records) => {
    records.put(creators, digest, creator);
    for (const [, id] of expired.slice(0, 100)) records.remove(creators, id);
  });
  return publicId(digest);
}

/** How long a creator's record outlives its token, for the sake of nodes whose clock is behind. */
const retentionMs = 86_400_000;

/**
 * Whether the token's creator has been revoked or has lost the permission to create it. False if no
 * creator is recorded. Call it behind a read barrier.
 */
export function hasEndedWithCreator(
  deps: ServiceDeps,
  operation: "InviteMember" | "InviteRegion",
  digest: string,
  request: { readonly standby?: boolean } = {},
): boolean {
  const creator = readRecord(deps.group.view, creators, digest);
  if (creator === undefined) return false;
  const { known } = deps.access;
  const { provider, bindingId: id, credential } = creator;
  const principal = decodePrincipal(creator.principal);
  const binding = provider === undefined || id === undefined ? undefined : { provider, id };
  const call = { deps, caller: { principal, ...decodeOrigin(creator.principal) } };
  return (
    sessionsEndedOf({ ...principal, credential }, known) !== creator.sessionsEnded ||
    (principal.session !== undefined && isSessionRevoked(principal.session, known)) ||
    isPersonRevoked(principal.person, known) ||
    isSignInRevoked({ credential, binding }, known) ||
    !isMet(call, required(invitations, call, operation, request))
  );
}

/** Throws `join_token_refused`. */
export function requireLiveJoinToken(deps: ServiceDeps, digest: Uint8Array): void {
  if (!hasEndedWithCreator(deps, "InviteMember", hex(digest))) return;
  const error = refuseCall("join_token_refused", { reason: "revoked" });
  deps.trail.record(
    "EnrollNode",
    { tokenId: publicId(hex(digest)) },
    { errorMessage: error.message },
  );
  throw error;
}

type Token = NonNullable<ResponseOf<"ListJoinTokens">["tokens"]>[number];

/** Includes tokens whose creator lost access, since restoring a permission would revive them. */
async function unexpiredTokens(deps: ServiceDeps): Promise<ReadonlyMap<string, Token>> {
  const { group } = deps;
  const { view } = group;
  const ofNodes = view
    .joinTokens()
    .map(
      ({ digest, nodeId: node, expiresAt }) =>
        [hex(digest), { kind: "node", nodeId: node, expiresAt }] as const,
    );
  const ofRegions = (await allOf(view, tickets)).map(
    ([{ expiresAt }, digest]) =>
      [digest, { kind: "region", expiresAt: epochMs(expiresAt) }] as const,
  );
  const unexpired = [...ofNodes, ...ofRegions].filter(
    ([, { expiresAt }]) => expiresAt > group.stateTime(),
  );
  return new Map(
    unexpired.map(([digest, token]) => {
      const creator = readRecord(view, creators, digest);
      const createdBy = creator && personOf(decodePrincipal(creator.principal));
      return [
        digest,
        {
          tokenId: publicId(digest),
          ...token,
          createdBy,
          usable: !hasEndedWithCreator(
            deps,
            token.kind === "node" ? "InviteMember" : "InviteRegion",
            digest,
          ),
        },
      ];
    }),
  );
}

/** The public IDs of the unexpired tokens whose creator matches. */
export async function tokensCreatedBy(
  deps: ServiceDeps,
  matches: (creator: Principal) => boolean,
): Promise<readonly string[]> {
  return [...(await unexpiredTokens(deps)).keys()].flatMap((digest) => {
    const creator = readRecord(deps.group.view, creators, digest);
    return creator && matches(decodePrincipal(creator.principal)) ? [publicId(digest)] : [];
  });
}

export const listJoinTokens: Handler<"ListJoinTokens"> = async ({ deps }) => ({
  tokens: [...(await unexpiredTokens(deps)).values()],
});

export const revokeJoinToken: Handler<"RevokeJoinToken"> = async (call, { tokenId }) => {
  const { deps, caller } = call;
  const [digest, token] =
    [...(await unexpiredTokens(deps))].find(([, each]) => each.tokenId === tokenId) ?? [];
  if (digest === undefined) throw refuseCall("join_token_not_found", { id: tokenId });
  if (token?.nodeId === undefined) {
    await changeRecords(call, (records) => {
      records.remove(tickets, digest);
    });
  } else {
    // A node has only one token, so revoke it by replacing it with an expired, undisclosed one.
    await deps.membership.invite(nodeId(token.nodeId), {
      deadlineMs: caller.deadlineMs,
      lifetimeMs: 0,
    });
  }
  return {};
};
