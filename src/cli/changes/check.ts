// Asks the server what some changes would do to environments, before a command shows its plan.
import type { HoldfastClient, ReplyFrom, RequestTo } from "../../client/client.ts";
import { ignoreErrorCodes } from "../../features/environments/shared/read-definitions.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { sendInBatches, type Change, type OnProgress } from "../core/batches.ts";
import type { BatchOptions } from "./writer.ts";

interface CheckOptions {
  /** Each list of folders counts as an environment, besides those that have a definition. */
  readonly lists?: readonly (readonly string[])[];
  /** With --no-protect this is false, and a new production gets no protection. */
  readonly protect?: boolean | undefined;
  /** The project file lets `run` set these guarded variables. */
  readonly allow?: readonly string[] | undefined;
  readonly onProgress?: OnProgress;
}

export interface Checked {
  /** The effect is absent if there is no change, and while the server rebuilds its index. */
  readonly effect: BatchEffect | undefined;
  /** These say what was not checked. */
  readonly warnings?: readonly (string | undefined)[];
  /** The changes define these environments, and protect them because they are production. */
  readonly protects?: readonly string[];
  readonly batchOptions?: BatchOptions;
}

/** The request's field `allowed_variables` holds at most this many names. */
const maxAllowed = 100;

const notCheckedWithoutIndex =
  "The change is not checked against environments, because the server is rebuilding its index.";

/**
 * Throws what the server would throw for the changes, such as a denial, but no hazard. If they need
 * several batches, each is checked against the present state, without the others.
 */
export async function checkChanges(
  client: HoldfastClient,
  changes: readonly Change[],
  { lists = [], protect = true, allow, onProgress }: CheckOptions = {},
): Promise<Checked> {
  const plainEnvironments = lists.map((folders) => ({ folders }));
  const batchOptions = {
    plainEnvironments,
    protectProduction: protect,
    allowedVariables: allow?.slice(0, maxAllowed),
  };
  const protects: string[] = [];
  const effects: (BatchEffect | undefined)[] = [];
  const send = async (request: RequestTo<"ChangeSecrets">) => {
    const response = await dryRunBatch(client, { ...request, ...batchOptions });
    effects.push(response.effect);
    protects.push(...response.protectedEnvironments);
    return response;
  };
  await sendInBatches(send, changes, { dryRun: true, onProgress });
  const warnings = effects.includes(undefined) ? [notCheckedWithoutIndex] : [];
  return { effect: mergeEffects(effects), warnings, protects, batchOptions };
}

/** The response has no effect if the server is rebuilding its index. */
export async function dryRunBatch(
  client: HoldfastClient,
  batch: RequestTo<"ChangeSecrets">,
): Promise<ReplyFrom<"ChangeSecrets">> {
  const withEffect = client.changeSecrets({ ...batch, dryRun: true, withEffect: true });
  return (
    (await ignoreErrorCodes(["index_rebuilding"], withEffect)) ??
    client.changeSecrets({ ...batch, dryRun: true })
  );
}

/** Two batches may reach the same hidden environment, so each count is the greatest one. */
export function mergeEffects(all: readonly (BatchEffect | undefined)[]): BatchEffect | undefined {
  const effects = all.filter((each) => each !== undefined);
  if (effects.length < 2) return effects[0];
  const counts = effects
    .flatMap((each) => Object.entries(each).filter(([, count]) => typeof count === "number"))
    .toSorted(([, one], [, other]) => Number(one) - Number(other));
  // A new definition is written last, when the secrets of the other batches exist.
  const environments = effects
    .flatMap((each) => each.environments)
    .map((each) =>
      each.definition === "created" ? { ...each, problems: [], runProblems: [] } : each,
    );
  const stranded = effects.find(({ strandedLogins }) => strandedLogins !== undefined);
  const reviewed = effects.find(({ requiredReview }) => requiredReview !== undefined);
  return { ...reviewed, ...stranded, ...Object.fromEntries(counts), environments };
}
