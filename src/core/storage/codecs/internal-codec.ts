// The single entry point to the codecs generated from proto/holdfast/internal. 64-bit fields are
// plain numbers here: all of ours are counters, and ids.ts rejects unsafe integers.
import "./protobuf-settings.ts";
import protobuf, { type Writer } from "protobufjs/minimal.js";
import { holdfast } from "../../../generated/internal.js";

export const internal = holdfast.internal.v1;

type Codecs = typeof internal;
type MessageName = {
  [Name in keyof Codecs]: Codecs[Name] extends { encode: unknown } ? Name : never;
}[keyof Codecs];

/** The fields of a message, each of which may be absent. */
export type Fields<Name extends MessageName> = Parameters<Codecs[Name]["encode"]>[0];

/** Bytes from a peer or from disk cannot be decoded, or decode to invalid values. */
export class MalformedBytesError extends Error {
  override readonly name = "MalformedBytesError";
}

/** The generated codec for a message of proto/holdfast/internal. */
export interface Codec<Message> {
  encode(message: Message, writer: Writer): unknown;
  decode(bytes: Uint8Array): Message;
}

/** The buffer of a writer that has written more than this is not kept. */
const keptBytes = 256 * 1024;
let idleWriter: Writer | undefined;

/**
 * Encodes a message with a shared writer: a growing buffer for each message would be most of the
 * garbage that a write produces. The writer's buffer is zeroed afterwards.
 */
export function encodeAs<Message>(codec: Pick<Codec<Message>, "encode">, message: Message): Buffer {
  const writer = idleWriter ?? protobuf.Writer.create();
  // If encoding throws, the writer holds a partial message and must not be reused.
  idleWriter = undefined;
  codec.encode(message, writer);
  const written = writer.finish(true);
  const bytes = Buffer.allocUnsafe(written.length);
  bytes.set(written);
  written.fill(0);
  if (bytes.length <= keptBytes) idleWriter = writer.reset();
  return bytes;
}

/** Decodes bytes from outside this process. Throws a `MalformedBytesError` that names `what`. */
export function decodeAs<Message>(
  codec: Pick<Codec<Message>, "decode">,
  bytes: Uint8Array,
  what: string,
): Message {
  try {
    return codec.decode(bytes);
  } catch (cause) {
    throw new MalformedBytesError(`Cannot read ${what}: the bytes are malformed`, { cause });
  }
}

/** An absent field is 0, as in proto3. Throws unless it is a non-negative safe integer. */
export function counterOf(field: number | null | undefined, what: string): number {
  const value = field ?? 0;
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new MalformedBytesError(`Cannot read ${what}: a counter is out of range`);
  }
  return value;
}

/** Throws if the ID is empty or absent, which proto3 does not distinguish. */
export function idOf(field: string | null | undefined, what: string): string {
  if (!field) throw new MalformedBytesError(`Cannot read ${what}: it is empty`);
  return field;
}

/** Throws `MalformedBytesError` if the field is absent. */
export function present<Field>(field: Field | null | undefined, what: string): Field {
  if (field === null || field === undefined) {
    throw new MalformedBytesError(`Cannot read ${what}: it is missing`);
  }
  return field;
}
