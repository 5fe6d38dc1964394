// Finds the secrets that still hold something which a person has seen. Every region is checked,
// because a secret may have moved, a replica may be behind, and a copy may be anywhere.
import type { ComparedVersion, ValuePart, SecretCopy } from "../../../generated/public-contract.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { type Acceptance, copySearch } from "./acceptance.ts";
import {
  exposedStates,
  proposalSightings,
  valueReads,
  valueWrites,
} from "../../../contract/audit-activity.ts";
import { formatNames } from "./credentials.ts";
import { batchesOf, type Inquiry, type RegionActivity } from "./inquiry.ts";

/** A version that the person has seen. The target of a reference has an audit record of its own. */
export interface Sighting {
  readonly name: string;
  readonly versionId: string;
  readonly how: "read" | "written";
  /** It was seen in a proposal that is not known to have been applied. */
  readonly isProposed: boolean;
  readonly at: number;
  readonly region: string;
}

export interface Exposure {
  readonly name: string;
  readonly state: keyof typeof exposedStates;
  readonly secret: Pick<
    ComparedVersion,
    "primaryRegion" | "hasRotation" | "isDeleted" | "hasAlternatingUsers" | "hasAutoMark"
  > &
    Pick<SecretCopy, "versionId" | "environment">;
  readonly seen: Sighting;
  readonly parts: readonly ValuePart[];
}

export type Compared = ComparedVersion & { readonly region: string };

export interface KnownValues {
  /** Each region's result for each version that they have seen. */
  readonly compared: ReadonlyMap<Sighting, readonly Compared[]>;
  /** What the search for copies has found. */
  readonly copies: readonly Exposure[];
  /** The secrets of which they saw a version that no region can open. */
  readonly gone: ReadonlySet<string>;
  /** By name. */
  readonly exposures: readonly Exposure[];
  /** By digest: where that part was last seen. */
  readonly sources: ReadonlyMap<string, readonly [Sighting, ValuePart]>;
  /** The primary region of each rotated secret that they have seen. */
  readonly rotated: ReadonlyMap<string, string>;
}

const urgency = Object.keys(exposedStates);
/** What fits a call that is relayed to another region. */
const maxDigests = 25_000;

export async function knownValues(
  inquiry: Inquiry,
  activities: readonly RegionActivity[],
  acceptance: Acceptance,
): Promise<KnownValues> {
  const search = new Search(inquiry, acceptance);
  const applied = new Set(
    activities.filter(({ operation }) => operation === "ApproveProposal").map(({ id }) => id),
  );
  await search.compare(activities.flatMap((each) => sightingIn(each, applied)));
  await search.findCopies();
  const { exposures, sources, rotated, compared, copies, unopened } = search;
  return {
    compared,
    copies,
    gone: unopened.gone,
    exposures: [...exposures.keys()].sort().flatMap((key) => exposures.get(key) ?? []),
    sources,
    rotated,
  };
}

function sightingIn(
  { target: name = "", id, operation = "", ...rest }: RegionActivity,
  applied: ReadonlySet<string | undefined>,
): Sighting[] {
  if (!id || ![...valueReads, ...valueWrites, ...proposalSightings].includes(operation)) return [];
  const how = [...valueReads, "GetProposal"].includes(operation) ? "read" : "written";
  const isProposed = proposalSightings.includes(operation) && !applied.has(`${name} ${id}`);
  return [{ name, versionId: id, how, isProposed, at: rest.lastDate, region: rest.region }];
}

/** Call it after the checklist is made, because the lines that close a row also accept its gap. */
export function noteGone({ problems }: Inquiry, known: KnownValues, acceptance: Acceptance): void {
  const gone = acceptance.remaining(known.gone, "a version that is gone");
  if (gone.length > 0) {
    problems.add(
      `They saw a version that is gone or cannot be decrypted, so its value may still be in use: ${formatNames(gone)}. If it is replaced or was no credential, use --accept with its name or folder.`,
    );
  }
}

class Search {
  readonly exposures = new Map<string, Exposure>();
  readonly sources = new Map<string, readonly [Sighting, ValuePart]>();
  readonly compared = new Map<Sighting, Compared[]>();
  readonly copies: Exposure[] = [];
  readonly rotated = new Map<string, string>();
  readonly #inquiry: Inquiry;
  readonly #acceptance: Acceptance;
  /** The key of each region's digests, and the digests under each key. */
  readonly #keys = new Map<string, string | undefined>();
  readonly #digests = new Map<string | undefined, Set<string>>();
  /** By digest and name. */
  readonly #seenIn = new Map<string, readonly [Sighting, ValuePart]>();
  readonly unopened = { gone: new Set<string>(), closed: new Set<string>() };

  constructor(inquiry: Inquiry, acceptance: Acceptance) {
    this.#acceptance = acceptance;
    this.#inquiry = inquiry;
  }

  async compare(sightings: readonly Sighting[]): Promise<void> {
    const results = this.compared;
    for (const each of sightings) results.set(each, []);
    await this.#inquiry.inEachRegion(async (region) => {
      for (const batch of batchesOf(sightings, 100)) {
        const versions = batch.map(({ name, versionId, at }) => ({
          name,
          versionId,
          seenDate: at,
        }));
        const compared = await this.#inquiry.call(region, "CompareVersions", {
          versions,
          withEvidence: true,
        });
        this.#keys.set(region, compared.digestKey);
        for (const [at, seen] of batch.entries()) {
          const version = compared.versions[at] ?? { parts: [], references: [] };
          results.get(seen)?.push({ ...version, region });
          this.#noteEvidence(seen, version, region);
          if (!seen.isProposed || !version.isGone) this.#note(seen, version, compared.digestKey);
        }
      }
    });
    const unapplied = new Set<string>();
    for (const [seen, versions] of results) {
      if (versions.some(({ isOpened }) => isOpened)) continue;
      const gone = seen.isProposed ? unapplied : this.unopened.gone;
      (versions.every(({ isGone }) => isGone) ? gone : this.unopened.closed).add(seen.name);
    }
    if (unapplied.size === 0) return;
    this.#inquiry.notes.add(
      `They proposed or viewed changes whose values are not stored, and so were not searched for: ${formatNames([...unapplied])}.`,
    );
  }

  #note(seen: Sighting, version: ComparedVersion, key: string | undefined): void {
    const digests = this.#digests.get(key) ?? new Set();
    this.#digests.set(key, digests);
    for (const part of version.parts) {
      digests.add(part.digest ?? "");
      const digest = part.digest ?? "";
      this.#seenIn.set(`${digest} ${seen.name}`, [seen, part]);
      this.sources.set(digest, [seen, part]);
    }
    if (version.hasRotation) this.rotated.set(seen.name, version.primaryRegion ?? "");
    const state = version.isUnverified ? "unverified" : (version.state as Exposure["state"]);
    this.#add({ name: seen.name, state, secret: version, seen, parts: [] });
  }

  #noteEvidence(
    seen: Sighting,
    { evidence, primaryRegion }: ComparedVersion,
    region: string,
  ): void {
    if (!evidence?.hasWorkingToken && !evidence?.isProposed) return;
    // A rotation of the secret would end neither.
    const secret = { primaryRegion: primaryRegion ?? region };
    this.#add({
      name: seen.name,
      state: evidence.isProposed ? "proposal" : "token",
      secret,
      seen,
      parts: [],
    });
  }

  #add(exposure: Exposure): void {
    const rank = ({ state }: Exposure): number => urgency.indexOf(state);
    if (rank(exposure) < 0) return;
    const key = [exposure.name, exposure.secret.primaryRegion].join(" ");
    const known = this.exposures.get(key) ?? exposure;
    const parts = [...new Set([...known.parts, ...exposure.parts])];
    this.exposures.set(key, { ...(rank(exposure) <= rank(known) ? exposure : known), parts });
  }

  /** A secret that still holds a part is a better source than one that was changed. */
  #preferSource(name: string, parts: readonly ValuePart[]): void {
    for (const { digest = "" } of parts) {
      const own = this.#seenIn.get(`${digest} ${name}`);
      if (own !== undefined) this.sources.set(digest, own);
    }
  }

  async findCopies(): Promise<void> {
    const closed = this.#acceptance.remaining(this.unopened.closed, "not searched for copies");
    if (closed.length > 0) {
      this.#noteUnsearched(
        `Copies were not searched, because you may not read ${formatNames(closed)}.`,
      );
    }
    if (new Set(this.#keys.values()).size > 1) {
      this.#noteUnsearched(
        "Copies between regions were not searched, because they have no common key. Upgrade them, or try again.",
      );
    }
    await this.#inquiry.inEachRegion(async (region) => {
      const digestKey = this.#keys.get(region);
      if (digestKey === undefined) return;
      for (const digests of batchesOf([...(this.#digests.get(digestKey) ?? [])], maxDigests)) {
        await this.#searchIn(region, { digestKey, digests });
      }
    });
  }

  #noteUnsearched(gap: string): void {
    if (this.#acceptance.takesGap(copySearch, gap)) return;
    this.#inquiry.problems.add(gap);
    this.#inquiry.notes.add(
      `If you have checked for copies in another way, use --accept ${copySearch}.`,
    );
  }

  async #searchIn(
    region: string,
    request: { readonly digestKey: string; readonly digests: readonly string[] },
  ): Promise<void> {
    const inquiry = this.#inquiry;
    const undecryptable: string[] = [];
    const pages = pagesOf((nextToken) =>
      inquiry.call(region, "FindCopies", { ...request, nextToken }),
    );
    for await (const page of pages) {
      inquiry.advance("secrets", page.scanned ?? 0);
      undecryptable.push(
        ...this.#acceptance.remainingGaps(page.undecryptable, "cannot be decrypted"),
      );
      if (page.isPartial === true) {
        this.#noteUnsearched("Copies were not searched in the secrets that you may not read.");
      }
      for (const { name = "", parts: all, ...secret } of page.copies) {
        const sensitive = all.filter(({ isPlain }) => isPlain !== true);
        const parts = sensitive.length > 0 ? sensitive : all;
        this.#preferSource(name, parts);
        const [seen] = this.sources.get(parts.at(-1)?.digest ?? "") ?? [];
        const held = secret.isPrevious ? "previous" : seen?.name === name ? "partial" : "copy";
        const state = sensitive.length === 0 ? "plain" : held;
        if (seen === undefined) continue;
        const copy = { name, state, secret, seen, parts } as const;
        this.#add(copy);
        this.copies.push(copy);
      }
    }
    if (undecryptable.length === 0) return;
    this.#noteUnsearched(
      `${region}: These cannot be decrypted, and may hold a copy: ${formatNames(undecryptable)}.`,
    );
  }
}
