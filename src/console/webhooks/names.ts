// Names an environment's webhooks. The name decides who may manage one.
import { useCan, type Permission } from "../ui/can.ts";

/** Returns `shop/slack` for `shop/prod/`, so that its owners see an administrator's webhook too. */
export function toFullName(prefix: string, name: string): string {
  return prefix.slice(0, prefix.indexOf("/") + 1) + name;
}

export function useMayCreateWebhook(prefix: string): Permission {
  const request = { name: toFullName(prefix, "new"), secretPrefixes: [prefix] };
  return useCan("CreateWebhook", undefined, request);
}
