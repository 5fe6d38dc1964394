// The one reader of YAML that people write, which also reads JSON, and the writer of YAML. An error
// has a line and a column, and never quotes the text.
import { Document, visit } from "yaml";
import { isJson } from "./json-object.ts";
import { valueAsJson } from "./json-value.ts";
import { oneLine } from "./terminal.ts";
import { lineFeeds, maxFileNodes, notesAt, TextError, type Note } from "./text.ts";
import { itemsOf, problemAt, streamYaml, type YamlNode } from "./yaml-stream.ts";
import { tooLarge } from "./json-text.ts";

/** Of all scalars, with aliases expanded. */
const maxCharacters = 64 * 1024 * 1024;

/** One YAML 1.2 document, with aliases and merges. Keys stay as written. Throws `TextError`. */
export function parseYaml(text: string): { content: unknown; notes: readonly Note[] } {
  const {
    documents: [document, second],
    notes,
  } = read(text);
  if (second !== undefined) throw problemAt(text, second.offset, "a second document");
  return { content: document === undefined ? null : typed(document), notes };
}

/**
 * Each document that is not empty, as JSON. A scalar keeps its spelling: `1.10` stays that number,
 * and one that JSON lacks, such as `0123`, becomes a string. Throws `TextError`.
 */
export function yamlDocumentsAsJson(text: string): {
  documents: readonly string[];
  notes: readonly Note[];
} {
  const { documents, notes } = read(text);
  return { documents: documents.map(asJson), notes };
}

function read(text: string): { documents: readonly YamlNode[]; notes: readonly Note[] } {
  try {
    const { documents, doubts } = streamYaml(text);
    const linker = new Linker(text);
    const linked = documents.map((each) => linker.link(each));
    for (const { offset, text: content, value } of linker.unusedAnchors) {
      if (content === "" && value === null) {
        throw problemAt(text, offset, "an anchor without a value (quote a &)");
      }
      doubts.push({
        offset,
        detail: "the word after & is an anchor; quote it if it is part of the value",
      });
    }
    return {
      documents: linked.filter(({ value }) => value !== null),
      notes: notesAt(text, doubts),
    };
  } catch (error) {
    throw error instanceof RangeError ? new TextError("it is nested too deeply") : error;
  }
}

/** Replaces aliases and merge keys by what they stand for, and checks the keys of mappings. */
class Linker {
  /** Only those of scalars, where the anchor may have been meant as text. */
  readonly unusedAnchors = new Set<YamlNode>();
  readonly #text: string;
  /** A size is absent while its node is being linked. */
  readonly #anchors = new Map<string, { node: YamlNode; size?: readonly [number, number] }>();
  #nodes = 0;
  #characters = 0;

  constructor(text: string) {
    this.#text = text;
  }

  link(node: YamlNode): YamlNode {
    if (node.kind === "alias") return this.#follow(node);
    const [nodes, characters] = [this.#nodes, this.#characters];
    const anchored: { node: YamlNode; size?: readonly [number, number] } = { node };
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, anchored);
    this.#count([1, node.text.length]);
    const items = itemsOf(node);
    for (const [at, item] of items.entries()) items[at] = this.link(item);
    if (node.kind === "scalar" && node.anchor !== undefined) this.unusedAnchors.add(node);
    if (node.kind === "mapping") node.value = this.#merged(node);
    anchored.size = [this.#nodes - nodes, this.#characters - characters];
    return node;
  }

  #follow({ text: name, offset }: YamlNode): YamlNode {
    const { node, size } = this.#anchors.get(name) ?? {};
    if (node === undefined) {
      throw problemAt(this.#text, offset, "an alias without an anchor (quote a *)");
    }
    if (size === undefined) throw problemAt(this.#text, offset, "an alias inside its own anchor");
    this.unusedAnchors.delete(node);
    this.#count(size);
    return node;
  }

  #count([nodes, characters]: readonly [number, number]): void {
    if ((this.#nodes += nodes) > maxFileNodes) throw tooLarge();
    if ((this.#characters += characters) > maxCharacters) {
      throw new TextError(`its aliases expand to over ${maxCharacters} characters`);
    }
  }

  /** A mapping's own keys win over merged ones, and an earlier merged one over a later. */
  #merged(mapping: YamlNode): YamlNode[] {
    const pairs = new Map<string, readonly YamlNode[]>();
    const own = new Set<string>();
    for (const [key, value] of pairsOf(mapping)) {
      if (typeof key.value === "symbol") {
        addMissing(pairs, this.#pairsToMerge(value));
        continue;
      }
      if (key.kind !== "scalar") {
        throw problemAt(this.#text, key.offset, "a key is not text (quote a {{ or a [)");
      }
      if (/[^\S \t\n]/.test(this.#text.charAt(key.offset))) {
        throw problemAt(this.#text, key.offset, "a no-break space or the like in the indentation");
      }
      if (own.size === own.add(key.text).size) {
        throw problemAt(this.#text, key.offset, "a duplicate key");
      }
      pairs.set(key.text, [key, value]);
    }
    return own.size * 2 === itemsOf(mapping).length ? itemsOf(mapping) : [...pairs.values()].flat();
  }

  #pairsToMerge(value: YamlNode): (readonly [YamlNode, YamlNode])[] {
    return (value.kind === "list" ? itemsOf(value) : [value]).flatMap((each) => {
      if (each.kind === "mapping") return [...pairsOf(each)];
      throw problemAt(this.#text, each.offset, "a merge of something that is no mapping");
    });
  }
}

function addMissing(
  pairs: Map<string, readonly YamlNode[]>,
  more: Iterable<readonly [YamlNode, YamlNode]>,
): void {
  for (const pair of more) if (!pairs.has(pair[0].text)) pairs.set(pair[0].text, pair);
}

function* pairsOf(mapping: YamlNode): Generator<readonly [YamlNode, YamlNode]> {
  let key: YamlNode | undefined;
  for (const item of itemsOf(mapping)) {
    if (key !== undefined) yield [key, item];
    key = key === undefined ? item : undefined;
  }
}

function typed(node: YamlNode): unknown {
  if (node.kind === "list") return itemsOf(node).map(typed);
  if (node.kind !== "mapping") return typeof node.value === "symbol" ? node.text : node.value;
  return Object.fromEntries(Array.from(pairsOf(node), ([key, value]) => [key.text, typed(value)]));
}

function asJson(node: YamlNode): string {
  const { kind, text, value } = node;
  if (kind === "list") return `[${itemsOf(node).map(asJson).join(",")}]`;
  if (kind === "mapping") {
    const members = Array.from(
      pairsOf(node),
      ([key, own]) => `${JSON.stringify(key.text)}:${asJson(own)}`,
    );
    return `{${members.join(",")}}`;
  }
  if (value instanceof Uint8Array) return valueAsJson(Buffer.from(value));
  if (typeof value === "string") return JSON.stringify(text);
  if (text === "" || text === "~") return "null";
  return isJson(text) ? text : JSON.stringify(text);
}

/**
 * The line, from 1, of the field at `path` in valid JSON or YAML. For a field that is absent, or
 * comes from an alias, the line of the nearest one above it; undefined when that is the whole text.
 */
export function lineOfField(text: string, path: readonly PropertyKey[]): number | undefined {
  let [node] = streamYaml(text).documents;
  let offset: number | undefined;
  for (const step of path) {
    const [key, value] = (node && fieldIn(node, step)) ?? [];
    if (key === undefined) break;
    [node, offset] = [value, key.offset];
  }
  return offset === undefined ? undefined : 1 + lineFeeds(text, 0, offset);
}

function fieldIn(node: YamlNode, step: PropertyKey): readonly (YamlNode | undefined)[] | undefined {
  if (node.kind === "list") return [itemsOf(node)[Number(step)], itemsOf(node)[Number(step)]];
  // Of duplicate keys in JSON, the last counts.
  return [...pairsOf(node)].findLast(([key]) => key.text === step);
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
