import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { storedSecretArn } from "../../../src/base/arn.ts";
import { epochMs } from "../../../src/base/ids.ts";
import { applyCommand } from "../../../src/core/machine/apply.ts";
import type { Command, Envelope } from "../../../src/core/machine/command.ts";
import { historyOf, newestEntry } from "../../../src/core/machine/history-records.ts";
import { announceAll } from "../services/announced-members.ts";
import { anyEnvelope, versionOf } from "./arbitrary-envelope.ts";

const target = {
  name: "db",
  arn: storedSecretArn("arn:aws:secretsmanager:us-east-1:000000000000:secret:db-aaaaaa"),
  limits: { versions: 1_000, labels: 20, tags: 50 },
};
const unset = { description: undefined, type: undefined, kmsKeyId: undefined, tags: undefined };

/** Two regions with the same commands. The one at level 13 stores every entry. */
class Regions {
  readonly #states = [announceAll(13), announceAll(14)];
  #writes = 0;

  constructor() {
    const version = versionOf("first", "one");
    this.apply(
      { kind: "create_secret", ...target, ...unset, token: "first", version },
      { author: "app" },
    );
  }

  /** Returns the number of records that each region wrote. */
  apply(command: Command, fields: Partial<Envelope>): readonly number[] {
    return this.#states.map((state) => {
      const at = epochMs(Math.max(fields.at ?? 0, state.counters().lastAt + 1));
      const { changes } = applyCommand(state, { ...fields, at, command });
      state.absorb(changes);
      return changes.filter(({ row }) => row === "record").length;
    });
  }

  put(fields: Partial<Envelope>): readonly number[] {
    const version = versionOf(`v${(this.#writes += 1)}`, "one");
    return this.apply({ kind: "put_secret_value", ...target, version, stages: undefined }, fields);
  }

  assertSameHistory(): void {
    const [stored, derived] = this.#states.map((state) => {
      const secret = state.secret("db");
      return JSON.stringify(secret && [historyOf(state, secret), newestEntry(state, secret)]);
    });
    assert.equal(derived, stored);
  }
}

describe("history that is derived from versions", () => {
  it("costs no row while the author stays the same, from feature level 14", () => {
    const regions = new Regions();

    const rows = ["app", "app", "ci", "ci"].map((author) => regions.put({ author }));

    assert.deepEqual(rows, [
      [1, 0],
      [1, 0],
      [1, 1],
      [2, 0],
    ]);
  });

  it("retains as many entries as stored history", () => {
    const regions = new Regions();
    for (let count = 0; count < 320; count += 1) {
      regions.put({ author: count === 130 ? "ci" : "app" });
      regions.assertSameHistory();
    }
  });

  it("equals stored history after any commands, also without an author or by a slow clock", async () => {
    const stamp = fc.oneof(
      { arbitrary: fc.constant({ author: "app" }), weight: 6 },
      fc.constantFrom({ author: "ci" }, {}, { author: "app", clockAt: epochMs(1) }),
    );
    const other = anyEnvelope.filter(
      ({ command, at }) => at < 2 ** 40 && !/member|join/.test(command.kind),
    );
    const steps = fc.array(fc.tuple(stamp, fc.option(other, { freq: 2 })), { minLength: 30 });
    await fc.assert(
      fc.property(steps, (all) => {
        const regions = new Regions();
        for (const [fields, envelope] of all) {
          if (envelope === null) regions.put(fields);
          else regions.apply(envelope.command, { ...fields, at: envelope.at });
          regions.assertSameHistory();
        }
      }),
      { numRuns: 300 },
    );
  });
});
