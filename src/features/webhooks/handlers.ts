// The operations on webhooks, and their health check.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf, OperationOf } from "../../contract/operations.ts";
import { epochMs, optionalTime } from "../../base/ids.ts";
import { generateSigningKey, isSigningKey } from "../../core/crypto/webhook-signature.ts";
import type { Webhook, WebhookProgress } from "../../generated/record-types.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import type { Handler, OperationCall, HandlersFor } from "../../core/services/operation-call.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import {
  decodePrincipal,
  encodePrincipal,
  storedPrincipal,
} from "../../core/services/principal-codec.ts";
import { readRecord, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { changeEvents, eventId, isOfType } from "./events.ts";
import { allWebhooks, Subscription } from "./registry.ts";
import { attemptTimeoutMs, checkUrl, send } from "./send.ts";
import {
  decryptCredentials,
  encryptCredentials,
} from "../../core/services/cluster/webhook-credentials.ts";
import { pageAfter } from "./sender.ts";
import { isOnHold, requireNotOnHold } from "../../core/storage/recovery-hold.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { webhookTables } from "./tables.ts";
import { eventTypes } from "../../contract/webhook-events.ts";
import type { WebhookEvent } from "../../core/services/conditions.ts";
import { applicationOf, maySeeWhole, toNewName, toStoredName, webhookArn } from "./requirements.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import type { Checks } from "../../core/services/extensions.ts";
import {
  notChecked,
  type Problem,
  warningOf,
  withoutPeriod,
} from "../../contract/health/finding.ts";
import {
  beginDelivery,
  hasSameEvents,
  noProgress,
  putWebhook,
  readWebhookNames,
  readWebhooks,
  removeWebhook,
} from "../../core/services/webhook-records.ts";
import {
  decidesHere,
  requireDecidesHere,
  resetIdentityCursor,
} from "../../core/services/regions/identity-home.ts";
import { recordRevocations } from "../../core/services/access/revocations.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { findFollowers, type Follower } from "./followed-folders.ts";

const { webhook: table, webhookProgress } = recordTables;

type WebhookSummary = NonNullable<ResponseOf<"DescribeWebhook">["webhook"]>;

/** Keep these limits in step with docs/reference/limits.md. */
const maxWebhooks = { ofRegion: 20, ofApplication: 20, inAll: 200 };
/** DescribeWebhook stops counting the backlog after this many changes. */
const maxExamined = 5_000;

const createWebhook: Handler<"CreateWebhook"> = async (call, request) => {
  const { deps, caller } = call;
  const { url } = request;
  const name = toNewName(call, request);
  const problem = problemOf({ ...request, name }, deps);
  if (problem !== undefined) throw refuseCall("webhook_invalid", { problem });
  const id = deps.entropy.uuid();
  const signingKey = request.signingKey ?? generateSigningKey(deps.entropy);
  const webhook: Webhook = {
    name,
    id,
    origin: new URL(url).origin,
    credentials: encryptCredentials(call.keyring, id, { url, signingKey }),
    format: request.format ?? "eventbridge",
    eventTypes: [...(request.eventTypes ?? [])],
    secretPrefixes: [...(request.secretPrefixes ?? [])],
    inherited: request.inherited,
    caCertificates: request.caCertificates,
    creator: encodePrincipal(storedPrincipal(caller.principal), caller),
    createdAt: deps.group.stateTime(),
  };
  const cursor = await deps.group.readBarrier(caller);
  return changeRecords(call, (records) => {
    const shared = findSharedTwin(call, records, webhook, url);
    if (shared !== undefined) {
      // A set-up script may create the same webhook in every region. Slack verifies no signature.
      const hasSameKey =
        shared.format === "slack" ||
        decryptCredentials(call.keyring, shared).signingKey === signingKey;
      if (shared.name !== name || !hasSameKey) {
        throw refuseCall("webhook_exists", { name: shared.name });
      }
      return { webhook: summaryOf(deps, shared), signingKey: request.signingKey };
    }
    const names = readWebhookNames(records);
    if (names.includes(name)) throw refuseCall("webhook_exists", { name });
    requireRoom(names, applicationOf(name));
    putWebhook(records, webhook);
    beginDelivery(records, cursor);
    return { webhook: summaryOf(deps, webhook), signingKey };
  });
};

/** In a follower, returns the shared webhook that already sends these events to the URL. */
function findSharedTwin(
  { deps, keyring }: OperationCall,
  records: RecordReader,
  webhook: Webhook,
  url: string,
): Webhook | undefined {
  if (decidesHere(records, deps.identity.region)) return undefined;
  return readWebhooks(records).find(
    (each) =>
      each.sharedId !== undefined &&
      hasSameEvents(each, webhook) &&
      decryptCredentials(keyring, each).url === url,
  );
}

/** The applications together cannot use up the room of the region's own webhooks. */
function requireRoom(names: readonly string[], application: string | undefined): void {
  const { ofRegion, ofApplication, inAll } = maxWebhooks;
  const limit = application === undefined ? ofRegion : ofApplication;
  if (names.filter((each) => applicationOf(each) === application).length >= limit) {
    throw refuseCall("too_many_webhooks", { limit, ...(application && { of: application }) });
  }
  if (application !== undefined && names.filter(applicationOf).length >= inAll) {
    throw refuseCall("too_many_webhooks", { limit: inAll, of: "all applications together" });
  }
}

function problemOf(
  request: RequestOf<"CreateWebhook">,
  { functionRules }: ServiceDeps,
): string | undefined {
  const {
    url,
    eventTypes: patterns = [],
    secretPrefixes = [],
    caCertificates,
    signingKey,
  } = request;
  const application = applicationOf(request.name);
  const isInside = (prefix: string): boolean => prefix.startsWith(application ?? "");
  if (application && (secretPrefixes.length === 0 || !secretPrefixes.every(isInside))) {
    return `A webhook of the application ${application} needs prefixes, which must all begin with that folder.`;
  }
  const checked = checkUrl(url, functionRules);
  if ("problem" in checked) return checked.problem;
  if (caCertificates?.includes("-----BEGIN CERTIFICATE-----") === false) {
    return "The CA certificates are not in PEM format.";
  }
  if (signingKey !== undefined && !isSigningKey(signingKey)) {
    return "The signing key must be whsec_ followed by 32 random bytes in Base64.";
  }
  const unknown = patterns.find((pattern) => !eventTypes.some((type) => isOfType(type, pattern)));
  if (unknown === undefined) return undefined;
  return `There is no event type ${JSON.stringify(unknown)}. Use a group such as rotation.*, or one of: ${eventTypes.join(", ")}.`;
}

const listWebhooks: Handler<"ListWebhooks"> = async (call) => {
  const { deps } = call;
  const followers = (await findFollowers(call)).map((each) => summarizeFollower(deps, each));
  return { webhooks: [...listVisible(call).map((each) => summaryOf(deps, each)), ...followers] };
};

function listVisible(call: CallerInState): readonly Webhook[] {
  return allWebhooks(call.deps.group.view).filter((each) => maySeeWhole(call, each));
}

/** Leaves out what concerns other folders, including the name of another application. */
function summarizeFollower(deps: ServiceDeps, { webhook, folders }: Follower): WebhookSummary {
  const { name, origin, format, eventTypes: types, state } = summaryOf(deps, webhook);
  const application = applicationOf(webhook.name) ?? "";
  const isNamed = folders.some((each) => each.startsWith(application));
  const shown = { origin, format, eventTypes: types, secretPrefixes: folders, state };
  return { name: isNamed ? name : undefined, ...shown, readOnly: true };
}

const describeWebhook: Handler<"DescribeWebhook"> = async (call, request) => {
  const { deps } = call;
  const webhook = needWebhook(call, "DescribeWebhook", request.name);
  const summary = summaryOf(deps, webhook);
  const subscription = new Subscription(deps, webhook);
  const isSuspended = subscription.suspension() !== undefined;
  const isPending = (event: WebhookEvent): boolean =>
    subscription.matches(event) && (isSuspended || subscription.maySee(event));
  let { cursor } = progressOf(deps, webhook.name);
  let [backlog, examined] = [0, 0];
  let oldest: number | undefined;
  while (examined < maxExamined) {
    const { page } = await pageAfter(deps.group.view, cursor);
    if (page.events.length === 0) break;
    await subscription.findInheritors(page.events.map(({ event }) => event.name));
    const pending = changeEvents(page).filter(isPending);
    oldest ??= pending[0]?.at;
    backlog += pending.length;
    examined += page.events.length;
    cursor = page.through;
  }
  const backlogTruncated = examined >= maxExamined;
  return { webhook: summary, backlog, backlogTruncated, oldestPendingDate: optionalTime(oldest) };
};

const testWebhook: Handler<"TestWebhook"> = async (call, request) => {
  const { deps, caller } = call;
  const webhook = needWebhook(call, "TestWebhook", request.name);
  const { name } = webhook;
  requireNotOnHold(deps.group.view);
  const suspension = new Subscription(deps, webhook).suspension();
  if (suspension !== undefined) return { delivered: false, failure: suspension };
  const event: WebhookEvent = {
    type: "webhook.test",
    key: deps.entropy.uuid(),
    at: deps.clock.now(),
    summary: `This is a test of webhook ${name}.`,
    detail: { webhook: name },
  };
  // Time out before the caller's deadline, so that an unresponsive receiver is reported as such.
  const leftMs = (caller.deadlineMs - deps.clock.monotonicMs()) * 0.8;
  const signal = AbortSignal.timeout(Math.max(1, Math.floor(Math.min(attemptTimeoutMs, leftMs))));
  const { failure, statusCode } = await send(deps, webhook, event, signal);
  const delivered = failure === undefined;
  return { delivered, eventId: eventId(webhook, event), statusCode, failure };
};

const deleteWebhook: Handler<"DeleteWebhook"> = async (call, request) => {
  const { name } = needWebhook(call, "DeleteWebhook", request.name);
  const { group, identity, clock } = call.deps;
  await changeRecords(call, (records) => {
    const { sharedId, isLocal } = records.get(table, name) ?? {};
    if (sharedId !== undefined) requireDecidesHere(records, identity.region);
    // The source must send its webhook of this name again.
    if (isLocal === true) resetIdentityCursor(records);
    removeWebhook(records, name);
    recordRevocations(records, group.view, clock.now());
  });
  return {};
};

/** A node reports which of its certificates expire soon, for the leader to announce. */
const noteCertificates: Handler<"NoteCertificates"> = async (call, { nodeId, server, peer }) => {
  await changeRecords(call, (records) => {
    records.put(webhookTables.expiringCertificates, nodeId, {
      ...(server > 0 && { server }),
      ...(peer > 0 && { peer }),
    });
  });
  return {};
};

export const webhookHandlers: HandlersFor<OperationOf<"Webhooks"> | "NoteCertificates"> = {
  CreateWebhook: createWebhook,
  ListWebhooks: listWebhooks,
  DescribeWebhook: describeWebhook,
  TestWebhook: testWebhook,
  DeleteWebhook: deleteWebhook,
  NoteCertificates: noteCertificates,
};

function needWebhook(
  call: OperationCall,
  operation: OperationOf<"Webhooks">,
  name: string,
): Webhook {
  const webhook = readRecord(call.deps.group.view, table, toStoredName(call, operation, name));
  if (webhook === undefined) throw refuseCall("webhook_not_found", { name });
  return webhook;
}

function progressOf({ group }: ServiceDeps, name: string): WebhookProgress {
  return readRecord(group.view, webhookProgress, name) ?? noProgress;
}

function summaryOf(deps: ServiceDeps, webhook: Webhook): WebhookSummary {
  const { name, origin, format, eventTypes: types, secretPrefixes } = webhook;
  const progress = progressOf(deps, name);
  const { delivered, lastEventType, consecutiveFailures, dropped, gaps } = progress;
  const suspension = new Subscription(deps, webhook).suspension();
  const state = consecutiveFailures > 0 || suspension !== undefined ? "failing" : "active";
  return {
    name,
    arn: webhookArn(deps.identity, name),
    origin,
    format,
    eventTypes: types,
    secretPrefixes,
    inherited: webhook.inherited,
    createdBy: decodePrincipal(webhook.creator).arn,
    createdDate: epochMs(webhook.createdAt),
    state: isOnHold(deps.group.view) ? "on_hold" : state,
    delivered,
    lastDeliveryDate: optionalTime(progress.lastDeliveryAt),
    lastEventType,
    consecutiveFailures,
    lastFailureDate: optionalTime(progress.lastFailureAt),
    lastFailure: suspension ?? progress.lastFailure,
    dropped,
    gaps,
  };
}

export const webhookChecks: Checks<"webhooks"> = async (call) => {
  const { deps } = call;
  const visible = listVisible(call);
  const isHeld = isOnHold(deps.group.view) && visible.length > 0;
  const held = isHeld ? notChecked("a region on hold sends no events") : undefined;
  return { webhooks: [[...failingWebhooks(deps, visible), held], "No webhook is failing."] };
};

function failingWebhooks(deps: ServiceDeps, webhooks: readonly Webhook[]): Problem[] {
  return webhooks
    .map((webhook) => summaryOf(deps, webhook))
    .filter(({ state }) => state === "failing")
    .map(({ name = "", lastFailure = "" }) =>
      warningOf(
        `The webhook ${name} cannot deliver. ${withoutPeriod(lastFailure)}.`,
        `Fix the cause until ${quotedCommand("webhook test", name)} succeeds. Delivery is retried within 5 minutes.`,
      ),
    );
}
