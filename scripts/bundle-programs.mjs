// Bundles the programs into dist/bundled, in the form that starts fastest:
//
//   NAME.js                   the entry point, which only calls the loader
//   holdfast.cjs              the entry point of the command
//   load.cjs                  the loader (scripts/load-bundle.cjs)
//   chunks/GROUP/*.cjs        the code; what `import()` names, such as a driver, loads on demand
//   chunks/GROUP/RUNTIME/     V8's compiled form of each chunk but the large drivers
//
// The chunks are CommonJS, because the loader gives their cache to `vm.Script`, which cannot
// compile an ES module. So a program cannot use top-level await.
import { execFile } from "node:child_process";
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { promisify } from "node:util";
import { build } from "rolldown";
import { transform } from "esbuild";
import { nodeOptionsFor } from "../src/contract/local/node-options.ts";

const bundled = "dist/bundled";

/** Like Node.js, this keeps `import { type A } from "a"` for its side effects. */
export const asNodeStrips = { typescript: { onlyRemoveTypeImports: true } };

/**
 * Node.js takes several milliseconds to start its loader of ES modules, which this avoids. The
 * first line lacks the `--` of src/cli/main.ts, because Alpine's `env` has no -S, and a shell in
 * between would drop variables such as `app.name`. install.sh adds it where it can.
 */
const commandEntry = `#!/usr/bin/env node
require("./load.cjs").load("cli", "./cli.program.cjs").main();
`;

/** Large libraries and generated code, which would otherwise not be minified. */
const separateChunks = {
  cli: [
    { name: "aws-sdk", test: /node_modules.@(aws-sdk|smithy)/ },
    { name: "yaml", test: /node_modules.yaml\b/ },
    { name: "pino", test: /node_modules.pino\b/ },
  ],
  node: [
    // Drivers need these two without the generated code.
    { name: "long", test: /node_modules.long\b/ },
    { name: "bytes", test: /src.base.bytes\.ts/ },
    // The settings must run before the codecs, which read them while they load.
    {
      name: "generated",
      test: new RegExp(`^${RegExp.escape(resolve("src/generated"))}|protobuf-settings`),
    },
    { name: "parsers", test: /node_modules.(yaml|zod)\b/ },
    { name: "grpc", test: /node_modules.@grpc/ },
    { name: "telemetry", test: /node_modules.(pino|prom-client)\b/ },
  ],
};

/** Returns the bundled files of the programs that are shipped. */
export async function bundlePrograms() {
  const all = findPrograms();
  const commandLine = all.filter((program) => program.startsWith("cli/"));
  const node = all.filter((program) => !commandLine.includes(program));
  cpSync("scripts/load-bundle.cjs", `${bundled}/load.cjs`);
  writeFileSync(`${bundled}/holdfast.cjs`, commandEntry, { mode: 0o755 });
  const inputs = await Promise.all([bundleGroup("cli", commandLine), bundleGroup("node", node)]);
  await Promise.all([bundleLocalCluster(), copyEntryPoints()]);
  return inputs.flat();
}

/** `npm stop` runs this build, so it works while the sources are broken. */
async function bundleLocalCluster() {
  await build({
    ...inputOptions(),
    input: "cluster/local/supervisor-main.ts",
    output: { file: "dist/supervisor.js", sourcemap: true, codeSplitting: false },
  });
  await build({
    ...inputOptions(),
    input: "cluster/local/command-main.ts",
    external: /^[^./]/,
    output: { file: "dist/cluster/local/command-main.js", codeSplitting: false },
  });
}

/** Node.js strips no types below node_modules, so the package needs these as JavaScript. */
async function copyEntryPoints() {
  for (const source of globSync(["src/{cli,server}/main.ts", "src/node/key-programs/*-main.ts"])) {
    const { code } = await transform(readFileSync(source), { loader: "ts" });
    const file = join("dist", source.replace(/ts$/, "js"));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, code, { mode: code.startsWith("#!") ? 0o755 : 0o644 });
  }
}

/**
 * Programs of one group share their chunks.
 *
 * @param {"cli" | "node"} group
 * @param {string[]} programs
 */
async function bundleGroup(group, programs) {
  const dir = `${bundled}/chunks/${group}`;
  const { output } = await build({
    ...inputOptions(),
    input: Object.fromEntries(
      programs.map((program) => [program.replaceAll("/", "."), `src/${program}.ts`]),
    ),
    preserveEntrySignatures: "allow-extension",
    output: {
      dir,
      format: "cjs",
      strict: true,
      dynamicImportInCjs: false,
      entryFileNames: "[name].cjs",
      chunkFileNames: "[name]-[hash].cjs",
      codeSplitting: { groups: separateChunks[group] },
      comments: false,
      footer: group === "node" ? plainExports : "",
      // Local variables and `#private` members get short names. A stack trace still names its
      // classes, functions and public methods, and points to a line of readable code.
      minify: {
        compress: false,
        mangle: { toplevel: false, keepNames: true },
        codegen: { removeWhitespace: false },
      },
      // One other character would double the memory that a chunk's source takes.
      charset: "ascii",
      sourcemap: true,
      sourcemapExcludeSources: true,
    },
  });
  const chunks = output.filter((file) => file.type === "chunk");
  for (const chunk of chunks.filter(({ isEntry }) => isEntry)) writeEntryPoint(group, chunk);
  const cached = chunks.filter((chunk) => !isLargeDriver(chunk)).map(({ fileName }) => fileName);
  const compile = ["scripts/write-code-cache.mjs", dir, ...cached];
  const eager = eagerChunks(chunks).map((name) => `--eager=${name}`);
  // V8 rejects a cache that was made with other options.
  const args = group === "cli" ? [...compile, ...eager] : [...nodeOptionsFor(""), ...compile];
  await promisify(execFile)(process.execPath, args);
  return chunks.flatMap(({ moduleIds }) => moduleIds.map((id) => relative(".", id)));
}

/**
 * Rolldown exports each name of a shared chunk through a getter, in case its value changes. Much of
 * a node's request path is in such a chunk, and the getters cost a few percent of every call. Our
 * modules export only constants, which the linter enforces, so their chunks export the values.
 *
 * @param {import("rolldown").RenderedChunk} chunk
 */
function plainExports({ isEntry, isDynamicEntry, moduleIds, exports }) {
  if (isEntry || isDynamicEntry || !moduleIds.some(isOurModule)) return "";
  return `module.exports = { ${exports.map((name) => `${name}: exports.${name}`).join(", ")} };`;
}

/** @param {string} id */
function isOurModule(id) {
  return id.startsWith(resolve("src"));
}

/**
 * The caches of these drivers would add 3 MB to the package, and save a rotation only about 20 ms.
 *
 * @param {import("rolldown").OutputChunk} chunk
 */
function isLargeDriver({ moduleIds }) {
  return moduleIds.some((id) => /node_modules.(@redis|mongodb|mysql2|oracledb)\b/.test(id));
}

/**
 * Compiling every function in advance makes a cache four times as large. That pays off for a
 * command, but not for a node, for administration, or for large libraries that few commands load.
 *
 * @param {import("rolldown").OutputChunk[]} chunks
 */
function eagerChunks(chunks) {
  const isRare = (/** @type {string} */ id) =>
    /node_modules.(@aws-sdk|@smithy|bowser|pino|smol-toml|zod)\b/.test(id) ||
    /cli.commands.(access|audit|backup|cluster|doctor|key|region|server|webhook)/.test(id) ||
    /features.(rotation|incidents).|shared.(login-|what-if)|cli.transfer./.test(id);
  return chunks.filter(({ moduleIds }) => !moduleIds.some(isRare)).map(({ fileName }) => fileName);
}

/** @param {string} group @param {import("rolldown").OutputChunk} chunk */
function writeEntryPoint(group, { name, fileName, exports }) {
  const file = `${bundled}/${name.replaceAll(".", "/")}.js`;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(
    file,
    `const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);
const { load } = require("${relative(dirname(file), bundled)}/load.cjs");
export const { ${exports.join(", ")} } = load("${group}", "./${fileName}");
`,
  );
}

/** @returns {import("rolldown").InputOptions} */
function inputOptions() {
  return {
    platform: "node",
    tsconfig: false,
    transform: asNodeStrips,
    // grpc-js needs proto-loader only for services that no program uses.
    external: (name, importer = "") =>
      ["level", "tweetnacl"].includes(name) ||
      (name === "@grpc/proto-loader" && importer.includes("grpc-js")),
    // The health and reflection packages would each load a copy of their own.
    resolve: { alias: { "@grpc/proto-loader": resolve("node_modules/@grpc/proto-loader") } },
    // A program that needs one export of a feature's entrance must not load all the others.
    treeshake: {
      moduleSideEffects: [{ test: /src.features.[\w-]+.api\.ts$/, sideEffects: false }],
    },
    checks: { eval: false, bundlerTimings: false },
    plugins: [
      withoutAzure(),
      withoutYamlTracing(),
      withOwnProtoFiles(),
      withQuickAddressTest(),
      withMinifiedLibraries(),
    ],
  };
}

/** Every module that the source names in `#bundled/…`, `compiledProgram` or `compiledWorker`. */
function findPrograms() {
  /** @type {Set<string>} */
  const programs = new Set();
  const exclude = ["src/{console,generated}", "src/base/package-folder.ts"];
  for (const name of globSync("src/**/*.ts", { exclude }).sort()) {
    const code = readFileSync(name, "utf8");
    if (
      /compiled(Program|Worker)\((?!")|import\.meta\.(dirname|filename|resolve)|\.[jt]s", import\.meta/.test(
        code,
      )
    ) {
      throw new Error(
        `${name} locates a file in a way that fails in the installed package. Use compiledProgram("folder/name") with a literal for a program, or readPackageFile() for a data file.`,
      );
    }
    for (const [, program = ""] of code.matchAll(
      /(?:"#bundled\/|compiled(?:Program|Worker)\(")([^"]+)"/g,
    )) {
      if (existsSync(`src/${program}.ts`)) programs.add(program);
    }
  }
  return [...programs];
}

/**
 * Shrinks the chunks that have none of our code, such as drivers. Ours keep readable stack traces.
 *
 * @returns {import("rolldown").Plugin}
 */
function withMinifiedLibraries() {
  return {
    name: "minified-libraries",
    async generateBundle(_options, files) {
      for (const chunk of Object.values(files).filter((file) => file.type === "chunk")) {
        const isGenerated = chunk.name === "generated";
        if (chunk.moduleIds.some(isOurModule) && !isGenerated) continue;
        // With a format, the names at the top level are shortened too.
        /** @type {import("esbuild").TransformOptions} */
        const names = isGenerated ? { format: "cjs" } : { keepNames: true };
        chunk.code = (
          await transform(chunk.code, { ...names, minify: true, target: "node26" })
        ).code;
      }
    },
  };
}

/**
 * tedious imports the Azure SDK for Entra ID logins and Always Encrypted. Rotation uses neither.
 *
 * @returns {import("rolldown").Plugin}
 */
function withoutAzure() {
  return {
    name: "without-azure",
    resolveId: {
      filter: { id: /^@azure\// },
      handler: (_name, importer = "") => (importer.includes("tedious") ? "empty:azure" : null),
    },
    load: { filter: { id: /^empty:/ }, handler: () => "module.exports = {};" },
  };
}

/**
 * yaml prints all that it parses, secret values included, if LOG_STREAM or LOG_TOKENS is set.
 *
 * @returns {import("rolldown").Plugin}
 */
function withoutYamlTracing() {
  return {
    name: "without-yaml-tracing",
    load: {
      filter: { id: /node_modules.yaml.dist.+\.js$/ },
      handler: (path) => readFileSync(path, "utf8").replaceAll(/\w+\.env\.LOG_\w+/g, "false"),
    },
  };
}

/**
 * The health and reflection services read their .proto files relative to `__dirname`.
 *
 * @returns {import("rolldown").Plugin}
 */
function withOwnProtoFiles() {
  const assetOf = (/** @type {string} */ path) => join("assets", relative("node_modules", path));
  for (const folder of ["grpc-health-check/proto", "@grpc/reflection/build/proto/grpc"]) {
    const from = join("node_modules", folder);
    cpSync(from, join(bundled, assetOf(from)), { recursive: true });
  }
  return {
    name: "own-proto-files",
    load: {
      filter: { id: /(grpc-health-check|@grpc.reflection).build.+\.js$/ },
      handler: (path) =>
        readFileSync(path, "utf8").replaceAll(
          "__dirname",
          `(__dirname + ${JSON.stringify(`/../../${assetOf(dirname(path))}`)})`,
        ),
    },
  };
}

/**
 * Compiling the regular expression behind `isIPv6` takes 5% of a command's time. grpc-js calls it
 * for every address, but only one with a colon can match.
 *
 * @returns {import("rolldown").Plugin}
 */
function withQuickAddressTest() {
  return {
    name: "quick-address-test",
    load: {
      filter: { id: /grpc-js.build.src.(subchannel-address|load-balancer-pick-first)\.js$/ },
      handler: (path) =>
        readFileSync(path, "utf8").replaceAll(
          /\(0, net_1\.isIPv6\)\(([\w.[\]]+)\)/g,
          '($1.includes(":") && $&)',
        ),
    },
  };
}
