// What one call of FailBack learns from its walk over the secrets: which new ones to take along,
// and what is not back or will not work.
import { arnIn, regionOf } from "../../base/arn.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { Takeover } from "../../generated/record-types.ts";
import { isEmptied } from "../../secrets/commands/delete-secret.ts";
import { homeRegionOf, isReplica, replicaKeyId, type RegionCopy } from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { OperationCall } from "../../services/operation-call.ts";
import { placeSecrets } from "../../services/secrets/place-secrets.ts";
import { nameVisibleTo, takenFrom } from "../../services/stand-in.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import { identityHome } from "../identity-source.ts";
import { knownRegions, requireKnown } from "../known-regions.ts";
import type { MoveOptions } from "../move-primaries.ts";
import { isMatched, type RuleFilter } from "../stored-rules.ts";
import { fetchTargetStatus, isDisabledKey } from "../protection/target-status.ts";
import { reached, type RegionWire } from "../region-wire.ts";

/** For each kind of problem. */
const maxNamed = 20;
/** Secrets in one Raft entry. */
const batchSize = 200;

/** The region from which this one took the secret; undefined once it has returned. */
export function formerPrimary({ arn, placement }: SecretRecord): string | undefined {
  if (placement?.returned === true) return undefined;
  // A restored primary appears in its own lineage, so skip this region.
  return placement?.lineage.findLast(({ home }) => home !== regionOf(arn))?.home;
}

/** A region that this one took over from. */
interface Lender extends Takeover {
  readonly region: string;
  /** Its rules for this region. */
  readonly rules: readonly RuleFilter[];
  /** What the returned secrets need there. */
  readonly functions: Set<string>;
  readonly keys: Set<string>;
}

export class FailbackReview {
  readonly #call: OperationCall;
  readonly #lenders: readonly Lender[];
  readonly #newSecrets: "return" | "keep";
  readonly #isVisible: (name: string) => boolean;
  /** New secrets, with the region that each goes to. */
  readonly #added = new Map<string, string>();
  readonly #left = { count: 0, names: [] as string[], region: "" };
  readonly #failures: string[] = [];

  private constructor(
    call: OperationCall,
    lenders: readonly Lender[],
    newSecrets: "return" | "keep",
  ) {
    this.#call = call;
    this.#lenders = lenders;
    this.#newSecrets = newSecrets;
    this.#isVisible = nameVisibleTo(call);
  }

  static async begin(call: OperationCall, newSecrets: "return" | "keep"): Promise<FailbackReview> {
    const { view } = call.deps.group;
    const lenders = (await knownRegions(view)).flatMap(({ region }): Lender[] => {
      const takeover = readRecord(view, recordTables.takeover, region);
      const rules = readRecord(view, recordTables.protectionCopy, region)?.rules ?? [];
      return takeover
        ? [{ ...takeover, region, rules, functions: new Set(), keys: new Set() }]
        : [];
    });
    return new FailbackReview(call, lenders, newSecrets);
  }

  get regions(): readonly string[] {
    return this.#lenders.map(({ region }) => region);
  }

  visit(secret: SecretRecord): void {
    const before = isReplica(secret) ? homeRegionOf(secret) : formerPrimary(secret);
    const copy = secret.placement?.copies.find(({ region }) => region === before);
    if (copy !== undefined) this.#noteFailure(secret.name, copy);
    if (isReplica(secret)) this.#noteNeeds(secret, copy);
    else if (copy?.task !== "copy" && this.#mayBeNew(secret)) this.#noteIfNew(secret, before);
  }

  /** Gives the new secrets a replica, with which the next call returns them. */
  async takeAlong(mode: MoveOptions["mode"]): Promise<ReadonlyMap<string, string>> {
    const names = mode === "dry_run" ? [] : [...this.#added.keys()];
    for (let at = 0; at < names.length; at += batchSize) {
      await placeSecrets(this.#call, names.slice(at, at + batchSize), (secret) => {
        const origin = this.#added.get(secret.name);
        if (origin === undefined || isReplica(secret) || isEmptied(secret)) return undefined;
        return { kind: "placed", placement: takenFrom(this.#call, origin, secret) };
      });
    }
    return this.#added;
  }

  problems(): readonly string[] {
    const { count, names, region } = this.#left;
    if (count === 0) return this.#failures;
    const left =
      `Secrets that were created here since the failover and have not moved: ${count}` +
      `${names.length === 0 ? "" : ` (${names.join(", ")})`}. To move one, run "holdfast secret ` +
      `replicate NAME ${region}" and "holdfast region switchover --to ${region} --secret NAME". ` +
      'To leave them here, run "holdfast region failback --keep-new".';
    return [...this.#failures, left];
  }

  /** Asks the regions what the returned secrets lack there. Throws `region_unreachable`. */
  async checkRegions(
    wire: RegionWire,
    isFollower: (region: string) => Promise<boolean>,
  ): Promise<readonly string[]> {
    const { group, identity } = this.#call.deps;
    const problems: string[] = [];
    for (const lender of this.#lenders) {
      const { region } = lender;
      if (identityHome(group.view)?.regions.includes(region) !== true) continue;
      if (await isFollower(region)) problems.push(...(await this.#unmetNeeds(wire, lender)));
      else {
        problems.push(
          `${region} lacks the shared identities, so the applications' credentials may not work ` +
            `there. Run "holdfast region identities follow ${identity.region}" in ${region}, and ` +
            "repeat the failback.",
        );
      }
    }
    return problems;
  }

  async #unmetNeeds(wire: RegionWire, { region, functions, keys }: Lender): Promise<string[]> {
    const { deps } = this.#call;
    // A key that is disabled in both regions is as it was.
    const usable = [...keys].filter(
      (id) => !isDisabledKey(deps, arnIn(id, region, deps.identity.region)),
    );
    const request = { functions: [...functions], keys: usable };
    const status = await reached(() =>
      fetchTargetStatus(wire, requireKnown(this.#call, region), request),
    ).catch((error: unknown) => {
      // 0.1.0 cannot be asked.
      if (!(error instanceof RefusedError) || error.refusal.code !== "unknown_operation") {
        throw error;
      }
    });
    const { missingFunctions = [], unusableKeys = [] } = status ?? {};
    return [
      ...missingFunctions
        .slice(0, maxNamed)
        .map(
          (name) =>
            `${region} cannot call the rotation function ${name}. Register it there, or allow its address.`,
        ),
      ...unusableKeys
        .slice(0, maxNamed)
        .map(
          (id) =>
            `The key ${id} is not usable in ${region}, so its secrets cannot be read there. Enable it there.`,
        ),
    ];
  }

  #noteFailure(name: string, { region, failure }: RegionCopy): void {
    if (failure === undefined || this.#failures.length >= maxNamed) return;
    const cause = this.#isVisible(name) ? `${name}: ${failure}` : "a secret that you may not list.";
    this.#failures.push(
      `${region} has rejected ${cause} Fix the cause, then run "holdfast region compare ${region}".`,
    );
  }

  #noteNeeds(secret: SecretRecord, copy: RegionCopy | undefined): void {
    const lender = this.#lenders.find(({ region }) => region === copy?.region);
    if (lender === undefined || copy === undefined || secret.deletion !== undefined) return;
    const keyId = replicaKeyId(secret, copy);
    if (keyId !== undefined) lender.keys.add(keyId);
    const { rotation } = secret;
    if (rotation?.isEnabled === true) {
      lender.functions.add(rotation.functionArn.split(":")[6] ?? "");
    }
  }

  #mayBeNew(secret: SecretRecord): boolean {
    return (
      this.#newSecrets === "return" && !isEmptied(secret) && secret.placement?.returned !== true
    );
  }

  #noteIfNew(secret: SecretRecord, before: string | undefined): void {
    const { name, order, placement } = secret;
    // Created over a tombstone, it has that secret's order and placement.
    const isSuccessor = before !== undefined && placement?.protection?.origin === before;
    const lenders = this.#lenders.filter(({ region, firstOrder, endOrder = Infinity }) =>
      isSuccessor ? region === before : firstOrder <= order && order < endOrder,
    );
    const covering = lenders.find(({ rules }) => isMatched(rules, secret));
    // One that was replicated from here may be this region's own.
    if (covering !== undefined && (isSuccessor || placement === undefined)) {
      this.#added.set(name, covering.region);
    } else if (lenders[0] !== undefined) this.#noteLeft(secret, lenders[0].region);
  }

  #noteLeft({ name, deletion }: SecretRecord, region: string): void {
    if (deletion !== undefined) return;
    this.#left.count += 1;
    this.#left.region = region;
    if (this.#left.names.length < maxNamed && this.#isVisible(name)) this.#left.names.push(name);
  }
}
