// The oracle of the checks `certificates`, `unsealing`, `restart` and `backups` is to do what they
// promise: the node is restarted, and the backup is restored.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { HoldfastClient } from "../../../src/client/client.ts";
import type { HealthFinding } from "../../../src/generated/public-contract.ts";
import { startDevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { startWholeNode, type WholeNode } from "../../conformance/one-node-region.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { until } from "../../support/waiting.ts";
import { breakages, harmlessChanges, NodeFiles } from "./breakages.ts";
import { findingsOf } from "./drill.ts";

function isOk(findings: readonly HealthFinding[], name: string): boolean {
  const found = findings.filter(({ check }) => check === name);
  return found.length > 0 && found.every(({ status }) => status === "ok");
}

describe("what doctor says of a node's next start", () => {
  /** Resolves when the node has unsealed itself, or has failed to. */
  async function isUnsealed({ node }: WholeNode): Promise<boolean> {
    const { keys } = node.services;
    await until("it has tried its key", () => {
      const status = keys.status();
      return status.kind === "open" || !status.reason.includes("no keys yet");
    });
    return keys.status().kind === "open";
  }

  async function restartsAndServes(whole: WholeNode, files: NodeFiles): Promise<boolean> {
    try {
      await whole.restart(() => undefined);
    } catch {
      return false;
    }
    const ca = readFileSync(files.at("server.crt"), "utf8");
    const { token } = whole.credentials;
    using client = new HoldfastClient({ endpoints: [whole.grpc], ca, token, deadlineMs: 5_000 });
    return (await isUnsealed(whole)) && (await client.clusterStatus().then(Boolean, () => false));
  }

  async function doctorAfter(whole: WholeNode, change: (files: NodeFiles) => unknown) {
    const files = new NodeFiles(whole.folder);
    assert.ok(await isUnsealed(whole));
    files.write("client-ca.crt", whole.tls.cert);
    const environment = {
      HOLDFAST_ENDPOINT: whole.grpc,
      HOLDFAST_TOKEN: whole.credentials.token,
      HOLDFAST_CA_FILE: files.at("client-ca.crt"),
    };
    await change(files);
    const findings = await findingsOf(runHoldfast(["doctor", "-o", "json"], { environment }));
    return { files, findings };
  }

  for (const { when, check, cause, needsData } of breakages) {
    it(`is not ok when ${when}, and the restart does fail`, async () => {
      await using whole = await startWholeNode();

      const { files, findings } = await doctorAfter(whole, cause);

      assert.equal(await restartsAndServes(whole, files), false);
      assert.equal(isOk(findings, check), false);
      assert.ok(findings.some((each) => each.check === check && each.status === "error"));
      if (needsData) return;
      await whole.stop();
      const local = await runHoldfast(["doctor", "--config", files.at("config.json")], {});
      assert.equal(local.exitCode, 1, local.stdout);
    });
  }

  for (const [when, change] of Object.entries(harmlessChanges)) {
    it(`is ok when ${when}, and the node does restart`, async () => {
      await using whole = await startWholeNode();

      const { files, findings } = await doctorAfter(whole, change);

      for (const check of ["certificates", "unsealing", "restart"]) {
        assert.ok(isOk(findings, check), check);
      }
      assert.equal(await restartsAndServes(whole, files), true);
    });
  }
});

const damages: Readonly<Record<string, (file: string) => void>> = {
  "is intact": () => undefined,
  "is cut short": (file) => {
    truncateSync(file, 100);
  },
  "has a flipped bit": (file) => {
    const bytes = readFileSync(file);
    const middle = bytes.length >> 1;
    bytes.writeUInt8(bytes.readUInt8(middle) ^ 1, middle);
    writeFileSync(file, bytes);
  },
  "is gone": rmSync,
};

describe("what doctor says of the backups", () => {
  for (const [state, damage] of Object.entries(damages)) {
    it(`is ok only if they restore, after the newest ${state}`, async () => {
      await using folder = await temporaryFolder();
      const clock = new MovableClock();
      const backup = { to: folder.path, every: "168h" };
      await using node = await startDevNode({ clock, settings: { backup } });
      const { environment } = node;
      const saysOk = async () =>
        isOk(await findingsOf(runHoldfast(["doctor", "-o", "json"], { environment })), "backups");
      await until("there is a backup", saysOk);
      for (const name of readdirSync(folder.path)) damage(join(folder.path, name));
      clock.advance(30_000);
      // An empty folder looks like a share that is not mounted, until the operator says otherwise.
      if (state === "is gone") {
        let id: string | undefined;
        await until("doctor names the follow-up", async () => {
          const { stdout } = await runHoldfast(["doctor"], { environment });
          id = /--dismiss (backup-folder:[\w-]+)/.exec(stdout)?.[1];
          return id !== undefined;
        });
        await node.holdfast(`doctor --dismiss ${String(id)}`);
      }

      await until("doctor says ok", saysOk);

      const unsealFile = join(node.folder, "node/unseal.key");
      await using restored = await startDevNode({ restore: { file: folder.path, unsealFile } });
      assert.equal((await restored.client.clusterStatus()).locked, false);
    });
  }
});
