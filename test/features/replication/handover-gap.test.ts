// Between two batches of a large move, no handover is pending and the region is still active.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { StandbyWrites } from "../../../src/features/replication/misdirected-writes.ts";
import { ProtectedFleet, to } from "./protected-fleet.ts";

/** Hands one secret over, and then runs `meanwhile` in each pause of a rejected write. */
async function isMoving(meanwhile: (regions: ProtectedFleet) => Promise<unknown>) {
  const regions = await ProtectedFleet.open();
  const { america } = regions;
  for (const name of ["first", "second"]) await regions.create(name);
  await regions.protect({ standby: true });
  await america.call("SwitchOver", { to, name: "first" });
  await regions.settle();
  const writes = new StandbyWrites({
    services: america.parts,
    later: (_ms, callback) => {
      void meanwhile(regions).then(callback);
      return () => undefined;
    },
  });
  return writes.isMoving(america.service.caller({ deadlineMs: Infinity }));
}

describe("a write to a secret that the active region has handed over", () => {
  it("is part of a move if a further handover follows", async () => {
    assert.ok(await isMoving(({ america }) => america.call("SwitchOver", { to, name: "second" })));
  });

  it("is part of no move if none follows", async () => {
    assert.ok(!(await isMoving(() => Promise.resolve())));
  });
});
