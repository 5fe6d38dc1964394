// Reconciles the replicas in one region with the replication rules for it. A sweep visits every
// secret; between sweeps only changed secrets are visited. No progress is persisted, because a new
// leader starts with a sweep.
import type { LogIndex } from "../../../base/ids.ts";
import type { KnownRegion, StoredRule } from "../../../generated/record-types.ts";
import type { PlacementChange } from "../../../core/secrets/commands/place-secret.ts";
import { isReplica } from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { placeSecrets } from "../../../core/services/secrets/place-secrets.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import type { RegionWire } from "../region-wire.ts";
import { ReplicaRetirer } from "./retire-replicas.ts";
import { withoutRuleReplica, dependenciesOf } from "./rules.ts";
import { otherStandbys } from "../stored-rules.ts";
import { fetchTargetStatus } from "./target-status.ts";
import {
  isMatched,
  withRuleReplica,
} from "../../../core/services/authorization/replication-rules.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { hasStoredValue } from "../../../core/secrets/owning-service.ts";

const { replicationRules: table } = recordTables;
/** Secrets in one Raft entry. */
const batchSize = 200;
const eventPageSize = 1_000;
/**
 * A sweep also finds what emits no event, such as the removal of an explicit replica.
 * The interval grows with the region, so that sweeps take about 1% of a core.
 */
const sweepInterval = { minMs: 30_000, perSecretMs: 5 };

interface Sweep {
  /** The revision of the rules that the sweep applied. */
  readonly revision: number;
  readonly nextMs: number;
  readonly dependencies: Set<string>;
  /** Changes up to this log index have been visited. */
  through: LogIndex;
}

export class RuleApplier {
  readonly #wire: RegionWire;
  /** Creates an internal call, made by the node itself, with a fresh deadline. */
  readonly #call: () => OperationCall;
  readonly #retirer: ReplicaRetirer;
  #sweep: Sweep | undefined;
  #due = new Set<string>();

  constructor(wire: RegionWire, call: () => OperationCall) {
    this.#wire = wire;
    this.#call = call;
    this.#retirer = new ReplicaRetirer(call);
  }

  visitSoon(names: readonly string[]): void {
    for (const name of names) this.#due.add(name);
  }

  /** Throws `RefusedError` and `RegionUnreachable`; the next run repeats what was left. */
  async run(to: KnownRegion): Promise<void> {
    // A new replica must get this region as its rule's origin, and not a retired one.
    await this.#retirer.run();
    const { group, clock } = this.#call().deps;
    const stored = group.view.record({ table: table.name, id: to.region });
    const due = this.#due;
    this.#due = new Set();
    if (stored === undefined) return;
    const { rules } = table.decode(stored.content);
    const last = this.#sweep;
    const isCurrent = last?.revision === stored.revision && clock.monotonicMs() < last.nextMs;
    if (isCurrent && (await this.#visitChanges(to.region, rules, last, due))) return;
    this.#sweep = undefined;
    // Add no replicas until the region shares identities: its own principals could read the values.
    if (rules.length > 0 && !(await fetchTargetStatus(this.#wire, to, {})).sharesIdentities) return;
    this.#sweep = await this.#visitAll(to.region, rules, stored.revision);
    if (rules.length > 0) return;
    await changeRecords(this.#call(), (records) => {
      if (records.get(table, to.region)?.rules.length === 0) records.remove(table, to.region);
    });
  }

  async #visitAll(region: string, rules: readonly StoredRule[], revision: number): Promise<Sweep> {
    const call = this.#call();
    const { group, clock } = call.deps;
    const through = await group.readBarrier(call.caller);
    const dependencies = await allDependencies(call, rules);
    const plan = planner(call, region, { rules, dependencies });
    const needsChange = (secret: SecretRecord): boolean => plan(secret) !== undefined;
    let batch: string[] = [];
    for await (const { name } of sharedSecrets(group.view, needsChange, call.caller)) {
      batch.push(name);
      if (batch.length < batchSize) continue;
      await placeSecrets(this.#call(), batch, plan);
      batch = [];
    }
    await placeSecrets(this.#call(), batch, plan);
    const { minMs, perSecretMs } = sweepInterval;
    const nextMs = clock.monotonicMs() + minMs + perSecretMs * group.view.counters().secretCount;
    return { revision, nextMs, dependencies, through };
  }

  /** Visits the secrets changed since the last visit. False if those events are no longer kept. */
  async #visitChanges(
    region: string,
    rules: readonly StoredRule[],
    sweep: Sweep,
    due: Set<string>,
  ) {
    const { dependencies } = sweep;
    for (;;) {
      const call = this.#call();
      const { view } = call.deps.group;
      const page = await view.eventsAfter(sweep.through, eventPageSize);
      if (page === "too_old") return false;
      const changed = new Set([...due, ...page.events.map(({ event }) => event.name)]);
      due.clear();
      for (const name of changed) {
        const secret = view.secret(name, "once");
        if (secret === undefined || !isMatchedHere(rules, secret)) continue;
        for (const each of dependenciesOf(call, secret)) {
          dependencies.add(each);
          changed.add(each);
        }
      }
      const plan = planner(call, region, { rules, dependencies });
      const names = [...changed];
      for (let at = 0; at < names.length; at += batchSize) {
        await placeSecrets(this.#call(), names.slice(at, at + batchSize), plan);
      }
      sweep.through = page.through;
      if (page.events.length < eventPageSize) return true;
    }
  }
}

function isMatchedHere(rules: readonly StoredRule[], secret: SecretRecord): boolean {
  return !isReplica(secret) && isMatched(rules, secret);
}

/** The names of the superuser secrets that the rules' secrets depend on. */
export async function allDependencies(
  call: OperationCall,
  rules: readonly StoredRule[],
): Promise<Set<string>> {
  const dependencies = new Set<string>();
  if (rules.length === 0) return dependencies;
  const mayDepend = (secret: SecretRecord): boolean =>
    (secret.rotation !== undefined || !hasStoredValue(secret)) && isMatched(rules, secret);
  for await (const secret of sharedSecrets(call.deps.group.view, mayDepend, call.caller)) {
    for (const name of dependenciesOf(call, secret)) dependencies.add(name);
  }
  return dependencies;
}

interface Wanted {
  readonly rules: readonly StoredRule[];
  readonly dependencies: ReadonlySet<string>;
}

export function isWanted({ rules, dependencies }: Wanted, secret: SecretRecord): boolean {
  return isMatched(rules, secret) || dependencies.has(secret.name);
}

function planner({ deps, keyring }: OperationCall, region: string, wanted: Wanted) {
  const others = otherStandbys(deps.group.view, region);
  return (secret: SecretRecord): PlacementChange | undefined => {
    const target = { region, keyring, now: deps.clock.now() };
    let placement = (isWanted(wanted, secret) ? withRuleReplica : withoutRuleReplica)(
      secret,
      target,
    );
    if (placement === undefined) return undefined;
    // A standby that takes over keeps only the replicas that it knows, so all are added together.
    for (const other of others) {
      placement =
        withRuleReplica({ ...secret, placement }, { ...target, region: other }) ?? placement;
    }
    return { kind: "placed", placement };
  };
}
