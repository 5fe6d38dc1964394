// A client that logs in to a database every 20 ms with whatever the region says is current.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import type { Credential, RotatedDatabase } from "./rotated-database.ts";
import { currentOf, type RotatedSecret } from "./rotated-secrets.ts";

export interface LoginReport {
  readonly logins: number;
  readonly refused: number;
  /** Refused though no rotation was under way. */
  readonly refusedAtRest: number;
  /** While the database was gone. */
  readonly lost: number;
  /** For each time without a login: from the first refusal to the next success. */
  readonly gapsMs: readonly number[];
  /** From the first login to the last. */
  readonly loadMs: number;
}

const loginEveryMs = 20;
/** Beyond so many a database that does not answer is left alone. */
const underWayMost = 50;

export class LoginLoad {
  readonly #counts = { in: 0, refused: 0, lost: 0 };
  readonly #gapsMs: number[] = [];
  readonly #running: Promise<void>;
  #refusedAtRest = 0;
  #refusedSince = Infinity;
  #credential: Credential | undefined;
  #durationMs = 0;
  /** Grows when a rotation begins, and when it has ended: odd while one is under way. */
  #phase = 0;
  #isOver = false;

  constructor(secret: RotatedSecret, database: RotatedDatabase) {
    this.#running = this.#run(secret, database);
  }

  /** Told before a rotation begins, and after it has ended. */
  nextPhase(): void {
    this.#phase += 1;
  }

  async stop(): Promise<LoginReport> {
    this.#isOver = true;
    await this.#running;
    const { in: logins, refused, lost } = this.#counts;
    const [refusedAtRest, gapsMs, loadMs] = [this.#refusedAtRest, this.#gapsMs, this.#durationMs];
    return { logins, refused, refusedAtRest, lost, gapsMs, loadMs };
  }

  /** The next login does not wait for the last: how long one takes must not thin them out. */
  async #run(secret: RotatedSecret, database: RotatedDatabase): Promise<void> {
    const begunAt = performance.now();
    this.#credential = await currentOf(secret);
    const underWay = new Set<Promise<void>>();
    for (let dueAt = performance.now(); !this.#isOver;) {
      // By the clock: a timer that is late does not put off all that follow.
      dueAt += loginEveryMs;
      const next = pause(Math.max(0, dueAt - performance.now()));
      if (underWay.size < underWayMost) {
        const login = this.#logIn(secret, database).finally(() => underWay.delete(login));
        underWay.add(login);
      }
      await next;
    }
    await Promise.all(underWay);
    this.#durationMs = performance.now() - begunAt;
  }

  async #logIn(secret: RotatedSecret, database: RotatedDatabase): Promise<void> {
    const phase = this.#phase;
    // Without an answer the last one is good: it is what a cache would do.
    const credential = await currentOf(secret).catch(() => this.#credential);
    assert.ok(credential !== undefined, "the first was read before any login");
    this.#credential = credential;
    const begunAt = performance.now();
    const login = await database.logIn(credential);
    this.#counts[login] += 1;
    if (login === "refused") {
      this.#refusedSince = Math.min(this.#refusedSince, begunAt);
      if (phase % 2 === 0 && phase === this.#phase) this.#refusedAtRest += 1;
    }
    // One that began before the refusal says nothing about what came after.
    if (login === "in" && this.#refusedSince < begunAt) {
      this.#gapsMs.push(performance.now() - this.#refusedSince);
      this.#refusedSince = Infinity;
    }
  }
}
