// The licences and the list of the third-party code that the package redistributes in its bundles.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Throws for a package whose licence text cannot be found.
 *
 * @param {readonly string[]} inputs the bundled files, relative to the project
 */
export function thirdPartyNotices(inputs) {
  /** @type {Map<string, Set<string>>} Many packages have the same text, which is printed once. */
  const packagesByText = new Map();
  for (const { title, text } of packageFolders(inputs).sort().map(noticeOf)) {
    packagesByText.set(text, (packagesByText.get(text) ?? new Set()).add(title));
  }
  const shorten = withoutRepeatedApacheTerms();
  return [
    "Holdfast's bundles contain the following third-party software.",
    ...[...packagesByText].map(([text, titles]) => `${[...titles].join("\n")}\n\n${shorten(text)}`),
    `libsodium, linked into sodium-native (ISC)\n\n${licenceText("libsodium")}`,
  ].join(`\n\n${"=".repeat(100)}\n`);
}

/** Many texts differ only around the terms of the Apache License, which are printed only once. */
function withoutRepeatedApacheTerms() {
  /** @type {Set<string>} */
  const printed = new Set();
  return (/** @type {string} */ text) =>
    text.replace(/TERMS AND CONDITIONS FOR USE[^]*?END OF TERMS AND CONDITIONS/g, (terms) => {
      const words = terms.replace(/\s+/g, " ");
      if (printed.has(words)) return "The terms of the Apache License 2.0 are printed above.";
      printed.add(words);
      return terms;
    });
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
  return { title: `${name} ${version} (${license})`, text: texts.join("\n\n") };
}

/** @param {string} name */
function licenceText(name) {
  return readFileSync(join(import.meta.dirname, "licenses", `${name}.txt`), "utf8").trim();
}

/** @param {readonly string[]} inputs */
function packageFolders(inputs) {
  return [
    ...new Set(inputs.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [])),
  ];
}

/**
 * The same packages as a CycloneDX document. It has no time stamp, so that builds are reproducible.
 *
 * @param {readonly string[]} inputs
 */
export function billOfMaterials(inputs) {
  const componentIn = (/** @type {string} */ folder) => {
    const { name, version, license } = JSON.parse(
      readFileSync(join(folder, "package.json"), "utf8"),
    );
    const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
    const licenses = typeof license === "string" ? [{ expression: license }] : undefined;
    return { type: "library", "bom-ref": purl, name, version, purl, licenses };
  };
  const byPurl = new Map(
    packageFolders(inputs)
      .map(componentIn)
      .map((each) => [each.purl, each]),
  );
  const components = [...byPurl.keys()].sort().map((purl) => byPurl.get(purl));
  const metadata = { component: { ...componentIn("."), type: "application" } };
  return `${JSON.stringify({ bomFormat: "CycloneDX", specVersion: "1.5", version: 1, metadata, components }, undefined, 2)}\n`;
}
