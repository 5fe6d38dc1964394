// The commands with which this node's operator seals, unseals and rekeys. They are served only on
// the node's local socket.
import type {
  KeyProof,
  OperatorResponse,
  NodeOrder,
  SealState,
} from "../../../contract/local/node-order.ts";
import type { Problem } from "../../../contract/health/finding.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { KeyringService } from "./keyring-service.ts";
import { keyFromProof, WrongTries, OperatorRefusal } from "./key-proofs.ts";
import { SealChange, type SealChangeDeps } from "./seal-change.ts";
import { ShareCollection } from "./share-collection.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

export interface OperatorDeps extends Omit<SealChangeDeps, "wrongTries" | "keys"> {
  readonly keys: KeyringService;
  readonly nodeId: NodeId;
  /** Why the node would not serve after a restart, if it would not. */
  readonly restartProblem: () => Promise<Problem | undefined>;
}

export type SealOrder = Exclude<NodeOrder, { readonly kind: "make_administrator" }>;

export class OperatorService implements Disposable {
  readonly #deps: OperatorDeps;
  readonly #wrongTries: WrongTries;
  readonly #shares: ShareCollection;
  readonly #change: SealChange;
  /** Serializes commands: deriving a key from a passphrase takes a thread and much memory. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(deps: OperatorDeps) {
    this.#deps = deps;
    this.#wrongTries = new WrongTries(deps.clock);
    this.#shares = new ShareCollection(deps.later);
    this.#change = new SealChange({ ...deps, wrongTries: this.#wrongTries });
  }

  /** An `OperatorRefusal` is returned as a response; any other error is thrown. */
  answer(order: SealOrder): Promise<OperatorResponse> {
    // Sealing takes effect immediately, without waiting for a queued passphrase derivation.
    if (order.kind === "lock") this.#deps.keys.lock();
    const responded = this.#turn.then(() => this.#serve(order));
    this.#turn = responded.catch(() => undefined);
    return responded;
  }

  [Symbol.dispose](): void {
    this.#shares[Symbol.dispose]();
    this.#change[Symbol.dispose]();
  }

  async #serve(order: SealOrder): Promise<OperatorResponse> {
    try {
      if (order.kind === "prepare_seal") {
        const prepared = await this.#change.prepare(order.next, order.proofs);
        return { kind: "prepared", ...prepared };
      }
      if (order.kind === "unlock") await this.#unlock(order.proof);
      if (order.kind === "confirm_seal") await this.#change.confirm(order.sealId);
      const restartProblem = await this.#deps.restartProblem();
      return { kind: "seal", seal: this.#state(), ...(restartProblem && { restartProblem }) };
    } catch (error) {
      if (error instanceof OperatorRefusal) return { kind: "refused", sentence: error.message };
      throw error;
    }
  }

  async #unlock(proof: KeyProof): Promise<void> {
    const { keys, group, sources } = this.#deps;
    if (keys.status().kind === "open") return;
    const record = group.view.keyring();
    if (record === undefined && proof.kind !== "own_source") {
      throw new OperatorRefusal(`The region has no keys yet: run ${quotedCommand("cluster init")}`);
    }
    if (record === undefined || proof.kind === "own_source") {
      await keys.unlockByItself();
      return;
    }
    const parts = { sources, shares: this.#shares, wrongTries: this.#wrongTries };
    using unsealKey = await keyFromProof(record, proof, parts);
    const failure = unsealKey && keys.unlock(record, unsealKey);
    if (failure === undefined) return;
    this.#wrongTries.note();
    throw new OperatorRefusal(
      failure === "wrong_unseal_key"
        ? "Failed to unseal: the region's keys were sealed with a different passphrase or key"
        : "The unseal key is correct, but the region's keyring is corrupt: restore a backup",
    );
  }

  #state(): SealState {
    const { keys, group, home, nodeId } = this.#deps;
    const status = keys.status();
    const leadership = group.leadership();
    const record = group.view.keyring();
    const { source } = record ?? {};
    return {
      nodeId,
      region: home.region,
      leader: leadership.kind === "leader" ? nodeId : leadership.leader,
      isOpen: status.kind === "open",
      reason: status.kind === "open" ? undefined : status.reason,
      kind: record && (source?.kind ?? "key_file"),
      sealId: record?.sealId,
      shares: source?.kind === "shares" ? this.#shares.progress(source) : undefined,
    };
  }
}
