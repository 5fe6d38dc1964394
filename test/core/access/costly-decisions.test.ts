import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { decide } from "../../../src/core/access/decide.ts";
import { alice, attached, requestOf } from "./example-access.ts";

const prefix = "arn:aws:secretsmanager:us-east-1:000000000000:secret:";
const many = (text: string) => Array<string>(50).fill(text);
const one = (text: string) => [text.repeat(2_000)];

interface Row {
  readonly says: string;
  readonly resource?: string;
  readonly condition?: object;
  /** Of `aws:x`, which the condition asks about. */
  readonly values?: readonly string[];
}

const rows: readonly Row[] = [
  { says: "thousands of stars", resource: `${prefix}${"*a".repeat(2_800)}b` },
  { says: "a star before a long text", resource: `${prefix}*${"a".repeat(900)}b` },
  {
    says: "a thousand long variables in a row",
    condition: { StringLike: { "aws:x": `${"${a:b}".repeat(900)}*` } },
    values: one("b"),
  },
  {
    says: "hundreds of long variables",
    condition: { "ForAnyValue:StringLike": { "aws:x": Array(600).fill("${a:b}") } },
    values: many("c".repeat(200)),
  },
  {
    says: "hundreds of networks for each of 50 addresses",
    condition: { "ForAnyValue:IpAddress": { "aws:x": Array(600).fill("::1") } },
    values: many("::2"),
  },
  {
    says: "hundreds of dates for each of 50",
    condition: { "ForAnyValue:DateEquals": { "aws:x": Array(1_000).fill("1") } },
    values: many("2026-08-22T10:20:30Z"),
  },
];

/** Of CPU time, which a busy machine does not add to. An ordinary decision takes microseconds. */
const mostMilliseconds = 25;

describe("a decision on policies that are made to be slow", () => {
  for (const { says, resource = "*", condition, values } of rows) {
    it(`is made at once with ${says}, and denies`, () => {
      const statement = { Effect: "Allow", Action: "*", Resource: resource, Condition: condition };
      const identity = Array(10).fill(attached("identity", statement)) as [];
      const context = (key: string) => (key === "aws:x" ? values : one("*"));
      const request = requestOf({
        caller: alice,
        resource: `${prefix}${"a".repeat(1_900)}`,
        context,
      });

      const times = Array.from({ length: 20 }, () => {
        const begun = process.cpuUsage();
        assert.equal(decide(request, { identity }).allowed, false);
        const { user, system } = process.cpuUsage(begun);
        return (user + system) / 1_000;
      });

      assert.ok(Math.min(...times) < mostMilliseconds, `${Math.min(...times)} ms`);
    });
  }

  it("says so when it was too costly to compare", () => {
    const allow = { Effect: "Allow", Action: "*", Resource: "*" };
    const slow = { ...allow, Resource: `${prefix}*${"a".repeat(900)}b` };
    const request = requestOf({ resource: `${prefix}${"a".repeat(1_900)}` });

    const decision = decide(request, { identity: [attached("identity", slow, allow)] });

    assert.deepEqual(decision, { allowed: false, reason: "too_costly" });
  });
});
