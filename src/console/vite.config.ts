// Builds the console into dist/console. Only Brotli files are kept: every browser accepts them over
// HTTPS, and the server decompresses them for any other client.
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { brotliCompressSync, constants } from "node:zlib";
import { defineConfig, type Plugin } from "vite";

const project = resolve(import.meta.dirname, "../..");
const outDir = join(project, "dist/console");

const precompress: Plugin = {
  name: "precompress",
  writeBundle() {
    for (const entry of readdirSync(outDir, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const path = join(entry.parentPath, entry.name);
      // Quality 11 is smaller still, and takes much longer.
      const params = { [constants.BROTLI_PARAM_QUALITY]: 10 };
      writeFileSync(`${path}.br`, brotliCompressSync(readFileSync(path), { params }));
      rmSync(path);
    }
  },
};

/** Removes Cloudscape's two large italic fonts of weights 300 and 800, which no page uses. */
const withoutUnusedFonts: Plugin = {
  name: "without-unused-fonts",
  enforce: "pre",
  transform: {
    filter: { id: /global-styles.index\.css$/ },
    handler: (css) =>
      css.replaceAll(/@font-face\s*\{[^}]*\}/g, (font) =>
        /font-style:\s*italic/.test(font) && /font-weight:\s*[38]00/.test(font) ? "" : font,
      ),
  },
};

/** For the third-party notices, which scripts/bundle.mjs writes. */
const listPackages: Plugin = {
  name: "list-packages",
  writeBundle() {
    const folders = [...this.getModuleIds()].flatMap(
      (id) => /^\/.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id)?.[0] ?? [],
    );
    const packages = [...new Set(folders)].map((folder) => relative(project, folder)).sort();
    writeFileSync(join(project, "dist/console-packages.json"), JSON.stringify(packages));
  },
};

export default defineConfig({
  root: import.meta.dirname,
  base: "/console/",
  logLevel: "error",
  plugins: [withoutUnusedFonts, precompress, listPackages],
  build: {
    outDir,
    emptyOutDir: true,
    reportCompressedSize: false,
    modulePreload: { polyfill: false },
  },
});
