// Parses YAML into a small tree. The `yaml` package's own trees take 120 times the size of the
// text, so the finished items of each open collection are converted, and dropped, while it parses.
import {
  Composer,
  isAlias,
  isCollection,
  isMap,
  isPair,
  isScalar,
  Lexer,
  Parser,
  type CST,
  type Document,
  type Pair,
} from "yaml";
import { maxFileNodes, positionIn, TextError } from "./text.ts";
import { tooLarge } from "./json-text.ts";

export interface YamlNode {
  readonly kind: "scalar" | "alias" | "mapping" | "list";
  readonly offset: number;
  /** A scalar without its quotes and escapes, or the name in an alias. */
  readonly text: string;
  /** A scalar as YAML types it; a symbol is the merge key. A mapping alternates keys and values. */
  value: unknown;
  readonly anchor: string | undefined;
}

export interface ParsedYaml {
  readonly documents: readonly YamlNode[];
  /** Where YAML may have taken a part of a value for syntax. */
  readonly doubts: { offset: number; detail: string }[];
}

type Collection = CST.BlockMap | CST.BlockSequence | CST.FlowCollection;

// The package's own check for duplicate keys takes quadratic time.
const options = { uniqueKeys: false, merge: true, keepSourceTokens: true } as const;
/** The package needs some 70 bytes for each character of a scalar. */
const maxScalarLength = 4 * 1024 * 1024;
const maxDepth = 500;

/** Converts after every `stepLength` characters. Throws `TextError`. */
export function streamYaml(text: string, stepLength = 16_384): ParsedYaml {
  const parser = new Parser();
  const converter = new Converter(text);
  let [convertedAt, pending] = [0, 0];
  for (const lexeme of new Lexer().lex(text)) {
    requireWithinLimits(text, parser, lexeme);
    for (const token of parser.next(lexeme)) converter.add(token);

    // Blank lines and comments wait in the item that follows them.
    if ((pending += 1) > maxFileNodes) throw tooLarge();
    if (parser.offset - convertedAt < stepLength) continue;
    convertedAt = parser.offset;
    if (converter.drain(parser.stack) > 0 || parser.stack.length === 0) pending = 0;
  }
  for (const token of parser.end()) converter.add(token);
  return converter;
}

function requireWithinLimits(text: string, { offset, stack }: Parser, lexeme: string): void {
  if (stack.length > maxDepth) throw new TextError("it is nested too deeply");
  if (lexeme.length > maxScalarLength) {
    throw problemAt(text, offset, `a value of over ${maxScalarLength} characters`);
  }
}

export function problemAt(text: string, offset: number, what: string): TextError {
  return new TextError(`${what} at ${positionIn(text, offset)}`);
}

export function itemsOf({ kind, value }: YamlNode): YamlNode[] {
  return kind === "mapping" || kind === "list" ? (value as YamlNode[]) : [];
}

class Converter implements ParsedYaml {
  readonly documents: YamlNode[] = [];
  readonly doubts: ParsedYaml["doubts"] = [];
  readonly #text: string;
  /** For each open collection, the items taken from between its first and its last two. */
  readonly #drained = new WeakMap<object, YamlNode[][]>();
  #directives: CST.Token[] = [];
  #count = 0;

  constructor(text: string) {
    this.#text = text;
  }

  add(token: CST.Token): void {
    if (token.type === "error") throw problemAt(this.#text, token.offset, "unexpected token");
    if (token.type === "directive") this.#directives.push(token);
    if (token.type === "doc-end") this.#compose([token]);
    if (token.type !== "document") return;
    this.documents.push(this.#node(this.#compose([...this.#directives, token]), token.offset));
    this.#directives = [];
  }

  /** Returns the number of items. The parser still needs the first item and the last two. */
  drain(stack: readonly CST.Token[]): number {
    let count = 0;
    for (const open of stack.filter((token): token is Collection => "items" in token)) {
      const items: CST.CollectionItem[] = open.items.splice(1, open.items.length - 3);
      if (items.length === 0) continue;
      markStart(open.items[1]);
      const start: CST.SourceToken[] = [source("doc-start", "---"), source("newline", "\n")];
      const document = { type: "document", offset: 0, start, value: closed(open, items) } as const;
      const part = this.#node(this.#compose([...this.#directives, document]), open.offset);
      const parts = this.#drained.get(open) ?? [];
      this.#drained.set(open, parts);
      parts.push(itemsOf(part));
      count += items.length;
    }
    return count;
  }

  /** An unknown tag is an error too: it stands for some other value, or begins a password. */
  #compose(tokens: readonly CST.Token[]): unknown {
    const [document]: (Document.Parsed | undefined)[] = [...new Composer(options).compose(tokens)];
    const [error] = document?.errors ?? [];
    const tag = document?.warnings.find(({ code }) => code === "TAG_RESOLVE_FAILED");
    if (tag !== undefined) throw this.#unknownTag(tag.pos[0]);
    if (error === undefined) return document?.contents;
    throw problemAt(this.#text, error.pos[0], error.code.toLowerCase().replaceAll("_", " "));
  }

  #unknownTag(offset: number): TextError {
    return problemAt(this.#text, offset, "an unknown tag (quote a !)");
  }

  #node(node: unknown, near: number): YamlNode {
    if ((this.#count += 1) > maxFileNodes) throw tooLarge();
    if (isPair(node)) return collection("mapping", near, this.#pair(node, near));
    if (isCollection(node)) {
      const offset = node.range?.[0] ?? near;
      const [first = [], ...rest] = node.items.map((item) =>
        isMap(node) ? this.#pair(item as Pair, offset) : [this.#node(item, offset)],
      );
      const items = [first, ...(this.#drained.get(node.srcToken ?? node) ?? []), ...rest].flat();
      return collection(isMap(node) ? "mapping" : "list", offset, items.slice(), node.anchor);
    }
    return this.#leaf(node, near);
  }

  #leaf(node: unknown, near: number): YamlNode {
    if (!isScalar(node) && !isAlias(node)) {
      return { kind: "scalar", offset: near, text: "", value: null, anchor: undefined };
    }
    const [offset, end] = node.range ?? [near, near];
    // The package builds a quoted string letter by letter, and a flat copy is far smaller. The
    // round trip through JSON makes that copy; `structuredClone` does not copy a string.
    const text = JSON.parse(JSON.stringify(node.source ?? "")) as string;
    if (isAlias(node)) return { kind: "alias", offset, text, value: null, anchor: undefined };
    if (node.tag === "!") throw this.#unknownTag(offset);
    if (node.type === "PLAIN") this.#checkComment(end);
    const value = typeof node.value === "string" ? text : node.value;
    return { kind: "scalar", offset, text, value, anchor: node.anchor };
  }

  /** A comment usually has a space after its #. */
  #checkComment(offset: number): void {
    if (!/^[ \t]*#[^\s#]/.test(this.#text.slice(offset, offset + 80))) return;
    this.doubts.push({ offset, detail: "# begins a comment; quote it if it is part of the value" });
  }

  #pair({ key, value }: Pair, near: number): YamlNode[] {
    const own = this.#node(key, near);
    if (value === null) {
      this.doubts.push({
        offset: own.offset,
        detail: "a key has no value; quote a { if it begins one",
      });
    }
    return [own, this.#node(value, own.offset)];
  }
}

function collection(
  kind: "mapping" | "list",
  offset: number,
  items: YamlNode[],
  anchor?: string,
): YamlNode {
  return { kind, offset, text: "", value: items, anchor };
}

function source(type: CST.SourceToken["type"], text: string): CST.SourceToken {
  return { type, offset: 0, indent: 0, source: text };
}

/** The composer measures a key from the end of the item before it, which is no longer there. */
function markStart(item: CST.CollectionItem | undefined): void {
  const offset = item?.key?.offset;
  if (offset === undefined || item?.start.length !== 0) return;
  item.start.push({ ...source("space", ""), offset });
}

/** A complete collection like `open`, with only `items`. */
function closed(open: Collection, items: CST.CollectionItem[]): Collection {
  const [first] = items;
  markStart(first);
  if (open.type !== "flow-collection") return { ...open, items } as Collection;
  const comma = first?.start.findIndex(({ type }) => type === "comma") ?? -1;
  // Without a comma the item is malformed, and one in its place makes the composer say so.
  if (comma < 0) first?.start.unshift({ ...source("comma", ","), offset: open.offset });
  else first?.start.splice(0, comma + 1);
  markStart(first);
  if (open.start.source === "{") return { ...open, items, end: [source("flow-map-end", "}")] };
  return { ...open, items: items.map(asListItem), end: [source("flow-seq-end", "]")] };
}

/** Until a flow list is closed, the parser holds each of its items as a key. */
function asListItem(item: CST.CollectionItem): CST.CollectionItem {
  const { start, key, sep = [], value } = item;
  const isPair = [...start, ...sep].some(({ type }) => /^(explicit-key|map-value)-ind$/.test(type));
  if (isPair || value !== undefined) return item;
  if (key === null || key === undefined) return { start: [...start, ...sep] };
  return {
    start,
    value: Object.assign(key, { end: [...((key as CST.FlowScalar).end ?? []), ...sep] }),
  };
}
