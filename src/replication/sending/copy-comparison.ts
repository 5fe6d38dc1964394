// When a leader compares the copies of another region with what they are copies of. It takes the
// longer the more secrets there are, so it goes on beside what the region is told meanwhile.
import { backoffMs } from "../../base/backoff.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import type { RegionLinksParts } from "./region-links.ts";
import { isLinkTrouble } from "../region-wire.ts";
import { repairCopies, type Comparison } from "./repair-copies.ts";

/** When a leader first reaches a region, and then once a day. */
const everyMs = 86_400_000;
/** After a comparison that found secrets without a primary region. */
const afterFailureMs = 3_600_000;
/** After a comparison that did not come to its end. */
const backoff = { firstMs: 60_000, mostMs: 3_600_000 };
/** For each change that it makes. */
const patienceMs = 30_000;

export class CopyComparison {
  readonly #parts: Omit<RegionLinksParts, "later">;
  readonly #ending = new AbortController();
  #underWay: Promise<void> | undefined;
  #comparedAt: number | undefined;
  #comparedWith: string | undefined;
  /** Whether the last one found secrets without a primary region. */
  #hasFailed = false;
  #attempts = 0;
  #restsUntil = 0;
  #trouble: string | undefined;

  constructor(parts: Omit<RegionLinksParts, "later">) {
    this.#parts = parts;
  }

  /** Why the last one did not come to its end, or what it found that only people can mend. */
  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** Called when the region has been told everything. */
  beginIfDue(known: KnownRegion): void {
    if (this.#underWay !== undefined || this.#ending.signal.aborted || !this.#isDue(known)) return;
    this.#underWay = this.#compare(known).finally(() => {
      this.#underWay = undefined;
    });
  }

  /** Resolves when nothing reads the secrets any more. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#underWay;
  }

  #isDue({ clusterId }: KnownRegion): boolean {
    const now = this.#parts.service.services.clock.monotonicMs();
    if (now < this.#restsUntil) return false;
    const waitMs = this.#hasFailed ? afterFailureMs : everyMs;
    const isRecent = this.#comparedAt !== undefined && now - this.#comparedAt < waitMs;
    return !isRecent || this.#comparedWith !== clusterId;
  }

  async #compare(known: KnownRegion): Promise<void> {
    const { service, wire, onFatal } = this.#parts;
    const { clock, entropy } = service.services;
    const { signal } = this.#ending;
    const hadFailed = this.#hasFailed;
    this.#hasFailed = false;
    const call = {
      parts: service.services,
      // Asked for anew by each change: how long all of it takes, nobody knows.
      get caller() {
        return { ...service.caller({ deadlineMs: clock.monotonicMs() + patienceMs }), signal };
      },
    };
    try {
      const found = await repairCopies({ call, wire }, known, { undecided: "name" });
      this.#comparedAt = clock.monotonicMs();
      this.#comparedWith = known.clusterId;
      this.#attempts = 0;
      this.#trouble = sentenceOn(found, known.region);
      // Somebody may say soon who decides, here or in another region.
      this.#hasFailed ||= found.undecided.length > 0;
    } catch (error) {
      if (signal.aborted) return;
      if (!isLinkTrouble(error)) onFatal(error);
      this.#trouble = error instanceof Error ? error.message : String(error);
      this.#hasFailed ||= hadFailed;
      this.#attempts += 1;
      const restMs = 1_000 + backoffMs(backoff, this.#attempts, entropy.below(1_000) / 1_000);
      this.#restsUntil = clock.monotonicMs() + restMs;
    }
  }
}

function sentenceOn({ stranded, undecided }: Comparison, region: string): string | undefined {
  const [[first], [waiting]] = [stranded, undecided];
  if (waiting !== undefined) {
    return (
      `Nobody can change ${undecided.length} secrets, such as ${waiting}: this region decides ` +
      `about them after "holdfast region compare ${region} --decide".`
    );
  }
  if (first === undefined) return undefined;
  return (
    `Nobody keeps ${stranded.length} copies up to date that are there, such as ${first}: ` +
    "a comparison by hand names them all."
  );
}
