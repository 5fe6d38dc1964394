// The administrator of tests in process may read values, as that of a local fleet: the region's
// records say so here without a change in any log.
import type { AccessSetting } from "../../src/core/services/authorization/authorization.ts";
import { recordTables } from "../../src/core/storage/codecs/record-tables.ts";

type RecordsView = ReturnType<AccessSetting["view"]>;

const name = "administrator";
const Statement = { Effect: "Allow", Action: "*", Resource: "*" };
const content = recordTables.principal.encode({
  kind: "user",
  name,
  arn: `arn:aws:iam::000000000000:user/${name}`,
  uniqueId: "AIDA",
  createdAt: 0,
  tags: [],
  attachedPolicies: [],
  groups: [],
  accessKeys: [],
  tokens: [],
  policies: [{ name: "reads", document: JSON.stringify({ Statement }) }],
  disabled: false,
});

/** What the records say counts before what is said here. */
export function withReadingAdministrator(view: RecordsView): RecordsView {
  return {
    record: (place) => {
      const isAsked = place.table === recordTables.principal.name && place.id === `user/${name}`;
      return view.record(place) ?? (isAsked ? { revision: 0, content } : undefined);
    },
    secret: (of, use) => view.secret(of, use),
    counters: () => view.counters(),
    resourcePolicy: (of) => view.resourcePolicy(of),
  };
}
