// Keeps the screen current: a Watch stream triggers refetches.
import { useEffect } from "react";
import { operations, type CallName } from "../../contract/operations.ts";
import { watch } from "../api.ts";
import { queryClient } from "../ui/calls.ts";

/** However many secrets change, the screen is refetched at most this often. */
const refetchMs = 1000;
/** For a user who may not watch. */
const pollMs = 15_000;
const restartMs = 5000;
const secretServices = new Set(["SecretsManager", "Changes", "Rotation"]);

let timer: ReturnType<typeof setTimeout> | undefined;
let isBehind = false;

function refetchSecrets(): void {
  isBehind = timer !== undefined;
  if (isBehind) return;
  void queryClient.invalidateQueries({
    predicate: ({ queryKey: [name] }) =>
      Object.hasOwn(operations, String(name)) &&
      secretServices.has(operations[name as CallName].service),
  });
  timer = setTimeout(() => {
    timer = undefined;
    if (isBehind) refetchSecrets();
  }, refetchMs);
}

async function refetchOnEvents(signal: AbortSignal): Promise<void> {
  let isFirst = true;
  for await (const { event } of watch({}, signal)) {
    // Something may have changed between the first read and the start of the stream.
    if (isFirst || event !== undefined) refetchSecrets();
    isFirst = false;
  }
}

/** `watch` reconnects by itself, but an error such as `position_too_old` needs a new stream. */
async function follow(signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await refetchOnEvents(signal).catch(
      () => new Promise((resolve) => setTimeout(resolve, restartMs)),
    );
  }
}

export function useLiveChanges(mode: "watch" | "poll" | undefined): void {
  useEffect(() => {
    const stream = new AbortController();
    if (mode === "watch") void follow(stream.signal);
    const poll = setInterval(() => {
      if (mode === "poll" && !document.hidden) refetchSecrets();
    }, pollMs);
    return () => {
      stream.abort();
      clearInterval(poll);
    };
  }, [mode]);
}
