// Finds known values and Holdfast's tokens in streams, for the command line and the console.
//
// Blanks are dropped before the search, so wrapping, indentation, CRLF and the zero bytes of UTF-16
// hide nothing. Each chunk is searched as it is, and again in each way that layers.ts decodes it.
import { withoutEscapes } from "./escapes.ts";
import { Layer } from "./layers.ts";
import { Patterns } from "./patterns.ts";
import { inDecodedText, inPlainText, TextWindow, tokenBytes } from "./text-window.ts";
import type { KnownValues, Origin } from "./values.ts";
import { tokenForms } from "../../../base/token-forms.ts";

/** Never contains a value. */
export interface Finding extends Partial<Origin> {
  readonly line: number;
  /** In place of an origin: the kind of token, and its ID if it has one. */
  readonly token?: string;
}

type Findings = Map<string, Finding>;

/** Beyond this many, only the first finding of each value is kept. */
export const maxFindings = 10_000;
/** An inner layer knows a line only roughly. A finding this close is the same one. */
const nearLines = 2;

/** Scans one stream after another. */
export class Scanner {
  /** Whether findings were left out because of `maxFindings`. */
  isTruncated = false;
  readonly #values: KnownValues;
  readonly #patterns: Patterns;
  readonly #plain: TextWindow;
  readonly #decoded: Layer;
  /** Of this stream, by their JSON: windows overlap, and both searches find most matches. */
  readonly #findings = new Map<string, Finding>();
  /** The same, from inner layers. */
  readonly #innerFindings = new Map<string, Finding>();
  /** The values, and kinds of token, found in any stream. */
  readonly #seen = new Set<string>();
  #earlierFindings = 0;

  constructor(values: KnownValues) {
    this.#values = values;
    this.#patterns = new Patterns(values.searched);
    const overlap = Math.max(this.#patterns.maxLength, tokenBytes);
    const inWindow = (window: TextWindow, depth = 0): void => {
      this.#search(window, depth === 0 ? this.#findings : this.#innerFindings);
    };
    this.#plain = new TextWindow(overlap, inWindow, inPlainText);
    this.#decoded = new Layer({ overlap, inWindow });
  }

  push(chunk: Uint8Array): void {
    this.#plain.push(chunk);
    this.#decoded.push(chunk);
  }

  /** Ends a stream, and returns its findings by line. */
  end(): Finding[] {
    this.#plain.end();
    this.#decoded.end();
    for (const [key, finding] of this.#innerFindings) {
      const near = Array.from({ length: 2 * nearLines + 1 }, (_, at) =>
        JSON.stringify({ ...finding, line: finding.line + at - nearLines }),
      );
      if (!near.some((each) => this.#findings.has(each))) this.#findings.set(key, finding);
    }
    this.#innerFindings.clear();
    const findings = [...this.#findings.values()].sort((one, other) => one.line - other.line);
    this.#earlierFindings += findings.length;
    this.#findings.clear();
    return findings;
  }

  /** Whether a short string, such as a file's name, would reveal a value. Records no finding. */
  reveals(name: string): boolean {
    const bytes = new TextEncoder().encode(name);
    const decoded = withoutEscapes(bytes).filter((byte) => inDecodedText[byte] === 1);
    const both = Uint8Array.from([...bytes.filter((byte) => inPlainText[byte] === 1), ...decoded]);
    let isFound = false;
    this.#patterns.search(both, () => (isFound = true));
    return isFound;
  }

  #search(window: TextWindow, findings: Findings): void {
    const { text } = window;
    this.#patterns.search(text, (value, start) => {
      this.#record(findings, value, window.lineAt(start), this.#values.origins.get(value) ?? []);
    });
    // Every token starts with "hf", and its fourth character is "_" or "h".
    for (let at = text.indexOf(0x68); at >= 0; at = text.indexOf(0x68, at + 1)) {
      if (text[at + 1] === 0x66 && (text[at + 3] === 0x5f || text[at + 3] === 0x68)) {
        this.#recordToken(findings, window.excerpt(at), window.lineAt(at));
      }
    }
  }

  #recordToken(findings: Findings, excerpt: string, line: number): void {
    for (const { kind, found: form } of tokenForms) {
      const [match, id = ""] = form.exec(excerpt) ?? [];
      if (match !== undefined) {
        this.#record(findings, kind, line, [{ token: `${kind} ${id}`.trim() }]);
      }
    }
  }

  #record(
    findings: Findings,
    key: string,
    line: number,
    subjects: readonly Omit<Finding, "line">[],
  ): void {
    if (this.#earlierFindings + findings.size >= maxFindings && this.#seen.has(key)) {
      this.isTruncated = true;
      return;
    }
    this.#seen.add(key);
    for (const subject of subjects) {
      const finding = { line, ...subject };
      findings.set(JSON.stringify(finding), finding);
    }
  }
}
