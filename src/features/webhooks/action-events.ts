// Turns the stored events of actions into webhook events. They are found by a scan, as those of
// proposals are. An event about an environment names no secret, because a write to `shared/` can
// override `shop/prod/`, whose owner may not be allowed to see that folder.
import { setImmediate as nextTurn } from "node:timers/promises";
import { assert } from "../../base/assert.ts";
import { folderOf } from "../../contract/references.ts";
import { actionQueue } from "../../core/machine/action-events.ts";
import { nextPosition, queuedAt } from "../../core/machine/journal.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { actionEventCodec } from "../../core/services/action-events.ts";
import {
  isoTime,
  maxConditions,
  type Condition,
  type Scan,
  type WebhookEvent,
} from "../../core/services/conditions.ts";
import { keyRequirements } from "../../core/services/keys/requirements.ts";
import { isMet, required } from "../../core/services/requirements.ts";
import type {
  ActionDefinition,
  ActionEvent,
  ActionKeyDeletion,
  ActionServiceToken,
} from "../../generated/record-types.ts";
import { maySeeSecret } from "./registry.ts";

type Content = Omit<WebhookEvent, "key" | "at">;

const eventsPerTurn = 100;

/** Returns the newest events of the last day, oldest first. */
export async function findActionEvents(scan: Scan): Promise<readonly Condition[]> {
  const { view, now } = scan;
  const events: Condition[] = [];
  const end = nextPosition(view, actionQueue);
  for (let position = end - 1; position >= Math.max(0, end - maxConditions); position -= 1) {
    const stored = queuedAt(view, actionQueue, position);
    const action = stored && actionEventCodec.decode(stored.content);
    if (action === undefined || action.at <= now - dayMs) break;
    const { at, by, requestId } = action;
    const content = describeAction(action);
    const detail = { ...content.detail, by, requestId };
    // A restored cluster uses the positions after its backup again.
    events.push({ ...content, detail, key: `${position} ${requestId}`, at, isAction: true });
    scan.examined += 1;
    if (events.length % eventsPerTurn === 0) await nextTurn();
  }
  return events.reverse();
}

function describeAction(action: ActionEvent): Content {
  const { by, protectionEnded, protectionOverridden, keyDeletion, tokenCreated } = action;
  if (protectionEnded) return describeProtection(by, "ended", protectionEnded);
  if (protectionOverridden) return describeOverride(action, protectionOverridden);
  if (action.reviewEnded) {
    const ended = describeProtection(by, "ended", action.reviewEnded);
    const summary = `${by} ended or shortened the required review of ${ended.folder}.`;
    return { ...ended, type: "protection.review_ended", summary };
  }
  if (keyDeletion) return describeKeyDeletion(by, keyDeletion);
  assert(tokenCreated !== undefined, "an event has an action");
  return describeToken(by, tokenCreated);
}

function describeProtection(
  by: string,
  outcome: "ended" | "overridden",
  definition: ActionDefinition,
): Content {
  const folder = folderOf(definition.name);
  return {
    type: `protection.${outcome}`,
    summary: `${by} ${outcome === "ended" ? "ended" : "overrode"} the protection of ${folder}.`,
    detail: { folder },
    folder,
    isVisibleTo: (creator) => maySeeSecret(creator, definition),
  };
}

function describeOverride({ by, reason }: ActionEvent, definition: ActionDefinition): Content {
  const content = describeProtection(by, "overridden", definition);
  if (reason === undefined) return content;
  const summary = `${by} changed ${content.folder} without its required review: ${reason}`;
  return { ...content, summary, detail: { ...content.detail, reason } };
}

function describeKeyDeletion(
  by: string,
  { keyId, aliases, scheduledFor }: ActionKeyDeletion,
): Content {
  const [alias = null] = aliases;
  const deletionDate = isoTime(scheduledFor);
  const key = alias ?? keyId;
  return {
    type: "key.deletion_scheduled",
    summary: `${by} scheduled the deletion of the key ${key} for ${deletionDate}.`,
    detail: { keyId, alias, deletionDate },
    isVisibleTo: (creator) =>
      isMet(creator, required(keyRequirements, creator, "DescribeKey", { keyId })),
  };
}

function describeToken(by: string, { folder, name, level, isSync }: ActionServiceToken): Content {
  return {
    type: "token.created",
    summary: `${by} created the ${isSync ? "sync" : "service token"} ${name}, which has ${level} on ${folder}.`,
    detail: { folder, name, level, ...(isSync && { isSync }) },
    folder,
    isVisibleTo: (creator) =>
      mayOnFolder(creator, isSync ? "ListSyncs" : "ListServiceTokens", folder),
  };
}
