// Reads the code blocks of a page of the manual, so that a test can run them.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { packageFolder } from "../../src/base/package-folder.ts";

/** A block inside a list loses the list's indentation. */
export function blocksOf(page: string, language: string): string[] {
  const text = readFileSync(join(packageFolder(), page), "utf8");
  const blocks = text.matchAll(RegExp(`^( *)\`\`\`${language}\n(.*?)^\\1\`\`\``, "gms"));
  return Array.from(blocks, ([, indentation = "", block = ""]) =>
    block.replaceAll(RegExp(`^${indentation}`, "gm"), ""),
  );
}
