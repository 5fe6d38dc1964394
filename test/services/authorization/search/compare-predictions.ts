// TestAccess and CheckPermissions must predict whether the real call is denied.
import type { Principal } from "../../../../src/access/principal.ts";
import { operations, publicOperationNames } from "../../../../src/contract/operations.ts";
import { Chance } from "../../../fuzz/chance.ts";
import { administrator } from "../../service-node.ts";
import { allowAll, RandomPolicies, several } from "./random-policies.ts";
import { randomRegion, type Order, type RandomRegion } from "./random-region.ts";
import { RandomRequests } from "./random-requests.ts";
import { callText, isDenied, type Call, type Outcome } from "./region.ts";

const casesPerRegion = 100;

/** An operation is drawn more often the more fields it has. */
export const weightedOperations = publicOperationNames.flatMap((name) => {
  const fields = Object.keys(operations[name].input).length;
  return Array.from({ length: name === "ChangeSecrets" ? 30 : 1 + fields }, () => name);
});

/** `succeeded` is a lower bound of the allowed requests that were valid and found their target. */
export async function comparePredictions({ seed, cases }: Order) {
  const counts = { denied: 0, succeeded: 0, failedOtherwise: 0 };
  for (let number = 0; number * casesPerRegion < cases; number += 1) {
    const chance = new Chance(seed, number);
    const policies = new RandomPolicies(chance);
    const drawn = await randomRegion(chance, policies);
    const { region, caller } = drawn;
    if (chance.once(2)) {
      const denies = several(chance, 3, () => policies.statement("Deny"));
      await region.putPolicy(drawn.self, [allowAll, ...denies]);
    }
    const requests = new RandomRequests(region, chance, policies);
    for (let step = 0; step < casesPerRegion; step += 1) {
      const call = requests.draw(chance.pick(weightedOperations));
      const predicted = await predict(drawn, call, chance);
      const real = await (chance.once(4) ? region.call(caller, call) : region.trial(caller, call));
      if (real.refusal?.code === "unrecognized_client") break;
      if (!agrees(predicted, real)) {
        throw region.failure(
          `Seed ${seed}, region ${number}: the prediction is wrong for ${callText(caller, call)}`,
          `Predicted: ${JSON.stringify(predicted)}`,
          `Real: ${JSON.stringify(real.refusal ?? "success")}`,
        );
      }
      counts[kindOf(real)] += 1;
    }
  }
  return counts;
}

function kindOf(outcome: Outcome) {
  if (isDenied(outcome)) return "denied";
  return outcome.refusal === undefined ? "succeeded" : "failedOtherwise";
}

function predict(
  { region, caller, self }: RandomRegion,
  { name, request }: Call,
  chance: Chance,
): Promise<Outcome> {
  const check = { action: `holdfast:${name}`, request: JSON.stringify(request) };
  const [asker, call]: [Principal, Call] =
    caller.kind === "session" || chance.once(4)
      ? [caller, { name: "CheckPermissions", request: { checks: [check] } }]
      : [administrator, { name: "TestAccess", request: { principal: self, ...check } }];
  return region.call(asker, call);
}

/** A prediction may fail only for a request that fails without being denied. */
function agrees({ response }: Outcome, real: Outcome): boolean {
  if (response === undefined) return kindOf(real) === "failedOtherwise";
  // A prediction must not confirm a guessed value, so it assumes that a reused version ID is free.
  if (real.refusal?.code === "token_in_use") return true;
  return [response["allowed"]].flat()[0] === !isDenied(real);
}
