// Rotations that are struck at every point of their way. As many as a leader runs at a time stand
// still, each at another point, and one death of the leader, of the database or of both hits all.
import assert from "node:assert/strict";
import { HoldfastError } from "../../src/client/call-errors.ts";
import { alternatingUsers } from "../../src/features/rotation/strategies/alternating-users.ts";
import { enginesByName } from "../../src/features/rotation/engines/engines-by-name.ts";
import type { RotationFunction } from "../../src/features/rotation/functions/rotation-function.ts";
import { singleUser } from "../../src/features/rotation/strategies/single-user.ts";
import { maxTurns } from "../../src/features/rotation/turns.ts";
import { points, type Point } from "../features/rotation/scripted-rotation.ts";
import { PausingFunctions } from "./pausing-function.ts";
import type { RotatedDatabase } from "./rotated-database.ts";
import {
  clientOf,
  currentOf,
  killLeader,
  rotatedSecret,
  maxRotations,
  type RotatedSecret,
  type Strategy,
} from "./rotated-secrets.ts";
import { type TestRegion } from "./test-region.ts";
import { until } from "../support/waiting.ts";

const victims = ["the leader", "the database", "both"] as const;
type Victim = (typeof victims)[number];

/** What came of the rotations that one kill has struck. */
export interface Strike {
  readonly victim: Victim;
  /** Where each of them stood. */
  readonly struck: readonly Point[];
  /** Why those ended that did not complete. */
  readonly problems: readonly string[];
  /** Until all of them were over. */
  readonly recoveryMs: number;
}

/** A leader keeps its last turn from functions that are elsewhere. */
const atOnce = maxTurns - 1;

/** A round strikes each victim once at each point. */
export const killRoundsMost = Math.floor(
  (Math.floor(maxRotations / victims.length) * atOnce) / points.length,
);

interface KillPlan {
  readonly strategy: Strategy;
  /** Up to `killRoundsMost`. */
  readonly rounds: number;
  /** What the names of its users begin with, and no others. */
  readonly user: string;
}

interface StruckSecret extends RotatedSecret {
  readonly database: RotatedDatabase;
  readonly what: string;
}

/** Throws when, after a strike, the database does not take the current value. */
export async function* strikeEverywhere(
  region: TestRegion,
  database: RotatedDatabase,
  { strategy, rounds, user }: KillPlan,
): AsyncGenerator<Strike> {
  using client = clientOf(region);
  const run = functionOf(database, strategy);
  await using functions = new PausingFunctions(client, run);
  const secrets: StruckSecret[] = [];
  while (secrets.length < atOnce) {
    const own = `${user}${secrets.length}`;
    const wanted = { user: own, rotationLambdaArn: await functions.register(own) };
    secrets.push({ ...(await rotatedSecret(client, database, wanted)), database, what: run.name });
  }
  const waiting = Array.from({ length: rounds }, () => points).flat();
  for (let turn = 0; waiting.length > 0; turn += 1) {
    const struck = waiting.splice(0, atOnce);
    const standing = secrets.slice(0, struck.length);
    for (const victim of victims) {
      functions.standAt(new Map(struck.map((point, place) => [standing[place]?.arn ?? "", point])));
      await Promise.all(standing.map((secret) => begin(secret)));
      await until("each rotation stands at its point", () => functions.areAllStanding);
      const begunAt = performance.now();
      if (victim !== "the database") await killLeader(region);
      const recovered = victim === "the leader" ? undefined : database.crash();
      // Every third time the rotations go on while the database is still gone.
      if (turn % 3 !== 0) await recovered;
      // Functions outlive a leader, unless they ran in it.
      functions.decide(victim === "the database" || turn % 2 === 1 ? "goes on" : "dies");
      await recovered;
      // One after the other: to ask about all at once takes the processor from the region.
      const outcomes = [];
      for (const secret of standing) outcomes.push(await outcomeOf(secret, victim));
      const problems = outcomes.filter((problem) => problem !== undefined);
      yield { victim, struck, problems, recoveryMs: performance.now() - begunAt };
    }
  }
}

/** The built-in one with its driver in this process: to start one for each would take longest. */
function functionOf({ functions }: RotatedDatabase, strategy: Strategy): RotationFunction {
  const engine = enginesByName.get(functions);
  assert.ok(engine !== undefined);
  const make = strategy === "single-user" ? singleUser : alternatingUsers;
  return make(`${functions}-${strategy}`, engine);
}

/** One that has failed is taken up again, as with AWS: with a refusal that says so. */
async function begin({ client, arn }: RotatedSecret): Promise<void> {
  try {
    await client.rotateSecret({ secretId: arn });
  } catch (error) {
    const isTakenUp = error instanceof HoldfastError && error.code === "rotation_unfinished";
    if (!isTakenUp) throw error;
  }
}

/** Waits for its end: nothing where it completed, else the reason that stands in the region. */
async function outcomeOf(secret: StruckSecret, victim: Victim): Promise<string | undefined> {
  const { client, arn, database, what } = secret;
  let problem: string | undefined;
  const isOver = async (): Promise<boolean> => {
    const { rotation } = await client.describeRotation({ secretId: arn });
    problem = rotation?.state === "failed" ? (rotation.problem ?? "") : undefined;
    return rotation?.state !== "running";
  };
  await until(`a rotation by ${what} is over after the end of ${victim}`, isOver);
  assert.notEqual(problem, "", "a rotation that failed says why");
  const current = await currentOf(secret);
  const canLogIn = async (): Promise<boolean> => {
    const login = await database.logIn(current);
    assert.notEqual(login, "refused", `${what}: the current value logs in after ${victim} ended`);
    return login === "in";
  };
  await until(`${database.title} serves again`, canLogIn);
  return problem;
}
