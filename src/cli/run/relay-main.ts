// Masks the output of processes that have outlived `holdfast run`, until they close it.
import { Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { deserialize } from "node:v8";
import { relay, type Handover } from "./relay.ts";

// SIGUSR1 would open the inspector of a process that holds secrets.
process.on("SIGUSR1", () => undefined);
void buffer(process.stdin).then(async (handover) => {
  const { masker, unread } = deserialize(handover) as Handover;
  const source = new Socket({ fd: 3, writable: false });
  source.unshift(unread);
  await relay(
    { source, target: 1, patterns: masker.patterns, state: masker },
    new Promise(() => undefined),
  );
});
