// Adds the events of an action to its command. machine/action-events.ts says how they are stored.
import type { ActionEvent } from "../../generated/record-types.ts";
import { actionQueue } from "../machine/action-events.ts";
import type { Command } from "../machine/command.ts";
import { codecOf } from "../storage/codecs/record-table.ts";
import { webhookNames } from "./webhook-records.ts";
import type { ProposingCall } from "./operation-call.ts";
import { displayName } from "../access/principal.ts";

export const actionEventCodec = codecOf(actionQueue, "ActionEvent");

export type Action = Omit<ActionEvent, "at" | "by" | "requestId">;

/** Adds none in a region without webhooks, because a new webhook gets no earlier event. */
export function withActionEvents<C extends Command>(
  { deps: { group }, caller }: ProposingCall,
  command: C,
  actions: readonly Action[],
): C {
  if (actions.length === 0 || webhookNames(group.view).length === 0) return command;
  const { principal, requestId } = caller;
  const stamp = { at: group.stateTime(), by: displayName(principal), requestId };
  const added = actions.map((action) => actionEventCodec.encode({ ...stamp, ...action }));
  return { ...command, actionEvents: [...(command.actionEvents ?? []), ...added] };
}
