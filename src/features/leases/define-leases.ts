// CreateLeasedSecret and UpdateLeasedSecret, and their check with a throw-away login.
import { mintSecretArn } from "../../base/arn.ts";
import { textOf } from "../../base/bytes.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { withoutPeriod } from "../../contract/health/finding.ts";
import { leaseService } from "../../contract/leases.ts";
import {
  type SecretMembers,
  evenPassword,
  misconfigured,
  RotationError,
  type Credential,
} from "../rotation/api.ts";
import { isHiddenTombstone } from "../../core/secrets/placement.ts";
import { currentLabel } from "../../core/secrets/secret.ts";
import { base36, hashOfSecret, periodPrefix } from "./lease-names.ts";
import { propose, type AuthorizedCall, type Handler } from "../../core/services/operation-call.ts";
import { encodePrincipal, storedPrincipal } from "../../core/services/principal-codec.ts";
import {
  findLiveSecret,
  findOwnSecret,
  requireAllowedName,
} from "../../core/services/secrets/find-secret.ts";
import { definitionOf, type LeaseDefinition } from "./lease-definition.ts";
import { requireNotOnHold } from "../../core/storage/recovery-hold.ts";
import { foreignLogins, replicaWarning } from "./inspect-database.ts";
import { requireSameTime } from "./issuer.ts";
import { expiryAt, sealDefinition } from "./lease-store.ts";
import type { Leases } from "./leases.ts";
import {
  isSameServer,
  problemOf,
  superuserFields,
  SuperuserSession,
  type Database,
} from "./superuser.ts";
import { owningServiceTag } from "../../core/secrets/owning-service.ts";
import { placementOfNew, requireActive } from "../../core/services/regions/new-secrets.ts";
import { required } from "../../core/services/requirements.ts";
import { leaseRequirements } from "./requirements.ts";
import { inTime } from "./waiting.ts";
import { invalid } from "../../contract/errors/invalid.ts";

const hour = 3_600;

export function createLeasedSecret(leases: Leases): Handler<"CreateLeasedSecret"> {
  return async (call, request) => {
    const { name, databaseRole, database } = request;
    const { periodSeconds = 12 * hour, graceSeconds = 4 * hour, maxHolders = 200 } = request;
    const { identity, entropy, group, clock, limits } = call.deps;
    requireAllowedName(name);
    if ([databaseRole, database].join().includes("\0")) {
      throw invalid("databaseRole", "have no NUL");
    }
    const existing = group.view.secret(name);
    if (existing && !isHiddenTombstone(existing)) throw refuseCall("secret_exists", { name });
    const tags = [{ key: owningServiceTag, value: leaseService }];
    requireActive(call.deps, { name, tags });
    const terms = { databaseRole, database, periodSeconds, graceSeconds, maxHolders };
    const definition = { format: 1, ...terms, ...originOf(call, request.superuser) } as const;
    const arn = mintSecretArn(identity, name, (limit) => entropy.below(limit));
    const hash = hashOfSecret(arn);
    const warnings = await check(leases, call, { hash }, definition);
    const period = { hash, counter: 0, expiresAt: expiryAt(clock.now(), definition) };
    const home = { name, arn, kmsKeyId: undefined };
    const version = sealDefinition(call, home, period, definition);
    await propose(call, {
      kind: "create_secret",
      ...home,
      token: version.versionId,
      description: undefined,
      type: undefined,
      tags: undefined,
      version,
      limits: limits.secret,
      regionSecretLimit: limits.secretsPerRegion,
      keepsToken: true,
      owningService: leaseService,
      ...placementOfNew(call, { name, arn, tags }, (lender) =>
        required(leaseRequirements, lender, "CreateLeasedSecret", request),
      ),
    });
    return { arn, name, warnings };
  };
}

export function updateLeasedSecret(leases: Leases): Handler<"UpdateLeasedSecret"> {
  return async (call, request) => {
    const secret = findOwnSecret(call, request.secretId);
    const before = definitionOf(call.deps, secret);
    const settings = {
      ...before,
      periodSeconds: request.periodSeconds ?? before.periodSeconds,
      graceSeconds: request.graceSeconds ?? before.graceSeconds,
      maxHolders: request.maxHolders ?? before.maxHolders,
      ...originOf(call, request.superuser ?? before.masterarn),
    };
    const present = await superuserFields(leases.deps, before, currentLabel).catch(() => undefined);
    const { store, revoker } = leases.of(secret);
    const warnings = await check(leases, call, { hash: store.hash, present }, settings);
    await store.advance({ settings });
    revoker.noteIssue(undefined);
    const sweeping = revoker.pass({ isSweep: true, awaited: () => true });
    await inTime(
      call,
      sweeping.then(() => revoker.inspect()),
    );
    return { ...store.target, warnings };
  };
}

function originOf(
  call: AuthorizedCall,
  superuser: string,
): Pick<LeaseDefinition, "masterarn" | "creator"> {
  const creator = encodePrincipal(storedPrincipal(call.caller.principal), call.caller);
  return { masterarn: findLiveSecret(call, superuser).arn, creator: textOf(creator) ?? "" };
}

function warningsFor({ graceSeconds }: LeaseDefinition): readonly string[] {
  if (graceSeconds >= 2 * hour) return [];
  return [
    "The grace is under two hours. AWS's caching clients refresh only once an hour, and could keep an expired login.",
  ];
}

/** Returns warnings. Throws `lease_check_failed`. */
async function check(
  leases: Leases,
  call: AuthorizedCall,
  { hash, present }: { readonly hash: string; readonly present?: SecretMembers | undefined },
  definition: LeaseDefinition,
): Promise<readonly string[]> {
  requireNotOnHold(call.deps.group.view);
  const session = new SuperuserSession(leases.deps, leases.issuing);
  const trying = session.use(definition, async (database) => {
    // On another server, the existing users would never be dropped.
    if (isSameServer(present ?? database.members, database.members)) {
      return tryLogin(call, database, hash, definition);
    }
    throw misconfigured("The superuser's secret must have the host and port of the present one.");
  });
  const outcome = await inTime(call, trying.catch(problemOf));
  if (typeof outcome === "string") {
    const reason = outcome === "late" ? "The database did not respond in time." : outcome;
    throw refuseCall("lease_check_failed", { reason });
  }
  await call.reauthorize();
  return [...warningsFor(definition), ...outcome];
}

/** Takes a user through its whole life, and returns warnings. */
async function tryLogin(
  { deps: { clock, entropy } }: AuthorizedCall,
  database: Database,
  hash: string,
  definition: LeaseDefinition,
): Promise<readonly string[]> {
  const { users, members } = database;
  const { databaseRole: role } = definition;
  const now = await users.now();
  requireSameTime(clock.now(), now);
  const warnings = await users.checkRole(role);
  const foreign = await foreignLogins(users, `hf_${hash}`);
  if (foreign !== undefined) throw misconfigured(foreign);
  const expiresAt = Math.ceil(now / 1_000 + 60) * 1_000;
  const username = `${periodPrefix({ hash, expiresAt })}throwaway${base36(entropy.below(36 ** 6), 6)}`;
  const user = { username, password: evenPassword(members, entropy), expiresAt };
  try {
    await users.create(role, [user]).catch(explainPolicy);
    const lacking = await users.align(role, [username]);
    const inUse = await useAndRevoke(database, definition, user);
    const { replicas } = await users.survey(role, username);
    return [...warnings, ...lacking, ...inUse, ...replicaWarning(replicas)];
  } catch (error) {
    await users.drop(role, [username]).catch(problemOf);
    throw error;
  }
}

function explainPolicy(error: unknown): never {
  if (!(error instanceof RotationError) || error.failure !== "refused") throw error;
  throw misconfigured(
    `${withoutPeriod(error.message)}. For longer passwords, with more characters of each class, set passwordLength in the superuser's secret.`,
  );
}

/** Revokes the user while it is connected and owns something. */
async function useAndRevoke(
  { users, engine, login, signal }: Database,
  { databaseRole: role, database: dbname = login.dbname }: LeaseDefinition,
  { username, password }: Credential,
): Promise<readonly string[]> {
  await using session = await engine.open({ ...login, username, password, dbname }, signal);
  await session.prove();
  const warnings = await session.leased.tryAsUser(role);
  const left = (await users.drop(role, [username]))[username];
  if (left !== undefined) throw misconfigured(`The user ${username} cannot be dropped: ${left}`);
  return warnings;
}
