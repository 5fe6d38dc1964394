// What is written until the process is killed: a few writers at once, each on secrets of its own,
// so that at most one thing is open of each secret whenever the end comes.
import { createHash } from "node:crypto";
import { storedSecretArn } from "../../../src/base/arn.ts";
import type { Command } from "../../../src/core/machine/command.ts";
import { defaultSecretLimits as limits } from "../../../src/core/secrets/limits.ts";
import {
  currentLabel,
  pendingLabel,
  type NewVersion,
  type SecretRecord,
} from "../../../src/core/secrets/secret.ts";
import type { Operation } from "../history.ts";
import type { Random } from "../random.ts";
import { digestOf } from "./contents.ts";
import type { SoloNode } from "./solo-node.ts";
import type { Tell } from "./telling.ts";

type Write = Exclude<Operation, { op: "get_current" | "get_version" | "describe" }>;

export interface WriterChoices {
  /** Tokens are never used twice: each life has its own. */
  readonly life: string;
  readonly writer: number;
  readonly random: Random;
  readonly isOn: () => boolean;
  readonly tell: Tell;
}

const secretsEach = 12;
const versionsMost = 10;

export async function writeOnAndOn(
  node: SoloNode,
  { life, writer, random, isOn, tell }: WriterChoices,
): Promise<void> {
  for (let count = 1; isOn(); count += 1) {
    const name = `${writer}/${random.below(secretsEach)}`;
    const record = node.state.secret(name);
    const token = `${life}-${writer}-${count}`;
    const operation = operationOn(record, token, random);
    tell({ kind: "asks", secret: name, operation });
    const outcome = await node.propose(commandFor(name, record, operation));
    if (!outcome.ok) throw new Error(`${operation.op} was refused: ${outcome.refusal.code}`);
    tell({ kind: "acknowledged", secret: name, index: outcome.index });
  }
}

function operationOn(record: SecretRecord | undefined, token: string, random: Random): Write {
  const value = digestOf(bytesOf(token));
  if (record === undefined) return { op: "create", token, value };
  const from = record.labels.get(currentLabel) ?? "";
  const others = [...record.versions.keys()].filter((version) => version !== from);
  const to = others[random.below(others.length)];
  if (record.versions.size >= versionsMost || random.isTrue(0.03)) return { op: "delete" };
  if (to !== undefined && random.isTrue(0.2)) return { op: "move", from, to };
  return { op: "put", token, value, stage: random.isTrue(0.2) ? "pending" : "current" };
}

function commandFor(name: string, record: SecretRecord | undefined, operation: Write): Command {
  const arn = record?.arn ?? arnOf(name, operation);
  switch (operation.op) {
    case "create":
      return {
        kind: "create_secret",
        name,
        arn,
        token: operation.token,
        version: versionOf(operation.token),
        limits,
        description: undefined,
        type: undefined,
        kmsKeyId: undefined,
        tags: undefined,
        regionSecretLimit: undefined,
      };
    case "put": {
      const stages = operation.stage === "pending" ? [pendingLabel] : undefined;
      const version = versionOf(operation.token);
      return { kind: "put_secret_value", name, arn, version, stages, limits };
    }
    case "move": {
      const { from: removeFrom, to: moveTo } = operation;
      const label = currentLabel;
      return { kind: "update_version_stage", name, arn, label, removeFrom, moveTo, limits };
    }
    case "delete":
      return { kind: "delete_secret", name, arn, recoveryWindowDays: 0 };
  }
}

/** A secret that is made anew has another. */
function arnOf(name: string, operation: Write): SecretRecord["arn"] {
  const suffix = digestOf(Buffer.from(JSON.stringify(operation))).slice(0, 6);
  return storedSecretArn(`arn:aws:secretsmanager:us-east-1:000000000000:secret:${name}-${suffix}`);
}

function versionOf(token: string): NewVersion {
  const bytes = bytesOf(token);
  const fingerprint = createHash("sha256").update(bytes).digest();
  const value = { kind: "string", sealedValue: bytes, sealedDataKey: fingerprint } as const;
  return { versionId: token, keyRef: "2f6c#1", fingerprint, value };
}

/** Of many lengths, some longer than a block of LevelDB's. */
function bytesOf(token: string): Uint8Array {
  const seed = createHash("sha256").update(token).digest();
  const length = seed.readUInt8(0) < 8 ? 40_000 : 20 + (seed.readUInt16LE(1) % 900);
  return createHash("shake256", { outputLength: length }).update(seed).digest();
}
