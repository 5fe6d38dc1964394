// Secrets in memory, as a rotation function sees them: values, labels, and random passwords.
import assert from "node:assert/strict";
import type {
  PasswordWish,
  SecretsPort,
  StageChange,
  VersionSelection,
} from "../../src/features/rotation/functions/rotation-function.ts";
import {
  randomPassword,
  defaultPasswordRequest,
} from "../../src/core/secrets/queries/random-password.ts";

interface Version {
  text: string | undefined;
  labels: Set<string>;
}

/** One secret that is rotated, and others that can only be read. */
export class MemorySecrets implements SecretsPort {
  readonly arn = "arn:aws:secretsmanager:us-east-1:000000000000:secret:db-AbCdEf";
  readonly versions = new Map<string, Version>();
  /** By name; `NAME:STAGE` for a stage that is asked for. */
  readonly others = new Map<string, string>();
  #draws = 0;

  constructor(current?: string | object) {
    if (current !== undefined) this.versions.set("v1", version(textOf(current), "AWSCURRENT"));
  }

  /** What is done before a function is called: the version is there, mostly without a value. */
  reserve(token: string, text?: string): void {
    this.#holder("AWSPENDING")?.[1].labels.delete("AWSPENDING");
    this.versions.set(token, version(text, "AWSPENDING"));
  }

  valueAt(label: string): string | undefined {
    return this.#holder(label)?.[1].text;
  }

  async getSecretValue(secretId: string, selection: VersionSelection = {}) {
    if (secretId !== this.arn) {
      return this.others.get(
        selection.versionStage ? `${secretId}:${selection.versionStage}` : secretId,
      );
    }
    const { versionId, versionStage = versionId === undefined ? "AWSCURRENT" : undefined } =
      selection;
    const [, found] = Array.from(this.versions).find(
      ([id, { labels }]) =>
        (versionId ?? id) === id && (versionStage === undefined || labels.has(versionStage)),
    ) ?? ["", undefined];
    return found?.text;
  }

  async putSecretValue(token: string, text: string, stages: readonly string[]) {
    const there = this.versions.get(token);
    assert(there?.text === undefined, "a value is never written over");
    for (const stage of stages) this.#holder(stage)?.[1].labels.delete(stage);
    this.versions.set(token, version(text, ...stages));
  }

  async describeVersions() {
    const described = Array.from(this.versions, ([id, { labels }]) => [id, [...labels]] as const);
    return new Map(described.reverse());
  }

  /** AWSPREVIOUS follows AWSCURRENT, and AWSPENDING ends with the rotation, as with AWS. */
  async updateVersionStage({ versionStage, moveToVersionId, removeFromVersionId }: StageChange) {
    const holder = this.#holder(versionStage);
    assert.equal(removeFromVersionId, holder?.[0]);
    holder?.[1].labels.delete(versionStage);
    if (moveToVersionId === undefined) return;
    if (versionStage === "AWSCURRENT") {
      this.#holder("AWSPREVIOUS")?.[1].labels.delete("AWSPREVIOUS");
      holder?.[1].labels.add("AWSPREVIOUS");
      this.versions.get(moveToVersionId)?.labels.delete("AWSPENDING");
    }
    this.versions.get(moveToVersionId)?.labels.add(versionStage);
  }

  async getRandomPassword({ passwordLength, ...excluded }: PasswordWish) {
    const request = { ...defaultPasswordRequest, length: passwordLength, ...excluded };
    const outcome = randomPassword(request, (limit) => (this.#draws += 7) % limit);
    assert(outcome.ok);
    return Buffer.from(outcome.reply.reveal()).toString();
  }

  #holder(label: string): [string, Version] | undefined {
    return Array.from(this.versions).find(([, { labels }]) => labels.has(label));
  }
}

function version(text: string | undefined, ...labels: readonly string[]): Version {
  return { text, labels: new Set(labels) };
}

function textOf(value: string | object): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}
