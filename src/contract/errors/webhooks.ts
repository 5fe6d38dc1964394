// Errors of the webhook API.
import { alreadyExists, error, invalidParameter, limitExceeded, notFound } from "./error-row.ts";
import { quotedCommand } from "../commands/remedy.ts";

export const webhookErrors = {
  webhook_invalid: error<{ problem: string }>(invalidParameter, ({ problem }) => problem),
  webhook_exists: error<{ name: string }>(
    alreadyExists,
    ({ name }) => `A webhook named ${name} already exists. Delete it, or choose another name.`,
  ),
  webhook_not_found: error<{ name: string }>(
    notFound,
    ({ name }) =>
      `There is no webhook named ${name}. ${quotedCommand("webhook list")} shows the webhooks.`,
  ),
  too_many_webhooks: error<{ limit: number }>(
    limitExceeded,
    ({ limit }) => `A region can have at most ${limit} webhooks. Delete one first.`,
  ),
};
