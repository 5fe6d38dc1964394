// What a node does for a client, in the order services/ does it: a write runs on the leader, is
// planned and proposed, and proven by its entry; a read is answered behind its barrier.
import { mintSecretArn, type SecretArn } from "../../src/base/arn.ts";
import { RefusedError } from "../../src/contract/errors/errors.ts";
import type {
  AppliedOutcome,
  ForwardedResponse,
  ForwardedRequest,
  RaftGroup,
  WaitOptions,
} from "../../src/core/consensus/raft-group.ts";
import type { Command, CommandOutcome } from "../../src/core/machine/command.ts";
import { defaultSecretLimits } from "../../src/core/secrets/limits.ts";
import type { NewVersion, SealedValue, SecretRecord } from "../../src/core/secrets/secret.ts";
import { provenByEntry } from "../../src/core/services/dispatch/group-in-call.ts";
import { AuditedRead } from "./node-audit.ts";
import { SimGroup } from "./node-group.ts";
import type { SimNode } from "./node-machine.ts";
import type { Random } from "./node-random.ts";
import { must } from "./node-world.ts";

/** What a client asks for. */
export type Operation = { readonly name: string } & (
  | { readonly kind: "create"; readonly token: string; readonly value: Uint8Array }
  | {
      readonly kind: "put";
      readonly token: string;
      readonly value: Uint8Array;
      readonly stages: readonly string[] | undefined;
    }
  | { readonly kind: "update"; readonly token: string; readonly value: Uint8Array }
  | {
      readonly kind: "stage";
      readonly label: string;
      readonly moveTo: string;
      readonly removeFrom: string | undefined;
    }
  | { readonly kind: "delete"; readonly recoveryWindowDays: number }
  | { readonly kind: "restore" }
  | { readonly kind: "get" }
  | { readonly kind: "list" }
);

export type Answer = {
  /** The entry of the log up to which the answer is what the state says. */
  readonly index: number;
} & (
  | {
      readonly kind: "written";
      readonly outcome: CommandOutcome;
      /** What the state held when the write was planned from it. */
      readonly plannedAt: number;
    }
  /** There was no such secret to plan with. */
  | { readonly kind: "missing" }
  | {
      readonly kind: "secret";
      readonly record: SecretRecord | undefined;
      readonly value: SealedValue | undefined;
    }
  | { readonly kind: "names"; readonly names: string }
);

export interface Errand {
  readonly plan: number;
  readonly index: number;
}

const identity = { region: "us-east-1", account: "000000000000" };
const listedAtMost = 1000;

export interface ServiceParts {
  readonly random: Random;
  /** Each plan has a number, to tell afterwards whether what was refused ever happened. */
  readonly planRefused: (plan: number) => void;
}

/** Requests and answers on their way between nodes: they travel as the number of a parcel. */
const parcels = (): { put(parcel: object): Uint8Array; take(bytes: Uint8Array): object } => {
  const open = new Map<number, object>();
  let next = 1;
  return {
    put: (parcel) => {
      open.set(next, parcel);
      const bytes = new Uint8Array(4);
      new DataView(bytes.buffer).setUint32(0, next++);
      return bytes;
    },
    take: (bytes) => {
      const number = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
      const parcel = open.get(number);
      must(parcel !== undefined, "what was handed over arrives as it was sent");
      return parcel;
    },
  };
};

export class NodeService {
  readonly #parts: ServiceParts;
  readonly #parcels = parcels();
  #plans = 0;

  constructor(parts: ServiceParts) {
    this.#parts = parts;
  }

  /** Rejects with a `RefusedError`. */
  async serve(node: SimNode, operation: Operation, deadlineMs: number): Promise<Answer> {
    if (operation.kind === "get" || operation.kind === "list") {
      return this.#read(node, operation, deadlineMs);
    }
    if (node.leadership().kind === "leader") return this.#write(node, operation, deadlineMs);
    const answer = await node.forward({
      operation: operation.kind,
      body: this.#parcels.put(operation),
      principal: new Uint8Array(),
      requestId: "",
      deadlineMs,
    });
    if (!answer.ok) throw new RefusedError(answer.refusal);
    return this.#parcels.take(answer.body) as Answer;
  }

  async answerForwarded(node: SimNode, request: ForwardedRequest): Promise<ForwardedResponse> {
    try {
      if (node.leadership().kind !== "leader") {
        return { ok: false, refusal: { code: "no_leader", facts: {} } };
      }
      const operation = this.#parcels.take(request.body) as Operation;
      const answer = await this.#write(node, operation, request.deadlineMs);
      return { ok: true, body: this.#parcels.put(answer) };
    } catch (error) {
      if (error instanceof RefusedError) return { ok: false, refusal: error.refusal };
      throw error;
    }
  }

  async #write(node: SimNode, operation: Operation, deadlineMs: number): Promise<Answer> {
    const wait = { deadlineMs };
    return provenByEntry(new SimGroup(node), wait, async (group) => {
      const readAt = await group.readBarrier(wait);
      const record = group.view.secret(operation.name);
      const plan = (this.#plans += 1);
      const command = this.#plan(operation, record, plan);
      if (command === undefined) return { kind: "missing", index: readAt };
      const outcome = await this.#propose(group, { command, plan }, wait);
      return {
        kind: "written",
        index: outcome.index,
        outcome: withoutIndex(outcome),
        plannedAt: readAt,
      };
    });
  }

  /**
   * What a leader writes by itself, without asking a quorum whether it still leads. Gives the
   * number of the plan and where in the log it came to something.
   */
  async errand(node: SimNode, name: string, deadlineMs: number): Promise<Errand> {
    const plan = (this.#plans += 1);
    const arn = node.running?.store.state.secret(name)?.arn ?? this.#mintArn(name);
    const rest = { type: undefined, kmsKeyId: undefined, version: undefined };
    const limits = defaultSecretLimits;
    const description = `plan ${String(plan)}`;
    const command: Command = { kind: "update_secret", name, arn, description, ...rest, limits };
    const { index } = await this.#propose(new SimGroup(node), { command, plan }, { deadlineMs });
    return { plan, index };
  }

  async #propose(
    group: Pick<RaftGroup, "propose">,
    { command, plan }: { readonly command: Command; readonly plan: number },
    wait: WaitOptions,
  ): Promise<AppliedOutcome> {
    try {
      return await group.propose(command, wait);
    } catch (error) {
      const code = error instanceof RefusedError ? error.refusal.code : undefined;
      if (code === "no_leader" || code === "overloaded") this.#parts.planRefused(plan);
      throw error;
    }
  }

  async #read(node: SimNode, operation: Operation, deadlineMs: number): Promise<Answer> {
    const audited = new AuditedRead(node, operation.name);
    try {
      await node.readBarrier({ deadlineMs });
    } catch (error) {
      audited.end(undefined, error);
      throw error;
    }
    const { running } = node;
    if (running === undefined) throw new Error("the node is down");
    const { state } = running.store;
    const { index } = state.applied.position;
    if (operation.kind === "list") {
      const range = { direction: "ascending", after: undefined, limit: listedAtMost } as const;
      const names = await state.namesByOrder(range);
      return { kind: "names", index, names: names.map(({ name }) => name).join(" ") };
    }
    const record = state.secret(operation.name);
    audited.end(record);
    const current = record?.labels.get("AWSCURRENT");
    const value = current === undefined ? undefined : state.sealedValue(operation.name, current);
    return { kind: "secret", index, record, value };
  }

  #mintArn(name: string): SecretArn {
    return mintSecretArn(identity, name, (limit) => this.#parts.random.below(limit));
  }

  #plan(operation: Operation, record: SecretRecord | undefined, plan: number): Command | undefined {
    const { name } = operation;
    const limits = defaultSecretLimits;
    if (operation.kind === "create") {
      const arn = this.#mintArn(name);
      const version = newVersion(operation, plan);
      const { token } = operation;
      const rest = { description: "", type: undefined, kmsKeyId: undefined, tags: undefined };
      return { kind: "create_secret", name, arn, token, ...rest, version, limits };
    }
    if (record === undefined) return undefined;
    const target = { name, arn: record.arn };
    switch (operation.kind) {
      case "put": {
        const { stages } = operation;
        const version = newVersion(operation, plan);
        return { kind: "put_secret_value", ...target, version, stages, limits };
      }
      case "update": {
        const version = newVersion(operation, plan);
        const rest = { type: undefined, kmsKeyId: undefined, version, limits };
        return { kind: "update_secret", ...target, description: `plan ${String(plan)}`, ...rest };
      }
      case "stage": {
        const { label, moveTo, removeFrom } = operation;
        return { kind: "update_version_stage", ...target, label, moveTo, removeFrom, limits };
      }
      case "delete":
        return {
          kind: "delete_secret",
          ...target,
          recoveryWindowDays: operation.recoveryWindowDays,
        };
      case "restore":
        return { kind: "restore_secret", ...target };
      case "get":
      case "list":
        return undefined;
    }
  }
}

/** The number of the plan that a command came from, if it carries one. */
export function planOf(command: Command): number | undefined {
  if (command.kind === "update_secret") return Number(command.description?.split(" ")[1]);
  if (!("version" in command) || command.version === undefined) return undefined;
  return Number(command.version.keyRef.split("#")[1]);
}

function newVersion(
  { token, value }: { readonly token: string; readonly value: Uint8Array },
  plan: number,
): NewVersion {
  return {
    versionId: token,
    keyRef: `key#${String(plan)}`,
    // Two attempts of one call seal the same value, each its own way: only this is the same.
    fingerprint: value,
    value: { kind: "binary", sealedValue: value, sealedDataKey: Uint8Array.of(plan & 0xff) },
  };
}

function withoutIndex(outcome: CommandOutcome & { readonly index: number }): CommandOutcome {
  return outcome.ok
    ? { ok: true, state: outcome.state, reply: outcome.reply }
    : { ok: false, refusal: outcome.refusal };
}
