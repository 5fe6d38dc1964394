// Finds every warning in the source: each call or element that shows one, and each sentence in a
// function, variable or field whose name says that it holds warnings.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseSync } from "vite";
import { packageFolder } from "../../src/base/package-folder.ts";

interface Node {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly [field: string]: unknown;
}

/** The findings of `doctor` and of the linter have tables of their own, and servers only log. */
const skipped = /^(?:generated|node|agent)\/|\/health(?:\/|\.ts)|\/lint\//;
const printer = /^(?:printWarning|printEachWarning|printNotice|(?:.*[.#])?warn)$/;
const holder = /^warn(?:Of|If|ings?$)|Warnings?$/;
const logger = /\blog(?:ger)?\??\.warn$/;
const maxLength = 70;

/** Maps each file under `src/` to the beginnings of its warnings. */
export function findWarnings(): Map<string, string[]> {
  const root = join(packageFolder(), "src");
  const found = new Map<string, string[]>();
  for (const file of globSync("**/*.{ts,tsx}", { cwd: root }).sort()) {
    const source = skipped.test(file) ? "" : readFileSync(join(root, file), "utf8");
    if (!/warn|printNotice/i.test(source)) continue;
    const texts = warningsIn(parseSync(file, source).program as unknown as Node, source);
    const short = texts.map((each) =>
      each.replaceAll(/\s+/g, " ").trim().slice(0, maxLength).trim(),
    );
    if (short.length > 0) found.set(file, [...new Set(short)]);
  }
  return found;
}

function childrenOf(node: Node): Node[] {
  const values = Object.values(node).flat() as (Node | null)[];
  return values.filter((each): each is Node => typeof each?.type === "string");
}

function warningsIn(node: Node, source: string): string[] {
  const textOf = (part: unknown): string =>
    part ? source.slice((part as Node).start, (part as Node).end) : "";
  const callee = textOf(node["callee"]);
  const [argument] = (node["arguments"] ?? []) as Node[];
  const opening = textOf(node["openingElement"]);
  if (logger.test(callee)) return [];
  if (printer.test(callee) && argument) {
    return [sentencesIn(argument)[0] ?? `{${textOf(argument)}}`];
  }
  if (/^<Warning\b|^<Alert\b[^>]*\btype=\S*[^>]*"warning"/.test(opening)) {
    return [
      sentencesIn(node)[0] ?? `{${(node["children"] as Node[]).map(textOf).join("").trim()}}`,
    ];
  }
  const name = textOf(node["id"] ?? node["key"]) || (/(\w+)\.push$/.exec(callee)?.[1] ?? "");
  const inner = childrenOf(node).flatMap((each) => warningsIn(each, source));
  return holder.test(name) ? [...sentencesIn(node), ...inner] : inner;
}

function sentencesIn(node: Node): string[] {
  const quasis = node["quasis"] as { value: { raw: string } }[] | undefined;
  const text = quasis?.map(({ value }) => value.raw).join("…") ?? node["value"];
  const isSentence = typeof text === "string" && /\S+ \S+ \S+ \S/.test(text);
  return isSentence ? [text] : childrenOf(node).flatMap(sentencesIn);
}
