// Lets one pass over the region serve the searches for copies of all scheduled logins.
//
// A search decrypts every secret, so a search for each of 1,000 logins would take a leader most of
// an hour. This pass decrypts each secret once, and notes the names of those that contain a login's
// password or refer into its folder. The search for one login then reads only those candidates.
//
// The pass ignores permissions, so a candidate must never be reported. The search reads each one
// again with the permissions of the rotation's owner. No password is kept, only a 32-bit hash
// of it. A collision merely adds a candidate.
import { folderOf } from "../../contract/references.ts";
import { numberHash } from "../../core/secrets/rotation.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import { numberTerm } from "../../core/secrets/queries/index-entries.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import {
  currentValues,
  namedValues,
  type CurrentValue,
} from "../../core/services/exposure/current-values.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { describeRotated, listComparedParts, listReferredFolders } from "./remaining-copies.ts";

/** A password that very many secrets contain is a common word. The search stops here too. */
const maxPerEntry = 20_000;
/** A write gets its time when it is proposed, and appears in the index when it is applied. */
const applyDelayMs = 5_000;
const pageLimit = 256;

interface KnownLogin {
  readonly versionId: string | undefined;
  /** These are the hashes of its current and previous passwords. */
  readonly hashes: readonly number[];
  readonly isDatabaseLogin: boolean;
}

function describeLogin(call: OperationCall, secret: SecretRecord) {
  const rotated = describeRotated(call, secret, undefined);
  const passwords = rotated ? [...rotated.current, ...rotated.previous] : [];
  const login: KnownLogin = {
    versionId: secret.labels.get(currentLabel),
    hashes: passwords.map((each) => numberHash(each)),
    isDatabaseLogin: Boolean(rotated?.host),
  };
  return { login, passwords };
}

export class CopyCandidates {
  readonly #logins = new Map<string, KnownLogin>();
  readonly #holdersByHash = new Map<number, Set<string>>();
  readonly #referrersByFolder = new Map<string, Set<string>>();
  /** Any secret but a database login is compared only with its own folder. */
  readonly #otherFolders = new Set<string>();
  /** Most parts of values have a length that no password has, and so need no hash. */
  readonly #lengths = new Set<number>();
  /** Every secret that changed before this time has been seen. */
  #seenUntil = 0;

  /** Registers a scheduled secret before the pass. */
  addLogin(call: OperationCall, secret: SecretRecord): void {
    const { login, passwords } = describeLogin(call, secret);
    this.#logins.set(secret.name, login);
    for (const { length } of passwords) this.#lengths.add(length);
    for (const hash of login.hashes) this.#holdersByHash.set(hash, new Set());
    if (login.isDatabaseLogin) this.#referrersByFolder.set(folderOf(secret.name), new Set());
    else if (passwords.length > 0) this.#otherFolders.add(folderOf(secret.name));
  }

  /** Is true if no registered secret has a credential to search for. */
  get isEmpty(): boolean {
    return this.#holdersByHash.size === 0;
  }

  /** Makes the pass. It ends early, and is then incomplete, if `mayGoOn` returns false. */
  async scan(call: OperationCall, mayGoOn: () => boolean): Promise<void> {
    this.#seenUntil = call.deps.group.stateTime();
    const hasDatabaseLogin = this.#referrersByFolder.size > 0;
    const scopes = hasDatabaseLogin
      ? [{}]
      : Array.from(this.#otherFolders, (folder) => ({ folder }));
    for (const scope of scopes) {
      for await (const each of currentValues(call, scope)) {
        if (!mayGoOn()) return;
        this.#note(each);
      }
    }
  }

  /** Adds the secrets that were written since the pass, or since the last call of this method. */
  async scanChanged(call: OperationCall): Promise<void> {
    const { group } = call.deps;
    const startedAt = group.stateTime();
    const range = {
      index: "changed",
      prefix: "",
      direction: "ascending",
      limit: pageLimit,
    } as const;
    const term = numberTerm(Math.max(0, this.#seenUntil - applyDelayMs));
    for (let after: IndexPlace | undefined = { term, order: 0 }; after !== undefined;) {
      const entries = await group.view.indexed({ ...range, after });
      const names = entries.map(({ name }) => name);
      for await (const each of namedValues(call, names)) this.#note(each);
      // A region with many writes could otherwise keep this loop going forever.
      const last: IndexPlace | undefined = entries[pageLimit - 1];
      after = last && Number(last.term) <= startedAt ? last : undefined;
      this.#seenUntil = Math.max(this.#seenUntil, after ? Number(after.term) : startedAt);
    }
  }

  /**
   * Returns undefined unless the pass has searched for the secret's passwords. That still holds
   * after a write that keeps them, as a repeated set-up does. A secret in which the pass found no
   * password is opened again too, because its key may have been disabled at that time.
   */
  candidatesFor(call: OperationCall, secret: SecretRecord): ReadonlySet<string> | undefined {
    const { name, labels } = secret;
    const known = this.#logins.get(name);
    if (known === undefined) return undefined;
    const isUnchanged = known.versionId === labels.get(currentLabel) && known.hashes.length > 0;
    const login = isUnchanged ? known : describeLogin(call, secret).login;
    const isSearched = login.hashes.every((each) => known.hashes.includes(each));
    if (!isSearched || (login.isDatabaseLogin && !known.isDatabaseLogin)) {
      this.#logins.delete(name);
      return undefined;
    }
    const holders = login.hashes.flatMap((each) => [...(this.#holdersByHash.get(each) ?? [])]);
    return new Set([...holders, ...(this.#referrersByFolder.get(folderOf(name)) ?? [])]);
  }

  #note({ name, value }: CurrentValue): void {
    if (typeof value === "string") return;
    const parts = listComparedParts(value).filter((each) => this.#lengths.has(each.value.length));
    const entries = [
      ...parts.map((each) => this.#holdersByHash.get(numberHash(each.value))),
      ...listReferredFolders(value.text).map((each) => this.#referrersByFolder.get(each)),
    ];
    for (const names of entries) if (names && names.size < maxPerEntry) names.add(name);
  }
}
