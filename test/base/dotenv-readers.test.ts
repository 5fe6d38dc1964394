// Our .env dialects beside the real readers, in both directions, on generated values.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "dotenv";
import fc from "fast-check";
import { after, before, describe, it, type Context } from "mocha";
import type { Dialect } from "../../src/base/dotenv-dialects.ts";
import { renderDotenv } from "../../src/base/dotenv-export.ts";
import { parseDotenv } from "../../src/base/dotenv.ts";
import { TextError } from "../../src/base/text.ts";
import { requireCondaProgram, requireProgram } from "../support/private-server.ts";

type Variables = Record<string, string | null>;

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

  function run(program: string, ...args: string[]): string {
    const env = { HOME: folder, LANG: "C.UTF-8", PATH: "/nonexistent" };
    const { status, stdout, stderr } = spawnSync(program, args, {
      cwd: folder,
      env,
      encoding: "utf8",
    });
    assert.equal(status, 0, stderr);
    return stdout;
  }

  function saved(contents: readonly string[]): string[] {
    return contents.map((content, at) => {
      writeFileSync(join(folder, `${at}.env`), content);
      return `./${at}.env`;
    });
  }

  const own = (all: Variables): Variables =>
    Object.fromEntries(Object.entries(all).filter(([key]) => /^K\d+$/.test(key)));
  const node = (program: string) => (contents: readonly string[]) =>
    saved(contents).map(
      (file) =>
        JSON.parse(
          run(program, `--env-file=${file}`, "-p", "JSON.stringify(process.env)"),
        ) as Variables,
    );

  type Reader = (contents: readonly string[]) => readonly Variables[];
  const readers: readonly (readonly [name: string, Dialect, (test: Context) => Reader])[] = [
    ["dotenv", "dotenv", () => (contents) => contents.map((content) => parse(content))],
    ["node --env-file", "dotenv", () => node(process.execPath)],
    [
      "the newest node --env-file",
      "dotenv",
      (test) => node(requireCondaProgram(test, "nodejs", "node")),
    ],
    [
      "python-dotenv",
      "python",
      (test) => {
        const python = requireCondaProgram(test, "python-dotenv", "python");
        const script =
          "import dotenv, json, sys; print(json.dumps([dotenv.dotenv_values(f) for f in sys.argv[1:]]))";
        return (contents) =>
          JSON.parse(run(python, "-c", script, ...saved(contents))) as Variables[];
      },
    ],
    [
      "Compose",
      "compose",
      (test) => {
        const install = "micromamba create -y -p /opt/platform -c conda-forge docker-compose";
        const compose = requireProgram(test, {
          places: ["/opt/platform/bin/docker-compose"],
          install,
        });
        return (contents) => {
          const services = saved(contents).map(
            (file, at) => [`s${at}`, { image: "x", env_file: file }] as const,
          );
          writeFileSync(
            join(folder, "compose.yaml"),
            JSON.stringify({ name: "p", services: Object.fromEntries(services) }),
          );
          // It prints a file that it could read again, with each $ doubled.
          const printed = run(compose, "config", "--format", "json").replaceAll("$$", "$");
          const config = JSON.parse(printed) as {
            services: Record<string, { environment: Variables }>;
          };
          return services.map(([name]) => config.services[name]?.environment ?? {});
        };
      },
    ],
    [
      "bash",
      "shell",
      () => (contents) =>
        run(
          "/bin/bash",
          "-c",
          'for f; do (set -a; . "$f"; /usr/bin/env -0; printf "\\1"); done',
          "-",
          ...saved(contents),
        )
          .split("\x01")
          .slice(0, -1)
          .map(
            (all) =>
              Object.fromEntries(all.split("\0").map((each) => each.split(/=([^]*)/))) as Variables,
          ),
    ],
  ];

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
      it(`writes what ${name} reads back, or says so, ${named === undefined ? "without a" : "in its"} dialect`, function () {
        const read = open(this);
        const values = fc
          .sample(text(["\r"]), { seed, numRuns: 1_000 })
          .map((value, at) => [`K${at}`, value] as const);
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
    it(`reads a file as ${name} does, or rejects it`, function () {
      const read = open(this);
      const accepted = fc
        .sample(files, { seed, numRuns: 1_500 })
        .flatMap((content) =>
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

  it("reads what bash writes", () => {
    const values = fc.sample(text(["\r", "\x1b"]), { seed, numRuns: 300 });
    const script =
      'n=0; for v; do printf "K$((n++))=%q\\n" "$v"; export "K$n=$v"; declare -p K$((n++)); done';

    const { variables } = parseDotenv(run("/bin/bash", "-c", script, "-", ...values), "shell");

    assert.deepEqual(
      [...variables.values()],
      values.flatMap((value) => [value, value]),
    );
  });
});
