import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { AuditEvent } from "../../src/core/audit/audit-event.ts";
import { checkAudit } from "./audit-check.ts";
import type { Call } from "./history.ts";

const read = (outcome: object) =>
  ({ id: 1, operation: { op: "get_label" }, outcome }) as unknown as Call;
const received = read({ kind: "ok", answer: { kind: "value", token: "new" } });
const record = (versionId: string, supersedes?: string) =>
  ({
    requestID: "r",
    eventID: versionId,
    additionalEventData: { versionId, supersedes },
  }) as unknown as AuditEvent;

describe("the nemesis's audit check", () => {
  const cases = [
    ["accepts a corrected record", received, [record("old"), record("new", "old")], /^$/],
    ["accepts the record of a lost response", read({ kind: "unknown" }), [record("old")], /^$/],
    ["finds a wrong version", received, [record("old")], /without an audit record/],
    ["finds two records in force", received, [record("old"), record("new")], /two audit records/],
    [
      "finds a rejected read recorded as served",
      read({ kind: "refused" }),
      [record("old")],
      /no client received/,
    ],
  ] as const;
  for (const [title, call, records, finding] of cases) {
    it(title, () => {
      assert.match(checkAudit([call], records).findings.join(), finding);
    });
  }
});
