// What the operations on people require.
import type { OperationOf } from "../../contract/operations.ts";
import { toGrant } from "../../core/services/access/delegation.ts";
import { onEntity } from "../../core/services/access/entity-resource.ts";
import { onRegion, type RequirementTable } from "../../core/services/requirements.ts";
import { entityOfWho } from "../../core/services/prediction/who.ts";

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
