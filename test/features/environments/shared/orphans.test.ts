import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  adoptedLine,
  orphanGroups,
  relatedWarning,
} from "../../../../src/features/replication/shared/orphan-groups.ts";

describe("what an operator sees before deciding on orphans", () => {
  it("marks only a secret that has changed since", () => {
    const change = { name: "app/A", kind: "update" };
    assert.match(adoptedLine({ ...change, changedSince: true }), /it has changed since/);
    assert.equal(adoptedLine({ ...change, changedSince: false }), "update app/A");
  });

  it("warns only if the selection leaves out a part of a batch", () => {
    assert.match(String(relatedWarning(["shared/"])), /changed shared\/ at the same time/);
    assert.equal(relatedWarning([]), undefined);
  });

  it("says which group includes a definition", () => {
    const [app, shared] = orphanGroups([
      { group: "app/", name: "app/.environment", labels: [] },
      { group: "shared/", name: "shared/A", labels: [] },
    ]);
    assert.match(String(app?.summary), /^the definition, by/);
    assert.match(String(shared?.summary), /^1 variable, by/);
  });
});
