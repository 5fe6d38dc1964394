// The values that `holdfast set` and `secret set` take from arguments, a prompt, a pipe or a file.
import { textOf } from "../../base/bytes.ts";
import { UsageError } from "./errors.ts";
import { readBytes } from "./input.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export function splitAssignment(text: string): readonly [key: string, value: string | undefined] {
  const at = text.indexOf("=");
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}

/** Without a terminal, all of standard input is the one value. */
export async function promptForValues(keys: readonly string[]): Promise<string[]> {
  if (keys.length === 0) return [];
  const values: string[] = [];
  if (process.stdin.isTTY) {
    const { HiddenPrompt } = await import("../../base/hidden-prompt.ts");
    using prompt = new HiddenPrompt();
    for (const key of keys) {
      values.push(await prompt.askVerbatim(`Value of ${JSON.stringify(key)} (hidden): `));
    }
    if (await prompt.hasMore()) {
      throw new UsageError("The prompt takes one line: pipe a value that has several");
    }
  } else values.push(await readValue("-"));
  if (!values.includes("")) return values;
  throw new UsageError('No value was entered for a key without "=": write key= for an empty one');
}

export async function readValue(file: string): Promise<string> {
  const text = textOf(await readBytes(file, { what: "the value", limitBytes: 65_536 }));
  if (text !== undefined) return text;
  throw new UsageError("Cannot store the value as text: it is not UTF-8; encode it as base64");
}

/** For a single word that ends with a line break, as `echo` leaves it. */
export function newlineWarning(value: string): string | undefined {
  if (!/^[^\s{[][^\n]*\n$/.test(value)) return undefined;
  return `The value ends with a newline, which is stored with it. Use printf in place of echo, or ${quotedCommand("set")}.`;
}
