// Drops the replicas that this region's secrets still list in a retired region. No progress is
// stored, because a new leader starts with a sweep.
import { withHolderRetired } from "../../../core/secrets/retired-holders.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { retiredRegions } from "../../../core/services/authorization/retired-regions.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { placeSecrets } from "../../../core/services/secrets/place-secrets.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import { owedTerm } from "../../../core/secrets/queries/index-entries.ts";

/** Secrets in one Raft entry. */
const batchSize = 200;

export class ReplicaRetirer {
  /** Creates an internal call, made by the node itself, with a fresh deadline. */
  readonly #call: () => OperationCall;
  readonly #swept = new Set<string>();

  constructor(call: () => OperationCall) {
    this.#call = call;
  }

  /** Throws `RefusedError`; the next run repeats what was left. */
  async run(): Promise<void> {
    for (const { region } of retiredRegions(this.#call().deps.access.known.records)) {
      await (this.#swept.has(region) ? this.#retirePending(region) : this.#sweep(region));
      this.#swept.add(region);
    }
  }

  async #sweep(region: string): Promise<void> {
    const { deps, caller } = this.#call();
    const isDue = (secret: SecretRecord): boolean =>
      withHolderRetired(secret, region, deps.clock.now()) !== undefined;
    let batch: string[] = [];
    for await (const { name } of sharedSecrets(deps.group.view, isDue, caller)) {
      batch.push(name);
      if (batch.length < batchSize) continue;
      await this.#retire(batch, region);
      batch = [];
    }
    await this.#retire(batch, region);
  }

  /** A secret that moves here after the sweep is pending for every region that it lists. */
  async #retirePending(region: string): Promise<void> {
    const range = { index: "owed", prefix: owedTerm(region), direction: "descending" } as const;
    const { view } = this.#call().deps.group;
    const pending = await view.indexed({ ...range, after: undefined, limit: batchSize });
    await this.#retire(
      pending.map(({ name }) => name),
      region,
    );
  }

  async #retire(names: readonly string[], region: string): Promise<void> {
    const call = this.#call();
    await placeSecrets(call, names, (secret) => {
      const placement = withHolderRetired(secret, region, call.deps.clock.now());
      return placement && { kind: "placed", placement };
    });
  }
}
