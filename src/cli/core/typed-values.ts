// The values that `holdfast set` and `secret set` take from arguments, a prompt, a pipe or a file.
import { textOf } from "../../base/bytes.ts";
import { UsageError } from "./errors.ts";
import { readBytes } from "./input.ts";

export function splitAssignment(text: string): readonly [key: string, value: string | undefined] {
  const at = text.indexOf("=");
  return at < 0 ? [text, undefined] : [text.slice(0, at), requireUtf8(text.slice(at + 1))];
}

/**
 * Node.js decodes arguments and typed text as UTF-8, and puts U+FFFD in place of any other byte. A
 * password from a Latin-1 terminal would then be stored as another password.
 */
export function requireUtf8(typed: string): string {
  if (!typed.includes("\uFFFD")) return typed;
  throw new UsageError(
    "Cannot use a value that is not UTF-8, or has its replacement character: set your terminal to UTF-8, or pipe the value",
  );
}

/** Without a terminal, all of standard input is the one value. */
export async function promptForValues(
  keys: readonly string[],
  ifEmpty = "write key= for an empty one",
): Promise<string[]> {
  if (keys.length === 0) return [];
  const values: string[] = [];
  if (process.stdin.isTTY) {
    const { HiddenPrompt } = await import("../../base/hidden-prompt.ts");
    using prompt = new HiddenPrompt();
    for (const key of keys) {
      const typed = await prompt.askVerbatim(`Value of ${JSON.stringify(key)} (hidden): `);
      values.push(requireUtf8(typed));
    }
    if (await prompt.hasMore()) {
      throw new UsageError("The prompt takes one line: pipe a value that has several");
    }
  } else values.push(withoutFinalNewline(await readValue("-")));
  if (!values.includes("")) return values;
  throw new UsageError(`No value was entered for a key without "=": ${ifEmpty}`);
}

export async function readValue(file: string): Promise<string> {
  const text = textOf(await readBytes(file, { what: "the value", limitBytes: 65_536 }));
  if (text !== undefined) return text;
  throw new UsageError("Cannot store the value as text: it is not UTF-8; encode it as base64");
}

/**
 * Removes the newline that `echo` leaves after a single line. Longer text stays exact, because
 * OpenSSH rejects a key that lacks its final newline.
 */
export function withoutFinalNewline(piped: string): string {
  const hasSecondLine = /\n[^\r\n]/.test(piped);
  return hasSecondLine ? piped : piped.replace(/\r?\n$/, "");
}
