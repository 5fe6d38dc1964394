// The leader's side of a CA rotation. Each step is one change of the CA's record, which members
// follow (managed-certificates.ts) and a job sends to the linked regions. A CA signs only after all
// of them trust it, and is dropped only after no member presents a certificate from it.
import { assert } from "../../base/assert.ts";
import { epochMs } from "../../base/ids.ts";
import type { PeerCertificates } from "../../core/consensus/peers/peer-identity.ts";
import {
  caPhase,
  caTransitions,
  nextCaStep,
  type CaPhase,
  type CaStep,
} from "../../contract/ca-phases.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { type Problem, warningOf, withoutPeriod } from "../../contract/health/finding.ts";
import type { CaLaggard } from "../../generated/public-contract.ts";
import type { KnownRegion, RegionAuthority } from "../../generated/record-types.ts";
import {
  knownRegions,
  requireKnown,
  isLinkError,
  type RegionWire,
} from "../../features/replication/api.ts";
import {
  BackgroundJob,
  jobCall,
  maxIntervalMs,
  minIntervalMs,
  onLeader,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import {
  authorityPlace,
  bundleOf,
  generateAuthority,
  generationOf,
  readAuthority,
} from "../../core/services/cluster/region-authority.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { OperationCall, HandlersFor } from "../../core/services/operation-call.ts";
import { memberIds, queryMember } from "../../core/services/reports/member-queries.ts";
import { isOnHold } from "../../core/storage/recovery-hold.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

interface Deps extends ServiceJobDeps {
  readonly certificates: Pick<PeerCertificates, "ca">;
  readonly wire: RegionWire;
}

export class CaRotation {
  readonly #deps: Deps;
  readonly #job: BackgroundJob;
  /** By region: why the last attempt to send it the bundle failed. */
  readonly #failures = new Map<string, string>();

  readonly handlers: HandlersFor<"RotateCa" | "DescribeCa"> = {
    RotateCa: async (call, { step, skipRegions = [] }) => ({
      phase: await this.#take(call, step, skipRegions),
    }),
    DescribeCa: async (call) => {
      const record = await requireAuthority(call);
      const { rotation } = record;
      return {
        phase: caPhase(rotation?.phase),
        ...(rotation && { changedAt: epochMs(rotation.changedAt) }),
        bundle: bundleOf(record),
        behind: await this.#behind(call, record),
      };
    },
  };

  constructor(deps: Deps) {
    const { group } = deps.services;
    this.#deps = deps;
    this.#job = new BackgroundJob(deps, {
      name: "ca-bundle",
      conditions: onLeader(deps.services),
      watches: () => group.view.record(authorityPlace)?.revision,
      round: async () => {
        const record = readAuthority(group.view);
        if (record === undefined || !this.#isInUse(record)) return maxIntervalMs;
        const regions = await this.#unconfirmed(record);
        await Promise.all(regions.map((region) => this.#send(record, region)));
        return regions.length === 0 ? maxIntervalMs : minIntervalMs;
      },
    });
  }

  close(): Promise<void> {
    return this.#job.close();
  }

  /** Returns a warning for each region that lacks the bundle because sending it has failed. */
  async listFailures(): Promise<Problem[]> {
    const record = readAuthority(this.#deps.services.group.view);
    const regions = record === undefined ? [] : await this.#unconfirmed(record);
    return regions.flatMap(({ region }) => {
      const cause = this.#failures.get(region);
      if (cause === undefined) return [];
      const remedy = "Fix the cause. The leader keeps sending the bundle.";
      return { region, ...warningOf(describeUnconfirmed(region, cause), remedy) };
    });
  }

  async #take(call: OperationCall, step: CaStep, skipRegions: readonly string[]): Promise<CaPhase> {
    const record = await requireAuthority(call);
    if (step !== "abort" && !this.#isInUse(record)) throw refuseCall("ca_not_managed", {});
    for (const region of skipRegions) requireKnown(call, region);
    const from = caPhase(record.rotation?.phase);
    const to = caTransitions[from][step];
    if (to === undefined) {
      throw refuseCall("ca_rotation_out_of_order", { step, phase: from, next: nextCaStep[from] });
    }
    if (to === from) return to;
    if (needsConfirmation(from, to)) {
      const behind = (await this.#behind(call, record))
        .filter(({ kind, name = "" }) => kind === "member" || !skipRegions.includes(name))
        .map(({ message }) => message)
        .join(" ");
      if (behind !== "") throw refuseCall("ca_rotation_unconfirmed", { step, behind });
    }
    const next = await inPhase(to, record, call.deps);
    await changeRecords(call, (records) => {
      const current = records.get(recordTables.authority, authorityPlace.id);
      if (generationOf(current) !== generationOf(record)) {
        throw refuseCall("ca_rotation_unconfirmed", {
          step,
          behind: "Another step came first: retry.",
        });
      }
      records.put(recordTables.authority, authorityPlace.id, next);
    });
    return to;
  }

  /** False if the record came with a backup that was restored under the operator's own CA. */
  #isInUse({ certificate }: RegionAuthority): boolean {
    return this.#deps.certificates.ca.includes(certificate);
  }

  async #behind(call: OperationCall, record: RegionAuthority): Promise<CaLaggard[]> {
    if (record.rotation === undefined || !this.#isInUse(record)) return [];
    const members = await Promise.all(
      memberIds(call).map(async (name) => {
        const reply = await queryMember(call, name, "ConfirmCa", bundleOf(record));
        const problem =
          typeof reply === "string" ? "does not respond: start it, or remove it" : reply.problem;
        return problem ? [{ kind: "member", name, message: `Node ${name} ${problem}.` }] : [];
      }),
    );
    const regions = (await this.#unconfirmed(record)).map(({ region: name }) => {
      const cause = isOnHold(call.deps.group.view)
        ? `this region is on hold until ${quotedCommand("cluster resume")}`
        : (this.#failures.get(name) ?? "it is being sent");
      return { kind: "region", name, message: describeUnconfirmed(name, cause) };
    });
    // A region may have been linked since the job's last round.
    if (regions.length > 0) this.#job.wake(0);
    return [...members.flat(), ...regions];
  }

  async #unconfirmed(record: RegionAuthority): Promise<readonly KnownRegion[]> {
    const regions = await knownRegions(this.#deps.services.group.view);
    return regions.filter(
      ({ clusterId, confirmedGeneration = 0 }) =>
        clusterId !== "" && confirmedGeneration < generationOf(record),
    );
  }

  async #send(record: RegionAuthority, to: KnownRegion): Promise<void> {
    const generation = generationOf(record);
    try {
      await this.#deps.wire.ask(to, "trust", { authority: bundleOf(record), generation });
      await changeRecords(jobCall(this.#deps), (records) => {
        const known = records.get(recordTables.region, to.region);
        if (known?.knownSince !== to.knownSince) return;
        records.put(recordTables.region, to.region, { ...known, confirmedGeneration: generation });
      });
      this.#failures.delete(to.region);
    } catch (error) {
      if (!isLinkError(error)) throw error;
      this.#failures.set(to.region, withoutPeriod((error as Error).message));
      this.#job.setOutcome({ error: "region_unreachable" });
    }
  }
}

function describeUnconfirmed(region: string, cause: string): string {
  return `Region ${region} has not confirmed the CA bundle: ${cause}.`;
}

/** Adding a CA, dropping one that never signed, and returning to the old one cut no node off. */
function needsConfirmation(from: CaPhase, to: CaPhase): boolean {
  return to === "switched" || to === "finished" || from === "aborting";
}

async function requireAuthority({ deps, caller }: OperationCall): Promise<RegionAuthority> {
  await deps.group.readBarrier(caller);
  const record = readAuthority(deps.group.view);
  if (record === undefined) throw refuseCall("ca_not_managed", {});
  return record;
}

async function inPhase(
  phase: CaPhase,
  record: RegionAuthority,
  { keys, identity, clock }: ServiceDeps,
): Promise<RegionAuthority> {
  const rotation = { phase, generation: generationOf(record) + 1, changedAt: clock.now() };
  if (phase === "finished" || phase === "aborted") return { ...record, rotation };
  if (phase === "prepared") {
    // Some TLS libraries look a CA up by its name alone, so the two names must differ.
    const standby = await generateAuthority(
      keys,
      `Holdfast G${rotation.generation} ${identity.region}`,
    );
    return { ...record, rotation: { ...rotation, standby } };
  }
  const { certificate, sealedKey } = record;
  const signer = record.rotation?.standby;
  assert(signer !== undefined, "a rotation in progress has two CAs");
  return { ...record, ...signer, rotation: { ...rotation, standby: { certificate, sealedKey } } };
}
