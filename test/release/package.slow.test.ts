import assert from "node:assert/strict";
import { execFile, fork } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
  renameSync,
} from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { nodeOptionsFor } from "../../src/contract/local/node-options.ts";
import { enginesByName } from "../../src/features/rotation/engines/engines-by-name.ts";
import type { TargetResponse } from "../../src/features/rotation/engines/target-process.ts";
import {
  installedFromTarball,
  recipeFolders,
  type InstalledPackage,
} from "../support/installed-package.ts";
import { requireCondaProgram } from "../support/private-server.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";

const run = promisify(execFile);

/** Each licence text follows the packages that have it, one on each line. */
function noticesIn(notices: string) {
  return notices.split(/^={100}\n/m).map((text) => {
    const titles = text.slice(0, text.indexOf("\n\n"));
    return { text, packages: titles.match(/^\S+ \d\S*(?= \()/gm) ?? [] };
  });
}

describe("the package, installed from its tarball", () => {
  let installed: InstalledPackage;
  /** A project of these tests, with the installation's node_modules. */
  let project: TemporaryFolder;

  before(async () => {
    installed = await installedFromTarball();
    project = await temporaryFolder();
    symlinkSync(join(installed.project, "node_modules"), join(project.path, "node_modules"));
  });

  after(() => project[Symbol.asyncDispose]());

  const node = async (...args: readonly string[]): Promise<string> =>
    (await run(process.execPath, args, { cwd: project.path })).stdout.trim();

  it("takes at most 70 MB of disk with its dependencies", async () => {
    const { stdout } = await run("du", ["-sk", installed.project]);
    assert.ok(parseInt(stdout) * 1024 <= 70e6, `${parseInt(stdout)} KiB`);
  });

  it("has commands that run", async () => {
    const { version, bin } = JSON.parse(
      readFileSync(join(packageFolder(), "package.json"), "utf8"),
    ) as {
      readonly version: string;
      readonly bin: Readonly<Record<string, string>>;
    };
    assert.equal((await run(installed.command, ["--version"])).stdout, `${version}\n`);
    for (const name of Object.keys(bin)) {
      assert.match((await run(join(installed.bin, name), ["--help"])).stdout, /usage/i);
    }
  });

  it("has the .proto files, the recipes and the manual", () => {
    for (const folder of ["proto", ...recipeFolders, "docs"]) {
      const list = (root: string): unknown[] =>
        readdirSync(join(root, folder), { recursive: true }).sort();
      assert.deepEqual(list(installed.folder), list(packageFolder()));
    }
    for (const file of ["README.md", "CHANGELOG.md", "LICENSE"]) {
      assert.ok(existsSync(join(installed.folder, file)), file);
    }
  });

  it("lists every bundled package in its SBOM", () => {
    const read = (file: string): string =>
      readFileSync(join(installed.folder, "dist", file), "utf8");
    const { bomFormat, components } = JSON.parse(read("sbom.cdx.json")) as {
      bomFormat: string;
      components: { name: string; version: string; purl: string }[];
    };
    const noticed = noticesIn(read("THIRD-PARTY-NOTICES.txt")).flatMap(({ packages }) => packages);

    assert.equal(bomFormat, "CycloneDX");
    assert.ok(components.some(({ purl }) => purl.startsWith("pkg:npm/%40grpc/grpc-js@")));
    assert.deepEqual(
      new Set(components.map(({ name, version }) => `${name} ${version}`)),
      new Set(noticed),
    );
  });

  it("has the licences of the code that it bundles", () => {
    const notices = readFileSync(join(installed.folder, "dist/THIRD-PARTY-NOTICES.txt"), "utf8");
    for (const name of [
      "pg",
      "mysql2",
      "mongodb",
      "@redis/client",
      "tedious",
      "oracledb",
      "zod",
      "@grpc/grpc-js",
    ]) {
      const notice = noticesIn(notices).find(({ packages }) =>
        packages.some((each) => each.startsWith(`${name} `)),
      );
      assert.match(notice?.text ?? `no notice for ${name}`, /Copyright|Apache License/);
    }
  });

  // `import { z }` defeats tree shaking, and every start of a node would parse all the locales.
  it("bundles only the parts of zod that it uses", () => {
    const chunks = join(packageFolder(), "dist/bundled/chunks");
    const code = readdirSync(chunks, { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".cjs.map"))
      .map((name) => readFileSync(join(chunks, name), "utf8"));
    const locales = new Set(code.join("").match(/(?<=zod\/v4\/locales\/)[\w-]+/g));
    assert.deepEqual([...locales], ["en"]);
  });

  for (const [group, options] of Object.entries({ cli: [], node: nodeOptionsFor("") })) {
    it(`has only code caches that V8 accepts for the ${group} chunks`, async () => {
      const bundled = join(installed.folder, "dist/bundled");
      const program = `
        const { compile, runtime } = require(process.argv[1]);
        process.chdir(process.argv[2]);
        const cacheOf = (name) => fs.readFileSync(path.join(runtime, name + ".cache"));
        const names = fs.readdirSync(runtime).map((name) => path.basename(name, ".cache"));
        [...new Set(names.map((name) => compile(name, cacheOf(name)).cachedDataRejected))].join()`;
      const args = [join(bundled, "load.cjs"), join(bundled, "chunks", group)];
      assert.equal(await node(...options, "-p", program, ...args), "false");
    });
  }

  it("runs without its code cache: with other V8 options, and on another Node.js", async function () {
    const help = [installed.command, "secret", "get", "--help"];
    assert.match(await node("--max-old-space-size=300", ...help), /^Usage: /);
    assert.match((await run(requireCondaProgram(this, "nodejs", "node"), help)).stdout, /^Usage: /);
  });

  it("runs after a clean-up has deleted a file of that cache", async () => {
    const chunks = join(installed.folder, "dist/bundled/chunks/cli");
    const caches = readdirSync(chunks, { recursive: true, encoding: "utf8" });
    const file = join(chunks, caches.find((name) => name.endsWith("program.cjs.cache")) ?? "");

    renameSync(file, `${file}.away`);
    const version = await node(installed.command, "--version").finally(() => {
      renameSync(`${file}.away`, file);
    });

    assert.match(version, /^\d+\./);
  });

  it("has libsodium for this platform", async () => {
    const sodium = JSON.stringify(join(installed.folder, "dist/bundled/sodium-native"));
    assert.equal(await node("-p", `require(${sodium}).crypto_secretbox_KEYBYTES`), "32");
  });

  it("exports the same client to ESM and CommonJS", async () => {
    const exported = Object.keys(await import("../../src/client/client.ts"));
    const program = `
      import * as imported from "holdfast/client";
      import { createRequire } from "node:module";
      const required = createRequire(process.cwd() + "/")("holdfast/client");
      new imported.HoldfastClient({ endpoints: ["127.0.0.1:1"], token: "hft_x" }).close();
      console.log(Object.keys(required).filter((name) => required[name] === imported[name]).sort().join());`;
    const flags = ["--no-experimental-require-module", "--input-type=module"];
    assert.equal(await node(...flags, "-e", program), exported.sort().join());
  });

  it("loads no server code with the client", async () => {
    const loaded = await node(
      "-p",
      'require("holdfast/client"); Object.keys(require.cache).join("\\n")',
    );
    const own = loaded.split("\n").filter((file) => file.startsWith(installed.folder));
    assert.deepEqual(own, [join(installed.folder, "dist/client/client.cjs")]);
    assert.doesNotMatch(loaded, /level|\.node$/m);
    // The bundler names each module in a comment.
    const modules = readFileSync(own[0] ?? "", "utf8").matchAll(/^\/\/ src\/(\w+)\//gm);
    const folders = new Set(Array.from(modules, ([, folder]) => folder));
    assert.deepEqual([...folders].sort(), ["base", "client", "contract", "generated"]);
  });

  for (const [module, moduleResolution] of [
    ["nodenext", "nodenext"],
    ["node16", "node16"],
    ["preserve", "bundler"],
  ] as const) {
    it(`has types for ESM and CommonJS under ${moduleResolution}`, async () => {
      const program = `
        import { HoldfastClient } from "holdfast/client";
        export async function read(client: HoldfastClient): Promise<string | undefined> {
          // @ts-expect-error The types are not \`any\`.
          await client.getSecretValue({ secretId: 1 });
          return (await client.getSecretValue({ secretId: "a" })).secretString;
        }`;
      const files = ["app.mts", "app.cts"];
      for (const file of files) writeFileSync(join(project.path, file), program);
      const compilerOptions = {
        module,
        moduleResolution,
        strict: true,
        noEmit: true,
        types: ["node"],
      };
      writeFileSync(
        join(project.path, "tsconfig.json"),
        JSON.stringify({ compilerOptions, files }),
      );
      const compiler = join(packageFolder(), "node_modules/typescript-native/bin/tsc");
      const output = await node(compiler).catch((error: unknown) => JSON.stringify(error));
      assert.equal(output, "");
    });
  }

  // The tests of the rotation functions run the same bundles, but next to the checkout's packages.
  it("has a driver for every database, which needs nothing outside the package", async () => {
    let connections = 0;
    const server = createServer((socket) => {
      connections += 1;
      socket.end();
      socket.on("error", () => undefined).resume();
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const program = join(
      installed.folder,
      "dist/bundled/features/rotation/engines/target-process-main.js",
    );
    const child = fork(program, [`${process.pid}`], { execArgv: [] });
    try {
      for (const engine of enginesByName.keys()) {
        const before = connections;
        const login = {
          host: "127.0.0.1",
          port,
          username: "app",
          password: "secret",
          dbname: "db",
          tls: "off",
        };
        child.send({ kind: "open", engine, login });
        const [answer] = (await Promise.race([once(child, "message"), once(child, "exit")])) as [
          TargetResponse,
        ];
        assert.match(JSON.stringify(answer), /"failure":"transport"/, engine);
        assert.doesNotMatch(
          JSON.stringify(answer),
          /is not a|not defined|undefined|Cannot find/,
          engine,
        );
        assert.ok(connections > before, `${engine} connected`);
      }
    } finally {
      child.kill("SIGKILL");
      server.close();
    }
  });
});
