// The messages at the top of the page. A success disappears; an error stays until it is dismissed.
import type { FlashbarProps } from "@cloudscape-design/components/flashbar";
import { ErrorDetails, errorTitle } from "./states.tsx";
import { createStore } from "./store.ts";

type Message = FlashbarProps.MessageDefinition;

export const notifications = createStore<readonly Message[]>([]);

const maxShown = 3;
const successMs = 6000;

function show(message: Message): () => void {
  const id = crypto.randomUUID();
  const onDismiss = (): void => {
    notifications.set(notifications.get().filter((each) => each.id !== id));
  };
  const item = { ...message, id, dismissible: true, dismissLabel: "Dismiss", onDismiss };
  notifications.set([item, ...notifications.get()].slice(0, maxShown));
  return onDismiss;
}

export function notify(content: string): void {
  setTimeout(show({ type: "success", content, ariaRole: "status" }), successMs);
}

export function notifyError(error: unknown): void {
  const content = <ErrorDetails error={error} color="inverted" />;
  show({ type: "error", header: errorTitle(error), content, ariaRole: "alert" });
}
