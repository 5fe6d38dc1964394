// The region's keyring on this node. The first leader that has an unseal key creates it, and every
// node that has the key decrypts it. A node without the key stays sealed: it votes and replicates,
// but sees only ciphertext.
import { backoffMs } from "../../../base/backoff.ts";
import { RefusedError } from "../../../contract/errors/errors.ts";
import type { Clock } from "../../../base/clock.ts";
import type { Entropy } from "../../../base/entropy.ts";
import type { RaftGroup } from "../../consensus/raft-group.ts";
import {
  KeyringError,
  type KeyringFailure,
  type KeyringHome,
} from "../../crypto/keyring-fields.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { createKeyring, openKeyring } from "../../crypto/open-keyring.ts";
import type { SecretKey } from "../../crypto/secret-key.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import type { Freshness, Problem } from "../../../contract/health/finding.ts";
import { restartProblem } from "./restart-check.ts";
import { isKeySourceError, type UnsealKeySource } from "./unseal-key-sources.ts";
import type { JobDeps } from "../background-job.ts";
import type { KeyringHolder, KeyStatus } from "../deps.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { KeyProgramTest, type KeyProgramTestDeps } from "./key-program-test.ts";

export interface KeyringServiceDeps extends Pick<KeyProgramTestDeps, "onProgramFailure"> {
  readonly group: RaftGroup;
  readonly home: KeyringHome;
  /** Tried in order. If there are none, an operator must unseal the node manually. */
  readonly sources: readonly UnsealKeySource[];
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** Calls `callback` after `ms` milliseconds. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Reports why the node stays sealed, whenever the reason changes. */
  readonly onTrouble: (reason: string) => void;
  /** Receives an unexpected error from a `poll` that the retry timer started. */
  readonly onJobError: JobDeps["onJobError"];
}

/** How long a leader waits for its proposed keyring to be applied. A later `poll` retries. */
const proposalMs = 10_000;

/** The backoff between attempts after an unseal key was unavailable or wrong. */
const backoff = { firstMs: 1_000, mostMs: 60_000 };

const lockedBecause: Readonly<Record<KeyringFailure, string>> = {
  wrong_unseal_key: "its unseal key is not the one that the region's keys were sealed with",
  damaged_record:
    "its unseal key is correct, but the region's keyring is corrupt: restore a backup",
};

const byHand = {
  passphrase: `it is waiting for the passphrase: run ${quotedCommand("unseal")}`,
  shares: `it is waiting for shares of the unseal key: run ${quotedCommand("unseal")}`,
  key_file: "the region's keys need a key file: add one under unseal in the node's configuration",
  command: "the region's keys need a key program: add one under unseal in the node's configuration",
} as const;

export class KeyringService implements KeyringHolder, Disposable {
  readonly #deps: KeyringServiceDeps;
  readonly #programTest: KeyProgramTest;
  #keyring: Keyring | undefined;
  #status: KeyStatus = locked("the region has no keys yet");
  #working: Promise<void> | undefined;
  /** Set during the backoff after a failure: the seal that was tried, if any, and the timer. */
  #resting: { readonly sealId: string | undefined; readonly stop: () => void } | undefined;
  #failures = 0;
  /** The intended state. `closed` is permanent; `locked` lasts until an operator unseals. */
  #will: "open" | "locked" | "closed" = "open";

  constructor(deps: KeyringServiceDeps) {
    this.#deps = deps;
    this.#programTest = new KeyProgramTest(deps);
  }

  keyring(): Keyring | undefined {
    return this.#keyring;
  }

  status(): KeyStatus {
    return this.#status;
  }

  /**
   * Creates or decrypts the keyring if needed; cheap otherwise. Called when leadership changes and
   * when entries are applied. Resolves when the attempt has succeeded or failed; after a failure, a
   * later call or the backoff timer retries.
   *
   * The view is read without a barrier: a stale one can only cause a failed attempt.
   */
  async poll(): Promise<void> {
    if (this.#will !== "open" || this.#keyring !== undefined) return;
    const record = this.#deps.group.view.keyring();
    const isLeading = this.#deps.group.leadership().kind === "leader";
    if (record === undefined && !isLeading) return;
    if (this.#resting !== undefined && this.#resting.sealId === record?.sealId) return;
    this.#working ??= this.#work(record).finally(() => {
      this.#working = undefined;
    });
    await this.#working;
  }

  /** Why these sources would not unseal this node after a restart, if they would not. */
  async tryUnsealing(
    sources: readonly UnsealKeySource[],
    freshness: Freshness,
  ): Promise<Problem | undefined> {
    const record = this.#deps.group.view.keyring();
    if (record === undefined) return undefined;
    return restartProblem(
      { record, home: this.homeOf(record), sources },
      this.#programTest,
      freshness,
    );
  }

  /** Wipes the keys immediately. The node stays sealed until it is unsealed or restarted. */
  lock(): void {
    if (this.#will === "closed") return;
    this.#forgetKeys("locked", `it was sealed manually: run ${quotedCommand("unseal")}`);
  }

  /** Tries the node's own key sources immediately, even if the node was sealed manually. */
  async unlockByItself(): Promise<void> {
    this.#allow();
    await this.#working;
    await this.poll();
  }

  /**
   * Unseals with a key that an operator provided; the caller keeps ownership of it. Returns the
   * reason for a failure, or undefined on success.
   */
  unlock(record: KeyringRecord, unsealKey: SecretKey): KeyringFailure | undefined {
    const failure = this.#open(record, unsealKey);
    if (failure === undefined) this.#allow();
    return failure;
  }

  [Symbol.dispose](): void {
    this.#forgetKeys("closed", "it is shutting down");
  }

  #forgetKeys(will: "locked" | "closed", reason: string): void {
    this.#will = will;
    this.#resting?.stop();
    this.#resting = undefined;
    this.#keyring?.[Symbol.dispose]();
    this.#keyring = undefined;
    this.#status = locked(reason);
  }

  #allow(): void {
    if (this.#will === "locked") this.#will = "open";
    this.#resting?.stop();
    this.#resting = undefined;
  }

  async #work(record: KeyringRecord | undefined): Promise<void> {
    try {
      const isDone = await (record === undefined ? this.#initialize() : this.#openByItself(record));
      if (isDone) this.#failures = 0;
      else this.#rest(record?.sealId);
    } catch (error) {
      this.#rest(record?.sealId);
      if (isKeySourceError(error)) this.#stayLocked(error.message);
      else {
        this.#stayLocked("unsealing failed with an internal error, which its log names");
        throw error;
      }
    }
  }

  /** Returns false if an immediate retry would not help. */
  async #initialize(): Promise<boolean> {
    const { group, home, clock, entropy, sources } = this.#deps;
    const [source] = sources;
    if (source === undefined) {
      this.#stayLocked(`the region has no keys yet: run ${quotedCommand("cluster init")}`);
      return false;
    }
    const generated = await source.draw();
    using unsealKey = generated.unsealKey;
    const made = { ...home, unsealKey, source: generated.source, now: clock.now(), entropy };
    try {
      const outcome = await group.propose(
        { kind: "initialize_keys", keyring: createKeyring(made) },
        { deadlineMs: clock.monotonicMs() + proposalMs },
      );
      // The first keyring to be applied wins, and it may not be the one proposed here.
      if (outcome.ok && this.#will === "open") {
        return this.#openWithOwn(outcome.reply.keyring, unsealKey);
      }
    } catch (error) {
      // Leadership was lost or is unsettled. The next leader initializes, and `poll` sees that.
      if (!(error instanceof RefusedError)) throw error;
    }
    return true;
  }

  async #openByItself(record: KeyringRecord): Promise<boolean> {
    const kind = record.source?.kind ?? "key_file";
    const fitting = this.#deps.sources.filter((source) => source.kind === kind);
    if (fitting.length === 0) this.#stayLocked(byHand[kind]);
    for (const source of fitting) {
      try {
        if (await this.#openFrom(source, record)) return true;
      } catch (error) {
        // The next source may succeed.
        if (!isKeySourceError(error)) throw error;
        this.#stayLocked(error.message);
      }
    }
    return false;
  }

  async #openFrom(source: UnsealKeySource, record: KeyringRecord): Promise<boolean> {
    using unsealKey = await source.fetch(record.source, record.sealedIn);
    // An operator may have sealed or unsealed the node during the fetch.
    if (this.#will !== "open" || this.#keyring !== undefined) return true;
    return this.#openWithOwn(record, unsealKey);
  }

  #openWithOwn(record: KeyringRecord, unsealKey: SecretKey): boolean {
    const failure = this.#open(record, unsealKey);
    if (failure !== undefined) this.#stayLocked(lockedBecause[failure]);
    return failure === undefined;
  }

  #open(record: KeyringRecord, unsealKey: SecretKey): KeyringFailure | undefined {
    if (this.#keyring !== undefined || this.#will === "closed") return undefined;
    const { entropy } = this.#deps;
    try {
      this.#keyring = openKeyring({ ...this.homeOf(record), unsealKey, record, entropy });
      this.#status = { kind: "open" };
      return undefined;
    } catch (error) {
      if (!(error instanceof KeyringError)) throw error;
      return error.failure;
    }
  }

  /** A keyring that was created before a restore stays bound to the original cluster's ID. */
  homeOf({ sealedIn }: Pick<KeyringRecord, "sealedIn">): KeyringHome {
    const { home } = this.#deps;
    return { ...home, clusterId: sealedIn ?? home.clusterId };
  }

  #stayLocked(reason: string): void {
    if (this.#will !== "open") return;
    const isNews = this.#status.kind === "open" || this.#status.reason !== reason;
    this.#status = locked(reason);
    if (isNews) this.#deps.onTrouble(reason);
  }

  #rest(sealId: string | undefined): void {
    if (this.#will !== "open" || this.#deps.sources.length === 0) return;
    const { later, entropy, onJobError } = this.#deps;
    this.#resting?.stop();
    this.#failures += 1;
    const ms = backoffMs(backoff, this.#failures, 1 - entropy.below(500) / 1_000);
    const stop = later(ms, () => {
      this.#resting = undefined;
      this.poll().catch((error: unknown) => {
        onJobError(error, "unsealing");
      });
    });
    this.#resting = { sealId, stop };
  }
}

function locked(reason: string): KeyStatus {
  return { kind: "locked", reason };
}
