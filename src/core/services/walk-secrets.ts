// Reads the secrets of a region in the order of their creation, without blocking the event loop.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { EndSignal } from "../../base/call-end.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { IndexPlace, QueryView } from "../machine/state-view.ts";
import type { IndexName } from "../secrets/queries/index-entries.ts";
import type { SecretRecord } from "../secrets/secret.ts";

/** Secrets read between two turns of the event loop. */
export const stride = 100;

export interface SecretWalk {
  /** The walk starts after the secret with this `order`. */
  readonly after?: number | undefined;
  /** Filters by name before the secret is read. */
  readonly isNamed?: (name: string) => boolean;
  /** Aborts the scan. */
  readonly signal?: EndSignal | undefined;
}

/** Yields the secrets that satisfy `isShared`. Throws `timed_out` once the signal aborts. */
export async function* sharedSecrets(
  view: QueryView,
  isShared: (secret: SecretRecord) => boolean,
  { isNamed = everyName, signal, after: start }: SecretWalk = {},
): AsyncGenerator<SecretRecord> {
  let after = start;
  for (;;) {
    const names = await view.namesByOrder({ direction: "ascending", after, limit: stride });
    for (const { name } of names) {
      const secret = isNamed(name) ? view.secret(name, "once") : undefined;
      if (secret !== undefined && isShared(secret)) yield secret;
    }
    if (names.length < stride) return;
    after = names.at(-1)?.order;
    // Yield to the event loop: there may be a million secrets.
    await nextTurn();
    requireWaiting(signal);
  }
}

/** Yields the secret of each entry of an index whose term begins with `prefix`. */
export async function* listIndexed(
  view: QueryView,
  index: IndexName,
  prefix = "",
): AsyncGenerator<SecretRecord> {
  const range = { index, prefix, direction: "ascending", limit: stride } as const;
  let after: IndexPlace | undefined;
  do {
    const entries = await view.indexed({ ...range, after });
    yield* entries.flatMap(({ name }) => view.secret(name, "once") ?? []);
    after = entries[stride - 1];
  } while (after !== undefined);
}

function everyName(): boolean {
  return true;
}

function requireWaiting(signal: EndSignal | undefined): void {
  if (signal?.aborted === true) throw refuseCall("timed_out", {});
}
