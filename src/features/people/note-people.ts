// NotePeople: the leader records the sign-ins that nodes report.
import { personId } from "../../core/access/principal.ts";
import type { IdentityProvider, Person } from "../../generated/record-types.ts";
import { endPersonSessions } from "../../core/services/access/revocations.ts";
import { allOf } from "../../core/services/all-records.ts";
import {
  issuerOf,
  namesakes,
  ownerOf,
  personRecord,
} from "../../core/services/authorization/persons.ts";
import { changeRecords, type PlannedRecords } from "../../core/services/change-records.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import { decidesHere, resetIdentityCursor } from "../../core/services/regions/identity-home.ts";
import { maxNamesakes, recordPerson } from "./merge-persons.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

/** Internal only. */
export const notePeople: Handler<"NotePeople"> = async (call, { people }) => {
  // The cast is safe: only a node can make this call.
  const sightings = people.map((json) => JSON.parse(json) as Person);
  const { group, identity, clock } = call.deps;
  const providers = (await allOf(group.view, recordTables.identityProvider)).map(([each]) => each);
  await changeRecords(call, (records) => {
    for (const each of sightings) {
      if (isOneOfMany(records, each)) continue;
      if (leavesBoundGroup(records, providers, each)) {
        endPersonSessions(records, personId(each), clock.now());
        // The source merges the revocations of a follower that has no cursor.
        if (!decidesHere(records, identity.region)) resetIdentityCursor(records);
      }
      recordPerson(records, withoutOthersAddresses(records, each), identity.region);
    }
  });
  return {};
};

/** An earlier session may have a role through that group, which the record would not show. */
function leavesBoundGroup(
  records: PlannedRecords,
  providers: readonly IdentityProvider[],
  sighting: Person,
): boolean {
  const [before, after] = [personRecord(records, sighting)?.signOn, sighting.signOn];
  if (before === undefined || after === undefined || after.at < before.at) return false;
  const left = new Set(before.groups.filter((each) => !after.groups.includes(each)));
  const bindings = providers.find((each) => issuerOf(each) === sighting.issuer)?.identities ?? [];
  return bindings.some(({ claims }) => claims.some(({ value }) => left.has(value)));
}

/** A platform may give every job a new subject and the same address. */
function isOneOfMany(records: PlannedRecords, sighting: Person): boolean {
  const { signOn, issuer, addresses } = sighting;
  if (signOn !== undefined || personRecord(records, sighting) !== undefined) return false;
  return addresses.some(
    ({ address }) => namesakes(records, issuer, address).length >= maxNamesakes,
  );
}

/** The reporting node may not have known the owner yet, and its clock may be behind. */
function withoutOthersAddresses(records: PlannedRecords, sighting: Person): Person {
  const addresses = sighting.addresses.map((each) => {
    const owner = ownerOf(records, sighting.issuer, each.address);
    const isOwn = owner === undefined || owner.subject === sighting.subject;
    return isOwn ? each : { address: each.address, usedAt: each.usedAt, isVerified: false };
  });
  return { ...sighting, addresses };
}
