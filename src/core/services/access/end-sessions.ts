// EndSessions: revokes all sessions of a role, or those that a user or a person started.
import { personId } from "../../access/principal.ts";
import { personNamed, type NamedPerson } from "../authorization/persons.ts";
import { entityId, needPrincipal, notFound, parseEntity } from "../entity-names.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { changeAccess } from "./change-access.ts";
import { providerNamed } from "./entity-resource.ts";
import { endPersonSessions, nextMark } from "./revocations.ts";
import { signOnClients } from "./sign-on-clients.ts";
import { hasPeople, nobodyNamed } from "./unmatched-names.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

export const endSessions: Handler<"EndSessions"> = async (call, { principal, subject }) => {
  if (subject === undefined) {
    const id = entityId(parseEntity(call.deps.identity.account, "principal", principal));
    await changeAccess(call, (records, { now }) => {
      const record = needPrincipal(records, id);
      const sessionsEnded = nextMark(record.sessionsEnded, now);
      records.put(recordTables.principal, id, { ...record, sessionsEnded });
    });
    return {};
  }
  const provider = providerNamed(call, principal).name;
  const person = await changeAccess(call, (records, { now }) => {
    const named = personNamed(records, `${provider}:person/${subject}`);
    if (named === undefined) throw notFound("provider", provider);
    for (const each of new Set([subject, ...named.names])) {
      endPersonSessions(records, personId({ issuer: named.issuer, subject: each }), now);
    }
    return named;
  });
  return (await isMissing(call, person)) ? { unmatched: await nobodyNamed(call, person) } : {};
};

/** A provider of workloads has no records, so a subject of it cannot be checked. */
async function isMissing(call: OperationCall, person: NamedPerson): Promise<boolean> {
  const { access } = call.deps;
  if (person.persons.length > 0) return false;
  const isOffered = signOnClients(access.known.records).some(
    ({ provider }) => provider === person.provider.name,
  );
  return isOffered || hasPeople(call, person);
}
