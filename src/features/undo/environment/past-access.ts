// What a caller may learn of the past. The caller's rights are always those of today.
//
// A past record calls an old version current, but the caller must be allowed to read that version
// by its ID. A policy that allows only AWSCURRENT therefore opens nothing but the present.
//
// A deleted secret's value stays unreadable. If the caller could read it after a restore, the
// server still decrypts it, to learn which variables and references there were. It shows no part.
// A secret that a rename has deleted is readable, because its value lives on under the new name.
import { assert } from "../../../base/assert.ts";
import { policyAction } from "../../../contract/operations.ts";
import { folderOf } from "../../../contract/references.ts";
import { findVersionMark } from "../../../core/services/secrets/version-marks.ts";
import { hasStoredValue } from "../../../core/secrets/owning-service.ts";
import { currentLabel, type SecretRecord } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { isMet } from "../../../core/services/requirements.ts";
import {
  findVersionId,
  isDescribable,
  isSameContent,
  SourceCache,
  Sources,
  type Version,
  isProblem,
} from "../../environments/api.ts";
import { maySeePurged } from "../secret-history.ts";
import type { Lifeline, Lifelines } from "./lifelines.ts";

export type Readability = "readable" | "denied" | "deleted" | "pruned" | "purged" | "undecryptable";

/** With `name`, the caller sees when a secret was changed, but not by whom. */
export type Visibility = "history" | "name" | "hidden";

/** With `everything`, the server decrypts for a check of its own, and must show nothing of it. */
export type Rights = "caller's" | "nothing" | "everything";

export class PastAccess extends SourceCache {
  readonly #call: OperationCall;
  readonly #lifelines: Lifelines;
  readonly #rights: Rights;
  readonly #present: Sources;
  readonly #visibilities = new Map<Lifeline, Visibility>();
  readonly #ofCurrent = new Map<SecretRecord, Readability>();
  readonly #renamed = new Map<Lifeline, boolean>();
  readonly #quoted = new Map<string, Record<"arn" | "versionId", string>>();

  constructor(call: OperationCall, lifelines: Lifelines, rights: Rights) {
    super();
    this.#call = call;
    this.#lifelines = lifelines;
    this.#rights = rights;
    this.#present = new Sources(call);
  }

  override decideOnce(past: SecretRecord, version: Version): boolean {
    const readability = this.judge(past, version);
    return readability === "readable" || readability === "deleted";
  }

  judge(past: SecretRecord, { versionId, versionStage }: Version = {}): Readability {
    if ((versionId ?? versionStage) !== undefined) {
      return this.#judgeVersion(past, { versionId, versionStage });
    }
    const readability = this.#ofCurrent.get(past) ?? this.#judgeVersion(past, {});
    this.#ofCurrent.set(past, readability);
    return readability;
  }

  lifelineOf(past: SecretRecord): Lifeline {
    const lifeline = this.#lifelines.behind(past);
    assert(lifeline !== undefined, "a past record comes from a lifeline");
    return lifeline;
  }

  visibilityOf(lifeline: Lifeline): Visibility {
    const visibility = this.#visibilities.get(lifeline) ?? this.#findVisibility(lifeline);
    this.#visibilities.set(lifeline, visibility);
    return visibility;
  }

  isVisible(past: SecretRecord): boolean {
    return this.visibilityOf(this.lifelineOf(past)) !== "hidden";
  }

  findMark(past: SecretRecord, at: number): string | undefined {
    const versionId = past.labels.get(currentLabel);
    const { record } = this.lifelineOf(past);
    return versionId && findVersionMark(this.#call.deps.group.view, record, versionId, at);
  }

  /** Notes that the response reveals a part of this version, such as a key or a reference. */
  quote({ arn, labels }: SecretRecord, versionId = labels.get(currentLabel)): void {
    assert(versionId !== undefined, "a quoted secret has a value");
    this.#quoted.set(`${arn} ${versionId}`, { arn, versionId });
  }

  /** Reports the quoted versions to the call pipeline, which audits them before it responds. */
  recordQuoted(): void {
    const { subject } = this.#call.caller;
    if (subject !== undefined && this.#quoted.size > 0) subject.reads = [...this.#quoted.values()];
  }

  #judgeVersion(past: SecretRecord, version: Version): Readability {
    const lifeline = this.lifelineOf(past);
    if (lifeline.purged !== undefined) return "purged";
    const { record } = lifeline;
    const versionId = findVersionId(past, version);
    const today = record.labels.get(version.versionStage ?? currentLabel);
    const requested = versionId === undefined || versionId === today ? version : { versionId };
    const isAllowed =
      this.#rights === "everything" ||
      (this.#rights === "caller's" && this.#present.mayRead(record, requested));
    if (!isAllowed) return "denied";
    if (versionId !== undefined && !lifeline.isStored(versionId)) return "pruned";
    if (versionId !== undefined && !this.#canDecrypt(record, versionId)) return "undecryptable";
    return this.#livesOn(lifeline) ? "readable" : "deleted";
  }

  /** Whether the secret exists, or a batch has deleted it and moved its value to one that does. */
  #livesOn(lifeline: Lifeline): boolean {
    const { record, entries } = lifeline;
    if (record.deletion === undefined) return true;
    if (this.#renamed.has(lifeline)) return this.#renamed.get(lifeline) === true;
    // This ends the search if two secrets have been renamed to each other.
    this.#renamed.set(lifeline, false);
    const { at, by } = entries.findLast(({ changes }) => changes.includes("deleted")) ?? {};
    const isRenamed = this.#lifelines.captured.some((next) => {
      const { name } = next.record;
      const entry = next.entries.find((each) => each.at === at && each.by === by);
      const isNew = entry?.changes.some((each) => each === "created" || each === "undeleted");
      if (!isNew || folderOf(name) !== folderOf(record.name)) return false;
      const moved = next.recordAt(Number(at));
      return moved && this.judge(moved) === "readable" && this.#hasSameValue(record, moved);
    });
    this.#renamed.set(lifeline, isRenamed);
    return isRenamed;
  }

  #hasSameValue(...records: readonly [SecretRecord, SecretRecord]): boolean {
    const [one, other] = records.map((record) => {
      const versionId = record.labels.get(currentLabel);
      if (!versionId || !hasStoredValue(record) || !this.#canDecrypt(record, versionId)) {
        return undefined;
      }
      return new Sources(this.#call, this).open(record, versionId).value;
    });
    return isSameContent(one, other);
  }

  /** One disabled key must not take the history of all other variables away. */
  #canDecrypt(record: SecretRecord, versionId: string): boolean {
    try {
      if (hasStoredValue(record)) new Sources(this.#call, this).open(record, versionId);
      return true;
    } catch (error) {
      if (!isProblem(error)) throw error;
      return false;
    }
  }

  #findVisibility({ record, purged }: Lifeline): Visibility {
    const call = this.#call;
    if (purged !== undefined) return maySeePurged(call, purged) ? "history" : "hidden";
    if (!isDescribable(call, record)) {
      return record.deletion === undefined && this.#present.mayRead(record) ? "name" : "hidden";
    }
    const resource = { named: record.name, arn: record.arn, secret: record };
    const action = policyAction("ListSecretVersionIds");
    return isMet(call, [{ action, resource }]) ? "history" : "name";
  }
}
