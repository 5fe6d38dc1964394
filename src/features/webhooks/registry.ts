// The stored webhooks, and which events each one may receive.
import type { Webhook } from "../../generated/record-types.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { decodeOrigin, decodePrincipal } from "../../core/services/principal-codec.ts";
import { recordsIn } from "../../core/storage/codecs/record-table.ts";
import { changeTypes, isOfType } from "./events.ts";
import { isMet, required, toList, type CallerInState } from "../../core/services/requirements.ts";
import { resourceOfEvent } from "../../core/services/secrets/find-secret.ts";
import { toSeeEvent } from "../../core/services/secrets/requirements.ts";
import { overlaps } from "../../core/access/grant-scope.ts";
import type { WebhookEvent } from "../../core/services/conditions.ts";
import { readWebhooks } from "../../core/services/webhook-records.ts";
import { applicationOf, webhookRequirements } from "./requirements.ts";
import { regionRequirements } from "../replication/api.ts";
import { maySeeDefinition, findReachedEnvironments } from "../environments/api.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { displayName } from "../../core/access/principal.ts";

export function allWebhooks(view: Pick<StateView, "record">): readonly Webhook[] {
  return readWebhooks(recordsIn(view));
}

/** Whether the creator could watch the secret, which may have been purged since its event. */
export function maySeeSecret(
  creator: CallerInState,
  secret: Parameters<typeof resourceOfEvent>[1],
): boolean {
  const resource = resourceOfEvent(creator.deps.group.view, secret);
  return isMet(creator, [toList(creator), toSeeEvent(resource)]);
}

type Subject = Pick<WebhookEvent, "type" | "secret" | "folder" | "isVisibleTo">;

/** A webhook's filters, and its creator's permissions as they are at the time of each call. */
export class Subscription {
  readonly #webhook: Webhook;
  readonly #creator;
  /** For each secret outside the prefixes, the environments inside them that it reaches. */
  readonly #reached = new Map<string, readonly string[]>();

  constructor(services: ServiceDeps, webhook: Webhook) {
    this.#webhook = webhook;
    const principal = decodePrincipal(webhook.creator);
    this.#creator = { deps: services, caller: { principal, ...decodeOrigin(webhook.creator) } };
  }

  /** Why delivery is suspended, if the creator may no longer create this webhook. */
  suspension(): string | undefined {
    const { name, secretPrefixes } = this.#webhook;
    if (this.#may("CreateWebhook", { name, secretPrefixes })) return undefined;
    const { principal } = this.#creator.caller;
    if (applicationOf(name) !== undefined) {
      return `Its creator, ${displayName(principal)}, has left or no longer owns its folder. Delete the webhook, and create it again.`;
    }
    return `Its creator, ${principal.arn}, is disabled, deleted or no longer allowed holdfast:CreateWebhook. Restore the permission, or create the webhook again.`;
  }

  /** Call it before matching events about these secrets. Throws `index_rebuilding`. */
  async findInheritors(names: readonly string[]): Promise<void> {
    this.#reached.clear();
    if (this.#webhook.inherited !== true) return;
    for (const name of new Set(names)) {
      if (this.#covers(name)) continue;
      const folders = (await findReachedEnvironments(this.#creator, [name])).filter((each) =>
        this.#covers(each),
      );
      if (folders.length > 0) this.#reached.set(name, folders);
    }
  }

  #covers(name: string): boolean {
    const { secretPrefixes } = this.#webhook;
    return secretPrefixes.length === 0 || secretPrefixes.some((prefix) => name.startsWith(prefix));
  }

  /** Whether the webhook takes any events of this type, whatever they concern. */
  takesType(type: Subject["type"]): boolean {
    const { eventTypes } = this.#webhook;
    const isRequested = eventTypes.length === 0 || eventTypes.some((each) => isOfType(type, each));
    return isRequested || type.startsWith("webhook.");
  }

  matches({ type, secret, folder }: Subject): boolean {
    const { eventTypes, secretPrefixes } = this.#webhook;
    if (type.startsWith("webhook.")) return true;
    if (!this.takesType(type)) return false;
    if (secretPrefixes.length === 0) return true;
    // An application's webhook gets no event of the region, and none of a folder around its own.
    if (applicationOf(this.#webhook.name) !== undefined && secret === undefined) {
      return folder !== undefined && this.#covers(folder);
    }
    // A webhook for one team's folder is not told of other teams' tokens, unless it asks for them.
    if (type === "credential.expiring") {
      return eventTypes.length > 0 || (folder !== undefined && this.#covers(folder));
    }
    if (folder !== undefined) return secretPrefixes.some((prefix) => overlaps(prefix, folder));
    if (secret === undefined || this.#covers(secret.name)) return true;
    return this.#reached.has(secret.name);
  }

  /** Whether the webhook may receive any kind of change event for the secret. */
  follows(secret: NonNullable<Subject["secret"]>): boolean {
    const events = changeTypes.map((type) => ({ type, secret }));
    const event = events.find((each) => this.matches(each));
    return event !== undefined && (this.suspension() !== undefined || this.maySee(event));
  }

  /**
   * Secret events need Watch's permissions. Certificate and backup events need none, as in Status.
   */
  maySee({ type, secret, folder, isVisibleTo }: Subject): boolean {
    if (isVisibleTo !== undefined) return isVisibleTo(this.#creator);
    if (folder !== undefined) return mayOnFolder(this.#creator, "ListAccessRequests", folder);
    if (type === "region.lagging") return this.#may("ListRegions", {});
    if (secret === undefined) return true;
    // An inherited change reveals a source of the environment.
    const reached = this.#reached.get(secret.name);
    if (reached?.some((each) => maySeeDefinition(this.#creator, each)) === false) return false;
    return maySeeSecret(this.#creator, secret);
  }

  #may(
    operation: "CreateWebhook" | "ListRegions",
    request: Partial<Pick<Webhook, "name" | "secretPrefixes">>,
  ): boolean {
    const table = { ...webhookRequirements, ...regionRequirements };
    return isMet(this.#creator, required(table, this.#creator, operation, request));
  }
}
