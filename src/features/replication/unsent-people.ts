// Sign-ins travel from a follower to the source of its identities, with the follower's cursor. The
// follower stops sending a record when the source's version has all that it knows.
import type { QueryView } from "../../core/machine/state-view.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { mergePerson } from "../people/api.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";

const { person, personUnsent } = recordTables;
const max = { records: 200, bytes: 262_144 };

export async function unsentPeople(view: QueryView): Promise<Uint8Array[]> {
  const range = { table: personUnsent.name, prefix: "", after: undefined, limit: max.records };
  const contents: Uint8Array[] = [];
  let bytes = 0;
  for (const { id } of await view.records(range)) {
    const content = view.record({ table: person.name, id })?.content;
    if (content === undefined) continue;
    contents.push(content);
    bytes += content.length;
    if (bytes > max.bytes) break;
  }
  return contents;
}

/** Throws `MalformedBytesError`. */
export async function mergePeople(
  call: ProposingCall,
  contents: readonly Uint8Array[],
): Promise<void> {
  if (contents.length === 0) return;
  const received = contents.map((bytes) => person.decode(bytes));
  await changeRecords(call, (records) => {
    for (const each of received) mergePerson(records, each);
  });
}
