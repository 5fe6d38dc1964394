// How the server compares shares with definitions, in a change's effect and for `doctor`.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { checkShares } from "../../../src/contract/health/shares.ts";
import { findHazards } from "../../../src/features/environments/shared/effect-hazards.ts";
import { effectRows } from "../../../src/features/environments/shared/effect.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { copyWorld, type CopyWorld } from "../environments/shared/copy-world.ts";
import { define, put } from "../environments/shop.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { isShareNeeded } from "../../../src/features/grants/api.ts";
import { callOn } from "../../core/services/access/known-user.ts";

describe("a share", () => {
  let world: CopyWorld;
  const store = (...changes: SecretChange[]) => world.admin.changeSecrets({ changes });
  const redefine = (folder: string, definition: object) =>
    put(`${folder}.environment`, JSON.stringify(definition));
  const warningsOf = async (change: SecretChange, client = world.admin) => {
    const request = { changes: [change], dryRun: true, withEffect: true };
    const { effect = { environments: [] } } = await client.changeSecrets(request);
    const remarks = effectRows(effect).filter(({ kind }) => kind === "warning");
    const hazards = findHazards(effect).filter(({ code }) => code === "opened_by_share");
    return [...remarks.map(({ text }) => text), ...hazards.map(({ message }) => message)].join(
      "\n",
    );
  };
  const doctor = async (more: object = {}) => {
    const findings = await checkShares((request) =>
      world.admin.listGrants({ ...request, ...more }),
    );
    return findings.map(({ status, message }) => `${status}: ${message}`).join("\n");
  };

  beforeEach(async () => {
    world = await copyWorld();
    await world.grant("readers/api/prod/", "read", "shared/");
  });

  it("is not called unused while the index is being rebuilt", async () => {
    await world.grant("readers/web/", "read", "shared/");
    world.node.group.view.isIndexComplete = () => false;
    const share = { readersOf: "web/", prefix: "shared/" };
    const call = { ...callOn(world.node), keyring: requireKeyring(world.node.parts.keys) };
    assert.equal(await isShareNeeded(call, share), undefined);
  });

  describe("in the effect of a change", () => {
    it("is named if the change removes its source", async () => {
      assert.match(await warningsOf(redefine("api/prod/", {})), /^shared\/ stays shared with/);
    });

    it("is named if the change deletes the environment", async () => {
      const change = { name: "api/prod/.environment", action: "delete" };
      assert.match(await warningsOf(change), /^shared\/ stays shared with/);
    });

    it("is not named while the definition keeps its source", async () => {
      const kept = redefine("api/prod/", { include: ["shared/"], offline: "1d" });
      assert.equal(await warningsOf(kept), "");
    });

    it("is not named while another environment in its readers' folder needs it", async () => {
      await store(define("api/prod/eu/", { include: ["shared/"] }));
      assert.equal(await warningsOf(redefine("api/prod/", {})), "");
    });

    it("is named if it would open a new environment", async () => {
      assert.match(
        await warningsOf(define("shared/eu/")),
        /would open shared\/eu\/ to the readers of api/,
      );
    });

    it("is not named to a caller who may not list it", async () => {
      await world.grant("user/dana", "write", "shared/eu/");
      assert.equal(await warningsOf(define("shared/eu/"), world.as(world.dana)), "");
    });
  });

  describe("for doctor", () => {
    it("is fine while an environment needs it", async () => {
      assert.match(await doctor(), /^ok: /);
    });

    it("is fine if an included environment uses its source", async () => {
      await store(put("keys/MAIL"), redefine("api/staging/", { uses: ["keys/MAIL"] }));
      await world.grant("readers/api/previews/", "read", "keys/MAIL");
      assert.match(await doctor(), /^ok: /);
    });

    it("is a warning if no environment needs it", async () => {
      await store(redefine("api/prod/", {}));
      assert.match(await doctor(), /^warning: The share of shared\/ .* needed by no environment/);
    });

    it("is a warning if it opens another environment", async () => {
      await store(define("shared/eu/"));
      assert.match(await doctor(), /^warning: .* also opens shared\/eu\//);
    });

    it("is a warning if it bypasses an approval rule", async () => {
      await world.admin.putApprovalRule({ prefix: "shared/", level: "read" });
      assert.match(await doctor(), /^warning: .* bypasses the approval rules on shared\//);
    });

    it("is not called fine by a server that does not check it", async () => {
      assert.match(await doctor({ checkShares: undefined }), /^skipped: .*did not compare/);
    });
  });
});
