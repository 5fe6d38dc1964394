// What the generated codecs find in protobufjs when they are loaded: this is imported ahead of
// them.
import protobuf from "protobufjs/minimal.js";
import { latin1Text } from "../../base/bytes.ts";

const { util } = protobuf;
const readUtf8 = util.utf8.readStrict;
/** Beyond it the decoder of Node is quicker than a look at each byte. */
const shortBytes = 128;

// Without a Long class, 64-bit fields are read and written as plain numbers.
(util as { Long: unknown }).Long = undefined;
protobuf.configure();

// The library joins short texts from pieces, which each comparison and each look-up pays for.
util.utf8.readStrict = (bytes, start, end) =>
  isShortAscii(bytes, start, end) ? latin1Text(bytes, start, end) : readUtf8(bytes, start, end);

// The library deletes all other fields of a oneof, also those that are not there: twenty for each
// command. An optional field is a oneof by itself.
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
