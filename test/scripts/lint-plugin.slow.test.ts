// The project's own lint rules, run by oxlint on examples of what they must report.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { folderInMemory } from "../support/temporary-folder.ts";
import { operations } from "../../src/contract/operations.ts";

/**
 * Lints `lines` as one file of src/, and returns the lines that `rule` reports. The feature `own`
 * needs `undo`, unless the file is its declaration.
 */
async function reported(rule: string, file: string, lines: readonly string[]): Promise<string[]> {
  await using folder = await folderInMemory();
  const [source, plugin] = [join(folder.path, "src", file), "scripts/lint-plugin.mjs"];
  const own = join(folder.path, "src/features/own");
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, "feature.ts"), "defineFeature({ needs: [undo] });");
  mkdirSync(dirname(source), { recursive: true });
  writeFileSync(source, lines.join("\n"));
  cpSync(join(packageFolder(), "scripts/lint-plugin.js"), join(folder.path, plugin));
  const settings = {
    jsPlugins: [`./${plugin}`],
    categories: { correctness: "off" },
    rules: { [`holdfast/${rule}`]: "error" },
  };
  writeFileSync(join(folder.path, ".oxlintrc.json"), JSON.stringify(settings));
  const oxlint = join(packageFolder(), "node_modules/oxlint/bin/oxlint");
  const { stdout } = spawnSync(process.execPath, [oxlint, "--format", "json", "src"], {
    cwd: folder.path,
    encoding: "utf8",
  });
  const { diagnostics } = JSON.parse(stdout) as {
    diagnostics: { code: string; labels: [{ span: { line: number } }] }[];
  };
  for (const { code } of diagnostics) assert.equal(code, `holdfast(${rule})`);
  return diagnostics.map(({ labels }) => lines[labels[0].span.line - 1] ?? "");
}

describe("the linter", () => {
  it("rejects every write of a client that can stop an environment, but no dry run", async () => {
    const writes = Object.entries(operations)
      .filter(([, { input }]) => JSON.stringify(input).includes("overrideProtection"))
      .map(([name]) => `client.${name.charAt(0).toLowerCase()}${name.slice(1)}({ dryRun });`);
    writes.push('import { callWithoutGuard } from "../api.ts";');
    const others = ["client.changeSecrets({ changes, dryRun: true });", "client.putGrant(grant);"];
    assert.ok(writes.length >= 12);
    const lines = [...writes, ...others];
    assert.deepEqual(await reported("no-unchecked-write", "cli/new.ts", lines), writes);
  });

  it("rejects an exported variable, whose later values a bundle would not export", async () => {
    const lines = ["export let count = 0;", "export const limit = 1;", "let own = 0;"];

    assert.deepEqual(await reported("no-mutable-export", "base/new.ts", lines), [lines[0]]);
  });

  it("refuses to compare a credential like any other value", async () => {
    const lines = [
      "shown.token === kept.token;",
      "if (signature != expected) refuse();",
      "expected !== request?.signature;",
      "utf8(secretAccessKey) === text;",
      "Buffer.from(tokenSha256).equals(hash);",
      "hash.equals(kept.secretSha256);",
      "Buffer.compare(joinToken, other) === 0;",
      "proof === other;",
      "hasSameBytes(found, tokenDigest);",
      'import { timingSafeEqual } from "node:crypto";',
    ];

    assert.deepEqual(await reported("secret-comparison", "api/credentials.ts", lines), lines);
  });

  it("lets everything else be compared, and whether there is a credential", async () => {
    const lines = [
      "shown.token === undefined;",
      'token === "";',
      "typeof password === other;",
      "tokenId === other.tokenId;",
      "secret.creationToken === token;",
      "secretId === name;",
      "isSameSecret(signature, expected);",
    ];
    const owner = ['import { timingSafeEqual } from "node:crypto";'];

    assert.deepEqual(await reported("secret-comparison", "api/credentials.ts", lines), []);
    assert.deepEqual(await reported("secret-comparison", "base/same-secret.ts", owner), []);
  });

  it("rejects an import of a feature from the core", async () => {
    const upward = ['import "../../features/leases/leases.ts";', 'import "../api/pipeline.ts";'];
    const lines = [...upward, 'import "../storage/node-store.ts";'];

    assert.deepEqual(await reported("layers", "core/services/deps.ts", lines), upward);
  });

  it("lets a feature import the core, and only the features that it needs", async () => {
    const undeclared = ['import "../webhooks/api.ts";', 'import "../../node/features.ts";'];
    const lines = [
      ...undeclared,
      'import "../../core/services/deps.ts";',
      'import "../audit-shipping/api.ts";',
      "export const own = defineFeature({ needs: [auditShipping] });",
    ];

    assert.deepEqual(await reported("layers", "features/own/feature.ts", lines), undeclared);
  });

  it("lets a feature import another only through its entrance", async () => {
    const internal = ['import "../grants/folders.ts";', 'import "../grants/shared/levels.ts";'];
    const lines = [
      ...internal,
      'import "../grants/api.ts";',
      'import "./shared/rules.ts";',
      "export const own = defineFeature({ needs: [grants] });",
    ];

    assert.deepEqual(await reported("layers", "features/own/feature.ts", lines), internal);
  });

  it("lets a feature call only the hooks that it declares, and declare no others", async () => {
    const wrong = [
      "deps.extensions.otherRegions?.isPrimaryIn(region, name);",
      "const { findSilenced } = deps.extensions;",
      "const all = deps.extensions;",
      '"watchAccess",',
    ];
    const lines = [
      "const { extensions } = deps;",
      "extensions.holdings?.length;",
      "deps.extensions.requirements;",
      ...wrong.slice(0, -1),
      'export const own = defineFeature({ calls: ["holdings",',
      ...wrong.slice(-1),
      "] });",
    ];

    assert.deepEqual(await reported("declared-hooks", "features/own/feature.ts", lines), wrong);
  });

  for (const client of ["cli", "console"]) {
    it(`lets src/${client} import only the shared code of a feature`, async () => {
      const server = ['import "../features/undo/api.ts";', 'import "../features/undo/a.ts";'];
      const lines = [...server, 'import "../features/undo/shared/plan.ts";'];

      assert.deepEqual(await reported("layers", `${client}/page.ts`, lines), server);
    });
  }

  it("lets shared code import nothing of the server or of Node.js", async () => {
    const server = [
      'import "../handlers.ts";',
      'import "../../undo/api.ts";',
      'import "../../../core/secrets/secret.ts";',
      'import "node:fs";',
    ];
    const lines = [
      ...server,
      'import "../../undo/shared/a.ts";',
      'import "../../../contract/a.ts";',
    ];

    assert.deepEqual(await reported("layers", "features/own/shared/rules.ts", lines), server);
  });

  it("lets shared code import only the shared code of the features that it needs", async () => {
    const lines = ['import "../../syncs/shared/a.ts";', 'import "../../undo/shared/a.ts";'];

    assert.deepEqual(await reported("layers", "features/own/shared/rules.ts", lines), [lines[0]]);
  });

  it("reports a second HTTP client, but not a server", async () => {
    const clients = [
      'import { request } from "node:https";',
      'import * as http from "node:http";',
      "await fetch(url);",
    ];
    const others = [
      'import { createServer } from "node:https";',
      'import type { Agent } from "node:http";',
    ];

    const lines = [...clients, ...others];
    assert.deepEqual(await reported("no-own-request", "webhooks/call.ts", lines), clients);
  });

  it("reports a bare timer loop", async () => {
    const lines = ["setInterval(poll, 1000);", "setTimeout(expire, 1000);"];

    assert.deepEqual(await reported("no-own-loop", "node/job.ts", lines), lines.slice(0, 1));
  });

  it("reports an import of a higher or a neighbouring layer", async () => {
    const lines = ['import "../api/a.ts";', 'import "../http2/b.ts";', 'import "../../base/c.ts";'];

    assert.deepEqual(await reported("layers", "core/machine/job.ts", lines), lines.slice(0, 2));
  });
});
