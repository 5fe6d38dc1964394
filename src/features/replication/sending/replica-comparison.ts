// The leader compares another region's replicas with their primaries. That takes time in proportion
// to the secrets, so it runs alongside replication.
import type { RegionServiceDeps } from "../known-regions.ts";
import { type RegionWire, explainLinkFailure } from "../region-wire.ts";
import { type Comparison, type FetchLatest, repairReplicas } from "./repair-replicas.ts";
import type { JobDeps } from "../../../core/services/background-job.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { backoffMs } from "../../../base/backoff.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { describeWaysToDecide } from "../shared/region-moves.ts";

interface Deps {
  readonly service: Omit<RegionServiceDeps, "onContact">;
  readonly wire: RegionWire;
  readonly fetchLatest: FetchLatest;
  readonly onJobError: JobDeps["onJobError"];
}

const timeoutMs = 30_000;
/** A leader compares when it first reaches a region, and then at this interval. */
const everyMs = 86_400_000;
/** The interval after a comparison that found secrets without a primary region. */
const afterFailureMs = 3_600_000;
/** The backoff after a comparison that did not finish. */
const comparisonBackoff = { firstMs: 60_000, mostMs: 3_600_000 };

export class ReplicaComparison {
  readonly #deps: Deps;
  readonly #ending = new AbortController();
  #inProgress: Promise<void> | undefined;
  #comparedAt: number | undefined;
  #comparedWith: string | undefined;
  /** Whether the last comparison found secrets without a primary region. */
  #hasFailed = false;
  #attempts = 0;
  #retryAtMs = 0;
  #trouble: string | undefined;
  stranded: readonly string[] = [];
  /** A stranded replica whose secret this region lacked. A rebuilt region gets it back later. */
  #awaited: string | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Why the last comparison did not finish, or what it found that needs an operator. */
  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** Clears an unfinished comparison's error once the link recovers. The retry stays scheduled. */
  forgetError(): void {
    if (this.#attempts > 0) this.#trouble = undefined;
  }

  note(found: Comparison, region: string): void {
    this.#attempts = 0;
    this.stranded = found.stranded;
    this.#awaited = found.stranded.find((name) => !this.#hasSecret(name));
    this.#trouble = describeComparison(found, region);
    // An operator may soon choose a primary, here or in another region.
    this.#hasFailed ||= found.undecided.length > 0;
  }

  makeDue(): void {
    const forget = (): void => {
      this.#comparedAt = undefined;
    };
    forget();
    // The comparison in progress may have passed the change.
    void this.#inProgress?.then(forget);
  }

  /** Called when the backlog is empty. */
  beginIfDue(known: KnownRegion): void {
    if (this.#inProgress !== undefined || this.#ending.signal.aborted || !this.#isDue(known)) {
      return;
    }
    this.#inProgress = this.#compare(known).finally(() => {
      this.#inProgress = undefined;
    });
  }

  /** Aborts a comparison in progress, and resolves when it has stopped reading secrets. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#inProgress;
  }

  #isDue({ clusterId }: KnownRegion): boolean {
    const now = this.#deps.service.services.clock.monotonicMs();
    if (now < this.#retryAtMs) return false;
    if (this.#awaited !== undefined && this.#hasSecret(this.#awaited)) return true;
    const waitMs = this.#hasFailed ? afterFailureMs : everyMs;
    const isRecent = this.#comparedAt !== undefined && now - this.#comparedAt < waitMs;
    return !isRecent || this.#comparedWith !== clusterId;
  }

  #hasSecret(name: string): boolean {
    return this.#deps.service.services.group.view.secret(name, "once") !== undefined;
  }

  async #compare(known: KnownRegion): Promise<void> {
    const { service, wire, fetchLatest, onJobError } = this.#deps;
    const { clock, entropy } = service.services;
    const { signal } = this.#ending;
    const hadFailed = this.#hasFailed;
    this.#hasFailed = false;
    const call = {
      deps: service.services,
      // A new deadline for each change, because the total duration is unknown.
      get caller() {
        return { ...service.caller({ deadlineMs: clock.monotonicMs() + timeoutMs }), signal };
      },
    };
    try {
      const deps = { call, wire, fetchLatest, clusterId: service.clusterId };
      const found = await repairReplicas(deps, known, { undecided: "name", ifUnchecked: "wait" });
      this.#comparedAt = clock.monotonicMs();
      this.#comparedWith = known.clusterId;
      this.note(found, known.region);
    } catch (error) {
      if (signal.aborted) return;
      this.#trouble = explainLinkFailure(error, onJobError);
      this.#hasFailed ||= hadFailed;
      this.#attempts += 1;
      const delayMs =
        1_000 + backoffMs(comparisonBackoff, this.#attempts, entropy.below(1_000) / 1_000);
      this.#retryAtMs = clock.monotonicMs() + delayMs;
    }
  }
}

function describeComparison(
  { stranded, undecided, unchecked }: Comparison,
  region: string,
): string | undefined {
  const [[first], [waiting]] = [stranded, undecided];
  if (waiting !== undefined) {
    const remedy =
      unchecked.length > 0
        ? describeWaysToDecide(region, unchecked)
        : `Run ${quotedCommand("region compare", region, { decide: true })} to make this region their primary.`;
    return `${undecided.length} secrets have no primary region and cannot be changed, such as ${waiting}. ${remedy}`;
  }
  if (first === undefined) return undefined;
  return (
    `${stranded.length} replicas in ${region} no longer receive updates, such as ${first}. ` +
    `Run ${quotedCommand("region compare", region)} to list them.`
  );
}
