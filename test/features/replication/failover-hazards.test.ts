import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findFailoverHazards } from "../../../src/features/replication/shared/region-moves.ts";
import type { FailOverResponse } from "../../../src/generated/public-contract.ts";

const from = "us-east-1";
const empty = { announced: [], findings: [], tornBatches: [], consulted: [], problems: [] };
const finding = (kind: string, count: number) => ({ kind, count, examples: [], fixes: [] });

function isHazard(facts: Partial<FailOverResponse>): boolean {
  const plan = { ...empty, region: "eu-west-1", from, complete: true, findingsAt: 1, ...facts };
  return findFailoverHazards(plan, { identityHome: from }).length > 0;
}

describe("a failover", () => {
  it("is a hazard if more secrets were announced than have arrived", () => {
    assert.ok(isHazard({ secrets: 1, announced: ["a", "b"] }));
  });

  it("is a hazard if more replicas are behind than have arrived", () => {
    assert.ok(isHazard({ secrets: 2, findings: [finding("lagging_replica", 5)] }));
  });

  it("is a hazard if no secret has a replica", () => {
    assert.ok(isHazard({ secrets: 0, findings: [finding("no_replica", 5)] }));
  });

  it("is a hazard if nothing has arrived, and the last report is from before the set-up", () => {
    assert.ok(isHazard({ secrets: 0, findings: [finding("identities_not_shared", 1)] }));
  });

  it("is no hazard if only the latest writes are missing", () => {
    assert.ok(!isHazard({ secrets: 2, announced: ["a", "b"] }));
  });

  it("is no hazard if the rules leave most secrets out", () => {
    assert.ok(!isHazard({ secrets: 2, findings: [finding("no_replica", 5)] }));
  });
});
