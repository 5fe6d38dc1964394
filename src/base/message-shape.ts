// Converts public API messages between our types and those of the protobuf codec: one table of
// shapes (generated from proto/ by scripts/generate-types.mjs) and the functions that walk it.

/**
 * The conversion that one field needs.
 *
 * `plain`: none. `long`: a number, which is a decimal string in the codec. `time`: milliseconds
 * since the Unix epoch, a `google.protobuf.Timestamp` in the codec. `bytes`: a view of the
 * message's bytes, not a copy, so that wiping one wipes the other.
 */
export type FieldShape =
  | "plain"
  | "long"
  | "time"
  | "bytes"
  | { readonly message: string }
  | PlainList
  /** A list in a message of its own (`values`), so that an empty one differs from none. */
  | { readonly wrappedList: FieldShape }
  | { readonly map: FieldShape };

/** `empty` says how an empty list is decoded, since protobuf encodes it like an absent one. */
interface PlainList {
  readonly list: FieldShape;
  readonly empty: "kept" | "missing";
}

/** The fields of each message, by their lowerCamelCase names. */
export type MessageShapes = Readonly<Record<string, Readonly<Record<string, FieldShape>>>>;

/** A message whose shape is only known by name. */
export type Message = Readonly<Record<string, unknown>>;

type ScalarShape = Extract<FieldShape, string>;
type Convert = (value: unknown) => unknown;

/** What differs between encoding and decoding. */
interface Direction {
  readonly scalars: Readonly<Record<ScalarShape, Convert>>;
  readonly wrapped: (convertList: Convert) => Convert;
  /** Whether an absent list or map becomes an empty one (`kept`) or is omitted (`missing`). */
  readonly absent: "kept" | "missing";
  /** The cached conversion for each table of shapes. */
  readonly made: WeakMap<MessageShapes, Conversion>;
}

const outward: Direction = {
  scalars: { plain: same, long: String, time: timeToWire, bytes: same },
  wrapped: (convertList) => (value) => ({ values: convertList(value) }),
  absent: "missing",
  made: new WeakMap(),
};

const inward: Direction = {
  scalars: { plain: same, long: Number, time: timeFromWire, bytes: viewOf },
  wrapped: (convertList) => (value) => convertList((value as Message)["values"]),
  absent: "kept",
  made: new WeakMap(),
};

const taking: Direction = {
  ...inward,
  scalars: { ...inward.scalars, bytes: moveBytes },
  made: new WeakMap(),
};

const completing: Direction = {
  scalars: { plain: same, long: same, time: same, bytes: same },
  wrapped: (convertList) => convertList,
  absent: "kept",
  made: new WeakMap(),
};

/** One of our messages, with an empty list or map for each that it lacks. */
export function withAllLists(shapes: MessageShapes, name: string, message: object): Message {
  return conversionOf(shapes, completing).message(name, message as Message);
}

/**
 * Converts one of our messages for the codec. Fields that are `undefined` are omitted; a map may be
 * a `Map` or an object.
 */
export function toWire(shapes: MessageShapes, name: string, message: object): Message {
  return conversionOf(shapes, outward).message(name, message as Message);
}

/** Converts a message from the codec. Absent fields are omitted, never set to `undefined`. */
export function fromWire(shapes: MessageShapes, name: string, message: object): Message {
  return conversionOf(shapes, inward).message(name, message as Message);
}

/**
 * Like `fromWire`, but moves each field's bytes into a buffer of their own, and wipes the original.
 * A received message shares its buffer with other messages, so an application that passed on
 * `secretBinary.buffer` would otherwise pass on other secrets too.
 */
export function takeFromWire(shapes: MessageShapes, name: string, message: object): Message {
  return conversionOf(shapes, taking).message(name, message as Message);
}

function conversionOf(shapes: MessageShapes, direction: Direction): Conversion {
  const known = direction.made.get(shapes);
  if (known !== undefined) return known;
  const conversion = new Conversion(shapes, direction);
  direction.made.set(shapes, conversion);
  return conversion;
}

interface Member {
  readonly name: string;
  readonly convert: Convert;
}

/** Compiles each shape to functions once, because most calls convert two messages. */
class Conversion {
  readonly #shapes: MessageShapes;
  readonly #direction: Direction;
  readonly #members = new Map<string, readonly Member[]>();

  constructor(shapes: MessageShapes, direction: Direction) {
    this.#shapes = shapes;
    this.#direction = direction;
  }

  message(type: string, message: Message): Message {
    const converted: Record<string, unknown> = {};
    for (const { name, convert } of this.#members.get(type) ?? this.#compile(type)) {
      const value = convert(message[name]);
      if (value !== undefined) converted[name] = value;
    }
    return converted;
  }

  #compile(type: string): readonly Member[] {
    const shapes = Object.entries(this.#shapes[type] ?? {});
    const members = shapes.map(([name, shape]) => ({ name, convert: this.#field(shape) }));
    this.#members.set(type, members);
    return members;
  }

  #field(shape: FieldShape): Convert {
    const { scalars, wrapped } = this.#direction;
    if (typeof shape === "string") return ifPresent(scalars[shape]);
    if ("list" in shape) return this.#plainList(shape);
    if ("map" in shape) return this.#map(shape.map);
    if ("wrappedList" in shape) return ifPresent(wrapped(this.#list(shape.wrappedList)));
    return ifPresent((value) => this.message(shape.message, value as Message));
  }

  #plainList({ list: elements, empty }: PlainList): Convert {
    const convertList = this.#list(elements);
    if (empty === "kept" && this.#direction.absent === "kept") return convertList;
    return ifPresent((value) => {
      const list = convertList(value);
      return list.length === 0 ? undefined : list;
    });
  }

  #list(elements: FieldShape): (value: unknown) => unknown[] {
    const convert = this.#field(elements);
    return (value) => ((value ?? []) as readonly unknown[]).map(convert);
  }

  #map(items: FieldShape): Convert {
    const convert = this.#field(items);
    const convertMap: Convert = (value) => {
      const rows = value instanceof Map ? [...value] : Object.entries((value ?? {}) as Message);
      return Object.fromEntries(rows.map(([key, item]: [string, unknown]) => [key, convert(item)]));
    };
    return this.#direction.absent === "kept" ? convertMap : ifPresent(convertMap);
  }
}

function ifPresent(convert: Convert): Convert {
  return (value) => (value === undefined || value === null ? undefined : convert(value));
}

function same(value: unknown): unknown {
  return value;
}

function timeToWire(value: unknown): unknown {
  const ms = Number(value);
  const seconds = Math.floor(ms / 1000);
  return { seconds: String(seconds), nanos: Math.round((ms - seconds * 1000) * 1_000_000) };
}

function timeFromWire(value: unknown): number {
  const { seconds, nanos } = value as { seconds?: unknown; nanos?: unknown };
  return Number(seconds ?? 0) * 1000 + Math.floor(Number(nanos ?? 0) / 1_000_000);
}

function viewOf(value: unknown): Uint8Array {
  const bytes = value as Uint8Array;
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function moveBytes(value: unknown): Uint8Array {
  const bytes = value as Uint8Array;
  const moved = new Uint8Array(new ArrayBuffer(bytes.length));
  moved.set(bytes);
  bytes.fill(0);
  return moved;
}
