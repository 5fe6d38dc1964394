// Says whether an environment may still read its sources. If it may not, it has nothing to lose,
// and so it holds up no change of them.
import type { OperationCall } from "../../core/services/operation-call.ts";
import { listCallers } from "../../core/services/prediction/known-callers.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, own } from "../../core/services/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { toReadEnvironment } from "./definitions.ts";
import { isShared } from "./needs.ts";
import { toReadValue } from "./readers.ts";

/** After this time, every further environment counts as one that may read its sources. */
const searchMs = 1_000;

const toAdminister = own({ operation: "PutPolicy", context: {} });

/** One instance serves a whole call. */
export class SourceAccess {
  readonly #call: OperationCall;
  #callers: ReturnType<typeof listCallers> | undefined;
  #untilMs: number | undefined;

  constructor(call: OperationCall) {
    this.#call = call;
  }

  /**
   * Returns false if the environment has readers, and none of them may read any of the secrets.
   * That is the case once the owner of `shop/prod/` has revoked the access of another team, whose
   * environment still includes that folder. An administrator can read everything, and so counts
   * only as the caller, or if nobody else reads the environment.
   */
  async mayRead(folder: string, names: readonly string[]): Promise<boolean> {
    const { deps, caller } = this.#call;
    if (names.some((name) => isShared(this.#call, folder, name))) return true;
    this.#callers ??= listCallers(this.#call);
    this.#untilMs ??= deps.clock.monotonicMs() + searchMs;
    const slices = new WorkSlices(deps.clock, caller.deadlineMs);
    let hasReader = false;
    for (const { principal } of [caller, ...(await this.#callers)]) {
      if (slices.isOver()) await slices.rest();
      if (deps.clock.monotonicMs() > this.#untilMs) return true;
      const reader = predicting(deps, principal, "caller", () => undefined);
      if (!isMet(reader, toReadEnvironment(reader, folder))) continue;
      if (principal !== caller.principal && isMet(reader, [toAdminister])) continue;
      if (names.some((name) => isMet(reader, toReadValue(reader, name, {})))) return true;
      hasReader = true;
    }
    return !hasReader;
  }
}
