// Files of secrets: .env, JSON, YAML and Kubernetes manifests. A value stays as it is written, so
// `0123` and `1.10` are not turned into other numbers. Everything here throws `TextError`.
import { parseDotenv } from "../../base/dotenv.ts";
import {
  compactJson,
  jsonFields,
  jsonObject,
  plainValue,
  repeatedKeys,
} from "../../base/json-object.ts";
import { parseJson } from "../../base/json-text.ts";
import { printable } from "../../base/terminal.ts";
import { decodeText, TextError } from "../../base/text-file.ts";
import { readManifests, renderManifests, hasInvalidKey } from "./kubernetes.ts";
import {
  Contents,
  currentOf,
  hasSameFields,
  secretOf,
  type Secret,
  requireWithinLimits,
} from "./secrets.ts";
import { valueAsJson, valueInJson } from "../../base/json-value.ts";
import { yamlDocumentsAsJson } from "../../base/yaml-text.ts";
import type { Dialect } from "../../base/dotenv-dialects.ts";
import { renderDotenv, renderOrdinaryDotenv } from "../../base/dotenv-export.ts";
import { requirePlainFile, requirePlainValues, wrappingIn } from "../../base/ciphertext.ts";
import { type Note, matchCount } from "../../base/text.ts";
import { controlsLoading } from "../../features/environments/shared/guarded-names.ts";
import { requireNoEnvelope } from "./envelopes.ts";
import { resolveSections, type Nested } from "./sections.ts";
import { jsonTokens } from "../../base/json-tokens.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export type FileFormat = "env" | "json" | "yaml" | "kubernetes";

export interface FileOptions {
  readonly format: FileFormat;
  readonly dialect?: Dialect | undefined;
  readonly nested?: Nested | undefined;
  /** All keys become one JSON secret of this name. Otherwise each key becomes a secret. */
  readonly into?: string | undefined;
  readonly prefix?: string | undefined;
  /** For the export of an environment, what it holds. Its .env file needs no dialect. */
  readonly variables?: string;
}

/** Keys, and their values as JSON text. */
type Fields = ReadonlyMap<string, string>;

export function parseFile(text: string, options: FileOptions): Contents {
  const { format, dialect, into, prefix = "" } = options;
  const contents = new Contents();
  if (format === "env") {
    const { variables, ignoredLines, notes } = parseDotenv(text, dialect);
    for (const line of ignoredLines) {
      contents.report("skip", `line ${line}`, "the dialect ignores it");
    }
    for (const { name, detail } of notes) contents.report("note", name, detail);
    const fields = new Map(Array.from(variables, ([key, value]) => [key, JSON.stringify(value)]));
    addFields(fields, options, contents);
    noteSurprises(text, fields, options, contents);
    return contents;
  }
  requirePlainFile(text);
  requireWithinLimits(leastKeysIn(text, format));
  const { documents, notes } = documentsIn(text, format);
  if (documents.length === 0) throw new TextError("it is empty");
  for (const { name, detail } of notes) contents.report("note", name, detail);
  const mappings = documents.map((json) => {
    const fields = jsonFields(json);
    requirePlainValues(json, fields?.keys() ?? []);
    return fields;
  });
  if (format === "kubernetes") {
    readManifests(mappings, prefix, contents);
    return into === undefined ? contents : renamed(contents, into);
  }
  const fields = onlyMapping(mappings);
  checkWrappings(fields, contents);
  addFields(resolveSections(fields, options.nested), options, contents);
  return contents;
}

/** Where --prefix and --into do not give a program what the file would. */
function noteSurprises(
  text: string,
  fields: Fields,
  options: FileOptions,
  contents: Contents,
): void {
  const { into, prefix } = options;
  if ((into ?? prefix) === undefined) return;
  const folder = prefix ? prefix.replace(/\/?$/, "/") : "FOLDER";
  const note = (name: string, what: string): void => {
    contents.report("note", name, `${what}; import with -e ${folder} instead`);
  };
  for (const [key, json] of prefix === undefined ? [] : fields) {
    if (json === '""') note(key, "its empty value is lost");
    if (json.startsWith('"{') && jsonFields(plainValue(json)) !== undefined) {
      note(key, "--from-prefix and a project file of version 1 will split it into its keys");
    }
  }
  for (const [, key = "", other = ""] of text.matchAll(/^(\w+)=(?!')[^$\n]*\$\{(\w+)\}/gm)) {
    if (fields.has(other)) note(key, `it will not follow changes to ${other}`);
  }
}

/** A lower bound on the number of top-level keys, much faster to compute than a full parse. */
function leastKeysIn(text: string, format: FileFormat): number {
  if (format !== "json") return /^---/m.test(text.slice(3)) ? 0 : matchCount(text, /^["'\w]/gm);
  let [depth, count] = [0, 0];
  for (const { mark } of jsonTokens(text)) {
    depth += Number("{[".includes(mark)) - Number("}]".includes(mark));
    if (mark === ":" && depth === 1) count += 1;
  }
  return count;
}

function checkWrappings(fields: Fields, contents: Contents): void {
  requireNoEnvelope(fields);
  for (const [key, json] of fields) {
    const detail = wrappingIn(json);
    if (detail !== undefined) contents.report("note", key, detail);
  }
}

function documentsIn(text: string, format: FileFormat): ReturnType<typeof yamlDocumentsAsJson> {
  if (format !== "json") return yamlDocumentsAsJson(text);
  parseJson(text);
  const [repeated] = repeatedKeys(text);
  if (repeated !== undefined) {
    throw new TextError(`it has the key ${repeated.key} twice; remove one`);
  }
  return { documents: [compactJson(text)], notes: [] };
}

function onlyMapping([fields, ...others]: readonly (Fields | undefined)[]): Fields {
  if (others.length > 0) {
    throw new TextError(
      "it has several documents; import one at a time, or add --format kubernetes",
    );
  }
  if (fields === undefined) throw new TextError("its top level is not a mapping of keys to values");
  return fields;
}

function addFields(fields: Fields, { into, prefix = "" }: FileOptions, contents: Contents): void {
  if (fields.size === 0) throw new TextError("it has no keys");
  for (const key of [...fields.keys()].filter(controlsLoading)) {
    const detail = `${quotedCommand("run")} will not start with it, because it controls the code that a program loads`;
    contents.report("note", key, detail);
  }
  if (into !== undefined) {
    contents.add(secretOf(into, jsonObject(fields)));
    return;
  }
  requireWithinLimits(fields.size);
  for (const [key, json] of fields) {
    const value = json === "null" ? "" : valueInJson(json);
    if (value.length === 0) contents.report("skip", prefix + key, "a secret cannot be empty");
    else contents.add(secretOf(prefix + key, value));
  }
}

/** For `--into` with a source of whole secrets. */
export function renamed(contents: Contents, name: string): Contents {
  const [secret, ...others] = contents.secrets;
  if (others.length > 0) {
    throw new TextError(`it has ${others.length + 1} secrets and --into names one; use --prefix`);
  }
  if (secret !== undefined) contents.secrets[0] = { ...secret, name };
  return contents;
}

/** A key for each secret, or for Kubernetes a Secret. Each is checked by parsing it. */
export function renderSecrets(secrets: readonly Secret[], options: FileOptions): Rendered {
  if (options.format !== "kubernetes") {
    const fields = secrets.map(
      (each) => [each.name, valueAsJson(currentOf(each)?.value ?? "")] as const,
    );
    return renderFields(new Map(fields), options);
  }
  const manifests = renderManifests(secrets);
  const changed = secrets.filter((secret, at) => {
    const [back] = parseFile(manifests[at] ?? "", { format: "kubernetes" }).secrets;
    return (
      back?.name !== secret.name || !hasSameFields(currentOf(secret)?.value, currentOf(back)?.value)
    );
  });
  requireNone(changed.map(({ name }) => name));
  const detail =
    'Kubernetes does not allow one of its keys, so all of it goes into the key "value"';
  const notes = secrets.filter(hasInvalidKey).map(({ name }) => ({ name, detail }));
  return { text: manifests.join("---\n"), notes };
}

export interface Rendered {
  readonly text: string;
  readonly notes: readonly Note[];
}

const misreadings: Readonly<Record<string, string>> = {
  shell: "a shell that sources the file would misread or run this; use --dialect shell",
  node: '"node --env-file" would misread this',
  next: `Next.js and Vite would misread this; start them with ${quotedCommand("run")} instead`,
  docker: '"docker run --env-file" would misread this; use --dialect docker',
};

/** Each key is checked by parsing it. In a .env file, a number or other JSON becomes text. */
export function renderFields(fields: Fields, options: FileOptions): Rendered {
  const { format, dialect } = options;
  if (format === "env") {
    requireNone(
      [...fields].filter(([, json]) => typeof valueInJson(json) !== "string").map(([key]) => key),
    );
    const variables = new Map(Array.from(fields, ([key, json]) => [key, plainValue(json)]));
    const isOrdinary = options.variables !== undefined && dialect === undefined;
    const { text, misread } = isOrdinary
      ? renderOrdinaryDotenv(variables)
      : renderDotenv(variables, dialect);
    const notes = [...misread].map(([reader, keys]) => ({
      name: keys.join(", "),
      detail: misreadings[reader] ?? `the ${reader} dialect would misread this; see --dialect`,
    }));
    return { text, notes };
  }
  const changed: string[] = [];
  // A JSON value is also a YAML value, and no version of YAML takes it for something else.
  const lines = Array.from(fields, ([key, json]) => {
    const isPlain =
      format === "yaml" && /^(?!(y|n|yes|no|on|off|true|false|null)$)[a-z_][\w./-]*$/i.test(key);
    const line = printable(`${isPlain ? key : JSON.stringify(key)}: ${compactJson(json)}`);
    const text = decodeText(Buffer.from(format === "json" ? `{${line}}` : line));
    const [back = ""] = documentsIn(text, format).documents;
    if (!hasSameFields(json, jsonFields(back)?.get(key))) changed.push(key);
    return line;
  });
  requireNone(changed);
  const text = format === "json" ? `{\n  ${lines.join(",\n  ")}\n}\n` : `${lines.join("\n")}\n`;
  return { text, notes: [] };
}

function requireNone(changed: readonly string[]): void {
  if (changed.length > 0) {
    throw new TextError(`${changed.join(", ")} would not read back unchanged`);
  }
}
