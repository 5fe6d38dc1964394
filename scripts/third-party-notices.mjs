// The licences of the third-party code that the package redistributes in its bundles.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Throws for a package whose licence text cannot be found.
 *
 * @param {readonly string[]} inputs the bundled files, relative to the project
 */
export function thirdPartyNotices(inputs) {
  const folders = inputs.flatMap(
    (path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [],
  );
  const notices = [...new Set(folders)].map(noticeOf);
  return [
    "Holdfast's bundles contain the following third-party software.",
    ...new Set(notices.sort()),
    `libsodium, linked into sodium-native (ISC)\n\n${licenceText("libsodium")}`,
  ].join(`\n\n${"=".repeat(100)}\n`);
}

/** @param {string} folder */
function noticeOf(folder) {
  const read = (/** @type {string} */ file) => readFileSync(join(folder, file), "utf8").trim();
  const { name, version, license = "see below", author } = JSON.parse(read("package.json"));
  const texts = readdirSync(folder)
    .filter((file) => /^(licen[sc]e|copying|notice|third.party)/i.test(file))
    .map(read);
  if (texts.length === 0) {
    // A few packages only name their licence; scripts/licenses/ has the standard text.
    const holder = author?.name ?? author ?? `the authors of ${name}`;
    texts.push(`Copyright (c) ${holder}`, licenceText(license));
  }
  return [`${name} ${version} (${license})`, ...texts].join("\n\n");
}

/** @param {string} name */
function licenceText(name) {
  return readFileSync(join(import.meta.dirname, "licenses", `${name}.txt`), "utf8").trim();
}
