// NotePeople: the leader records the sign-ins that nodes report.
import type { Person } from "../../generated/record-types.ts";
import { namesakes, ownerOf, personRecord } from "../authorization/persons.ts";
import { changeRecords, type PlannedRecords } from "../change-records.ts";
import type { Handler } from "../operation-call.ts";
import { maxNamesakes, recordPerson } from "./merge-persons.ts";

/** Internal only. */
export const notePeople: Handler<"NotePeople"> = async (call, { people }) => {
  // The cast is safe: only a node can make this call.
  const sightings = people.map((json) => JSON.parse(json) as Person);
  await changeRecords(call, (records) => {
    for (const each of sightings) {
      if (isOneOfMany(records, each)) continue;
      recordPerson(records, withoutOthersAddresses(records, each), call.deps.identity.region);
    }
  });
  return {};
};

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
