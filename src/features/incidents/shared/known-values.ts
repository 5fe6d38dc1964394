// Finds the secrets that still hold something that a leaver has seen. A leaver is a person who is
// being offboarded. No value leaves a server.
//
// 1. The audit log gives the sightings: the versions that the leaver has read or written.
// 2. CompareVersions says whether each of those versions is still in use. It also returns a keyed
//    digest of each part of the value, such as the password in a URL.
// 3. FindCopies searches all current and proposed values for those digests.
//
// For example, Ann read `shop/dev/DB_URL`, which has since been replaced. Step 3 finds its old
// password in `jobs/prod/db`, so that secret is exposed although she never read it.
//
// Every region is checked, because a secret may have moved, a replica may be behind, and a copy may
// be anywhere. A stored value that cannot be compared or searched becomes a gap of the report.
import type { ComparedVersion, ValuePart, SecretCopy } from "../../../generated/public-contract.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { type Acceptance, copySearch } from "./acceptance.ts";
import {
  exposedStates,
  proposalSightings,
  valueReads,
  valueWrites,
} from "../../../contract/audit-activity.ts";
import { formatNames, partDigest } from "./credentials.ts";
import type { Inquiry, RegionActivity } from "./inquiry.ts";
import { batchesOf } from "../../../base/batches.ts";

/**
 * Describes a version that the leaver has seen. References need not be followed here, because
 * resolving a reference is audited as a read of its target.
 */
export interface Sighting {
  readonly name: string;
  readonly versionId: string;
  readonly how: "read" | "written";
  /** If the leaver saw the value only through a service token or a sync, this is its name. */
  readonly through: string | undefined;
  /** This is true if the leaver saw the value in a proposal that may never have been applied. */
  readonly isProposed: boolean;
  /** This is true if `isProposed` is, and the audit record says that the value was a setting. */
  readonly isSetting: boolean;
  readonly at: number;
  readonly region: string;
}

/** Describes a secret that still holds, or may hold, something that the leaver has seen. */
export interface Exposure {
  readonly name: string;
  readonly state: keyof typeof exposedStates;
  readonly secret: Pick<
    ComparedVersion,
    "primaryRegion" | "hasRotation" | "isDeleted" | "hasAlternatingUsers" | "hasAutoMark"
  > &
    Pick<SecretCopy, "versionId" | "environment" | "proposalId">;
  readonly seen: Sighting;
  readonly parts: readonly ValuePart[];
}

export type Compared = ComparedVersion & { readonly region: string };

interface SeenPart {
  readonly seen: Sighting;
  readonly part: ValuePart;
}

export interface KnownValues {
  /** Maps each sighting to the results of the regions that have compared it. */
  readonly compared: ReadonlyMap<Sighting, readonly Compared[]>;
  /** Lists every match of FindCopies, including matches in the secret that the leaver read. */
  readonly copies: readonly Exposure[];
  /** Names the secrets with a seen version that is missing or undecryptable in every region. */
  readonly gone: ReadonlySet<string>;
  /** Has the most urgent exposure of each secret, sorted by name. */
  readonly exposures: readonly Exposure[];
  /** Maps the digest of a part to the place where the leaver saw that part. */
  readonly sources: ReadonlyMap<string, SeenPart>;
}

const urgencyOrder = Object.keys(exposedStates);
const versionsPerCall = 100;
/** More digests than this would not fit in a call that is relayed to another region. */
const digestsPerCall = 25_000;

const sightingOperations = new Set([...valueReads, ...valueWrites, ...proposalSightings]);
const readingOperations = new Set([...valueReads, "GetProposal"]);

export async function findKnownValues(
  inquiry: Inquiry,
  activities: readonly RegionActivity[],
  acceptance: Acceptance,
): Promise<KnownValues> {
  const search = new Search(inquiry, acceptance);
  await search.compare(listSightings(activities));
  await search.findCopies();
  return search.result();
}

function listSightings(activities: readonly RegionActivity[]): Sighting[] {
  // An activity's `id` is usually a version ID. For ApproveProposal it is `NAME VERSION`, which
  // names the secret and the version that the approval wrote.
  const approvals = activities.filter(({ operation }) => operation === "ApproveProposal");
  const applied = new Set(approvals.map(({ id }) => id));
  return activities.flatMap((activity) => {
    const { target: name = "", id, operation, through, lastDate, region } = activity;
    if (!id || !operation || !sightingOperations.has(operation)) return [];
    const how = readingOperations.has(operation) ? "read" : "written";
    const isProposed = proposalSightings.includes(operation) && !applied.has(`${name} ${id}`);
    const isSetting = isProposed && activity.isSetting === true;
    return [{ name, versionId: id, how, through, isProposed, isSetting, at: lastDate, region }];
  });
}

/**
 * Adds a gap for the versions that the leaver saw and that no longer exist. An operator who accepts
 * a secret's row also accepts this gap, so call this function after the rows have been built.
 */
export function reportGoneVersions(
  { problems, forCommand }: Inquiry,
  known: KnownValues,
  acceptance: Acceptance,
): void {
  const gone = acceptance.applyToUnchecked(known.gone, "a version that is gone");
  if (gone.length > 0) {
    problems.add(
      `They saw a version that is gone or cannot be decrypted, so its value may still be in use: ${formatNames(gone)}.${forCommand(" If it is replaced or was no credential, use --accept with its folder, or accept its row.")}`,
    );
  }
}

class Search {
  readonly #inquiry: Inquiry;
  readonly #acceptance: Acceptance;
  /**
   * The key is `NAME PRIMARY_REGION`, because two regions may have unrelated secrets of one name.
   */
  readonly #exposures = new Map<string, Exposure>();
  readonly #sources = new Map<string, SeenPart>();
  readonly #sourcesByDigestAndName = new Map<string, SeenPart>();
  readonly #compared = new Map<Sighting, Compared[]>();
  readonly #copies: Exposure[] = [];
  /** A region can search only for digests that were made with the key that it uses itself. */
  readonly #keyByRegion = new Map<string, string | undefined>();
  readonly #digestsByKey = new Map<string | undefined, Set<string>>();
  readonly #gone = new Set<string>();
  /** Names the secrets with a seen version that the caller may not read in any region. */
  readonly #unreadable = new Set<string>();

  constructor(inquiry: Inquiry, acceptance: Acceptance) {
    this.#acceptance = acceptance;
    this.#inquiry = inquiry;
  }

  result(): KnownValues {
    const sortedKeys = [...this.#exposures.keys()].sort();
    return {
      compared: this.#compared,
      copies: this.#copies,
      gone: this.#gone,
      exposures: sortedKeys.flatMap((key) => this.#exposures.get(key) ?? []),
      sources: this.#sources,
    };
  }

  async compare(sightings: readonly Sighting[]): Promise<void> {
    for (const each of sightings) this.#compared.set(each, []);
    await this.#inquiry.inEachRegion((region) => this.#compareIn(region, sightings));
    this.#classifyUnopened();
  }

  async #compareIn(region: string, sightings: readonly Sighting[]): Promise<void> {
    for (const batch of batchesOf(sightings, versionsPerCall)) {
      const request = {
        versions: batch.map(({ name, versionId, at }) => ({ name, versionId, seenDate: at })),
        withEvidence: true,
      };
      const { versions, digestKey } = await this.#inquiry.call(region, "CompareVersions", request);
      this.#keyByRegion.set(region, digestKey);
      for (const [index, seen] of batch.entries()) {
        const version = versions[index] ?? { parts: [], references: [] };
        this.#compared.get(seen)?.push({ ...version, region });
        if (!seen.isSetting) this.#addTokenOrProposal(seen, version, region);
        const isOnlyProposed = seen.isProposed && version.isGone;
        if (isOnlyProposed) continue;
        this.#collectDigests(seen, version.parts, digestKey);
        this.#addSeenVersion(seen, version);
      }
    }
  }

  /** For each version that no region could read for the caller, records the reason. */
  #classifyUnopened(): void {
    const unapplied = new Set<string>();
    for (const [seen, versions] of this.#compared) {
      if (seen.isSetting || versions.some(({ isOpened }) => isOpened)) continue;
      if (!versions.every(({ isGone }) => isGone)) this.#unreadable.add(seen.name);
      else if (seen.isProposed) unapplied.add(seen.name);
      else this.#gone.add(seen.name);
    }
    if (unapplied.size === 0) return;
    this.#inquiry.notes.add(
      `They proposed or viewed changes whose values are not stored, and so were not searched for: ${formatNames([...unapplied])}.`,
    );
  }

  #collectDigests(seen: Sighting, parts: readonly ValuePart[], key: string | undefined): void {
    const digests = this.#digestsByKey.get(key) ?? new Set();
    this.#digestsByKey.set(key, digests);
    for (const part of parts) {
      const digest = partDigest(part);
      digests.add(digest);
      this.#sourcesByDigestAndName.set(`${digest} ${seen.name}`, { seen, part });
      this.#sources.set(digest, { seen, part });
    }
  }

  #addSeenVersion(seen: Sighting, version: ComparedVersion): void {
    const state = version.isUnverified ? "unverified" : version.state;
    if (!isExposedState(state)) return;
    this.#addExposure({ name: seen.name, state, secret: version, seen, parts: [] });
  }

  /** A working Holdfast token or a pending proposal is exposed whatever the secret holds now. */
  #addTokenOrProposal(seen: Sighting, version: ComparedVersion, region: string): void {
    const { evidence, primaryRegion = region } = version;
    if (!evidence?.hasWorkingToken && !evidence?.isProposed) return;
    const state = evidence.isProposed ? "proposal" : "token";
    // `hasRotation` is left out, because rotating the secret ends neither a token nor a proposal.
    this.#addExposure({ name: seen.name, state, secret: { primaryRegion }, seen, parts: [] });
  }

  /** Keeps the most urgent exposure of each secret, together with the parts of all the others. */
  #addExposure(exposure: Exposure): void {
    const key = [exposure.name, exposure.secret.primaryRegion].join(" ");
    const earlier = this.#exposures.get(key) ?? exposure;
    const rank = ({ state }: Exposure): number => urgencyOrder.indexOf(state);
    const mostUrgent = rank(exposure) <= rank(earlier) ? exposure : earlier;
    const parts = [...new Set([...earlier.parts, ...exposure.parts])];
    this.#exposures.set(key, { ...mostUrgent, parts });
  }

  async findCopies(): Promise<void> {
    const unreadable = this.#acceptance.applyToUnchecked(
      this.#unreadable,
      "not searched for copies",
    );
    if (unreadable.length > 0) {
      this.#reportSearchGap(
        `Copies were not searched, because you may not read ${formatNames(unreadable)}.`,
      );
    }
    if (new Set(this.#keyByRegion.values()).size > 1) {
      this.#reportSearchGap(
        "Copies between regions were not searched, because they have no common key. Try again.",
      );
    }
    await this.#inquiry.inEachRegion(async (region) => {
      const digestKey = this.#keyByRegion.get(region);
      if (digestKey === undefined) return;
      const wanted = [...(this.#digestsByKey.get(digestKey) ?? [])];
      for (const digests of batchesOf(wanted, digestsPerCall)) {
        await this.#searchIn(region, { digestKey, digests });
      }
    });
  }

  #reportSearchGap(gap: string): void {
    if (this.#acceptance.tryAcceptGap(copySearch, gap)) return;
    this.#inquiry.problems.add(gap);
    const advice = `If you have checked for copies in another way, use --accept ${copySearch}.`;
    if (this.#inquiry.forCommand(advice) !== "") this.#inquiry.notes.add(advice);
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
        ...this.#acceptance.applyToUncheckedWithoutRows(page.undecryptable, "cannot be decrypted"),
      );
      if (page.isPartial === true) {
        this.#reportSearchGap("Copies were not searched in the secrets that you may not read.");
      }
      for (const copy of page.copies) this.#addCopy(copy);
    }
    if (undecryptable.length === 0) return;
    this.#reportSearchGap(
      `${region}: These cannot be decrypted, and may hold a copy: ${formatNames(undecryptable)}.`,
    );
  }

  #addCopy({ name = "", parts: matches, ...secret }: SecretCopy): void {
    const sensitive = matches.filter(({ isPlain }) => isPlain !== true);
    const parts = sensitive.length > 0 ? sensitive : matches;
    this.#preferAsSource(name, parts);
    const lastPart = parts.at(-1);
    const seen = lastPart && this.#sources.get(partDigest(lastPart))?.seen;
    if (seen === undefined) return;
    let state: Exposure["state"] = "copy";
    if (sensitive.length === 0) state = "plain";
    else if (secret.proposalId !== undefined) state = "proposal";
    else if (secret.isPrevious) state = "previous";
    else if (seen.name === name) state = "partial";
    const copy = { name, state, secret, seen, parts };
    this.#addExposure(copy);
    this.#copies.push(copy);
  }

  /**
   * The leaver may have seen one password in several secrets. If the secret `name` is among them
   * and still holds the password, the report names that secret as the place where they saw it.
   */
  #preferAsSource(name: string, parts: readonly ValuePart[]): void {
    for (const digest of parts.map(partDigest)) {
      const source = this.#sourcesByDigestAndName.get(`${digest} ${name}`);
      if (source !== undefined) this.#sources.set(digest, source);
    }
  }
}

/** Returns false for `replaced`, `absent`, and any state that only a later release knows. */
export function isExposedState(state: string | undefined): state is Exposure["state"] {
  return state !== undefined && urgencyOrder.includes(state);
}

/** Returns whether a credential was seen only in a proposal, and no region stores it. */
export function isUnappliedProposal([seen, versions]: readonly [
  Sighting,
  readonly Compared[],
]): boolean {
  return seen.isProposed && !seen.isSetting && versions.every(({ isGone }) => isGone);
}
