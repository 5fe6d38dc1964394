// When access keys and tokens were last used, to the day. Noted on the node that decided on a
// request, and told to the leader many at a time: a request costs the log nothing.
import type { Principal } from "../../access/principal.ts";
import type { Clock } from "../../base/clock.ts";
import { epochMs, type EpochMs } from "../../base/ids.ts";
import type { AccessKeyRecord, AccessTokenRecord } from "../../generated/record-types.ts";
import { dayMs } from "../../secrets/limits.ts";
import type { KnownPrincipals } from "./known-principals.ts";

/** Notes of one day, to be told to the leader. */
export interface NotedUses {
  /** In whole days since the Unix epoch. */
  readonly day: number;
  readonly credentials: readonly string[];
}

/** Beyond it the oldest notes are dropped, for a request must never wait. */
const notedMost = 50_000;

export class CredentialUses {
  readonly #clock: Pick<Clock, "now">;
  readonly #known: Pick<KnownPrincipals, "accessKey" | "accessToken">;
  /** By the public id of the credential, oldest first. */
  readonly #days = new Map<string, number>();

  constructor(
    clock: Pick<Clock, "now">,
    known: Pick<KnownPrincipals, "accessKey" | "accessToken">,
  ) {
    this.#clock = clock;
    this.#known = known;
  }

  /** Cheap, and nothing at all for the second time in a day. What no record is of is not noted. */
  note({ credential, kind }: Principal): void {
    if (credential === undefined || kind !== "user") return;
    const today = Math.floor(this.#clock.now() / dayMs);
    if (this.#days.get(credential) === today) return;
    const record = this.#known.accessKey(credential) ?? this.#known.accessToken(credential);
    if (record === undefined || (record.lastUsedDay ?? 0) >= today) return;
    this.#days.delete(credential);
    this.#days.set(credential, today);
    const [oldest] = this.#days.keys();
    if (this.#days.size > notedMost && oldest !== undefined) this.#days.delete(oldest);
  }

  /** Midnight of the day, as it will be once the state knows what is noted. */
  lastUsed({ id, lastUsedDay = 0 }: AccessKeyRecord | AccessTokenRecord): EpochMs | undefined {
    const day = Math.max(lastUsedDay, this.#days.get(id) ?? 0);
    return day === 0 ? undefined : epochMs(day * dayMs);
  }

  /** The oldest notes, of one day; they stay until `settle`. */
  batch(most: number): NotedUses | undefined {
    const [day] = this.#days.values();
    if (day === undefined) return undefined;
    const ofDay = [...this.#days].filter(([, each]) => each === day).map(([id]) => id);
    return { day, credentials: ofDay.slice(0, most) };
  }

  /** The state that this node sees knows of these: what was used on a later day stays noted. */
  settle({ day, credentials }: NotedUses): void {
    for (const id of credentials) if (this.#days.get(id) === day) this.#days.delete(id);
  }
}
