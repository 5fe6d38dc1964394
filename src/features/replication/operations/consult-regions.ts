// Before a takeover, takes from every other region what it has of the lost one that is newer.
// Otherwise a region that lags would roll back one that is current. The progress is in the leader's
// memory: a new leader starts again, and finds less to do.
import { setTimeout as pause } from "node:timers/promises";
import { arnSuffix } from "../../../base/arn.ts";
import { hasSameBytes } from "../../../base/bytes.ts";
import type { ConsultedRegion } from "../../../generated/public-contract.ts";
import type { IdentityHome, KnownRegion } from "../../../generated/record-types.ts";
import { compareMarks, homeRegionOf } from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { ProposingCall } from "../../../core/services/operation-call.ts";
import { decidingRegion } from "../../../core/services/regions/identity-home.ts";
import { counterOf, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import { markFrom } from "../../../core/storage/codecs/placement-row.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { identityHome, isLater, isSameTerm } from "../identity-source.ts";
import { knownRegions, type RegionServiceDeps } from "../known-regions.ts";
import { isInScope, workEnd, type MoveOptions } from "../move-primaries.ts";
import { offerOf } from "../offered-secret.ts";
import { takeOverIdentities } from "./identity-handlers.ts";
import { isRebuilt } from "../peer-gaps.ts";
import { cursorOf, takeBatch } from "../receiving/take-batch.ts";
import {
  ifOvertaken,
  isLinkError,
  outcomes,
  RegionUnreachable,
  type LinkRequest,
  type LinkResponse,
  type RegionWire,
} from "../region-wire.ts";
import { followLater } from "../sending/send-identities.ts";
import {
  applyDeletion,
  deletionDigest,
  isDeletedBy,
  knownDeletions,
  type Deletion,
} from "../passed-deletions.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import { maxFetched } from "../sending/serve-survey.ts";
import { historyCursor } from "../shared-history.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { featureLevel } from "../../../core/machine/feature-level.ts";

export interface ConsultDeps {
  readonly service: Omit<RegionServiceDeps, "onContact">;
  readonly wire: RegionWire;
}

interface Scope extends MoveOptions {
  /** Limits it to these secrets, whichever region is their primary. */
  readonly only?: ReadonlySet<string>;
}

/** A region that is silent for this long is not waited for. */
const timeoutMs = 6_000;
/** How long another region may take to hand over its identities. */
const identitiesMs = 30_000;
/** Each batch brings a secret at least 1 MiB of values, of 6.4 MiB at most. */
const maxAttempts = 12;

interface Peer {
  readonly known: KnownRegion;
  readonly report: { -readonly [Field in keyof ConsultedRegion]: ConsultedRegion[Field] };
  /** The next page; undefined after the last. */
  next: number | undefined;
  /** The secrets to fetch, with how often each was tried. */
  readonly newer: Map<string, { readonly suffix: string; attempts: number }>;
  home?: IdentityHome | undefined;
}

export class Consultation {
  /** Secrets that are newer elsewhere and did not arrive, with the region and the cause. */
  readonly failures = new Map<string, { readonly region: string; readonly cause: string }>();
  /** The secrets of `only` that a region which responded holds as their primary. */
  readonly writable = new Set<string>();
  readonly #deps: ConsultDeps;
  readonly #lost: string;
  readonly #options: Scope;
  #peers: readonly Peer[] | undefined;
  #relay: { readonly peer: Peer; readonly untilMs: number } | undefined;

  constructor(deps: ConsultDeps, lost: string, options: Scope) {
    [this.#deps, this.#lost, this.#options] = [deps, lost, options];
  }

  get reports(): readonly ConsultedRegion[] {
    return (this.#peers ?? []).map(({ report }) => report);
  }

  /** Works for a few seconds. Returns whether every region was asked, or cannot be. */
  async advance(call: ProposingCall): Promise<boolean> {
    const end = workEnd(call);
    const peers = this.#peers ?? (await this.#begin(call));
    // Identities come first, because secrets refer to them.
    if (await this.#awaitsIdentities(call)) return false;
    for (const peer of peers) {
      while (
        peer.report.problem === undefined &&
        (peer.newer.size > 0 || peer.next !== undefined)
      ) {
        await this.#try(peer, async () => {
          if (peer.newer.size > 0) await this.#fetch(call, peer);
          else this.#compare(call, peer, await this.#survey(call, peer));
        });
        const isLast = peer === peers.at(-1) && peer.newer.size === 0 && peer.next === undefined;
        if (!isLast && call.deps.clock.monotonicMs() > end) return false;
      }
    }
    return true;
  }

  async #begin(call: ProposingCall): Promise<readonly Peer[]> {
    const { view } = call.deps.group;
    const peers = (await knownRegions(view))
      .filter(({ region }) => region !== this.#lost && !isRebuilt(view, region))
      .map((known): Peer => {
        const report = { region: known.region, newer: 0, others: 0 };
        return { known, report, next: undefined, newer: new Map() };
      });
    const pages = await Promise.all(
      peers.map((peer) => this.#try(peer, () => this.#survey(call, peer))),
    );
    // This region then passes each deletion on to those that lack it.
    await this.#takeDeletions(
      call,
      pages.flatMap((page) => page?.deleted ?? []),
    );
    for (const [at, peer] of peers.entries()) this.#compare(call, peer, pages[at] ?? {});
    await this.#requestIdentities(call, peers);
    this.#peers = peers;
    return peers;
  }

  async #takeDeletions(call: ProposingCall, deletions: readonly Deletion[]): Promise<void> {
    const { view } = call.deps.group;
    const known = new Set((await knownDeletions(view)).map(({ digest }) => digest));
    const unknown = new Map(
      deletions.filter(({ digest }) => !known.has(digest)).map((each) => [each.digest, each]),
    );
    if (unknown.size === 0 || this.#options.mode === "dry_run") return;
    const isMeant = (secret: SecretRecord): boolean => homeRegionOf(secret) === this.#lost;
    for await (const secret of sharedSecrets(view, isMeant, {
      isNamed: (name) => this.#includes(name),
    })) {
      const deletion = unknown.get(deletionDigest(secret));
      if (isDeletedBy(secret, deletion)) await applyDeletion(call, secret, deletion);
    }
  }

  async #try<Result>({ report }: Peer, work: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await work();
    } catch (error) {
      if (!isLinkError(error)) throw error;
      report.problem = (error as Error).message;
      return undefined;
    }
  }

  async #ask<Call extends "survey" | "fetch">(
    { known }: Peer,
    call: Call,
    request: LinkRequest<Call>,
  ): Promise<LinkResponse<Call>> {
    const timeout = pause(timeoutMs, undefined, { ref: false });
    const response = await Promise.race([this.#deps.wire.ask(known, call, request), timeout]);
    if (response === undefined) throw new RegionUnreachable(`${known.region} does not respond`);
    return response;
  }

  #question({ deps }: ProposingCall): LinkRequest<"survey"> {
    const rules = readRecord(deps.group.view, recordTables.rulesCopy, this.#lost)?.rules ?? [];
    const { name, prefix } = this.#options;
    const encoded = recordTables.replicationRules.encode({ rules });
    return { lost: this.#lost, prefix: name ?? prefix, rules: encoded };
  }

  #survey(call: ProposingCall, peer: Peer): Promise<LinkResponse<"survey">> {
    return this.#ask(peer, "survey", { ...this.#question(call), after: peer.next });
  }

  #compare(call: ProposingCall, peer: Peer, page: LinkResponse<"survey">): void {
    peer.next =
      page.next === null || page.next === undefined
        ? undefined
        : counterOf(page.next, "a position");
    if (page.identityHome) peer.home = recordTables.identityHome.decode(page.identityHome);
    for (const offered of page.secrets ?? []) {
      if (this.#isPrimary(call, peer, offered)) this.writable.add(textOr(offered.name));
    }
    const newer = (page.secrets ?? []).filter((offered) => this.#isNewer(call, offered));
    peer.report.newer = (peer.report.newer ?? 0) + newer.length;
    peer.report.others = (peer.report.others ?? 0) + (page.others ?? 0);
    if (this.#options.mode === "dry_run") return;
    for (const { name, suffix } of newer) {
      peer.newer.set(textOr(name), { suffix: textOr(suffix), attempts: 0 });
    }
  }

  #includes(name: string): boolean {
    return this.#options.only?.has(name) ?? isInScope(this.#options, name);
  }

  /** A region with an earlier mark than this one's has been replaced, and has yet to hear of it. */
  #isPrimary({ deps }: ProposingCall, { known }: Peer, offered: Fields<"OfferedSecret">): boolean {
    const name = textOr(offered.name);
    if (this.#options.only?.has(name) !== true) return false;
    const mark = markFrom(offered.mark);
    const own = deps.group.view.secret(name, "once");
    if (own?.placement === undefined || arnSuffix(own.arn) !== offered.suffix) return false;
    const latest = own.placement.supersededBy ?? own.placement;
    return mark.home === known.region && compareMarks(mark, latest) >= 0;
  }

  #isNewer({ deps }: ProposingCall, offered: Fields<"OfferedSecret">): boolean {
    const [name, mark] = [textOr(offered.name), markFrom(offered.mark)];
    if (!this.#includes(name)) return false;
    const own = deps.group.view.secret(name, "once");
    if (own?.placement === undefined) return mark.home === this.#lost;
    const isOfLost = [mark.home, homeRegionOf(own)].includes(this.#lost);
    return (isOfLost || this.#options.only !== undefined) && compareMarks(mark, own.placement) > 0;
  }

  async #fetch(call: ProposingCall, peer: Peer): Promise<void> {
    const { service } = this.#deps;
    const { view } = call.deps.group;
    const { region } = peer.known;
    const wanted = [...peer.newer].slice(0, maxFetched);
    const secrets: Fields<"FetchedSecret">[] = [];
    for (const [name, { suffix }] of wanted) {
      const own = view.secret(name, "once");
      const known = own ? { ...offerOf(own), kmsKeyId: own.kmsKeyId } : { name };
      const deleted = (await knownDeletions(view, { only: { name, suffix } })).at(-1);
      secrets.push({ known, historyAfter: historyCursor(view, own), deleted });
    }
    const { sequence, previous } = cursorOf(service, region);
    const state = { sequence: sequence + 1, previous, featureLevel: featureLevel(view) };
    const request = { survey: this.#question(call), secrets, ...state };
    const { parcel, left } = await this.#ask(peer, "fetch", request);
    const answers = await takeBatch(service, parcel ?? {}, peer.known, "fetched").catch(
      ifOvertaken,
    );
    for (const [at, [name, entry]] of wanted.entries()) {
      if (left?.includes(name) === true) continue;
      // That region has removed a deleted secret, and so sends nothing.
      const removed = { outcome: secrets[at]?.deleted && outcomes.ITEM_OUTCOME_DONE };
      const { outcome, reason }: Fields<"ItemAnswer"> = answers?.get(name) ?? removed;
      entry.attempts += 1;
      const isOpen =
        !answers ||
        outcome === outcomes.ITEM_OUTCOME_AGAIN ||
        outcome === outcomes.ITEM_OUTCOME_PARTIAL;
      if (!isOpen || entry.attempts === maxAttempts) this.#settle(peer, name, { outcome, reason });
    }
  }

  #settle(
    { newer, known: { region } }: Peer,
    name: string,
    { outcome, reason }: Fields<"ItemAnswer">,
  ): void {
    newer.delete(name);
    const isMissing = [
      undefined,
      outcomes.ITEM_OUTCOME_AGAIN,
      outcomes.ITEM_OUTCOME_FAILED,
    ].includes(outcome ?? undefined);
    if (!isMissing) this.failures.delete(name);
    else {
      this.failures.set(name, {
        region,
        cause: textOr(reason) || "Its value could not be read there.",
      });
    }
  }

  /** The region with the latest identities takes them over, and hands them to this one. */
  async #requestIdentities(call: ProposingCall, peers: readonly Peer[]): Promise<void> {
    const { prefix, name, only, mode } = this.#options;
    let latest = identityHome(call.deps.group.view);
    let from: Peer | undefined;
    for (const peer of prefix === "" && name === undefined && only === undefined ? peers : []) {
      if (latest && peer.home && isAhead(peer.home, latest)) [latest, from] = [peer.home, peer];
    }
    if (latest === undefined || from === undefined) return;
    const isLost = decidingRegion(latest) === this.#lost;
    from.report.hasNewerIdentities = isLost;
    if (mode === "dry_run") return;
    await followLater({ call }, latest);
    if (!isLost) return;
    const [peer, request] = [from, { survey: this.#question(call), identities: true }];
    await this.#try(peer, () => this.#ask(peer, "fetch", request));
    this.#relay = { peer, untilMs: call.deps.clock.monotonicMs() + identitiesMs };
  }

  async #awaitsIdentities(call: ProposingCall): Promise<boolean> {
    if (this.#relay === undefined) return false;
    const { peer, untilMs } = this.#relay;
    const { group, identity, clock } = call.deps;
    if (identityHome(group.view)?.region !== identity.region) {
      if (peer.report.problem === undefined && clock.monotonicMs() < untilMs) return true;
      peer.report.problem ??= "It did not hand over its identities in time.";
      peer.report.hasNewerIdentities = false;
      // That region may have begun the next epoch, and promised the one after it to this region.
      await takeOverIdentities(call, this.#lost, peer.known.region);
    }
    this.#relay = undefined;
    return false;
  }
}

function isAhead(one: IdentityHome, other: IdentityHome): boolean {
  if (!isSameTerm(one, other)) return isLater(one, other);
  const isWhole = one.digest.length > 0 && !hasSameBytes(one.digest, other.digest);
  return isWhole && (one.sentAt ?? 0) > (other.sentAt ?? 0);
}
