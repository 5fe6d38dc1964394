// Opens the destinations of syncs, for a pass or for a plan. Syncs to one account share a pacer.
import { digestOf } from "../../core/crypto/digest.ts";
import { setMaxListeners } from "node:events";
import type { Later } from "../../base/clock.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { textOf, utf8 } from "../../base/bytes.ts";
import { assert } from "../../base/assert.ts";
import { nameServiceToken } from "../../core/access/principal.ts";
import type { Keyring } from "../../core/crypto/keyring.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { Sync } from "../../generated/record-types.ts";
import { findEntry } from "./allowed.ts";
import { Connection, type ConnectionDeps } from "./requests/connection.ts";
import { parseDestination } from "./destinations/table.ts";
import { Pacer } from "./requests/pacer.ts";
import { parseAdopted, type Opened } from "./pass.ts";
import { findTerm } from "./blocks.ts";
import { supportsInEveryRegion } from "../../core/services/regions/linked-levels.ts";
import type { Send } from "./requests/send.ts";

/** `account` is undefined until the destination has named it. */
export type Address = Pick<
  Sync,
  "id" | "folder" | "name" | "destination" | "url" | "ids" | "consent"
> & {
  readonly account: string | undefined;
};

export interface OpenerDeps {
  readonly services: ServiceDeps;
  readonly later: Later;
  readonly send: Send;
}

export function sealCredential(keyring: Keyring, id: string, credential: string): Uint8Array {
  using plaintext = Plaintext.take(utf8(credential));
  return keyring.sealField("sync", id, plaintext);
}

export function openCredential(keyring: Keyring, { id, sealedCredential }: Sync): string {
  assert(sealedCredential !== undefined, "a sync without a credential is blocked");
  using plaintext = keyring.openField("sync", id, sealedCredential);
  return String(textOf(plaintext.reveal()));
}

/** The destinations count requests by account, and AWS also by region. */
export function toAccountKey({ destination, url, account }: Address): string {
  const { kind, parts } = parseDestination(destination);
  return `${url ?? kind.findUsualUrl(parts)} ${kind.title} ${account}`;
}

export class Opener {
  readonly #deps: OpenerDeps;
  readonly #pacers = new Map<string, Pacer>();
  readonly #closing = new AbortController();

  constructor(deps: OpenerDeps) {
    this.#deps = deps;
    setMaxListeners(0, this.#closing.signal);
  }

  async open(
    address: Address,
    credential: string,
    hooks: Pick<ConnectionDeps, "confirm" | "maxWaitMs" | "deadlineMs">,
  ): Promise<Opened> {
    const { services, send } = this.#deps;
    const { clock, access, entropy, group, identity } = services;
    const writer = { sync: address.id, ...findTerm({ view: group.view, region: identity.region }) };
    const keepsLedgerVariable = !(await supportsInEveryRegion(group.view, "syncRecords"));
    const { kind, parts } = parseDestination(address.destination);
    const key = toAccountKey(address);
    const pacer = this.#pacers.get(key) ?? new Pacer(clock, kind.rateLimits);
    this.#pacers.set(key, pacer);
    const connection = new Connection({
      ...kind,
      credentialId: digestOf(credential),
      ca: findEntry(access.known.records, address)?.caCertificates,
      signal: this.#closing.signal,
      sleep: (ms) => this.#sleep(ms),
      send,
      clock,
      pacer,
      ...hooks,
    });
    const title = nameServiceToken({ ...address, kind: "sync" });
    const store = kind.open({
      parts,
      url: address.url,
      ids: address.ids,
      credential,
      connection,
      writer,
      title,
      adopted: parseAdopted(address.consent),
      keepsLedgerVariable,
      uuid: () => entropy.uuid(),
    });
    return { kind, store, connection, writer };
  }

  /** Forgets the accounts that no sync has, and to which no recent request has gone. */
  prune(kept: ReadonlySet<string>): void {
    for (const [key, pacer] of this.#pacers) {
      if (!kept.has(key) && pacer.isIdle()) this.#pacers.delete(key);
    }
  }

  /** Ends every request and wait. */
  close(): void {
    this.#closing.abort();
  }

  #sleep(ms: number): Promise<void> {
    const { signal } = this.#closing;
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        signal.removeEventListener("abort", wake);
        resolve();
      };
      const cancel = this.#deps.later(signal.aborted ? 0 : ms, wake);
      signal.addEventListener("abort", wake);
    });
  }
}
