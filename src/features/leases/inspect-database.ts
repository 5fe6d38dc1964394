// What a database does differently from what a leased secret promises. The check reports it when
// the secret is defined, and the sweep whenever it appears later.
import { quoted } from "../rotation/api.ts";
import type { LeasedUsers, Survey } from "./engines/leased-users.ts";
import { inBatches, type LeaseStore } from "./lease-store.ts";
import { problemOf, type SuperuserSession } from "./superuser.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

export interface Inspection {
  readonly replicas: number;
  /** Each names its remedy. */
  readonly warnings: readonly string[];
}

const maxWarnings = 20;

/** Also passes a change of the role on to the existing logins. Throws `RotationError`. */
export async function inspectDatabase(
  { definition, prefix }: LeaseStore,
  session: SuperuserSession,
): Promise<Inspection> {
  const { databaseRole: role } = definition;
  const unsafe = await session
    .use(definition, ({ users }) => users.checkRole(role))
    .then(() => undefined, problemOf);
  const [names, foreign, survey] = await session.use(
    definition,
    async ({ users }) =>
      [
        await users.list(prefix),
        await foreignLogins(users, prefix),
        await users.survey(role, prefix),
      ] as const,
  );
  const warnings = new Set([unsafe ?? [], foreign ?? []].flat());
  // Aligning would copy the privileges that make a role unsafe.
  for await (const batch of inBatches(unsafe === undefined ? names : [])) {
    const found = await session.use(definition, ({ users }) => alignMembers(users, role, batch));
    for (const each of found) warnings.add(each);
  }
  return {
    replicas: survey.replicas,
    warnings: bounded([...warnings, ...survey.definers.map(({ remedy }) => remedy)]),
  };
}

/** An administrator may have taken the role from a user on purpose, so it is not given back. */
async function alignMembers(
  users: LeasedUsers,
  role: string,
  usernames: readonly string[],
): Promise<readonly string[]> {
  const others = await users.withoutRole(role, usernames);
  const members = usernames.filter((username) => !others.includes(username));
  return [
    ...others.map(
      (username) =>
        `The login ${username} has lost the role ${quoted(role)}. To replace it: ${commandLine("lease revoke", username)}`,
    ),
    ...(members.length === 0 ? [] : await users.align(role, members)),
  ];
}

export async function foreignLogins(
  users: LeasedUsers,
  prefix: string,
): Promise<string | undefined> {
  const [first, ...others] = await users.foreign(prefix);
  if (first === undefined) return undefined;
  const more = others.length === 0 ? "" : ` and ${others.length} more`;
  return `This superuser could not revoke the existing login ${quoted(first)}${more}. Make it a member of the user that created them, or revoke them as that user first.`;
}

/** What is left of the logins `revoked`, although the database has confirmed their revocation. */
export function leftAfterRevocation(
  { replicas, definers, events }: Survey,
  revoked: readonly string[],
): readonly string[] {
  const kept = definers.filter(({ username }) => revoked.includes(username));
  const scheduled = events.map(
    (name) =>
      `The event ${quoted(name)} goes on running as the role. If the holder made it, drop it.`,
  );
  return bounded([...replicaWarning(replicas), ...scheduled, ...kept.map(({ remedy }) => remedy)]);
}

export function replicaWarning(replicas: number): readonly string[] {
  if (replicas === 0) return [];
  return [
    `The database has ${replicas === 1 ? "a replica" : `${replicas} replicas`}, where a revoked login's open sessions go on. End them there: their user's name is the lease ID.`,
  ];
}

function bounded(warnings: readonly string[]): readonly string[] {
  const more = warnings.length - maxWarnings;
  return more > 0
    ? [...warnings.slice(0, maxWarnings), `There are ${more} more warnings.`]
    : warnings;
}
