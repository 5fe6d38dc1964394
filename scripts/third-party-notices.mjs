// @ts-check
// The licences of the third-party code that the package redistributes in its bundles.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Throws for a package that states no licence.
 *
 * @param {readonly string[]} inputs the bundled files, relative to the project
 */
export function thirdPartyNotices(inputs) {
  const folders = inputs.flatMap(
    (path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [],
  );
  const notices = [...new Set(folders)].map(noticeOf);
  const libsodium = readFileSync(join(import.meta.dirname, "libsodium-license.txt"), "utf8");
  return [
    "Holdfast's bundles contain the following third-party software.",
    ...new Set(notices.sort()),
    `libsodium, linked into sodium-native (ISC)\n\n${libsodium}`,
  ].join(`\n\n${"=".repeat(100)}\n`);
}

/** @param {string} folder */
function noticeOf(folder) {
  const read = (/** @type {string} */ file) => readFileSync(join(folder, file), "utf8").trim();
  const { name, version, license = "see below" } = JSON.parse(read("package.json"));
  const files = readdirSync(folder);
  const texts = files
    .filter((file) => /^(licen[sc]e|copying|notice|third.party)/i.test(file))
    .map(read);
  if (texts.length === 0) {
    // Some packages have their licence only as a section of the README.
    const readme = files.find((file) => /^readme/i.test(file));
    const section =
      readme === undefined ? undefined : /^#+ *licen[sc]e.*/ims.exec(read(readme))?.[0];
    if (section === undefined && license === "see below") {
      throw new Error(`${name} states no licence, so it cannot be bundled.`);
    }
    texts.push(section ?? `The package has no licence file. Its package.json declares ${license}.`);
  }
  return [`${name} ${version} (${license})`, ...texts].join("\n\n");
}
