// JSON and YAML that people write. An error has a line and a column, and never quotes the text,
// which may hold a credential; the parsers' own messages do.
import {
  Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  parseAllDocuments,
  parseDocument,
  visit,
  type Scalar,
  type YAMLError,
} from "yaml";
import { isJson } from "./json-object.ts";
import { oneLine } from "./terminal.ts";
import { positionIn, TextError } from "./text-file.ts";

/** How many nodes the aliases of one anchor may expand to, as the `yaml` package counts them. */
const maxAliasCount = 1_000;

/** Throws `TextError`. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    const offset = errorOffset(text);
    throw new TextError(`${jsonProblem(text, offset)} at ${positionIn(text, offset)}`);
  }
}

/** V8 gives no position for some errors: this finds the longest prefix that could still be JSON. */
function errorOffset(text: string): number {
  let [low, high] = [0, text.length];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (couldBeJson(text.slice(0, middle))) low = middle;
    else high = middle - 1;
  }
  return low;
}

function couldBeJson(prefix: string): boolean {
  try {
    JSON.parse(prefix);
    return true;
  } catch (error) {
    const { message } = error as SyntaxError;
    const [, position] = / at position (\d+)(?: \(line .*\))?$/.exec(message) ?? [];
    return message.startsWith("Unexpected end") || Number(position) >= prefix.length;
  }
}

function jsonProblem(text: string, offset: number): string {
  const found = text.charAt(offset);
  if (found === "") return "an unexpected end";
  if ("/#".includes(found)) return "a comment";
  if ("'‘’“”".includes(found)) return 'a quotation mark other than "';
  const isAfterComma = text.slice(0, offset).trimEnd().endsWith(",");
  return isAfterComma && "]}".includes(found) ? "a trailing comma" : "an unexpected character";
}

// The package's own check for duplicate keys takes quadratic time.
const yamlOptions = {
  uniqueKeys: false,
  merge: true,
  prettyErrors: false,
  logLevel: "error",
} as const;

/** YAML 1.2 with aliases and merge keys; JSON is YAML too. Throws `TextError`. */
export function parseYaml(text: string): unknown {
  return withYamlErrors(() => {
    const document = parseDocument(text, yamlOptions);
    checkDocument(text, document, document.errors);
    return document.toJS({ maxAliasCount }) as unknown;
  });
}

/**
 * Each document that is not empty, as JSON. A scalar keeps its spelling: `1.10` stays that number,
 * and one that JSON lacks, such as `0123`, becomes a string. Binary is `{"$base64": "…"}`.
 * Throws `TextError`, also for an unknown tag, which stands for some other value.
 */
export function yamlDocumentsAsJson(text: string): readonly string[] {
  return withYamlErrors(() =>
    parseAllDocuments(text, yamlOptions).map((document) => {
      const tags = document.warnings.filter(({ code }) => code === "TAG_RESOLVE_FAILED");
      checkDocument(text, document, [...document.errors, ...tags]);
      visit(document, {
        Scalar: (place, scalar) => {
          if (typeof scalar.value === "symbol") return;
          const isText = place === "key" || typeof scalar.value === "string";
          scalar.value = isText ? scalar.source : spelled(scalar);
        },
      });
      return asJson(document.toJS({ maxAliasCount, mapAsMap: true }));
    }),
  ).filter((json) => json !== "null");
}

/** JSON text inside a parsed document. */
class Verbatim {
  readonly json: string;

  constructor(json: string) {
    this.json = json;
  }
}

function spelled({ value, source = "" }: Scalar): Verbatim | string {
  if (value instanceof Uint8Array) {
    return new Verbatim(JSON.stringify({ $base64: Buffer.from(value).toString("base64") }));
  }
  if (source === "" || source === "~") return new Verbatim("null");
  return isJson(source) ? new Verbatim(source) : source;
}

function asJson(value: unknown): string {
  if (value instanceof Verbatim) return value.json;
  if (Array.isArray(value) || value instanceof Set) {
    return `[${[...(value as unknown[])].map(asJson).join(",")}]`;
  }
  if (!(value instanceof Map)) return JSON.stringify(value ?? null);
  const members = Array.from(value as Map<unknown, unknown>, ([key, member]) => {
    if (typeof key !== "string") throw new TextError("a key is not text (quote a {{ or a [)");
    return `${JSON.stringify(key)}:${asJson(member)}`;
  });
  return `{${members.join(",")}}`;
}

function withYamlErrors<Result>(parse: () => Result): Result {
  try {
    return parse();
  } catch (error) {
    if (error instanceof RangeError) throw new TextError("it is nested too deeply");
    if (error instanceof TextError) throw error;
    throw new TextError(`its aliases expand to over ${maxAliasCount} nodes, or merge no mapping`);
  }
}

function checkDocument(text: string, document: Document, [error]: readonly YAMLError[]): void {
  if (error !== undefined) {
    const problem = error.code.toLowerCase().replaceAll("_", " ");
    throw new TextError(`${problem} at ${positionIn(text, error.pos[0])}`);
  }
  checkNames(text, document);
}

/** YAML that parsers of 1.1 and 1.2 both read as `value`, also after `printable`. */
export function yamlText(value: unknown): string {
  const document = new Document(value, { compat: "yaml-1.1", aliasDuplicateObjects: false });
  visit(document, {
    Scalar: (_key, scalar) => {
      const { value: text } = scalar;
      // Only double quotes have escapes. "=" and "<<" are types of their own in YAML 1.1.
      if (typeof text === "string" && (oneLine(text) !== text || /^(=|<<)$/.test(text))) {
        scalar.type = "QUOTE_DOUBLE";
      }
    },
  });
  return document.toString({ lineWidth: 0, doubleQuotedAsJSON: true });
}

/** Each key of a mapping occurs once, and each alias follows its anchor. */
function checkNames(text: string, document: Document): void {
  const anchors = new Set<string | undefined>();
  const problem = (what: string, range?: readonly number[] | null): TextError =>
    new TextError(`${what} at ${positionIn(text, range?.[0] ?? 0)}`);
  visit(document, {
    Alias: (_key, { source, range }, path) => {
      const isCircular = path.some((outer) => "anchor" in outer && outer.anchor === source);
      if (isCircular) throw problem("an alias inside its own anchor", range);
      if (!anchors.has(source)) throw problem("an alias without an anchor (quote a *)", range);
    },
    Value: (_key, { anchor }) => void anchors.add(anchor),
    Map: (_key, { anchor, items }) => {
      anchors.add(anchor);
      const keys = new Set<unknown>();
      for (const key of items.map((pair) => pair.key).filter(isScalar)) {
        if (keys.has(key.value)) throw problem("a duplicate key", key.range);
        keys.add(key.value);
      }
    },
  });
}

/**
 * The line, from 1, of the field at `path` in valid JSON or YAML. For a field that is absent, or
 * comes from an alias, the line of the nearest one above it; undefined when that is the whole text.
 */
export function lineOfField(text: string, path: readonly PropertyKey[]): number | undefined {
  let node: unknown = parseDocument(text, { uniqueKeys: false, prettyErrors: false }).contents;
  let offset: number | undefined;
  for (const step of path) {
    const { key, value } = fieldIn(node, step);
    if (!isNode(key)) break;
    [node, offset] = [value, key.range?.[0]];
  }
  return offset === undefined ? undefined : text.slice(0, offset).split("\n").length;
}

function fieldIn(node: unknown, step: PropertyKey): { key?: unknown; value?: unknown } {
  if (isSeq(node)) return { key: node.items[Number(step)], value: node.items[Number(step)] };
  const pairs = isMap(node) ? node.items : [];
  // Of duplicate keys in JSON, the last counts.
  return pairs.findLast(({ key }) => isScalar(key) && String(key.value) === step) ?? {};
}
