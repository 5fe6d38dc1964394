// The .env file that goes in is the environment that comes out. The real readers are the oracle.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { after, before, describe, it } from "mocha";
import type { Dialect } from "../../../src/base/dotenv-dialects.ts";
import { parseDotenv } from "../../../src/base/dotenv.ts";
import { realReaders, type Variables } from "../../base/real-readers.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { runHoldfast } from "../run-holdfast.ts";
import { Workspace } from "./workspace.ts";

const seed = Number(process.env["SEED"] ?? 1);
const head = "K_BASE='b \"1\"'\nK_NONE=\n";

const names = fc.constantFrom("K_UPPER", "k_lower", "k_Mixed__Case", "K_SECRET");
/** Nothing in them names a command that exists. NAME stands for the variable's own name. */
const values = fc.oneof(
  fc.constantFrom(
    ...["", "3000", '{"a":1}', '{"NAME":"x"}', '{"NAME":""}', '{"$base64":"AA=="}', "[1, 2]"],
    ...[
      '{"a":"${K_BASE}"}',
      '{"a":"{{holdfast:./K_BASE}}"}',
      "-----BEGIN K-----\nAA==\n-----END K-----",
    ],
  ),
  fc.string({
    unit: fc.constantFrom(
      ...["z", " ", "\n", "é", "#", "=", "$", "\\", "\\n", "'", '"', "{", "}", "{{", "}}", "!"],
      ...["${K_BASE}", "${K_NONE}", "{{holdfast:", "{{!holdfast:", "{{!!holdfast:", "./K_BASE"],
      "{{resolve:secretsmanager:z}}",
    ),
    maxLength: 4,
  }),
);
const lines = fc.tuple(
  names,
  fc.constantFrom("", "'", '"'),
  values,
  fc.constantFrom("", "", " # c"),
);

function own(all: Variables = {}): Variables {
  return Object.fromEntries(Object.entries(all).filter(([name]) => /^k_/i.test(name)));
}

const sampledLines = await fc.sample(lines, { seed, numRuns: 400 });

/** Those of some hundred lines that Holdfast reads as one more variable. */
function linesFor(dialect: Dialect | "ordinary"): string[] {
  return sampledLines.flatMap(([stem, quote, value, tail], at) => {
    const name = `${stem}_${at}`;
    const line = `${name}=${quote}${value.replace("NAME", name)}${quote}${tail}\n`;
    try {
      // An open quote would run on into the next line.
      const { variables, ignoredLines } = parseDotenv(`${head}${line}K_END="'"\n`, dialect);
      const isOne = variables.size === 4 && variables.get("K_END") === "'" && variables.has(name);
      return isOne && ignoredLines.length === 0 && !/^['"]/.test(quote === "" ? value : "")
        ? [line]
        : [];
    } catch {
      return [];
    }
  });
}

describe("a .env file that is imported into an environment", () => {
  let node: DevNode;
  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  const readers = realReaders(() => node.folder).readers.filter(
    ([name]) => !name.includes("--env-file"),
  );

  async function assertComesOut(text: string, flags: string[], expected: Variables) {
    const space = Workspace.project(node);
    space.write(".env", text);
    await space.ok(["import", ".env", "--yes", ...flags]);
    await space.ok("promote dev staging --yes");

    assert.deepEqual(await space.variables(), expected);
    assert.deepEqual(await space.variables("-e staging"), expected);
    assert.deepEqual(JSON.parse(await space.ok("export - --format json -e staging")), expected);
    for (const name of Object.keys(expected).filter((_, at) => at % 8 === 0)) {
      const words = ["get", "-e", `${space.app}/dev`, name];
      assert.equal((await runHoldfast(words, space)).stdout, expected[name], name);
    }
    return space;
  }

  for (const [name, dialect, open] of readers) {
    it(`comes out as ${name} reads it`, async function () {
      const read = open(this);
      const chosen = linesFor(dialect);
      const text = head + chosen.join("");
      const expected = own(read([text])[0]);
      assert.ok(chosen.length > 200, `${chosen.length} lines`);

      const space = await assertComesOut(text, ["--dialect", dialect], expected);

      const { stderr } = await space.type("export out.env");
      const misread = new RegExp(`^note +(.*): (the ${dialect} dialect|a ${dialect} that)`, "m");
      const named = misread.exec(stderr)?.[1]?.split(", ") ?? [];
      assert.ok(named.length < chosen.length / 4, stderr);
      if (named.length > 0) await space.ok(["unset", ...named]);
      await space.ok("export rest.env");
      const rest = Object.entries(expected).filter(([key]) => !named.includes(key));
      const exported = readFileSync(join(space.root, "rest.env"), "utf8");
      assert.deepEqual(own(read([exported])[0]), Object.fromEntries(rest));
    });
  }

  it("needs no dialect, and then comes out as the readers agree, or as one of them reads it", async function () {
    const opened = readers.slice(0, 3).map(([, , open]) => open(this));
    const chosen = linesFor("ordinary");
    const text = head + chosen.join("");
    const ours = Object.fromEntries(parseDotenv(text, "ordinary").variables);
    // Compose rejects a whole file for a malformed variable.
    const found = opened.map((read, at) =>
      own(
        read([
          at === 2 ? head + chosen.filter((line) => !/\$(?!\{K_)/.test(line)).join("") : text,
        ])[0],
      ),
    );

    assert.ok(chosen.length > 250, `${chosen.length} lines`);
    for (const [name, value] of Object.entries(ours)) {
      const readings = found.map((all) => all[name]);
      assert.ok(readings.includes(value), JSON.stringify({ name, value, readings }));
    }
    assert.deepEqual(Object.keys(ours), Object.keys(found[0] ?? {}));
    await assertComesOut(text, [], ours);
  });
});
