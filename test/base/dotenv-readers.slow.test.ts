// Our .env dialects beside the real readers, in both directions, on generated values.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { after, before, describe, it } from "mocha";
import { renderDotenv, renderOrdinaryDotenv } from "../../src/base/dotenv-export.ts";
import { parseDotenv } from "../../src/base/dotenv.ts";
import { TextError } from "../../src/base/text.ts";
import { realReaders, type Variables } from "./real-readers.ts";

const seed = Number(process.env["SEED"] ?? 1);
const units = [..."an  \t\n'\"`\\#${}=:;&~é".split(""), "😀", "\\n", "${K0}", "$K0", " #", "\\\\"];
const text = (more: readonly string[] = []) =>
  fc.string({ unit: fc.constantFrom(...units, ...more), maxLength: 6 });

/** As people write them, rightly or not. Nothing in them names a command that exists. */
const files = fc
  .tuple(
    fc.constantFrom("", "", "export ", " "),
    fc.constantFrom("=", "=", "=", " = ", "= ", ": "),
    fc.constantFrom("", "'", '"'),
    text(),
    fc.constantFrom("", "", " ", " # c", "#c", ' K2="2"'),
  )
  .map(
    ([head, sign, quote, value, tail]) =>
      `K0=0\n${head}K1${sign}${quote}${value}${quote}${tail}\nK3=3\n`,
  );

describe(".env files and their real readers", () => {
  let folder: string;
  before(() => (folder = mkdtempSync(join(tmpdir(), "holdfast-dotenv-"))));
  after(() => {
    rmSync(folder, { recursive: true });
  });

  const { readers, run } = realReaders(() => folder);
  const own = (all: Variables): Variables =>
    Object.fromEntries(Object.entries(all).filter(([key]) => /^K\d+$/.test(key)));

  function unlessRejected<Result>(action: () => Result): Result[] {
    try {
      return [action()];
    } catch (error) {
      if (!(error instanceof TextError)) throw error;
      return [];
    }
  }

  for (const [name, dialect, open] of readers) {
    for (const named of [dialect, undefined]) {
      it(`writes what ${name} reads back, or says so, ${named === undefined ? "without a" : "in its"} dialect`, async function () {
        const read = open(this);
        const values = (await fc.sample(text(["\r"]), { seed, numRuns: 1_000 })).map(
          (value, at) => [`K${at}`, value] as const,
        );
        const further = name.includes("--env-file") ? "node" : dialect;
        const promised = values.filter((entry) =>
          unlessRejected(() => renderDotenv(new Map([entry]), named)).some(({ misread }) =>
            [...misread].every(([reader, keys]) => reader !== further || keys.length === 0),
          ),
        );

        const [found = {}] = read([renderDotenv(new Map(promised), named).text]);

        assert.ok(promised.length > (named === undefined ? 150 : 600), `${promised.length} values`);
        const differences = promised.filter(([key, value]) => found[key] !== value);
        assert.deepEqual(
          differences.slice(0, 8).map(([key, value]) => [value, found[key]]),
          [],
        );
      });
    }

    if (name.includes("--env-file")) continue;
    it(`reads a file as ${name} does, or rejects it`, async function () {
      const read = open(this);
      const accepted = (await fc.sample(files, { seed, numRuns: 1_500 })).flatMap((content) =>
        unlessRejected(() => ({ content, ...parseDotenv(content, dialect) })),
      );

      const found = read(accepted.map(({ content }) => content));

      assert.ok(accepted.length > 200, `${accepted.length} files`);
      const differences = accepted
        .map(({ content, variables }, at) => ({
          content,
          ours: own(Object.fromEntries(variables)),
          real: own(found[at] ?? {}),
        }))
        .filter(
          ({ ours, real }) =>
            JSON.stringify(ours) !==
            JSON.stringify(Object.fromEntries(Object.entries(real).sort())),
        );
      assert.deepEqual(differences.slice(0, 8), []);
    });
  }

  it("writes what Next.js reads back, or says so", async () => {
    const promised = (await fc.sample(text(), { seed, numRuns: 500 }))
      .map((value, at) => [`K${at + 1}`, value] as const)
      .filter((entry) =>
        unlessRejected(() => renderOrdinaryDotenv(new Map([entry]))).some(
          ({ misread }) => !misread.has("next"),
        ),
      );
    writeFileSync(join(folder, ".env"), renderOrdinaryDotenv(new Map(promised)).text);
    const require = createRequire(import.meta.url);
    const script = "JSON.stringify(require(process.argv[1]).loadEnvConfig('.').combinedEnv)";

    const found = run(process.execPath, "-p", script, require.resolve("@next/env"));

    assert.ok(promised.length > 300, `${promised.length} values`);
    assert.deepEqual(own(JSON.parse(found) as Variables), Object.fromEntries(promised));
  });

  it("reads what bash writes", async () => {
    const values = await fc.sample(text(["\r", "\x1b"]), { seed, numRuns: 300 });
    const script =
      'n=0; for v; do printf "K$((n++))=%q\\n" "$v"; export "K$n=$v"; declare -p K$((n++)); done';

    const { variables } = parseDotenv(run("/bin/bash", "-c", script, "-", ...values), "shell");

    assert.deepEqual(
      [...variables.values()],
      values.flatMap((value) => [value, value]),
    );
  });
});
