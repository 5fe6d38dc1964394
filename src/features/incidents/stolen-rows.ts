// The rows of a theft's checklist: one for each secret, whatever has become of its stolen versions.
import { exposedStates } from "../../contract/audit-activity.ts";
import { type KnownItem, retiredReason } from "./shared/checklist.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import {
  namePrefix,
  proposedNameId,
  stolenNameId,
} from "../../core/services/exposure/exposed-values.ts";
import { wasRevealed } from "../../core/services/exposure/key-replacement.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { environmentAround } from "../proposals/api.ts";
import { EvidenceReader, type Evidence } from "./version-evidence.ts";

const { exposedValue: table } = recordTables;
const proposed = "a pending proposal in the stolen copy had a value for it";

export interface StolenRow extends KnownItem {
  readonly hasWorkingToken?: boolean;
  readonly isReplica?: boolean;
}

type Judgement = Omit<StolenRow, "name">;

/** What the comparison of the secret's current value has found. */
interface Found {
  readonly kind?: string;
  readonly isUnverified?: boolean;
  /** It is absent if the value cannot be decrypted. */
  readonly parts?: readonly unknown[];
}

/** Collects the rows of one call. */
export class StolenRows {
  readonly rows: StolenRow[] = [];
  readonly #call: OperationCall;
  readonly #at: number;
  readonly #evidence: EvidenceReader;

  constructor(call: OperationCall, at: number) {
    this.#call = call;
    this.#at = at;
    this.#evidence = new EvidenceReader(call);
  }

  async add(secret: SecretRecord, found: Found = {}): Promise<void> {
    const judgement = await this.#judge(secret, found);
    const { region } = this.#call.deps.identity;
    const isReplica = (secret.placement?.home ?? region) !== region;
    if (judgement) this.#push(secret.name, { ...judgement, isReplica });
  }

  /** Adds the recorded names that no secret has. Returns where the next page begins. */
  async addAbsent(after: string | undefined, limit: number): Promise<string | undefined> {
    const { view } = this.#call.deps.group;
    const page = await view.records({ table: table.name, prefix: namePrefix, after, limit });
    for (const { id, content } of page) {
      const [, name = ""] = id.split(" ");
      if ((table.decode(content).writtenAt ?? 0) > this.#at) continue;
      if (this.rows.at(-1)?.name === name || view.secret(name, "once")) continue;
      const why = id === proposedNameId(name) ? proposed : "deleted permanently";
      this.#push(name, { state: "replaced", why });
    }
    return page[limit - 1]?.id;
  }

  #push(name: string, judgement: Judgement): void {
    this.rows.push({ name, environment: environmentAround(this.#call, name), ...judgement });
  }

  async #judge(secret: SecretRecord, found: Found): Promise<Judgement | undefined> {
    if (found.kind === "lease") return { state: "in-use", why: "a leased login may still work" };
    const isHeld = found.kind === "secret" && !found.isUnverified;
    if (isHeld && !secret.deletion) {
      return {
        state: "in-use",
        why: found.parts ? "it holds a stolen value" : "its key cannot be used",
      };
    }
    const all = (await this.#stolenVersions(secret)).filter(({ kind }) => kind !== "definition");
    if (all.some((each) => each.hasWorkingToken)) {
      return { state: "in-use", why: `${exposedStates.token}; delete it`, hasWorkingToken: true };
    }
    const open = all.filter(({ kind, isRetired }) => kind !== "setting" && !isRetired);
    if (isHeld || open.length > 0) {
      return secret.deletion ? { state: "replaced", why: "deleted" } : judgeOpen(open, found);
    }
    if (all.some((each) => each.isRetired)) {
      return { state: "retired", why: retiredReason };
    }
    return all.length > 0 || found.kind ? { state: "setting", why: "marked as plain" } : undefined;
  }

  async #stolenVersions(secret: SecretRecord): Promise<readonly Evidence[]> {
    const [{ view }, { name }] = [this.#call.deps.group, secret];
    const recorded = new Set<string>();
    for await (const [{ writtenAt = 0 }, id] of contentsOf(view, table, `${namePrefix}${name} `)) {
      if (writtenAt <= this.#at) recorded.add(id);
    }
    const all: Evidence[] = recorded.delete(proposedNameId(name)) ? [{ isProposed: true }] : [];
    for (const [id, { createdAt }] of hasStoredValue(secret) ? secret.versions : []) {
      const isOld = createdAt <= this.#at && wasRevealed(view, secret);
      if (recorded.delete(stolenNameId(name, id)) || isOld) {
        all.push(await this.#evidence.of(name, id, secret));
      }
    }
    return recorded.size > 0 ? [...all, { why: "a stolen version is no longer stored" }] : all;
  }
}

function judgeOpen(open: readonly Evidence[], { isUnverified }: Found): Judgement {
  if (open.some(({ isProposed }) => isProposed)) {
    return { state: "in-use", why: `${proposed}, which was not compared` };
  }
  const isOfSetup = open.every((each) => each.logins?.length);
  const logins = isOfSetup ? [...new Set(open.flatMap((each) => each.logins ?? []))] : [];
  if (open.some(({ isCurrent }) => isCurrent)) {
    return { state: "in-use", why: "a stolen version is current", logins };
  }
  const plainly = isUnverified ? "it shares text with a stolen value" : "no longer current";
  return { state: "replaced", why: open.find(({ why }) => why)?.why ?? plainly, logins };
}
