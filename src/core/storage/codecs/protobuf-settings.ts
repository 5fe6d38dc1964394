// Configures protobufjs. Import this before the generated codecs, which read its settings on load.
import protobuf from "protobufjs/minimal.js";
import { latin1Text } from "../../../base/bytes.ts";

const { util } = protobuf;
const readUtf8 = util.utf8.readStrict;
/** Above this length, Node's decoder is faster than checking each byte. */
const shortBytes = 128;

// Without a Long class, 64-bit fields are read and written as plain numbers.
(util as { Long: unknown }).Long = undefined;
protobuf.configure();

// protobufjs builds short strings by concatenation, which slows every comparison and lookup.
util.utf8.readStrict = (bytes, start, end) =>
  isShortAscii(bytes, start, end) ? latin1Text(bytes, start, end) : readUtf8(bytes, start, end);

// protobufjs deletes every other field of a oneof, even absent ones: twenty for each command. An
// optional field is a oneof with a single field.
util.oneOfSetter = (fields) =>
  function (this: object, chosen) {
    if (fields.length === 1 && fields[0] === chosen) return;
    for (const field of Object.keys(this)) {
      if (field !== chosen && fields.includes(field)) Reflect.deleteProperty(this, field);
    }
  };

function isShortAscii(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start > shortBytes) return false;
  let bits = 0;
  for (let at = start; at < end; at += 1) bits |= bytes[at] ?? 0;
  return bits < 0x80;
}
