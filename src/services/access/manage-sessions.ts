// The operations on sessions: somebody becomes a role for a while, and all such are ended at once.
import { recordNamed } from "../../access/policy-principal.ts";
import type { Principal, Session, SessionRole } from "../../access/principal.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { PrincipalRecord } from "../../generated/record-types.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import type { Resource } from "../authorization/authorization.ts";
import { requireAllowed, type Handler, type OperationCall } from "../operation-call.ts";
import { completeTags, requireDistinctKeys } from "../request-tags.ts";
import { changeAccess, denyCall } from "./change-access.ts";
import type { KnownPrincipals } from "../authorization/known-principals.ts";
import { entityArn, entityId, parseEntity, type EntityName } from "./names.ts";
import { needPrincipal } from "./plan-entities.ts";
import { sessionCredentials, sessionPrincipal } from "./session-credentials.ts";

const usualSeconds = 3_600;
/** Of a session that was begun in another one (AWS: role chaining). */
const chainedSeconds = 3_600;
/** So many roles, each by way of the one before: every one of them is looked up with each call. */
const chainMost = 5;

/**
 * The role's trust policy has to let the caller in; the policies of the caller have a say too, as
 * AWS weighs them. A role that is not there is one that trusts nobody.
 */
export const assumeRole: Handler<"AssumeRole"> = async (call, request) => {
  const { clock, entropy, group, identity, access } = call.parts;
  const target = parseEntity(identity.account, "role", request.role);
  await group.readBarrier(call.caller);
  const role = usableRole(access.known, target);
  requireTrusted(call, request.tags, roleResource(call.parts, request.role));
  if (role === undefined) throw refuseCall("entity_not_found", target);

  const tags = completeTags(request.tags ?? []);
  requireDistinctKeys(tags);
  const begunBy = beginnersOf(call.caller.principal, access.known);
  const { durationSeconds = usualSeconds, sessionName: name, policy } = request;
  requireShortChain(begunBy, durationSeconds, call.caller.principal);
  requireWithinMaximum(role, durationSeconds);
  const issuedAt = clock.now();
  const session: Session = {
    name,
    role: asNow(role),
    policy,
    begunBy,
    issuedAt,
    expiresAt: epochMs(issuedAt + durationSeconds * 1_000),
    tags: tags.length === 0 ? undefined : tags,
  };
  const credentials = sessionCredentials(session, { keyring: call.keyring, entropy });
  const made = sessionPrincipal(identity.account, session, credentials.accessKeyId);
  return {
    ...credentials,
    expiresDate: session.expiresAt,
    assumedRoleArn: made.arn,
    assumedRoleId: made.userId,
  };
};

/** What is decided on when somebody wants to act as a role, named by its id or ARN. */
export function roleResource(
  { access, identity }: Pick<OperationCall["parts"], "access" | "identity">,
  named: string,
): Resource {
  const target = parseEntity(identity.account, "role", named);
  const asNamed = entityArn(identity.account, target);
  const role = usableRole(access.known, target);
  return { named: asNamed, arn: role?.arn ?? asNamed, role: role ?? { tags: [] } };
}

function usableRole(known: KnownPrincipals, target: EntityName): PrincipalRecord | undefined {
  const record = known.principal(entityId(target))?.record;
  return record?.disabled === false ? record : undefined;
}

/** Of a role, all sessions; of a user, those that it has begun. */
export const endSessions: Handler<"EndSessions"> = async (call, request) => {
  const target = parseEntity(call.parts.identity.account, "principal", request.principal);
  const change = { action: "EndSessions", target, effect: "takes" } as const;
  await changeAccess(call, change, (records) => {
    const record = needPrincipal(records, entityId(target));
    const sessionsEnded = (record.sessionsEnded ?? 0) + 1;
    records.put(recordTables.principal, entityId(target), { ...record, sessionsEnded });
  });
  return {};
};

/** Throws `access_denied`. The administrator of the configuration file is nobody else, ever. */
function requireTrusted(call: OperationCall, tags: readonly object[] = [], role: Resource): void {
  const { principal } = call.caller;
  if (principal.kind === "administrator") {
    const facts = { principal: principal.arn, resource: role.named };
    throw denyCall(call, "access_denied", { ...facts, action: "sts:AssumeRole" });
  }
  requireAllowed(call, "AssumeRole", role);
  if (tags.length === 0) return;
  const asker = { ...call.caller, asked: call.asked };
  const refusal = call.parts.authorize(asker, "sts:TagSession", role);
  if (refusal !== undefined) throw new RefusedError(refusal);
}

/** Whose end is the end of the session too: the caller, and by whom it came to be what it is. */
function beginnersOf({ arn, session }: Principal, known: KnownPrincipals): readonly SessionRole[] {
  if (session !== undefined) return [session.role, ...(session.begunBy ?? [])];
  const record = known.principal(recordNamed(arn))?.record;
  return record === undefined ? [] : [asNow(record)];
}

function asNow(record: PrincipalRecord): SessionRole {
  const { uniqueId, sessionsEnded = 0 } = record;
  return { id: entityId(record), uniqueId, sessionsEnded };
}

function requireWithinMaximum({ maxSessionSeconds }: PrincipalRecord, seconds: number): void {
  if (seconds <= (maxSessionSeconds ?? Infinity)) return;
  throw refuseCall("validation_failed", {
    violations: ["The requested DurationSeconds exceeds the MaxSessionDuration set for this role."],
  });
}

function requireShortChain(
  begunBy: readonly SessionRole[],
  durationSeconds: number,
  { session }: Principal,
): void {
  if (begunBy.length > chainMost) {
    throw refuseCall("access_limit", { what: "chained_roles", limit: chainMost });
  }
  if (session === undefined || durationSeconds <= chainedSeconds) return;
  throw refuseCall("validation_failed", {
    violations: [
      "The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role " +
        "chaining",
    ],
  });
}
