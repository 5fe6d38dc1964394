// Derives the review from the stored batch, so that nobody can show one thing and apply another.
import type { CallerInState } from "../../core/services/requirements.ts";
import { nameVisibleKey } from "../../core/services/keys/name-visible-key.ts";
import {
  concernsDefinition,
  definitionText,
  parseDefinition,
} from "../../contract/environment-definition.ts";
import {
  contentOf,
  isReservedInProject,
  describeWhatItControls,
  referencesIn,
  isNamedByValue,
  findReachedEnvironments,
  findReviewEnd,
  maySeeDefinition,
  readDefinition,
  decryptVersion,
  withSnapshot,
  isDescribable,
  findVersionId,
} from "../environments/api.ts";
import { markFor } from "../../contract/value-marks.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { ResponseOf, RequestOf } from "../../contract/operations.ts";
import { expiryTag, markIn, plainTag, autoMark } from "../../contract/sensitive.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { AuthorizedCall } from "../../core/services/operation-call.ts";
import { completeTags } from "../../core/services/request-tags.ts";
import { isMet } from "../../core/services/requirements.ts";
import type { Change } from "../../core/services/secrets/batch-steps.ts";
import { lookUpSecret } from "../../core/services/secrets/find-secret.ts";
import { readVersion } from "../../core/services/secrets/read-secret.ts";
import type { StoredProposal } from "../../generated/record-types.ts";
import { partialNotice } from "../../core/services/listing/visible-secrets.ts";
import { environmentAround, openBatch } from "./batch.ts";
import {
  environmentOf,
  overridesOf,
  planApproval,
  silently,
  sourcesOf,
  type Override,
  effectOfProposal,
} from "./planning.ts";
import { needProposal, outcomeNow } from "./decide.ts";
import { arnAfter, proposesSetting, toReadChange } from "./reading-changes.ts";
import { mayDecide } from "./requirements.ts";

type Review = Omit<ResponseOf<"GetProposal">, "proposal">;
type Reviewed = NonNullable<Review["review"]>[number];
type Note = NonNullable<Reviewed["notes"]>[number];

/** Of the replaced values in one response. Listed in docs/reference/limits.md. */
const maxBeforeBytes = 2 * 1024 * 1024;

/** Call it in the turn of the event loop that found the proposal pending. */
export async function reviewOf(
  call: AuthorizedCall,
  proposal: StoredProposal,
  { withValues, withEffect, withSettings }: Omit<RequestOf<"GetProposal">, "proposalId">,
): Promise<Review> {
  const { id, folder, targets } = proposal;
  using batch = openBatch(call, id);
  const reached = await findReachedEnvironments(
    call,
    targets.map(({ name }) => name),
  );
  const environments = reached.filter((each) => maySeeDefinition(call, each));
  const overrides = await overridesOf(call, folder, batch, "skip").catch(
    (error: unknown) => void messageOf(error),
  );
  const target = environmentOf(call, folder, batch);
  const mayKnow = typeof target !== "string" || maySeeDefinition(call, target);
  const around = await withSnapshot(call, target, async ({ folders }) => ({
    hasOwnKeys: folders
      .at(-1)
      ?.members.some((each) => each.kmsKeyId !== undefined && isDescribable(call, each)),
    unlisted: folders
      .slice(0, -1)
      .map(({ prefix }) => prefix)
      .filter((each) => mayKnow && partialNotice(call, each).isPartial),
  })).catch((error: unknown) => void messageOf(error));
  const obstacle = mayDecide(call, proposal)
    ? await planApproval(silently(call), proposal, batch).then(() => undefined, messageOf)
    : undefined;
  const options = {
    author: "proposer",
    unreadable: mayDecide(call, proposal) ? "peek" : "skip",
  } as const;
  const effect = withEffect
    ? await effectOfProposal(call, proposal, batch, options).catch(
        (error: unknown) => void messageOf(error),
      )
    : undefined;
  // The rest is one turn of the event loop, so each "before" is the pinned one.
  if (outcomeNow(call, needProposal(call, proposal.id)).status !== "pending") {
    if (call.subject.reads) call.subject.reads = [];
    return {};
  }
  const reviewer = new Reviewer(call, proposal, { overrides, ...around });
  const wanted = withSettings ? "settings" : "names";
  const review = batch.changes.map((change, at) => {
    const { secret } = lookUpSecret(call, change.name);
    const marks = marksOf(change, secret);
    return {
      name: change.name,
      action: targets[at]?.action,
      ...marks,
      hasNoValue: change.versions?.[0] === undefined || undefined,
      ...reviewer.review(change, withValues ? "values" : wanted),
    };
  });
  const hiddenEnvironments = reached.length - environments.length;
  return { review, environments, hiddenEnvironments, obstacle, effect };
}

function messageOf(error: unknown): string {
  if (error instanceof RefusedError) return error.message;
  throw error;
}

function note(kind: Note["kind"], text: string): Note {
  return { kind, text, isWarning: kind === "guarded" || kind === "source" };
}

function marksOf({ tags = [], removeTagKeys = [] }: Change, secret: SecretRecord | undefined) {
  const markBefore = markIn(secret?.tags);
  const kept = removeTagKeys.includes(plainTag) ? undefined : markBefore;
  return { markBefore, markAfter: markIn(completeTags(tags)) ?? kept };
}

/** Each is undefined if the folder cannot be read. */
interface Surroundings {
  readonly overrides: readonly Override[] | undefined;
  /** Whether a secret of the folder has another key than the default one. */
  readonly hasOwnKeys?: boolean | undefined;
  /** The included folders that the caller may not list. */
  readonly unlisted?: readonly string[];
}

class Reviewer {
  readonly #call: AuthorizedCall;
  readonly #proposal: StoredProposal;
  readonly #around: Surroundings;
  readonly #home: string;
  #beforeBytes = 0;

  constructor(call: AuthorizedCall, proposal: StoredProposal, around: Surroundings) {
    this.#call = call;
    this.#proposal = proposal;
    this.#around = around;
    this.#home = environmentAround(call, proposal.folder) ?? proposal.folder;
  }

  review(change: Change, wanted: "values" | "settings" | "names"): Reviewed {
    const { secret } = lookUpSecret(this.#call, change.name);
    const notes = [...notesOnMetadata(this.#call, this.#home, change, secret)];
    if (concernsDefinition(change.name)) return this.#definition(change, secret, notes);
    if (secret === undefined && !change.kmsKeyId && this.#around.hasOwnKeys === true) {
      notes.push(note("key", "It gets the default key, unlike other secrets of the folder."));
    }
    if (secret === undefined || change.restore === true || change.action === "delete") {
      notes.push(...this.#notesOnUnlisted());
    }
    const isWithheld = !isMet(this.#call, toReadChange(this.#call, this.#proposal, change, secret));
    const isShown =
      !isWithheld &&
      (wanted === "values" || (wanted === "settings" && this.#isSetting(change, secret)));
    if (isShown || !isNamedByValue(this.#home, change)) notes.push(...this.#notesOnNames(change));
    if (!isShown) return { isWithheld, notes };
    const references = sourcesOf(this.#home, change)
      .flatMap(({ value }) => (typeof value === "string" ? referencesIn(value) : []))
      .map(({ secretId, key }) => (key === undefined ? secretId : `${secretId}#${key}`));
    if (references.length > 0) {
      const text = `It refers to ${[...new Set(references)].join(", ")}. What is stored there becomes part of this value.`;
      notes.push(note("reference", text));
    }
    const before = secret && this.#before(secret, notes);
    const isSetting = proposesSetting(change, secret) || undefined;
    return { isWithheld, notes, before, after: this.#after(change, secret), isSetting };
  }

  /** The automatic mark outlives a value, so both values are inspected too. */
  #isSetting(change: Change, secret: SecretRecord | undefined): boolean {
    const [{ markBefore, markAfter }, { name }] = [marksOf(change, secret), change];
    const versionId = secret && findVersionId(secret);
    const value = secret && versionId ? decryptVersion(this.#call, secret, versionId) : undefined;
    if (value !== undefined && markFor({ name, mark: markBefore, value }) !== "true") return false;
    const [version] = change.versions ?? [];
    return (
      markFor({ name, mark: markAfter, value: version ? version.secretString : value }) === "true"
    );
  }

  #before(secret: SecretRecord, notes: Note[]): Reviewed["before"] {
    const versionId = findVersionId(secret);
    if (versionId === undefined) return undefined;
    if (this.#beforeBytes > maxBeforeBytes) {
      notes.push(
        note("omitted", "Its current value is not shown, because the review is too large."),
      );
      return undefined;
    }
    const { secretString, secretBinary } = readVersion(this.#call, secret, {
      versionId,
      label: undefined,
    });
    this.#beforeBytes += Buffer.byteLength(secretString ?? secretBinary ?? "");
    this.#audit(secret.arn, versionId);
    return { secretString, secretBinary };
  }

  /** The bytes are copied, because the batch is wiped. */
  #after(change: Change, secret: SecretRecord | undefined): Reviewed["after"] {
    const [version] = change.versions ?? [];
    if (version === undefined) return undefined;
    this.#audit(arnAfter(this.#call, change, secret), this.#proposal.versionId);
    const { secretString, secretBinary } = version;
    return { secretString, secretBinary: secretBinary && Uint8Array.from(secretBinary) };
  }

  /** The pipeline records each as a GetSecretValue before the response leaves. */
  #audit(arn: string, versionId: string): void {
    const { subject } = this.#call;
    const others = subject.reads?.filter(
      (each) => each.arn !== arn || each.versionId !== versionId,
    );
    subject.reads = [...(others ?? []), { arn, versionId }];
  }

  *#notesOnUnlisted(): Generator<Note> {
    for (const folder of this.#around.unlisted ?? []) {
      yield note("override", `You may not list ${folder}, which could have this variable too.`);
    }
  }

  *#notesOnNames(change: Change): Generator<Note> {
    for (const { name } of sourcesOf(this.#home, change)) {
      if (isReservedInProject(name)) {
        yield note("guarded", `${name} controls ${describeWhatItControls(name)}.`);
      }
    }
    for (const { source, hidden } of this.#around.overrides ?? []) {
      if (source.secret.name !== change.name || !isDescribable(this.#call, hidden)) continue;
      const rotated = hidden.rotation?.isEnabled === true ? ", which is rotated" : "";
      const verb = change.action === "delete" ? "will then come" : "now comes";
      const isNewer = hidden.changedAt > (this.#proposal.proposed?.at ?? 0);
      const since = isNewer ? " That has changed since the proposal." : "";
      yield note("override", `${source.name} ${verb} from ${hidden.name}${rotated}.${since}`);
    }
  }

  /** A definition holds no credential. Any other value under its name is never shown. */
  #definition(change: Change, secret: SecretRecord | undefined, notes: Note[]): Reviewed {
    const { folder } = this.#proposal;
    if (!maySeeDefinition(this.#call, folder)) return { isWithheld: true, notes };
    const old =
      secret && definesEnvironment(secret) ? readDefinition(this.#call, secret) : undefined;
    const before = old && { secretString: definitionText(old) };
    const { secretString = "", secretBinary } = change.versions?.[0] ?? {};
    const text = secretBinary ? String(contentOf(secretBinary)) : secretString;
    const next = parseDefinition(folder, text);
    if (typeof next === "string") {
      notes.push(note("definition", `${folder} will no longer be an environment.`));
      return { isWithheld: false, before, notes };
    }
    const added = (list: "include" | "uses" | "allow"): readonly string[] =>
      next[list].filter((each) => old?.[list].includes(each) !== true);
    const power = findReviewEnd(this.#call.deps.group.view, folder, this.#call.deps.clock.now())
      ? "Its changes then need a review too."
      : `Anyone who may write it can then change ${folder} without review.`;
    notes.push(
      note("definition", `It ${old ? "replaces" : "creates"} the definition of ${folder}.`),
      ...added("include").map((each) => note("source", `It includes the folder ${each}. ${power}`)),
      ...added("uses").map((each) => note("source", `It lets values refer to ${each}. ${power}`)),
      ...added("allow").map((each) => note("guarded", `It allows the guarded name ${each}.`)),
    );
    return { isWithheld: false, before, after: { secretString: text }, notes };
  }
}

function* notesOnMetadata(
  call: CallerInState,
  home: string,
  change: Change,
  secret: SecretRecord | undefined,
): Generator<Note> {
  const { kmsKeyId, versions = [], removeTagKeys = [], recoveryWindowInDays: days } = change;
  const hasValue = versions.length > 0;
  const mark = markIn([
    ...completeTags(change.tags ?? []),
    ...(hasValue ? (secret?.tags ?? []) : []),
  ]);
  if (removeTagKeys.includes(plainTag)) {
    yield note("mark", "It will no longer be marked as a setting.");
  } else if (mark !== undefined) {
    const which = hasValue ? "The new value" : "The value stays, and";
    const text = `${which} is marked as a setting (${plainTag}=${mark}), which is not masked.`;
    // The automatic mark reveals only a value that looks like a setting.
    const isWarning =
      mark !== autoMark || (secret !== undefined && markIn(secret.tags) === undefined);
    yield { kind: "mark", text, isWarning };
  }
  if (kmsKeyId) {
    yield note("key", `It is encrypted with the key ${nameVisibleKey(call, kmsKeyId)}.`);
  }
  if (days !== undefined) yield note("restore", `It can be restored for ${days} days.`);
  if (change.restore && !hasValue) yield note("restore", "It brings the deleted value back.");
  if (secret !== undefined && hasValue) yield* notesOnReplacing(home, secret);
}

function* notesOnReplacing(home: string, secret: SecretRecord): Generator<Note> {
  const expiry = secret.tags?.find(({ key }) => key === expiryTag)?.value;
  if (expiry !== undefined) {
    yield note("expiry", `It keeps the old value's expiry date, ${expiry}.`);
  }
  if (secret.deletion !== undefined) {
    yield note(
      "restore",
      "It restores a deleted secret, with its earlier versions and its policy.",
    );
  } else if (isNamedByValue(home, secret) && !concernsDefinition(secret.name)) {
    yield note("override", "It replaces the whole secret, which may hold several variables.");
  }
}
