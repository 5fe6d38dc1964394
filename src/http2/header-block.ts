// Header blocks as we write them: every field in full, so that the far end remembers none, and no
// block depends on another.
import type { Field } from "./header-decoder.ts";

const nothing = Buffer.alloc(0);

/** Names and values are of ASCII, as gRPC has them. `before`: a block of others. */
export function headerBlock(fields: readonly Field[], before: Buffer = nothing): Buffer {
  // A byte says what comes, and then each text has its length before it.
  let text = "";
  for (const [name, value] of fields) {
    text += `\0${lengthOf(name)}${name}${lengthOf(value)}${value}`;
  }
  const block = Buffer.allocUnsafe(before.length + text.length);
  block.set(before);
  block.write(text, before.length, "latin1");
  return block;
}

/** RFC 7541 5.2, of a text that is not shortened: one character for each byte. */
function lengthOf({ length }: string): string {
  if (length < 127) return String.fromCharCode(length);
  const bytes = [127];
  let rest = length - 127;
  for (; rest >= 128; rest >>= 7) bytes.push((rest & 0x7f) | 0x80);
  return String.fromCharCode(...bytes, rest);
}
