// A file of acceptances has one word on each line, and `#` begins a comment.
import { TextError } from "../../../base/text.ts";
import { acceptanceLimits } from "../../../contract/limits.ts";

/** Percent-encodes what would end the word, and a first character that would begin a formula. */
export function acceptanceLine(name: string, versionId?: string): string {
  const escaped = (character: string): string =>
    Array.from(
      new TextEncoder().encode(character),
      (byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`,
    ).join("");
  const word = name.replace(/^[=+@-]|[^\w/+=.@:-]/gu, escaped);
  return versionId === undefined ? word : `${word}@${versionId.replace(/[^\w-]/gu, escaped)}`;
}

/** Throws `TextError`. */
export function parseAcceptances(text: string): readonly string[] {
  const words = text.split(/\r\n?|\n/).flatMap((line, at) => {
    const word = line.replace(/#[^]*/, "").trim();
    if (word.length <= acceptanceLimits.lineLength && !/\s/.test(word)) return word || [];
    throw new TextError(
      `Line ${at + 1} is not one NAME@VERSION from the report. Put # before a comment`,
    );
  });
  if (words.length <= acceptanceLimits.lines) return [...new Set(words)];
  throw new TextError(
    `It has more than ${acceptanceLimits.lines.toLocaleString("en-US")} acceptances`,
  );
}
