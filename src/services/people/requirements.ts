// What the operations on people require.
import type { OperationOf } from "../../contract/operations.ts";
import { toGrant } from "../access/delegation.ts";
import { onEntity } from "../access/entity-resource.ts";
import { entityOfWho } from "../access/incident-requirements.ts";
import { onRegion, type RequirementTable } from "../requirements.ts";

export const peopleRequirements: RequirementTable<OperationOf<"People"> | "NotePeople"> = {
  ListPeople: onRegion,
  // The new owner gets whatever is granted or bound to the address.
  *ReassignAddress(scope, { who }) {
    const target = who === undefined ? undefined : entityOfWho(scope, who);
    yield onEntity(scope, target);
    yield* toGrant(scope, target);
  },
  NotePeople: onRegion,
};
