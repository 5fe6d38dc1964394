// Which orphans a prefix selects, and what an adoption checks and records.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { before, beforeEach, describe, it } from "mocha";
import type { Caller } from "../../../src/core/services/authorization/caller.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";
import {
  failOver,
  failOverAndBack,
  findOrphans,
  listOrphanedNames,
  openWithStandby,
  save,
} from "./orphan-steps.ts";
import { resolvedIn } from "./play-environments.ts";
import { allow, from, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

let regions: ProtectedFleet;
let america: RegionInProcess;

describe("the orphans of a prefix", () => {
  const preview = (prefix: string) =>
    america.call("DiscardOrphan", { prefixes: [prefix], dryRun: true });

  before(async () => {
    regions = await openWithStandby({
      "shop/TOP": "old",
      "shop/prod/.environment": "{}",
      "shop/production": "old",
      "other/A": "old",
    });
    ({ america } = regions);
    await save(regions, { "shop/TOP": "lost", "shop/prod/A": "lost", "shop/prod/B": "lost" });
    await save(regions, { "shop/production": "lost", "other/A": "lost" });
    await failOver(regions);
  });

  it("are deleted, but not by a dry run", async () => {
    await preview("other/");
    assert.deepEqual(await listOrphanedNames(america, "other/"), ["other/A"]);
    await america.call("DiscardOrphan", { prefixes: ["other/"] });
    assert.deepEqual(await listOrphanedNames(america, "other/"), []);
  });

  it("exclude a longer name", async () => {
    assert.deepEqual((await preview("shop/prod")).names, ["shop/prod/A", "shop/prod/B"]);
  });

  it("exclude a nested environment", async () => {
    assert.deepEqual((await preview("shop/")).names, ["shop/TOP", "shop/production"]);
  });

  it("are reported with the rest of their lost batch", async () => {
    assert.deepEqual((await preview("shop/prod/A")).related, ["shop/", "shop/prod/B"]);
  });

  it("must exist", async () => {
    await assertRefused(preview("shpo/"), "orphan_not_found");
  });

  it("must not be more than 10,000", async () => {
    const { view } = america.group;
    const records = view.records.bind(view);
    const table = recordTables.orphan.name;
    const [stored] = await records({ table, prefix: "shop/TOP ", after: undefined, limit: 1 });
    assert.ok(stored);
    const many = Array.from({ length: 10_001 }, (_, index) => ({ ...stored, id: `many/${index}` }));
    view.records = async (range) => {
      if (range.prefix !== "many/") return records(range);
      view.records = records;
      return many;
    };
    await assertRefused(preview("many/"), "too_many_orphans");
  });

  it("cannot be selected together with an ID", async () => {
    const { value: id } = await findOrphans(america, "shop/TOP");
    await assertRefused(
      america.call("DiscardOrphan", { id, prefixes: ["shop/"] }),
      "orphans_ambiguous",
    );
  });

  it("cannot be adopted under a label", async () => {
    await assertRefused(
      america.call("AdoptOrphan", { prefixes: ["shop/"], label: "blue" }),
      "orphans_ambiguous",
    );
  });

  for (const [what, name] of [
    ["update", "shop/TOP"],
    ["creation", "shop/prod/A"],
  ] as const) {
    it(`cannot restore a lost ${what} before the failback`, async () => {
      await assertRefused(america.call("AdoptOrphan", { prefixes: [name] }), "orphans_of_replica");
    });
  }

  it("are deleted with the values before the settings that protect them", async () => {
    const pair = await openWithStandby({ db: "old" });
    await save(pair, { db: "lost" });
    await failOver(pair);
    const { value, settings } = await findOrphans(pair.america, "db");
    await pair.america.call("DiscardOrphan", { prefixes: ["db"] });
    const command = pair.america.group.proposed.at(-1);
    assert.ok(command?.kind === "change_records");
    assert.deepEqual(
      command.writes.map(({ id }) => id.trimEnd()),
      [value, settings],
    );
  });
});

describe("an adoption by prefix", () => {
  before(async () => {
    regions = await openWithStandby({
      "app/.environment": "{}",
      whole: "old",
      dry: "old",
      audited: "old",
      retried: "old",
      binary: "old",
    });
    ({ america } = regions);
    await save(regions, { whole: "lost", dry: "lost", audited: "lost", retried: "lost" });
    await save(regions, { "app/HOST": "lost", "app/URL": "{{holdfast:./HOST}}" });
    await save(regions, { "app/QUOTED": "{{holdfast:./MISSING}}" });
    await america.call("PutSecretValue", {
      secretId: "binary",
      secretBinary: Uint8Array.of(255),
      clientRequestToken: randomUUID(),
    });
    await failOverAndBack(regions);
  });

  it("turns the orphans into the current value", async () => {
    await america.call("AdoptOrphan", { prefixes: ["whole"] });
    assert.equal(await america.value("whole"), "lost");
    assert.deepEqual(await listOrphanedNames(america, "whole"), []);
  });

  it("restores a binary value", async () => {
    await america.call("AdoptOrphan", { prefixes: ["binary"] });
    const { secretBinary = [] } = await america.call("GetSecretValue", { secretId: "binary" });
    assert.deepEqual([...secretBinary], [255]);
  });

  it("restores a value whose version ID a later write has taken", async () => {
    const { orphans = [] } = await america.call("ListOrphans", { prefix: "retried" });
    const [clientRequestToken] = orphans.flatMap(({ versionId }) => versionId ?? []);
    await america.call("PutSecretValue", {
      secretId: "retried",
      secretString: "new",
      clientRequestToken,
    });
    await america.call("AdoptOrphan", { prefixes: ["retried"], forced: ["retried"] });
    assert.equal(await america.value("retried"), "lost");
  });

  it("only reports in a dry run that it would replace a newer value", async () => {
    await save(regions, { dry: "new" });
    const { changes } = await america.call("AdoptOrphan", { prefixes: ["dry"], dryRun: true });
    assert.deepEqual(changes, [{ name: "dry", kind: "update", changedSince: true }]);
    assert.equal(await america.value("dry"), "new");
  });

  it("must not break an environment", async () => {
    await assertRefused(
      america.call("AdoptOrphan", { prefixes: ["app/URL"] }),
      "environments_broken",
    );
    await america.call("AdoptOrphan", { prefixes: ["app/URL", "app/HOST"] });
    assert.equal(await resolvedIn(america, "app/"), "HOST=lost URL=lost");
  });

  it("is audited as its caller's batch", async () => {
    const operator = await regions.user("operator", allow("*"));
    await america.call("AdoptOrphan", { prefixes: ["audited"] }, operator);
    const [operation, caller] = america.parts.trail.operations.at(-1) ?? [];
    assert.equal(operation, "ChangeSecrets");
    assert.equal(caller?.principal.arn, operator.arn);
  });

  it("audits a read of the lost value that its dry run quotes", async () => {
    const caller: Caller = {
      principal: await regions.user("reviewer", allow("*")),
      requestId: "request-1",
      deadlineMs: america.parts.clock.monotonicMs() + 60_000,
      subject: {},
    };
    const request = { prefixes: ["app/QUOTED"], dryRun: true };
    assert.ok(america.service.dispatcher);
    const { effect } = await america.service.dispatcher.call("AdoptOrphan", caller, request);
    assert.match(JSON.stringify(effect), /MISSING/);
    assert.ok(caller.subject?.reads?.some(({ arn }) => arn.includes("app/QUOTED")));
  });
});

describe("an adoption of large values", () => {
  it("is rejected if they do not fit into one batch", async () => {
    regions = await openWithStandby({ "app/.environment": "{}" });
    // A batch is measured as JSON, in which this character takes six bytes.
    const secretString = "\u0001".repeat(64_000);
    for (const name of "ABCDEFG") await regions.create(`app/${name}`, { secretString });
    await failOverAndBack(regions);
    const adoption = regions.america.call("AdoptOrphan", { prefixes: ["app/"] });
    await assertRefused(adoption, "batch_too_large");
  });
});

/** Runs `interrupt` once, in the next scan of all orphans. An adoption has then read its own. */
function duringNextScan(interrupt: () => Promise<unknown>): void {
  const { view } = america.group;
  const records = view.records.bind(view);
  view.records = async (range) => {
    if (range.table === recordTables.orphan.name && range.prefix === "") {
      view.records = records;
      await interrupt();
    }
    return records(range);
  };
}

describe("an adoption that another call overtakes", () => {
  const adopt = () => america.call("AdoptOrphan", { prefixes: ["db"] });

  beforeEach(async () => {
    regions = await openWithStandby({ db: "old" });
    ({ america } = regions);
    await save(regions, { db: "lost" });
    await failOverAndBack(regions);
  });

  it("does not replace a value that is written meanwhile", async () => {
    duringNextScan(() => save(regions, { db: "new" }));
    await assertRefused(adopt(), "version_conflict");
    assert.equal(await america.value("db"), "new");
  });

  it("does not use an orphan that is deleted meanwhile", async () => {
    const { settings: id } = await findOrphans(america, "db");
    duringNextScan(() => america.call("DiscardOrphan", { id }));
    assert.deepEqual((await adopt()).left, ["db"]);
  });
});

describe("an adoption during a switchover", () => {
  it("creates no secret in the region that has become inactive", async () => {
    regions = await openWithStandby({ "app/.environment": "{}" });
    ({ america } = regions);
    await save(regions, { "app/NEW": "lost" });
    await failOverAndBack(regions);
    const { extensions } = america.parts;
    // The check of a definition is the last step in planning a change.
    const acceptanceOf = async () => {
      while (!(await america.call("SwitchOver", { to })).complete) await regions.settle();
    };
    Object.assign(extensions, { environments: { ...extensions.environments, acceptanceOf } });

    await assertRefused(america.call("AdoptOrphan", { prefixes: ["app/"] }), "orphans_of_replica");
  });
});

describe("an adoption after a theft", () => {
  it("makes the surviving region list the stolen value of a folder as exposed", async () => {
    regions = await ProtectedFleet.open();
    const { fleet, europe } = regions;
    const secretId = "app/db";
    const listExposed = async () => {
      const { exposures = [] } = await europe.call("ListExposures", {});
      return exposures.filter(({ kind }) => kind === "secret").map(({ name }) => name);
    };
    await regions.protect();
    await europe.call("SetStandIn", { region: from, enabled: true });
    await regions.create(secretId);
    await regions.settle();
    await save(regions, { [secretId]: "a value that the thief has read" });
    const backup = regions.america.keep();
    await europe.call("FailOver", {});
    await europe.call("ForgetRegion", { region: from, stolen: true });
    fleet.clock.advance(1_000);
    await europe.call("PutSecretValue", {
      secretId,
      secretString: "something newer",
      clientRequestToken: randomUUID(),
    });
    america = await underNewKeys(fleet, regions.america, backup);
    await regions.relink();
    await america.call("FollowIdentities", { region: to });
    await regions.compare();
    await regions.failBack();
    assert.deepEqual(await listExposed(), []);

    await america.call("AdoptOrphan", { prefixes: ["app/"], forced: [secretId] });
    await regions.settle();

    assert.deepEqual(await listExposed(), [secretId]);
  });
});
