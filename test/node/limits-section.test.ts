import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { describe, it } from "mocha";
import { regenerate } from "../../scripts/docs/pages.ts";
import { sections } from "../../scripts/docs/sections.ts";
import { hex } from "../../src/base/bytes.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { limitNames } from "../../src/contract/limit-names.ts";
import { limitsSection, markOfLimits, serviceLimits } from "../../src/node/config/sections.ts";
import { callNames, operations } from "../../src/contract/operations.ts";
import { defaultRequestRates } from "../../src/core/services/rate-limits.ts";
import { startWholeNode } from "../conformance/one-node-region.ts";

const page = regenerate(
  readFileSync(join(packageFolder(), "docs/reference/limits.md"), "utf8"),
  sections,
);

/** The rows of the table whose first heading is this, by their first cell. */
function tableOf(heading: string): ReadonlyMap<string, readonly string[]> {
  const lines = page.split("\n");
  const first = lines.findIndex((line) => line.startsWith(`| \`${heading}\``));
  assert.notEqual(first, -1, heading);
  const end = lines.findIndex((line, at) => at > first && !line.startsWith("|"));
  const rows = lines.slice(first + 2, end).map((line) =>
    line
      .split("|")
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
  return new Map(rows.map(([name = "", ...cells]) => [name.replaceAll("`", ""), cells]));
}

describe("the limits in the manual", () => {
  const defaults: Record<string, Record<string, number>> = limitsSection.parse({});
  for (const [section, fields] of Object.entries(defaults)) {
    it(`are those of ${section}, with their defaults`, () => {
      const table = tableOf(section);

      assert.deepEqual([...table.keys()].sort(), Object.keys(fields).sort());
      for (const [field, value] of Object.entries(fields)) {
        assert.equal(table.get(field)?.[0], String(value), field);
      }
    });
  }

  it("name the operations that each counts", () => {
    const table = tableOf("requestsPerSecond");

    for (const [operation, { rate: group }] of Object.entries(operations)) {
      const counted = table.get(group)?.[1] ?? "";
      const isInternal = !callNames.some((name) => name === operation);
      assert.equal(
        counted.split(", ").includes(operation),
        !isInternal,
        `${group} counts ${operation}`,
      );
    }
  });

  it("explain every value of the limit label", () => {
    const missing = limitNames.filter(
      (name) => !name.endsWith("_rate") && !page.includes(`\`${name}\``),
    );

    assert.deepEqual(missing, []);
  });
});

describe("serviceLimits", () => {
  it("has the quotas of AWS when nothing else is said", () => {
    const { quotas, requestsPerSecond } = limitsSection.parse({});

    assert.deepEqual(serviceLimits(quotas), {
      secret: { versions: 100, labels: 20, tags: 50 },
      secretsPerRegion: 500_000,
    });
    assert.deepEqual(requestsPerSecond, defaultRequestRates);
  });
});

describe("markOfLimits", () => {
  const markOf = (given: unknown): string => hex(markOfLimits(limitsSection.parse(given)));

  it("is the same for limits that are, however they are written", () => {
    const written = {
      requestsPerSecond: { status: 5, changeSecret: 50 },
      quotas: { tagsPerSecret: 9 },
    };
    const again = {
      quotas: { tagsPerSecret: 9, labelsPerSecret: 20 },
      requestsPerSecond: { status: 5 },
    };
    assert.equal(markOf(written), markOf(again));
  });

  it("is another for each limit that is another", () => {
    const marks = [{}, { quotas: { tagsPerSecret: 9 } }, { requestsPerSecond: { status: 9 } }].map(
      markOf,
    );
    assert.equal(new Set(marks).size, 3);
  });
});

describe("limits.connections", () => {
  for (const connections of [{ total: 2 }, { perAddress: 2 }]) {
    it(`closes the third connection to each port with ${JSON.stringify(connections)}`, async () => {
      await using whole = await startWholeNode(undefined, { connections });

      for (const port of [Number(whole.grpc.split(":")[1]), whole.httpsPort]) {
        const options = {
          host: "127.0.0.1",
          port,
          ca: whole.tls.cert,
          ALPNProtocols: ["h2", "http/1.1"],
        };
        const open = async () => {
          const socket = connect(options);
          await once(socket, "secureConnect");
          return socket;
        };
        const admitted = [await open(), await open()];

        await assert.rejects(open(), { code: /ECONNRESET|EPIPE/ });
        for (const socket of admitted) socket.destroy();
      }
    });
  }
});
