// What `holdfast secret rollback` and `holdfast restore` would do, from the command line's planner.
import { restore, rollback } from "../../../../src/cli/changes/undo.ts";
import type { Change } from "../../../../src/cli/core/batches.ts";
import type { PlanOptions } from "../../../../src/cli/core/input.ts";
import type { HoldfastClient, RequestTo } from "../../../../src/client/client.ts";
import { commandLine, orCode, planOf } from "./clients.ts";

/** With a time it is `restore`, otherwise `secret rollback`. */
export interface Undo {
  readonly name: string;
  readonly at?: number;
}

export interface UndoPlan {
  /** The request that it would send, or the code of its error. */
  readonly changes: readonly Change[] | string;
  /** Whether the plan tells the user that the history does not cover the question. */
  readonly isUnsure: boolean;
}

/** The outcome of a step whose user read a plan that was unsure, and stopped. */
export const declined = "declined";

function runUndo(client: HoldfastClient, { name, at }: Undo, options: PlanOptions) {
  return at === undefined
    ? rollback(client, name, options, commandLine)
    : restore(client, { ...options, prefix: name, at }, commandLine);
}

export async function planUndo(client: HoldfastClient, undo: Undo): Promise<UndoPlan> {
  const changes: Change[] = [];
  const changeSecrets = (request: RequestTo<"ChangeSecrets">) => {
    changes.push(...(request.changes ?? []));
    return client.changeSecrets(request);
  };
  const recording = Object.create(client, {
    changeSecrets: { value: changeSecrets },
  }) as HoldfastClient;
  const output = await orCode(runUndo(recording, undo, { dryRun: true }));
  if (typeof output === "string") return { changes: output, isUnsure: false };
  const isUnsure = planOf(output).some(
    ({ Action, Detail }) => Action === "cannot" || Detail.includes("inferred"),
  );
  return { changes, isUnsure };
}

export async function carryOutUndo(client: HoldfastClient, undo: Undo): Promise<unknown> {
  if ((await planUndo(client, undo)).isUnsure) return declined;
  return runUndo(client, undo, { yes: true });
}
