// Reads and writes the file that `--accept-file` takes. An incident report has a row for each
// exposed secret, and an operator closes a row with an acceptance, which says "I have checked this
// myself". Each line of the file has at most one acceptance, and `#` begins a comment:
//
//   # Still in use: shop/prod/
//   shop/prod/STRIPE_KEY@3f2a9c  # read on 2026-03-02; the current value
//
// The person whom the report investigates may have chosen a secret's name or version ID, so
// `acceptanceLine` escapes both. Otherwise a version ID with a newline in it could add a line that
// accepts another row.
import { TextError } from "../../../base/text.ts";
import { acceptanceLimits } from "../../../contract/limits.ts";

/**
 * Returns `NAME@VERSION`, or only `NAME`, with unsafe characters percent-encoded. A leading `=`,
 * `+`, `@` or `-` is unsafe too, because a spreadsheet would run the line as a formula.
 */
export function acceptanceLine(name: string, versionId?: string): string {
  const safeName = name.replace(/^[=+@-]|[^\w/+=.@:-]/gu, percentEncode);
  if (versionId === undefined) return safeName;
  return `${safeName}@${versionId.replace(/[^\w-]/gu, percentEncode)}`;
}

function percentEncode(character: string): string {
  const bytes = [...new TextEncoder().encode(character)];
  return bytes.map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`).join("");
}

/** Returns each acceptance once. Throws `TextError` for a malformed line or too many lines. */
export function parseAcceptances(text: string): readonly string[] {
  const words: string[] = [];
  for (const [index, line] of text.split(/\r\n?|\n/).entries()) {
    const word = line.replace(/#[^]*/, "").trim();
    if (word.length > acceptanceLimits.lineLength || /\s/.test(word)) {
      throw new TextError(
        `Line ${index + 1} is not one NAME@VERSION from the report. Put # before a comment`,
      );
    }
    if (word !== "") words.push(word);
  }
  if (words.length > acceptanceLimits.lines) {
    throw new TextError(
      `It has more than ${acceptanceLimits.lines.toLocaleString("en-US")} acceptances`,
    );
  }
  return [...new Set(words)];
}
