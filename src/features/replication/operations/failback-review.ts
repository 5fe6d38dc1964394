// Collects what one FailBack call finds while it scans the secrets: which new secrets to move too,
// and which secrets have not been returned or will not work in their original region.
import { arnIn, regionOf } from "../../../base/arn.ts";
import { nameVisibleKey } from "../../../core/services/keys/name-visible-key.ts";
import type { IdentityHome, Takeover } from "../../../generated/record-types.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import {
  grown,
  homeRegionOf,
  isReplica,
  originOf,
  replicaKeyId,
  type RegionCopy,
} from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { placeSecrets } from "../../../core/services/secrets/place-secrets.ts";
import { takenFrom } from "../../../core/services/regions/stand-in.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { decidingRegion } from "../../../core/services/regions/identity-home.ts";
import {
  isMatched,
  rulesFrom,
  standbyRules,
} from "../../../core/services/authorization/replication-rules.ts";
import { isSentTo } from "./move-request.ts";
import { borrowerOf } from "../takeover.ts";
import { identityHome } from "../identity-source.ts";
import { knownRegions, requireKnown } from "../known-regions.ts";
import { isForStandby, type MoveOptions } from "../move-primaries.ts";
import { fetchTargetStatus, isDisabledKey } from "../rules/target-status.ts";
import { reached, type RegionWire } from "../region-wire.ts";
import type { RequestOf } from "../../../contract/operations.ts";
import { namesOnly } from "../rules/regional-policies.ts";
import { isMet, required } from "../../../core/services/requirements.ts";
import { secretRequirements } from "../../../core/services/secrets/requirements.ts";
import { nameVisibleTo } from "../../../core/services/listing/visible-secrets.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

/** The maximum number of examples listed for each kind of problem. */
const maxNamed = 20;
/** Secrets in one Raft entry. */
const batchSize = 200;

function mayBeNew(secret: SecretRecord): boolean {
  return !isEmptied(secret) && secret.placement?.returned !== true;
}

/** Whether it joined a takeover here, and has not moved since. */
function hasOnlyJoined({ placement }: SecretRecord): boolean {
  return placement?.lineage.length === 1 && placement.lineage[0]?.generation === 0;
}

/** A region that this one took over from. */
interface Lender extends Takeover {
  readonly region: string;

  /** The rotation functions and KMS keys that the returned secrets need in that region. */
  readonly functions: Set<string>;
  readonly keys: Set<string>;
}

type FailbackRequest = RequestOf<"FailBack">;

export class FailbackReview {
  readonly #call: OperationCall;
  readonly #lenders: readonly Lender[];
  readonly #request: FailbackRequest;
  readonly #home: IdentityHome | undefined;
  readonly #isVisible: (name: string) => boolean;
  /** New secrets, with the region that each goes to. */
  readonly #added = new Map<string, string>();
  readonly #kept: string[] = [];
  readonly #left = { count: 0, names: [] as string[], region: "", causes: new Set<string>() };
  readonly #failures: string[] = [];
  /** The regions that have yet to return secrets to this one. */
  readonly #borrowers = new Set<string>();

  /** Regions that were forgotten and linked again, and whose secrets are no longer sent to them. */
  readonly #relinked = new Set<string>();

  private constructor(call: OperationCall, lenders: readonly Lender[], request: FailbackRequest) {
    this.#call = call;
    this.#lenders = lenders;
    this.#request = request;
    this.#isVisible = nameVisibleTo(call);
    this.#home = identityHome(call.deps.group.view);
  }

  static async begin(call: OperationCall, request: FailbackRequest): Promise<FailbackReview> {
    const { view } = call.deps.group;
    const lenders = (await knownRegions(view)).flatMap(({ region }): Lender[] => {
      const takeover = readRecord(view, recordTables.takeover, region);

      return takeover ? [{ ...takeover, region, functions: new Set(), keys: new Set() }] : [];
    });
    return new FailbackReview(call, lenders, request);
  }

  get regions(): readonly string[] {
    return this.#lenders.map(({ region }) => region);
  }

  /** Whether a forced deletion has yet to reach the region that may have its secret. */
  get hasDeletions(): boolean {
    return this.#lenders.some(({ deletions }) => deletions.length > 0);
  }

  /** Where the secret returns to; undefined if it stays. */
  destinationOf(secret: SecretRecord): string | undefined {
    if (isReplica(secret) || this.#isKept(secret)) return undefined;
    const before = originOf(secret.placement);
    const isBefore = before !== undefined && isSentTo(secret, before);
    return this.#nextActiveFor(secret) ?? (isBefore ? before : undefined);
  }

  /** A standby's secrets go where the identities go, wherever each of them began. */
  #nextActiveFor(secret: SecretRecord): string | undefined {
    const [home, { group, identity }] = [this.#home, this.#call.deps];
    if (home === undefined) return undefined;
    const to = decidingRegion(home) === identity.region ? home.before : decidingRegion(home);
    if (to === undefined || !home.regions.includes(to)) return undefined;
    if (this.#request.keepNew === true && originOf(secret.placement) === undefined) {
      return undefined;
    }
    const origin = secret.placement?.byRule?.origin ?? "";
    const isHeld = isMatched(standbyRules(rulesFrom(group.view, origin)), secret);
    // Outside a takeover, the origin keeps its secrets, and a standby those that `keepNew` left.
    const isMoving = this.#lenders.length > 0 || home.region === identity.region;
    if (!isMoving && (!isHeld || hasOnlyJoined(secret))) return undefined;
    return (isHeld && isSentTo(secret, to)) || isForStandby(this.#call, secret, to)
      ? to
      : undefined;
  }

  #isKept(secret: SecretRecord): boolean {
    if (this.#request.keepNew !== true || isReplica(secret)) return false;
    return mayBeNew(secret) && hasOnlyJoined(secret);
  }

  visit(secret: SecretRecord): void {
    if (this.#isKept(secret)) this.#kept.push(secret.name);
    else this.#check(secret, this.destinationOf(secret));
  }

  #check(secret: SecretRecord, to: string | undefined): void {
    const before = isReplica(secret) ? homeRegionOf(secret) : (to ?? originOf(secret.placement));
    const copy = secret.placement?.copies.find(({ region }) => region === before);
    if (copy !== undefined) this.#noteFailure(secret, copy);
    else this.#noteIfRelinked(secret, before);
    if (isReplica(secret)) this.#noteReplica(secret, copy);
    else if (copy?.task !== "copy" && mayBeNew(secret)) this.#noteIfNew(secret, before);
  }

  /** Once the lender is active again, a secret that it has is in use, and must not be replaced. */
  async leaveNamesakes(wire: RegionWire): Promise<void> {
    for (const { region, endOrder } of this.#lenders) {
      const added = [...this.#added].flatMap(([name, to]) => (to === region ? name : []));
      if (endOrder === undefined && this.#home?.region !== region) continue;
      for (let at = 0; at < added.length; at += batchSize) {
        const names = added.slice(at, at + batchSize);
        const lender = requireKnown(this.#call, region);
        const { usedNames } = await reached(() => wire.ask(lender, "readiness", { names }));
        for (const name of usedNames ?? []) this.#leaveNamesake(name, region);
      }
    }
  }

  #leaveNamesake(name: string, region: string): void {
    const secret = this.#call.deps.group.view.secret(name, "once");
    // The successor of a tombstone has a placement, and that region has only its predecessor.
    if (secret === undefined || secret.placement !== undefined) return;
    this.#added.delete(name);
    if (secret.deletion !== undefined || this.#failures.length >= maxNamed) return;
    const subject = this.#isVisible(name) ? name : "A secret that you may not list";
    this.#failures.push(
      `${subject} has not moved, because ${region} has a secret of that name. Delete the one here, or run ${quotedCommand("region failback", { keepNew: true })} to keep both.`,
    );
  }

  /**
   * Adds a replica to each new secret, so that the next call can hand the secret over. Marks those
   * that are kept, so that no later failback moves them.
   */
  async takeAlong(mode: MoveOptions["mode"]): Promise<ReadonlyMap<string, string>> {
    const names = mode === "dry_run" ? [] : [...this.#added.keys(), ...this.#kept];
    for (let at = 0; at < names.length; at += batchSize) {
      await placeSecrets(this.#call, names.slice(at, at + batchSize), (secret) => {
        if (secret.placement !== undefined && this.#isKept(secret)) {
          const next = grown(secret.placement, this.#call.deps.clock.now());
          return { kind: "placed", placement: { ...next, returned: true } };
        }
        const origin = this.#added.get(secret.name);
        if (origin === undefined || isReplica(secret) || isEmptied(secret)) return undefined;
        return { kind: "placed", placement: takenFrom(this.#call, origin, secret) };
      });
    }
    return this.#added;
  }

  /** Describes the problems found. `destinations` are the regions this call returned secrets to. */
  problems(destinations: readonly string[]): readonly string[] {
    const isMisdirected = destinations.length + this.#lenders.length === 0;
    const elsewhere = [...(isMisdirected ? this.#borrowers : [])].map(
      (region) =>
        `${region} has taken over secrets of this region. Run ${quotedCommand("region failback")} there.`,
    );
    const unsent = [...(isMisdirected ? this.#relinked : [])].map(
      (region) =>
        `Secrets that were taken over from ${region} have no replica there. Run ${quotedCommand("region protect", { to: region })}, then fail back again.`,
    );
    return [...this.#failures, ...this.#leftBehind(), ...elsewhere, ...unsent];
  }

  #noteIfRelinked(secret: SecretRecord, before: string | undefined): void {
    if (before === undefined || isReplica(secret) || secret.deletion !== undefined) return;
    const known = readRecord(this.#call.deps.group.view, recordTables.region, before);
    if (known !== undefined && this.#request.keepNew !== true) this.#relinked.add(before);
  }

  #leftBehind(): readonly string[] {
    const { count, names, region, causes } = this.#left;
    if (count === 0) return [];
    const remedy =
      this.#request.takeNew === true
        ? `${[...causes].join(" ")} To move one, an administrator runs ${quotedCommand("secret replicate", "NAME", region)} unless it has a replica there, and ` +
          `${quotedCommand("region switchover", { to: region, secret: "NAME" })}.`
        : `To move them under the policies of ${region}, someone who may replicate them runs ${quotedCommand("region failback", { takeNew: true })}.`;
    const left =
      `Secrets that were created here since the failover and have not moved: ${count}` +
      `${names.length === 0 ? "" : ` (${names.join(", ")})`}. ${remedy} ` +
      `To leave them here, run ${quotedCommand("region failback", { keepNew: true })}.`;
    return [left];
  }

  /** Checks each original region for what its secrets need. Throws `region_unreachable`. */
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
            `there. Run ${quotedCommand("region identities follow", identity.region)} in ${region}, and ` +
            "repeat the failback.",
        );
      }
    }
    return problems;
  }

  async #unmetNeeds(wire: RegionWire, { region, functions, keys }: Lender): Promise<string[]> {
    const { deps } = this.#call;
    // A key that is disabled here too is no problem of the failback's, so do not report it.
    const usable = [...keys].filter(
      (id) => !isDisabledKey(deps, arnIn(id, region, deps.identity.region)),
    );
    const wantsBorrowers = (await knownRegions(deps.group.view)).length > 1;
    const request = { functions: [...functions], keys: usable, wantsHealth: true, wantsBorrowers };
    const status = await reached(() =>
      fetchTargetStatus(wire, requireKnown(this.#call, region), request),
    );
    const { missingFunctions, unusableKeys, borrowers, health } = status;
    return [
      ...borrowers
        .filter((each) => each !== deps.identity.region)
        .map(
          (each) =>
            `${each} has taken over secrets of ${region}. Run ${quotedCommand("region failback")} there.`,
        ),
      ...(health?.failing ?? []).map((finding) => `In ${region}, ${finding}`),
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
            `The key ${nameVisibleKey(this.#call, id)} is not usable in ${region}, so its secrets cannot be read there. Enable it there, after ${quotedCommand("key restore")} if it is pending deletion.`,
        ),
    ];
  }

  #noteFailure({ name, kmsKeyId }: SecretRecord, { region, failure }: RegionCopy): void {
    if (failure === undefined || this.#failures.length >= maxNamed) return;
    const isVisible = this.#isVisible(name);
    const fix =
      isVisible && kmsKeyId !== undefined && isDisabledKey(this.#call.deps, kmsKeyId)
        ? `Enable its key ${nameVisibleKey(this.#call, kmsKeyId)} until it has moved`
        : `Fix the cause, which ${quotedCommand("region readiness", { to: region })} may name`;
    const cause = isVisible ? `${name}: ${failure}` : "a secret that you may not list.";
    this.#failures.push(
      `${region} did not receive ${cause} ${fix}, then run ${quotedCommand("region compare", region)}.`,
    );
  }

  #noteReplica(secret: SecretRecord, copy: RegionCopy | undefined): void {
    // A caller who selects secrets expects those back, even from a switchover that could last.
    const { name, prefix = "" } = this.#request;
    const isExpected = name !== undefined || prefix !== "" || this.#home?.expectsReturn;
    const borrower = borrowerOf(secret, isExpected);
    if (borrower !== undefined) this.#borrowers.add(borrower);
    this.#noteNeeds(secret, copy);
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

  #noteIfNew(secret: SecretRecord, before: string | undefined): void {
    if (before !== undefined && isForStandby(this.#call, secret, before)) return;
    const { name, order, placement } = secret;
    // A secret created over a tombstone inherits its order and placement, and so its policies.
    const isSuccessor = before !== undefined && placement?.byRule?.origin === before;
    const lender = this.#lenders.find(({ region, firstOrder, endOrder = Infinity }) =>
      isSuccessor ? region === before : firstOrder <= order && order < endOrder,
    );
    if (lender === undefined) return;
    const obstacle = isSuccessor ? undefined : this.#obstacleTo(secret, lender.region);
    if (obstacle === undefined) this.#added.set(name, lender.region);
    else this.#noteLeft(secret, lender.region, obstacle);
  }

  /** Why a new secret stays. A move changes which policies apply, so it needs `takeNew`. */
  #obstacleTo({ name, arn, placement }: SecretRecord, to: string): string | undefined {
    if (this.#request.takeNew !== true || placement !== undefined) return "They have replicas.";
    const call = this.#call;
    const policy = call.deps.group.view.resourcePolicy(name) ?? "";
    if (namesOnly(policy, { from: regionOf(arn), to })) return "A policy names only this region.";
    const request = { secretId: arn, addReplicaRegions: [{ region: to }] };
    const needs = required(secretRequirements, call, "ReplicateSecretToRegions", request);
    return isMet(call, needs) ? undefined : "You may not replicate them.";
  }

  #noteLeft({ name, deletion }: SecretRecord, region: string, cause: string): void {
    if (deletion !== undefined || this.#request.keepNew === true) return;
    this.#left.causes.add(cause);
    this.#left.count += 1;
    this.#left.region = region;
    if (this.#left.names.length < maxNamed && this.#isVisible(name)) this.#left.names.push(name);
  }
}
