// Mirrors the TypeScript sources into dist/ with esbuild: only the changed files, and without a
// type check, which `npm run lint` does. Prints nothing unless a file does not parse.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { transform } from "esbuild";

const folders = ["src", "cluster", "test", "scripts"];

/** Source file by output file. */
const sources = new Map(
  folders
    .flatMap(filesBelow)
    .filter((path) => /^src.generated.+\.js$|(?<!\.d)\.ts$|^test.contract.+\.json$/.test(path))
    .filter((path) => !path.startsWith(join("src", "console")))
    .map((path) => [join("dist", path.replace(/\.ts$/, ".js")), path]),
);

// Remove stale output, or a deleted test would keep running.
for (const output of folders.flatMap((folder) => filesBelow(join("dist", folder)))) {
  if (!sources.has(output.replace(/\.map$/, ""))) rmSync(output);
}

// The change time, unlike the modification time, also moves when a file is renamed or copied.
const changedAt = (/** @type {string} */ path) => statSync(path).ctimeMs;
const tools = [import.meta.filename, "package-lock.json"].map(changedAt).join();
const stampsFile = "dist/.compiled.json";
const compiled = existsSync(stampsFile) ? JSON.parse(readFileSync(stampsFile, "utf8")) : {};
/** @type {Record<string, string>} */
const stamps = {};
await Promise.all(
  [...sources].map(async ([output, source]) => {
    const stamp = `${tools},${changedAt(source)}`;
    try {
      if (compiled[source] !== stamp || !existsSync(output)) await compile(output, source);
      stamps[source] = stamp;
    } catch (error) {
      console.error(error instanceof Error ? error.message : error);
      process.exitCode = 1;
    }
  }),
);
writeFileSync(stampsFile, JSON.stringify(stamps));

/** @param {string} output @param {string} source */
async function compile(output, source) {
  mkdirSync(dirname(output), { recursive: true });
  const text = readFileSync(source, "utf8");
  if (!source.endsWith(".ts")) {
    writeFileSync(output, text);
    return;
  }
  const { code, map } = await transform(text, {
    loader: "ts",
    target: "node26",
    sourcefile: source,
    sourceRoot: `${relative(dirname(output), ".")}/`,
    sourcemap: true,
    sourcesContent: false,
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  const imports = /((?:^(?:import|export|\}) (?:.*from )?|\bimport\()"\.[^"]+)\.ts"/gm;
  writeFileSync(`${output}.map`, map);
  writeFileSync(
    output,
    `${code.replaceAll(imports, '$1.js"')}//# sourceMappingURL=${basename(output)}.map\n`,
    { mode: text.startsWith("#!") ? 0o755 : 0o644 },
  );
}

/** @param {string} folder */
function filesBelow(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}
