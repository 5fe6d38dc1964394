// Checks and proposes each write that may affect an environment. The core passes every command to
// this file, so no operation and no client can skip the check. The exceptions are listed in
// contract/protection-exemptions.ts and in write-steps.ts.
//
// A check looks at applied state, so it is sound only if no other write to the same protected
// environment is on its way through the log. For example, one write makes URL refer to an unused
// secret, and another deletes that secret. Each is harmless alone. Three rules order such writes:
//
// 1. Writes that reach the same protected environment take turns. A turn ends when the write has
//    been applied or rejected. Any secret may come to use a key, so a change of a key takes a turn
//    in every protected environment.
// 2. A write that gives the environment a new source first makes later writes to that source take
//    turns too. It then flushes the log, which applies the earlier ones.
// 3. If a proposal ends with an unknown outcome, it may still be applied. The next write to the
//    environment therefore flushes the log before its check.
import {
  type Write,
  areExempt,
  asWrite,
  isExemptOperation,
  isSecretWrite,
  planKeyWrites,
  planPlacements,
  planSteps,
  type PlannedWrite,
  type SecretWrite,
  footprintOf,
  type Footprint,
} from "./write-steps.ts";
import type { Step } from "../../core/machine/change-secrets.ts";
import type { Environments, PlannedSecret } from "../../core/services/extensions.ts";
import { type OperationCall, propose, requireWaiting } from "../../core/services/operation-call.ts";
import { ProtectedSources, listSources } from "./protected-sources.ts";
import type { ProtectionOutcome } from "../../core/consensus/raft-group.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { RefusedError, refuseCall } from "../../contract/errors/errors.ts";
import type { Reply } from "../../core/machine/command.ts";
import { type ServiceDeps, requireKeyring } from "../../core/services/deps.ts";
import { WriteTurns } from "./write-turns.ts";
import { activeRegion } from "../../core/services/regions/new-secrets.ts";
import { checkPlannedWrite, checkExemptWrite } from "./check-batch.ts";
import { checkStrandedLogins } from "./stranded-logins.ts";
import { concernsDefinition } from "../../contract/environment-definition.ts";
import { folderOf } from "../../contract/references.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import { plannedView } from "../../core/services/secrets/batch-steps.ts";
import { withEndedAccess } from "../grants/api.ts";
import { withAcceptance } from "./accept-definitions.ts";
import { checkReview, mayNeedReview } from "./required-review.ts";
import { withProtectionEvents } from "./protection-events.ts";

type Planned = ReadonlyMap<string, PlannedSecret>;

/** With `rejectBreaks`, a change of a key checks this many secrets besides the protected ones. */
const maxUnprotectedDependents = 1_000;
/** An audit record names at most this many overridden environments. */
const maxAudited = 20;

export function guardWrite(guard: WriteGuard): Environments["guardWrite"] {
  return ({ deps, caller }, command) => {
    const write = asWrite(deps, command);
    if (write === undefined) return undefined;
    const mayDefine = isSecretWrite(write) && footprintOf(write).names.some(concernsDefinition);
    if (!mayDefine && guard.chooseCheck(deps, footprintOf(write)) === "none") return undefined;
    const call = {
      deps,
      caller,
      get keyring() {
        return requireKeyring(deps.keys);
      },
    };
    if (!mayDefine) return guard.propose(call, write);
    const proposeDefining = async (each: SecretWrite): Promise<Reply> => {
      const planned = planSteps(deps.group, each);
      const check = () => guardDryRun(guard, call, planned);
      return withEndedAccess(call, { planned, check, commit: () => guard.propose(call, each) });
    };
    if (!("arn" in write)) return proposeDefining(write);
    // A single command has no handler that would plan its batch again after a conflict.
    return planUntilApplied({}, async () => {
      const accepted = await withAcceptance(call, write);
      const reply = await proposeDefining(accepted?.batch ?? write);
      return accepted?.reply ?? reply;
    });
  };
}

/** Throws what the batch would throw if it were applied now. */
export async function guardDryRun(
  guard: WriteGuard,
  call: OperationCall,
  secrets: Planned,
  only?: "review",
): Promise<void> {
  const steps = [...secrets.values()].flatMap((each) => each.steps);
  const footprint = { names: [...secrets.keys()], steps };
  const check = guard.chooseCheck(call.deps, footprint);
  if (check === "none") return;
  const checking = guard.findReached(call, footprint).then(async (folders) => {
    if (check === "outcome" && only === undefined) await checkOutcome(call, { secrets }, folders);
    else checkReview(call, secrets, folders);
    if (check === "lockOuts" && only === undefined) {
      await checkExemptWrite(call, { secrets }, folders);
    }
  });
  await checking.catch(rethrowUnlessRebuilding);
}

async function checkOutcome(
  call: OperationCall,
  planned: PlannedWrite,
  folders: readonly string[],
): Promise<ProtectionOutcome | undefined> {
  // A write that needs a review is told that first, whatever else it would do.
  checkReview(call, planned.secrets, folders);
  const outcome = await checkPlannedWrite(call, planned, folders);
  const stranded = await checkStrandedLogins(call, planned.secrets);
  const stopped = [...(outcome?.overriddenEnvironments ?? []), ...stranded];
  const passed = checkReview(call, planned.secrets, folders, stopped);
  const all = new Set([...(passed?.overriddenEnvironments ?? []), ...stopped]);
  return all.size === 0 ? outcome : { ...outcome, ...passed, overriddenEnvironments: [...all] };
}

export class WriteGuard {
  readonly #sources = new ProtectedSources();
  readonly #turns = new WriteTurns();
  /** Holds the environments whose last write had an unknown outcome. */
  readonly #inDoubt = new Set<string>();

  /**
   * An exempt write is checked for lock-outs if its request asks for that. A client's step of a
   * rotation, or a setting's mark, may need a review. That check is part of the other two.
   */
  chooseCheck(deps: ServiceDeps, footprint: Footprint): "outcome" | "lockOuts" | "review" | "none" {
    const { view } = deps.group;
    const rejectsBreaks = deps.writeOptions?.rejectBreaks === true;
    // A login of any protected environment may need a deleted secret as its superuser's.
    const mayStrand = footprint.steps.some(isDeletion) && this.#sources.listAll().length > 0;
    const mayReach =
      !this.#sources.isLoaded(view) || mayStrand || this.#lookUp(view, footprint).length > 0;
    if (!mayReach && !rejectsBreaks) return "none";
    const { steps, changesKeys } = footprint;
    // The operation that turns protection on must take its turn. `#takeTurn` skips its check.
    const isExempt = isExemptOperation(deps)
      ? !steps.some(({ kind }) => kind === "accept_definition")
      : areExempt(view, steps);
    if (!isExempt) return "outcome";
    const mayRetag = changesKeys ?? steps.some(isTagging);
    if (mayReach && rejectsBreaks && mayRetag) return "lockOuts";
    const isOfClient = deps.operation !== undefined && !isExemptOperation(deps);
    return mayReach && isOfClient && steps.some(mayNeedReview) ? "review" : "none";
  }

  async findReached(call: OperationCall, footprint: Footprint): Promise<readonly string[]> {
    await this.#load(call);
    return this.#lookUp(call.deps.group.view, footprint);
  }

  async #load(call: OperationCall): Promise<void> {
    const { view } = call.deps.group;
    while (!this.#sources.isLoaded(view)) {
      requireWaiting(call);
      await this.#sources.load(call.deps);
    }
  }

  /** Returns the protected environments that the write may reach, or is about to protect. */
  #lookUp(view: QueryView, { names, steps, changesKeys }: Footprint): readonly string[] {
    if (changesKeys) return this.#sources.listAll();
    const reached = this.#sources.findReached(view, names);
    const protecting = steps
      .filter((step) => step.kind === "accept_definition" && step.definition.isProtected)
      .map(({ name }) => folderOf(name));
    return protecting.length > 0 ? [...new Set([...reached, ...protecting])] : reached;
  }

  async propose(call: OperationCall, write: Write): Promise<Reply> {
    const footprint = footprintOf(write);
    const check = this.chooseCheck(call.deps, footprint);
    if (check === "none") return commit(call, write);
    const requireSameLeader = watchLeadership(call, footprint.steps);
    try {
      if (check !== "outcome") {
        // This may be a revocation, so it waits for no other write.
        await this.#load(call);
        const planned = await this.#plan(call, write);
        const folders = this.#findReachedBy(call, planned);
        const passed = checkReview(call, planned.secrets, folders);
        if (check === "lockOuts") await checkExemptWrite(call, planned, folders);
        requireSameLeader();
        return await commit(call, write, passed);
      }
      for (;;) {
        const folders = await this.findReached(call, footprint);
        const reply = await this.#turns.run(folders, () =>
          this.#takeTurn(call, write, folders, requireSameLeader),
        );
        if (reply !== undefined) return reply;
      }
    } catch (error) {
      // Without the index, no folder can be listed. Writes must go on while it is being rebuilt.
      rethrowUnlessRebuilding(error);
      const known = await this.#sources.scanAll(call.deps.group.view);
      const planned = isSecretWrite(write) ? planSteps(call.deps.group, write) : new Map();
      const passed = checkReview(call, planned, known);
      requireSameLeader();
      return commit(call, write, { ...passed, isProtectionUnchecked: true });
    }
  }

  async #plan(call: OperationCall, write: Write): Promise<PlannedWrite> {
    const { group, writeOptions } = call.deps;
    if (isSecretWrite(write)) return { secrets: planSteps(group, write) };
    if (write.kind === "place_secrets") return { secrets: planPlacements(group.view, write) };
    let room = writeOptions?.rejectBreaks === true ? maxUnprotectedDependents : 0;
    return planKeyWrites(call, write, (name) => {
      if (this.#sources.findReached(group.view, [name]).length > 0) return true;
      room -= 1;
      return room >= 0;
    });
  }

  #findReachedBy({ deps }: OperationCall, { secrets }: PlannedWrite): readonly string[] {
    return this.#sources.findReached(deps.group.view, [...secrets.keys()]);
  }

  /** Returns undefined if the write has come to reach another environment, and must queue again. */
  async #takeTurn(
    call: OperationCall,
    write: Write,
    folders: readonly string[],
    requireSameLeader: () => void,
  ): Promise<Reply | undefined> {
    const { group } = call.deps;
    try {
      requireWaiting(call);
      if (folders.some((each) => this.#inDoubt.has(each))) await flushLog(call);
      for (const each of folders) this.#inDoubt.delete(each);
      let planned = await this.#plan(call, write);
      while (this.#registerPendingSources(group.view, planned, folders)) {
        await flushLog(call);
        planned = await this.#plan(call, write);
      }
      const checked = planned.keyWrites ? this.#findReachedBy(call, planned) : folders;
      const protection = isExemptOperation(call.deps)
        ? undefined
        : await checkOutcome(call, planned, checked);

      await this.#load(call);
      // Nothing may be awaited between these last tests and the proposal.
      const reached = this.#lookUp(group.view, footprintOf(write));
      if (!this.#sources.isLoaded(group.view) || reached.some((each) => !folders.includes(each))) {
        return undefined;
      }
      requireSameLeader();
      return await commit(call, write, protection, () => {
        for (const each of folders) this.#inDoubt.add(each);
      });
    } finally {
      // Pending sources stay while the write may still commit.
      for (const each of folders) {
        if (!this.#inDoubt.has(each)) this.#sources.pendingSources.delete(each);
      }
    }
  }

  /**
   * Makes later writes to the environments' new sources take turns. Returns whether there are any.
   */
  #registerPendingSources(
    view: QueryView,
    { secrets, keyWrites }: PlannedWrite,
    folders: readonly string[],
  ): boolean {
    if (keyWrites || ![...secrets.keys()].some(concernsDefinition)) return false;
    let hasNew = false;
    for (const folder of folders) {
      const sources = listSources(plannedView(view, secrets), folder);
      hasNew ||= sources.some((each) => !this.#sources.findReached(view, [each]).includes(folder));
      this.#sources.pendingSources.set(folder, new Set(sources));
    }
    return hasNew;
  }
}

function isDeletion({ kind }: Step): boolean {
  return kind === "delete_secret";
}

function isTagging({ kind }: Step): boolean {
  return kind === "tag_resource" || kind === "untag_resource";
}

/**
 * Returns a function that throws if the write may no longer be proposed here. Another leader may
 * have changed what was checked. And if another region has become active, a new secret would be
 * left behind in this one.
 */
function watchLeadership({ deps: { group } }: OperationCall, steps: readonly Step[]): () => void {
  const findTerm = () => {
    const leadership = group.leadership();
    return leadership.kind === "leader" ? leadership.term : undefined;
  };
  const term = findTerm();
  const active = activeRegion(group.view);
  const creates = steps.some(({ kind }) => kind === "create_secret");
  return () => {
    if (findTerm() !== term) throw refuseCall("no_leader", {});
    if (creates && activeRegion(group.view) !== active) throw refuseCall("records_changed", {});
  };
}

async function commit(
  { deps, caller }: OperationCall,
  write: Write,
  protection?: ProtectionOutcome,
  onUnknownOutcome?: () => void,
): Promise<Reply> {
  requireWaiting({ deps, caller });
  if (caller.subject && protection) {
    const audited = protection.overriddenEnvironments?.slice(0, maxAudited);
    caller.subject.protection = {
      ...protection,
      ...(audited && { overriddenEnvironments: audited }),
    };
  }
  const command = withProtectionEvents({ deps, caller }, write, protection);
  const author = protection?.overrideReason ? { ...caller, isEmergency: true } : caller;
  const outcome = await deps.group.propose(command, author).catch((error: unknown) => {
    onUnknownOutcome?.();
    throw error;
  });
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
  return outcome.reply;
}

/** Commits an entry that changes nothing. Every earlier proposal has then been applied or lost. */
async function flushLog(call: OperationCall): Promise<void> {
  await propose(call, { kind: "change_records", expected: [], writes: [] });
}

function rethrowUnlessRebuilding(error: unknown): void {
  if (!(error instanceof RefusedError && error.refusal.code === "index_rebuilding")) throw error;
}
