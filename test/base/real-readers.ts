// The programs that read .env files, each as a function from contents to variables.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "dotenv";
import type { Context } from "mocha";
import type { Dialect } from "../../src/base/dotenv-dialects.ts";
import { requireCondaProgram, requireProgram } from "../support/private-server.ts";

export type Variables = Record<string, string | null>;

/** They work in `folder`. */
export function realReaders(folder: () => string) {
  function run(program: string, ...args: string[]): string {
    const env = { HOME: folder(), LANG: "C.UTF-8", PATH: "/nonexistent" };
    const { status, stdout, stderr } = spawnSync(program, args, {
      cwd: folder(),
      env,
      encoding: "utf8",
    });
    assert.equal(status, 0, stderr);
    return stdout;
  }

  function saved(contents: readonly string[]): string[] {
    return contents.map((content, at) => {
      writeFileSync(join(folder(), `${at}.env`), content);
      return `./${at}.env`;
    });
  }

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
      "conda-forge's node --env-file",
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
            join(folder(), "compose.yaml"),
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

  return { readers, run };
}
