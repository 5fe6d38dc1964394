// Rekeying, and the manual initialization of a region's keys, in two steps: the new seal is
// generated and shown, and takes effect only when the operator confirms that they have stored its
// unseal key. Until then the old seal is valid; afterwards only the new one is.
import { textOf, utf8 } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/clock.ts";
import type { Entropy } from "../../../base/entropy.ts";
import type {
  RaftGroup,
  ForwardedResponse,
  ForwardedRequest,
  WaitOptions,
} from "../../consensus/raft-group.ts";
import { RefusedError, refuseCall } from "../../../contract/errors/errors.ts";
import type { KeyProof, NextSeal } from "../../../contract/local/node-order.ts";
import { splitKey } from "../../crypto/key-shares.ts";
import { KeyringError, type KeyringHome } from "../../crypto/keyring-fields.ts";
import { createKeyring, openRootKey, resealRootKey } from "../../crypto/open-keyring.ts";
import { newPassphraseSource, passphraseKey } from "../../crypto/passphrase-key.ts";
import { keyBytes, SecretKey } from "../../crypto/secret-key.ts";
import { loadUnsealKeyFile } from "../../crypto/unseal-key-file.ts";
import type { KeyringRecord } from "../../keys/keyring-record.ts";
import type { Command } from "../../machine/command.ts";
import type { KeysCommand } from "../../machine/keyring-commands.ts";
import { keyFromProof, type ProofDeps, OperatorRefusal } from "./key-proofs.ts";
import type { KeyringService } from "./keyring-service.ts";
import { ShareCollection } from "./share-collection.ts";
import { isKeySourceError, type SealingKey } from "./unseal-key-sources.ts";
import { decodeEnvelope, encodeEnvelope } from "../../storage/codecs/command-codec.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

export interface SealChangeDeps extends Omit<ProofDeps, "shares"> {
  readonly group: RaftGroup;
  readonly home: KeyringHome;
  readonly keys: Pick<KeyringService, "homeOf" | "unlock">;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly later: (ms: number, callback: () => void) => () => void;
  /** scrypt's cost for new passphrases; tests lower it. */
  readonly passphraseCostLog2?: number | undefined;
}

export interface PreparedSeal {
  readonly sealId: string;
  readonly shares: readonly string[];
}

/** A seal that awaits confirmation. A new region's unseal key is kept, to unseal the node. */
interface Pending {
  readonly command: KeysCommand;
  readonly unsealKey: SecretKey | undefined;
  readonly stopWaiting: () => void;
}

interface GeneratedSeal extends SealingKey {
  readonly shares: readonly string[];
}

const confirmedWithinMs = 600_000;
const pendingMax = 8;
const catchUpMs = 5_000;

export class SealChange implements Disposable {
  readonly #deps: SealChangeDeps;
  /** Keyed by the new seal's ID, which only the operator who prepared it knows. */
  readonly #pending = new Map<string, Pending>();

  constructor(deps: SealChangeDeps) {
    this.#deps = deps;
  }

  /** Does not change the region's state. Throws `OperatorRefusal`. */
  async prepare(next: NextSeal, proofs: readonly KeyProof[]): Promise<PreparedSeal> {
    if (this.#pending.size >= pendingMax) {
      throw new OperatorRefusal("Too many rekey operations are awaiting confirmation: retry later");
    }
    await this.#catchUp();
    const record = this.#deps.group.view.keyring();
    if (record === undefined) return this.#prepareFirst(await this.#generate(next));
    // The operator must prove the old seal before a new one is generated.
    using currentKey = await this.#currentKey(record, proofs);
    const { shares, source, unsealKey } = await this.#generate(next);
    using nextKey = unsealKey;
    const { keys, entropy } = this.#deps;
    const home = keys.homeOf(record);
    const seal = this.#opening(() =>
      resealRootKey({ home, record, currentKey, nextKey, source, entropy }),
    );
    const command = { kind: "replace_seal", replaces: record.sealId, seal } as const;
    this.#await(seal.sealId, command);
    return { sealId: seal.sealId, shares };
  }

  /**
   * Resolves when the new seal is in effect. Throws `OperatorRefusal` if it is not, or if the
   * outcome is unknown; it may then be confirmed again.
   */
  async confirm(sealId: string): Promise<void> {
    const pending = this.#pending.get(sealId);
    if (pending === undefined) {
      throw new OperatorRefusal(
        "No such rekey operation is awaiting confirmation. Nothing was changed; start again",
      );
    }
    const standing = await this.#carryOut(pending.command);
    const record = this.#deps.group.view.keyring();
    if (standing === sealId && record !== undefined && pending.unsealKey !== undefined) {
      this.#deps.keys.unlock(record, pending.unsealKey);
    }
    this.#forget(sealId);
    if (standing === sealId) return;
    throw new OperatorRefusal(
      "The seal was changed concurrently, so the new one does not apply: start again",
    );
  }

  [Symbol.dispose](): void {
    for (const sealId of this.#pending.keys()) this.#forget(sealId);
  }

  #prepareFirst({ shares, source, unsealKey }: GeneratedSeal): PreparedSeal {
    const { home, clock, entropy } = this.#deps;
    const keyring = createKeyring({ ...home, unsealKey, source, now: clock.now(), entropy });
    this.#await(keyring.sealId, { kind: "initialize_keys", keyring }, unsealKey);
    return { sealId: keyring.sealId, shares };
  }

  /** Wrong proofs are counted. Shares are collected separately from those that unseal the node. */
  async #currentKey(record: KeyringRecord, proofs: readonly KeyProof[]): Promise<SecretKey> {
    using shares = new ShareCollection(this.#deps.later);
    for (const proof of proofs) {
      const key = await keyFromProof(record, proof, { ...this.#deps, shares });
      if (key === undefined) continue;
      const home = this.#deps.keys.homeOf(record);
      try {
        this.#opening(() => openRootKey(record, { home, unsealKey: key }))[Symbol.dispose]();
        return key;
      } catch (error) {
        key[Symbol.dispose]();
        throw error;
      }
    }
    throw new OperatorRefusal(
      "Failed to open the current seal: provide its passphrase, its key file or enough shares",
    );
  }

  #opening<Made>(open: () => Made): Made {
    try {
      return open();
    } catch (cause) {
      if (!(cause instanceof KeyringError)) throw cause;
      this.#deps.wrongTries.note();
      throw new OperatorRefusal(cause.message, { cause });
    }
  }

  async #generate(next: NextSeal): Promise<GeneratedSeal> {
    const { entropy, sources } = this.#deps;
    try {
      switch (next.kind) {
        case "key_file":
          return { unsealKey: loadUnsealKeyFile(next.file), source: undefined, shares: [] };
        case "passphrase": {
          const source = newPassphraseSource(entropy, this.#deps.passphraseCostLog2);
          return { unsealKey: await passphraseKey(next.passphrase, source), source, shares: [] };
        }
        case "shares": {
          const unsealKey = SecretKey.take(entropy.bytes(keyBytes));
          return { unsealKey, ...splitKey(unsealKey, next, entropy) };
        }
        case "command": {
          const own = sources.find(({ kind }) => kind === "command");
          if (own !== undefined) return { ...(await own.draw()), shares: [] };
          throw new OperatorRefusal(
            "The configuration of this node names no key program: add one under unseal",
          );
        }
      }
    } catch (cause) {
      if (isKeySourceError(cause)) throw new OperatorRefusal(cause.message, { cause });
      throw cause;
    }
  }

  /** Returns the seal that is in effect afterwards. */
  async #carryOut(command: KeysCommand): Promise<string | undefined> {
    try {
      return await proposeSeal(this.#deps, command);
    } catch (cause) {
      if (!(cause instanceof RefusedError)) throw cause;
      throw new OperatorRefusal(
        `${cause.message} Keep both the old and the new unseal keys until ${quotedCommand("status")} ` +
          "shows which seal is in effect",
        { cause },
      );
    }
  }

  #await(sealId: string, command: KeysCommand, unsealKey?: SecretKey): void {
    const stopWaiting = this.#deps.later(confirmedWithinMs, () => {
      this.#forget(sealId);
    });
    this.#pending.set(sealId, { command, unsealKey, stopWaiting });
  }

  #forget(sealId: string): void {
    const pending = this.#pending.get(sealId);
    pending?.stopWaiting();
    pending?.unsealKey?.[Symbol.dispose]();
    this.#pending.delete(sealId);
  }

  /** This node may be behind the others. */
  async #catchUp(): Promise<void> {
    const { group, clock } = this.#deps;
    try {
      await group.readBarrier({ deadlineMs: clock.monotonicMs() + catchUpMs });
    } catch (cause) {
      if (!(cause instanceof RefusedError)) throw cause;
      throw new OperatorRefusal("The region has no leader at the moment: retry later", { cause });
    }
  }
}

// A new seal is made on the operator's node, because unseal keys never leave it. Only wrapped keys
// are sent to the leader.

export interface ProposalDeps {
  readonly group: RaftGroup;
  readonly clock: Clock;
  readonly entropy: Pick<Entropy, "uuid">;
}

const operation = "ProposeSeal";
const proposalMs = 10_000;

/**
 * Resolves with the ID of the seal in effect, once this node has applied it; undefined for a rekey
 * of a region without keys. Throws `RefusedError`.
 */
async function proposeSeal(
  { group, clock, entropy }: ProposalDeps,
  command: KeysCommand,
): Promise<string | undefined> {
  const options = { deadlineMs: clock.monotonicMs() + proposalMs };
  if (group.leadership().kind === "leader") return standingAfter(group, command, options);
  const response = await group.forward({
    ...options,
    operation,
    body: encodeEnvelope({ at: clock.now(), command }),
    principal: new Uint8Array(),
    requestId: entropy.uuid(),
  });
  if (!response.ok) throw new RefusedError(response.refusal);
  await group.readBarrier(options);
  return textOf(response.body);
}

/** Whether the request is for `serveSealProposal`, which even a sealed leader can serve. */
export function isSealProposal(request: Pick<ForwardedRequest, "operation">): boolean {
  return request.operation === operation;
}

/** Runs on the leader. Only a node of the region can send such a request. */
export async function serveSealProposal(
  group: RaftGroup,
  { body, deadlineMs }: ForwardedRequest,
): Promise<ForwardedResponse> {
  const { command } = decodeEnvelope(body);
  try {
    if (!isOfSeal(command)) throw refuseCall("unknown_operation", {});
    const standing = await standingAfter(group, command, { deadlineMs });
    return { ok: true, body: utf8(standing ?? "") };
  } catch (error) {
    if (error instanceof RefusedError) return { ok: false, refusal: error.refusal };
    throw error;
  }
}

function isOfSeal(command: Command): command is KeysCommand {
  return command.kind === "initialize_keys" || command.kind === "replace_seal";
}

async function standingAfter(
  group: RaftGroup,
  command: KeysCommand,
  options: WaitOptions,
): Promise<string | undefined> {
  if (command.kind === "initialize_keys") {
    const outcome = await group.propose(command, options);
    return outcome.ok ? outcome.reply.keyring.sealId : undefined;
  }
  const outcome = await group.propose(command, options);
  return outcome.ok ? outcome.reply.sealId : undefined;
}
