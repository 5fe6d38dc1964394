// Plans one change of a batch by running the handlers of the single operations against a staged
// copy of the secret. A batch therefore has no authorization or validation rules of its own.
import { unmintedArn } from "../../../base/arn.ts";
import { logIndex } from "../../../base/ids.ts";
import type { RaftGroup } from "../../consensus/raft-group.ts";
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import {
  applyStep,
  isAsExpected,
  type BatchedSecret,
  type Step,
} from "../../machine/change-secrets.ts";
import type { StateView } from "../../machine/state-view.ts";
import { isHiddenTombstone } from "../../secrets/placement.ts";
import {
  currentLabel,
  previousLabel,
  type SealedValue,
  type SecretRecord,
} from "../../secrets/secret.ts";
import { callWith, type OperationCall, type Handler } from "../operation-call.ts";
import type { PlannedSecret } from "../extensions.ts";
import type { NodeTrail } from "../deps.ts";
import {
  deleteInBatch,
  restoreSecret,
  tagResource,
  untagResource,
  updateSecretVersionStage,
} from "./change-secret.ts";
import { requireAllowedName, findSecret, requireUnretired } from "./find-secret.ts";
import { deleteResourcePolicy, putResourcePolicy } from "./resource-policy.ts";
import { createSecret, createWithChosenArn, putSecretValue, updateSecret } from "./write-secret.ts";
import {
  enforce,
  isMet,
  perform,
  required,
  type PartialRequest,
  type RequirementTable,
} from "../requirements.ts";
import { inBatch, secretRequirements, secretResource } from "./requirements.ts";
import { requireStoredValue } from "../../secrets/owning-service.ts";

export type Change = NonNullable<RequestOf<"ChangeSecrets">["changes"]>[number];
type Version = NonNullable<Change["versions"]>[number];
type Result = NonNullable<ResponseOf<"ChangeSecrets">["results"]>[number];
type StepName = keyof typeof secretRequirements;
type ResultStep = NonNullable<Result["steps"]>[number];

export interface PlannedChange {
  readonly batched: BatchedSecret;
  readonly secret: PlannedSecret;
  readonly result: Result;
  /** Audit events for side effects, to be recorded once the batch is applied. */
  readonly events: readonly Parameters<NodeTrail["record"]>[];
  /** By how much it changes the number of secrets. */
  readonly added: number;
}

interface BatchSoFar {
  readonly token: string;
  /** The sum of `added` of the changes before this one. */
  readonly added: number;
}

/** Throws `invalid_change`, `version_conflict`, and what the single operations throw. */
export async function planChange(
  call: OperationCall,
  change: Change,
  batch: BatchSoFar,
): Promise<PlannedChange> {
  const { name, expectedLastChangedDate: expectedChangedAt } = change;
  requireAllowedName(name);
  requireConsistent(change, batch.token);

  const staged = new StagedSecret(call, name, batch);
  const before = staged.secret;
  const deleted = change.action === "delete" ? await remove(staged, change) : undefined;
  if (deleted === undefined) await write(staged, change);

  staged.requireBatching();
  const planned = { before, after: staged.secret, steps: staged.steps };
  const accepted = await call.deps.extensions.environments?.acceptanceOf(call, planned);
  if (accepted !== undefined) staged.stage(accepted);
  // The check of a definition holds only for the one that it replaces.
  const { expectedVersionId = accepted && (before?.labels.get(currentLabel) ?? "") } = change;

  const { secret, steps, events, done } = staged;
  const expectedArn = before?.arn ?? "";
  const batched = { name, expectedArn, expectedVersionId, expectedChangedAt, steps };
  // Last, so that only an authorized caller learns of a conflict.
  if (!isAsExpected(before, batched)) throw refuseCall("version_conflict", {});
  const versionId = secret?.labels.get(currentLabel);
  const result = { name, arn: deleted?.arn ?? secret?.arn, versionId, steps: done };
  const added = Number(secret !== undefined) - Number(before !== undefined);
  return { batched, result, events, added, secret: { before, after: secret, steps } };
}

const ofAnyAction = ["name", "action", "expectedVersionId", "expectedLastChangedDate"];
const ofDelete = ["recoveryWindowInDays", "forceDeleteWithoutRecovery"];
const ofCreate = ["arnSuffix", "createdDate"];

/** A field that would be ignored is an error: the caller meant something by it. */
function requireConsistent(change: Change, token: string): void {
  const invalid = (reason: string) => refuseCall("invalid_change", { reason });
  const { action, versions = [] } = change;
  const misplaced = Object.entries(change as Record<string, unknown>).find(([field, value]) => {
    if (value === undefined || ofAnyAction.includes(field)) return false;
    if (ofCreate.includes(field)) return action !== "create";
    return ofDelete.includes(field) !== (action === "delete");
  });
  if (misplaced !== undefined) {
    throw invalid(`The action "${action}" does not take ${misplaced[0]}.`);
  }
  if (new Set(versions.map(({ versionId = token }) => versionId)).size < versions.length) {
    throw invalid("Two versions have the same ID. Give each version its own versionId.");
  }
  if (change.lastChangedDate !== undefined && action !== "create" && versions.length === 0) {
    throw invalid("lastChangedDate is only for a change that creates the secret or adds versions.");
  }
}

function remove(staged: StagedSecret, change: Change): Promise<ResponseOf<"DeleteSecret">> {
  const { name: secretId, recoveryWindowInDays, forceDeleteWithoutRecovery } = change;
  const request = { secretId, recoveryWindowInDays, forceDeleteWithoutRecovery };
  return staged.run({ operation: "DeleteSecret" }, deleteInBatch, request);
}

async function write(staged: StagedSecret, change: Change): Promise<void> {
  const { name: secretId, action, versions = [] } = change;
  // A new value restores a deleted secret, and the next owner could then read its old versions.
  if (staged.secret?.deletion !== undefined && versions.length > 0) {
    staged.requireUnretired(staged.secret);
  }
  // Which operations follow, and so which denial, reveals whether the secret exists.
  if (action === "put") {
    staged.require("DescribeSecret", { secretId });
  }
  const isNew = action === "create" || (action === "put" && !staged.exists);
  const written = isNew ? await create(staged, change) : await update(staged, change);
  for (const version of versions.slice(written)) {
    const request = { secretId, ...valueOf(staged, version), versionStages: version.versionStages };
    const step = { operation: "PutSecretValue", versionId: request.clientRequestToken } as const;
    await staged.run(step, putSecretValue, request);
  }
  await moveLabels(
    staged,
    isNew ? labelsOfNew(change, staged.token) : labelsOf(change, staged.token),
  );
  await changeTagsAndPolicy(staged, isNew ? { ...change, tags: undefined } : change);
  if (staged.done.length === 0) {
    staged.require("DescribeSecret", { secretId });
    findSecret(staged.call, secretId);
    staged.done.push({ operation: "DescribeSecret" });
  }
  backdate(staged, change);
}

/** Returns how many of the versions it wrote. */
async function create(staged: StagedSecret, change: Change): Promise<number> {
  const { name, description, kmsKeyId, type, tags, arnSuffix, versions: [first] = [] } = change;
  const { exists } = staged;
  const value = first !== undefined && fitsCreate(first) ? valueOf(staged, first) : undefined;
  const request = {
    name,
    description,
    kmsKeyId,
    type,
    tags,
    clientRequestToken: staged.token,
    ...value,
  };
  const versionId = value?.clientRequestToken;
  if (arnSuffix === undefined) {
    await staged.run({ operation: "CreateSecret", versionId }, createSecret, request);
  } else {
    const arn = unmintedArn(staged.call.deps.identity, name).replace(/\?+$/, arnSuffix);
    const step = { operation: "RecreateSecret", versionId } as const;
    await staged.run(step, createWithChosenArn, { ...request, arn });
  }
  // CreateSecret treats a known version ID as a retry, but a batch detects retries by receipt.
  if (exists) throw refuseCall("secret_exists", { name });
  return Number(value !== undefined);
}

/** CreateSecret takes a value, but no labels. */
function fitsCreate({
  versionStages = [currentLabel],
  secretString,
  secretBinary,
}: Version): boolean {
  const isCurrent = versionStages.length === 1 && versionStages[0] === currentLabel;
  return isCurrent && (secretString ?? secretBinary) !== undefined;
}

/** Returns how many of the versions it wrote. */
async function update(staged: StagedSecret, change: Change): Promise<number> {
  const { name: secretId, description, kmsKeyId, type } = change;
  if (change.restore === true) {
    await staged.run({ operation: "RestoreSecret" }, restoreSecret, { secretId });
  }
  if ((description ?? kmsKeyId ?? type) !== undefined) {
    const request = { secretId, clientRequestToken: staged.token, description, kmsKeyId, type };
    await staged.run({ operation: "UpdateSecret" }, updateSecret, request);
  }
  return 0;
}

/** The bytes are copied: a handler wipes them, and the batch may be planned again. */
function valueOf(
  { token }: StagedSecret,
  { versionId = token, secretString, secretBinary }: Version,
) {
  const copy = secretBinary && Uint8Array.from(secretBinary);
  return { clientRequestToken: versionId, secretString, secretBinary: copy };
}

/** Where the change wants each label that it names; `undefined` removes it. */
function labelsOf(change: Change, token: string): Map<string, string | undefined> {
  const labels = new Map<string, string | undefined>();
  for (const { versionId = token, versionStages = [currentLabel] } of change.versions ?? []) {
    for (const label of versionStages) labels.set(label, versionId);
  }
  for (const { label, versionId } of change.labels ?? []) labels.set(label, versionId);
  return labels;
}

/** Writing versions in turn leaves an AWSPREVIOUS that an imported secret may not have had. */
function labelsOfNew(change: Change, token: string): Map<string, string | undefined> {
  const isExact = change.versions?.every(({ versionStages }) => versionStages !== undefined);
  const labels = labelsOf(change, token);
  return isExact === true ? new Map([[previousLabel, undefined], ...labels]) : labels;
}

async function moveLabels(
  staged: StagedSecret,
  labels: ReadonlyMap<string, string | undefined>,
): Promise<void> {
  // AWSCURRENT first, because moving it also moves AWSPREVIOUS.
  const order = [...labels].sort(
    ([one], [other]) => Number(other === currentLabel) - Number(one === currentLabel),
  );
  for (const [label, versionId] of order) {
    const holder = staged.secret?.labels.get(label);
    const request = {
      secretId: staged.name,
      versionStage: label,
      removeFromVersionId: holder,
      moveToVersionId: versionId,
    };
    const step = { operation: "UpdateSecretVersionStage", versionId, label } as const;
    if (holder !== versionId) await staged.run(step, updateSecretVersionStage, request);
    // Skipping the first step reveals where the label is, and whether the secret exists.
    else if (staged.done.length === 0 && !staged.mayDescribe()) {
      staged.require(step.operation, request);
    }
  }
}

/** The policy comes last: authorization reads a policy from the real state, not the staged one. */
async function changeTagsAndPolicy(staged: StagedSecret, change: Change): Promise<void> {
  const { name: secretId, tags, removeTagKeys: tagKeys, resourcePolicy } = change;
  if (tagKeys !== undefined) {
    await staged.run({ operation: "UntagResource" }, untagResource, { secretId, tagKeys });
  }
  if (tags !== undefined) {
    await staged.run({ operation: "TagResource" }, tagResource, { secretId, tags });
  }
  if (resourcePolicy === "") {
    await staged.run({ operation: "DeleteResourcePolicy" }, deleteResourcePolicy, { secretId });
  } else if (resourcePolicy !== undefined) {
    const request = { secretId, resourcePolicy, blockPublicPolicy: change.blockPublicPolicy };
    await staged.run({ operation: "PutResourcePolicy" }, putResourcePolicy, request);
  }
}

/** A version's date decides when it is pruned, so setting dates needs a separate permission. */
function backdate(staged: StagedSecret, change: Change): void {
  const { name, createdDate: createdAt, lastChangedDate: changedAt } = change;
  const versions = (change.versions ?? []).flatMap(({ versionId = staged.token, createdDate }) =>
    createdDate === undefined ? [] : [{ versionId, createdAt: createdDate }],
  );
  const arn = staged.secret?.arn;
  if (arn === undefined || (createdAt ?? changedAt ?? versions[0]) === undefined) return;
  staged.require("RecreateSecret", {});
  const outcome = staged.stage({
    kind: "backdate_secret",
    name,
    arn,
    createdAt,
    changedAt,
    versions,
  });
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
}

/** One secret as the steps so far would leave it. Handlers read it and propose to it. */
class StagedSecret {
  readonly name: string;
  readonly token: string;
  readonly call: OperationCall;
  readonly steps: Step[] = [];
  readonly done: ResultStep[] = [];
  readonly events: Parameters<NodeTrail["record"]>[] = [];
  secret: SecretRecord | undefined;
  readonly #unstaged: OperationCall;
  readonly #group: RaftGroup;
  readonly #added: number;

  constructor(call: OperationCall, name: string, { token, added }: BatchSoFar) {
    const { group, trail } = call.deps;
    this.name = name;
    this.token = token;
    this.secret = group.view.secret(name);
    this.#unstaged = call;
    this.#group = group;
    this.#added = added;
    const index = logIndex(0);
    const secret = (context: string) =>
      context === name ? this.secret : group.view.secret(context);
    const staging = overriding(group, {
      view: overriding(group.view, { secret }),
      // The batch has already passed the read barrier.
      readBarrier: () => Promise.resolve(index),
      propose: (command) => Promise.resolve({ ...this.stage(command as Step), index } as never),
    });
    const deferred = overriding(trail, { record: (...event) => void this.events.push(event) });
    // Definitions and environments are checked once, after the last step.
    const extensions = { ...call.deps.extensions, environments: undefined };
    this.call = callWith(call, {
      deps: { ...call.deps, group: staging, trail: deferred, extensions },
    });
  }

  get exists(): boolean {
    return this.secret !== undefined && !isHiddenTombstone(this.secret);
  }

  require<Name extends StepName>(operation: Name, request: PartialRequest<Name>): void {
    enforce(
      this.call,
      required(secretRequirements as RequirementTable<Name>, this.call, operation, request),
    );
  }

  /** Only a caller who may create the secret learns why its name is taken. */
  requireUnretired(secret: SecretRecord): void {
    const toCreate = required(secretRequirements, this.call, "CreateSecret", { name: this.name });
    if (isMet(this.call, toCreate)) requireUnretired(this.call, secret);
  }

  /** Call it after the steps, so that an unauthorized caller learns nothing from it. */
  requireBatching(): void {
    const call = this.#group.view.secret(this.name) === undefined ? this.call : this.#unstaged;
    enforce(call, [inBatch(secretResource(call, { secretId: this.name }))]);
  }

  mayDescribe(): boolean {
    return isMet(
      this.call,
      required(secretRequirements, this.call, "DescribeSecret", { secretId: this.name }),
    );
  }

  /** Policy conditions see the single operation's request, not the batch. */
  async run<Name extends StepName>(
    step: ResultStep & { readonly operation: Name },
    handler: Handler<NoInfer<Name>>,
    request: RequestOf<NoInfer<Name>>,
  ): Promise<ResponseOf<Name>> {
    const table = secretRequirements as RequirementTable<Name>;
    const checked: typeof handler = (call, valid) => {
      requireStoredValue(this.secret);
      return handler(call, valid);
    };
    const response = await perform(
      this.call,
      { name: step.operation, table, handler: checked },
      request,
    );
    this.done.push(step);
    return response;
  }

  stage(step: Step): ReturnType<typeof applyStep> {
    const outcome = tryStep(this.#group, this.secret, step, this.#added);
    if (!outcome.ok) return outcome;
    this.secret = outcome.state.secret;
    this.steps.push(step);
    return outcome;
  }
}

/** Returns what a step would do to the secret now, after `added` further secrets were created. */
export function tryStep(
  group: RaftGroup,
  secret: SecretRecord | undefined,
  step: Step,
  added = 0,
): ReturnType<typeof applyStep> {
  const counters = group.view.counters();
  const secretCount = counters.secretCount + added;
  return applyStep(group.view, secret, step, {
    ...counters,
    lastAt: group.stateTime(),
    secretCount,
  });
}

export function plannedValue(steps: readonly Step[], versionId: string): SealedValue | undefined {
  const versions = steps.map((step) => ("version" in step ? step.version : undefined));
  return versions.find((each) => each?.versionId === versionId)?.value;
}

/** The methods with which a view shows the planned secrets as stored ones. */
export function plannedView(
  view: StateView,
  secrets: ReadonlyMap<string, PlannedSecret>,
): Pick<StateView, "secret" | "sealedValue"> {
  return {
    secret: (name, use) => (secrets.has(name) ? secrets.get(name)?.after : view.secret(name, use)),
    sealedValue: (name, versionId, use) =>
      plannedValue(secrets.get(name)?.steps ?? [], versionId) ??
      view.sealedValue(name, versionId, use),
  };
}

/** `target` with some properties replaced. A spread would lose the methods of a class. */
export function overriding<Target extends object>(
  target: Target,
  members: Partial<Target>,
): Target {
  return new Proxy(target, {
    get(_target, key): unknown {
      if (key in members) return Reflect.get(members, key);
      const member: unknown = Reflect.get(target, key);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
