// The stored webhooks, and which events each one may receive.
import type { RegionIdentity } from "../base/arn.ts";
import type { Webhook } from "../generated/record-types.ts";
import type { StateView } from "../machine/state-view.ts";
import type { Resource } from "../services/authorization/authorization.ts";
import type { ServiceDeps } from "../services/deps.ts";
import { decodeOrigin, decodePrincipal } from "../services/principal-codec.ts";
import { readRecord, recordTables } from "../storage/codecs/record-table.ts";
import { isOfType, type WebhookEvent } from "./events.ts";

/** The ID of the only record of table `webhook-names`. */
export const namesId = "all";

export function webhookNames(view: Pick<StateView, "record">): readonly string[] {
  return readRecord(view, recordTables.webhookNames, namesId)?.names ?? [];
}

export function allWebhooks(view: Pick<StateView, "record">): readonly Webhook[] {
  return webhookNames(view).flatMap((name) => readRecord(view, recordTables.webhook, name) ?? []);
}

export function webhookResource({ region, account }: RegionIdentity, name: string): Resource {
  const arn = `arn:aws:holdfast:${region}:${account}:webhook/${name}`;
  return { named: arn, arn };
}

/** A webhook's filters, and its creator's permissions as they are at the time of each call. */
export class Subscription {
  readonly #services: ServiceDeps;
  readonly #webhook: Webhook;
  readonly #creator;

  constructor(services: ServiceDeps, webhook: Webhook) {
    this.#services = services;
    this.#webhook = webhook;
    const principal = decodePrincipal(webhook.creator);
    this.#creator = { principal, ...decodeOrigin(webhook.creator), isUntold: true } as const;
  }

  /** Why nothing may be sent, if the creator could no longer create this webhook. */
  suspension(): string | undefined {
    const resource = webhookResource(this.#services.identity, this.#webhook.name);
    if (this.#allows("holdfast:CreateWebhook", resource)) return undefined;
    return `Its creator, ${this.#creator.principal.arn}, is disabled, deleted or no longer allowed holdfast:CreateWebhook. Restore the permission, or create the webhook again.`;
  }

  matches({ type, secret }: WebhookEvent): boolean {
    const { eventTypes, secretPrefixes } = this.#webhook;
    if (type.startsWith("webhook.")) return true;
    if (eventTypes.length > 0 && !eventTypes.some((each) => isOfType(type, each))) return false;
    if (secret === undefined || secretPrefixes.length === 0) return true;
    return secretPrefixes.some((prefix) => secret.name.startsWith(prefix));
  }

  /** Secrets need what Watch needs. Status shows certificates and backups to every principal. */
  maySee({ type, secret }: WebhookEvent): boolean {
    if (type === "region.lagging") return this.#allows("holdfast:ListRegions", undefined);
    if (secret === undefined) return true;
    const { name, arn, tags } = secret;
    const found = this.#services.group.view.secret(name, "once");
    const current = found?.arn === arn ? { secret: found } : { keptTags: tags };
    return (
      this.#allows("secretsmanager:ListSecrets", undefined) &&
      this.#allows("secretsmanager:DescribeSecret", { named: name, arn, ...current })
    );
  }

  #allows(action: string, resource: Resource | undefined): boolean {
    return this.#services.authorize(this.#creator, action, resource) === undefined;
  }
}
