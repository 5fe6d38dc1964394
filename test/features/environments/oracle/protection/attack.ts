// Attacks two protected environments with random writes, by several callers.
//
// There is no model: the judge is what the readers actually get, now and after every secret's next
// value. After an accepted write, each reader must keep every old variable. A rejected write is
// repeated with an override, and must then really take something away.
import assert from "node:assert/strict";
import type { HoldfastClient } from "../../../../../src/client/client.ts";
import { Random } from "../../../../nemesis/random.ts";
import { createApplication, type Application } from "./application.ts";
import {
  findLosses,
  readEnvironment,
  unlessRefused,
  withoutAdditions,
  type Environment,
} from "./reads.ts";
import type { Credentials, Outcome, Stage, Write } from "./stage.ts";
import { secretNames, Writes, type DrawnWrite } from "./writes.ts";

/** Has an entry for each environment of the application, in order. */
export type Reads = readonly (Environment | undefined)[];

export interface Outlook {
  readonly now: Reads;
  /** What the readers get once every secret has its next value. */
  readonly next: Reads;
  /** These secrets cannot get a next value, because their key or its alias is gone. */
  readonly stuck: ReadonlySet<string>;
}

export class Attack {
  readonly random: Random;
  readonly app: Application;
  readonly writes: Writes;
  readonly #stage: Stage;
  /** Collects the outcomes, such as `accepted DeleteSecret` and `rejected AWS DeleteSecret`. */
  readonly #seen: Set<string>;
  readonly #log: string[] = [];
  #first: Reads = [];

  private constructor(stage: Stage, random: Random, app: Application, seen: Set<string>) {
    this.random = random;
    this.app = app;
    this.writes = new Writes(stage, random, app);
    this.#stage = stage;
    this.#seen = seen;
  }

  static async open(stage: Stage, seed: number, seen: Set<string>): Promise<Attack> {
    const random = new Random(seed);
    const attack = new Attack(
      stage,
      random,
      await createApplication(stage, random, `app${seed}`),
      seen,
    );
    attack.#first = await attack.read();
    assert.ok(!attack.#first.includes(undefined), "both environments work at the start");
    return attack;
  }

  async write(write: DrawnWrite): Promise<Outcome> {
    const { writerName, api, operation, request } = write;
    const outcome = await this.#stage.write(write);
    const text = JSON.stringify({ ...request, clientRequestToken: undefined });
    if (outcome.kind !== "failed") {
      this.#log.push(
        `${writerName}, ${api} ${operation} ${text}: ${outcome.message ?? "accepted"}`,
      );
    }
    assert.doesNotMatch(String(outcome.message), /Internal/i, `${operation} ${text}`);
    this.#seen.add(`${outcome.kind} ${operation}`).add(`${outcome.kind} ${api} ${operation}`);
    return outcome;
  }

  /** Returns false if the write cannot be overridden, for a reason other than protection. */
  async override(write: DrawnWrite): Promise<boolean> {
    const request = { ...write.request, rejectBreaks: false, overrideProtection: true };
    const { kind, message } = await this.#stage.write({ ...write, api: "gRPC", request });
    // An approval also fails if it would break an environment that is not protected.
    if (write.operation === "ApproveProposal" && message?.includes("no longer resolve")) {
      return false;
    }
    assert.equal(kind, "accepted", this.describe(`The override failed with ${message}`));
    return true;
  }

  async read(
    clientOf = (credentials?: Credentials): HoldfastClient => this.#stage.client(credentials),
  ): Promise<Reads> {
    const readers = new Map(Array.from(this.app.readers, ([name, each]) => [name, clientOf(each)]));
    const reads = [];
    for (const folder of this.app.environments) {
      reads.push(await readEnvironment(folder, clientOf(), readers));
    }
    return reads;
  }

  /** Reads, gives every secret its next value, and reads again. */
  async lookAhead(): Promise<Outlook> {
    await this.#stage.finishRotations();
    const now = await this.read();
    const stuck = new Set<string>();
    let hasWritten = false;
    for (const name of secretNames.map((each) => this.app.prefix + each)) {
      const write = await this.#planNextValue(name);
      if (write === undefined) continue;
      const { kind, message } = await this.#stage.write(write);
      assert.notEqual(kind, "rejected", this.describe(`The next value is rejected: ${message}`));
      if (kind === "accepted") hasWritten = true;
      if (!(await this.#hasUsableKey(name))) stuck.add(name);
    }
    await this.#stage.finishRotations();
    return { now, next: hasWritten ? await this.read() : now, stuck };
  }

  /** A secret that does not rotate gets its value again, if it has a key of its own. */
  async #planNextValue(secretId: string): Promise<Write | undefined> {
    const secret = this.#stage.view.secret(secretId);
    if (secret === undefined || secret.deletion !== undefined) return undefined;
    if (secret.rotation?.isEnabled) {
      return { api: "gRPC", operation: "RotateSecret", request: { secretId } };
    }
    if (!secret.kmsKeyId) return undefined;
    const current = await this.#stage.client().getSecretValue({ secretId }).catch(unlessRefused);
    if (current === undefined) return undefined;
    const request = { secretId, secretString: current.secretString, overrideProtection: true };
    return { api: "gRPC", operation: "PutSecretValue", request };
  }

  async #hasUsableKey(name: string): Promise<boolean> {
    const keyId = this.#stage.view.secret(name)?.kmsKeyId;
    if (!keyId) return true;
    const key = await this.#stage.client().describeKey({ keyId }).catch(unlessRefused);
    return key?.keyMetadata?.keyState === "Enabled";
  }

  findLosses(before: Reads, after: Reads): string[] {
    return this.app.environments.flatMap((folder, at) =>
      findLosses(before[at], after[at]).map((loss) => `${folder}: ${loss}`),
    );
  }

  withoutAdditions(reads: Reads): Reads {
    return reads.map((each, at) => withoutAdditions(each, this.#first[at]));
  }

  requireNothingLost(before: Outlook, after: Outlook): void {
    const now = this.withoutAdditions(before.now);
    // Someone who has only begun to read, and would stop at the next value anyway, loses nothing.
    const isStable = this.findLosses(before.now, before.next).length === 0;
    const later = this.findLosses(isStable ? now : this.withoutAdditions(before.next), after.next);
    const losses = [
      ...this.findLosses(now, after.now),
      ...later.map((loss) => `${loss}, at the next value`),
      ...findStuck(before, after).filter((name) => isNeeded(before, name)),
    ];
    assert.ok(losses.length === 0, this.describe(`An accepted write took: ${losses.join("; ")}`));
  }

  requireSomethingLost(before: Outlook, after: Outlook): void {
    const losses = [
      ...this.findLosses(before.now, after.now),
      ...this.findLosses(before.now, after.next),
      ...findStuck(before, after),
      ...findUndeclared(before.now, after.now),
    ];
    assert.ok(losses.length > 0, this.describe("The rejected write takes nothing away"));
  }

  describe(problem: string): string {
    const readers = [...this.app.readers.keys()].join(", ");
    return [
      `${problem}.`,
      `Readers: ${readers}. The last write is first:`,
      ...this.#log.toReversed(),
    ].join("\n");
  }
}

function isNeeded({ now }: Outlook, name: string): boolean {
  return now.some((environment) => environment?.needed.has(name));
}

/** `run` follows such a reference, but no later change of its target would be checked. */
function findUndeclared(before: Reads, after: Reads): string[] {
  return after.flatMap(
    (environment, at) =>
      environment?.undeclared.filter((name) => !before[at]?.undeclared.includes(name)) ?? [],
  );
}

function findStuck(before: Outlook, after: Outlook): string[] {
  return [...after.stuck].filter(
    (name) => isNeeded(after, name) && !(before.stuck.has(name) && isNeeded(before, name)),
  );
}
