// The gRPC methods of the API, generated from the contract's table, with their codecs.
//
// Requests are checked before they are decoded: protobufjs accepts a truncated string as a shorter
// one and replaces invalid UTF-8, so the value stored would not be the value sent.
import { hasBatch } from "../../../contract/batch-limits.ts";
import { isUtf8 } from "node:buffer";
import protobuf from "protobufjs/light.js";
import { RefusedError, refuseCall } from "../../../contract/errors/errors.ts";
import {
  fieldsOfMessage,
  messageType,
  publicService,
  type FieldDescriptor,
  type PublicMethod,
  type PublicService,
} from "../../../contract/public-services.ts";
import { once } from "../../../base/once.ts";
import { encodeAs } from "../../storage/codecs/internal-codec.ts";
import type { UnaryName } from "../../api/api-request.ts";
import { assert } from "../../../base/assert.ts";
import {
  callNames,
  operations,
  type ServiceName,
  type StreamName,
} from "../../../contract/operations.ts";

export interface UnaryMethod extends MethodDetails {
  readonly kind: "call";
  readonly name: UnaryName;
}

export interface StreamMethod extends MethodDetails {
  readonly kind: "stream";
  readonly name: StreamName;
}

interface MethodDetails {
  readonly service: ServiceName;
  readonly definition: PublicMethod;
  /** The names of its messages. */
  readonly request: string;
  readonly reply: string;
}

export type ApiMethod = UnaryMethod | StreamMethod;

/** One for each row of the table. */
export function apiMethods(): readonly ApiMethod[] {
  const services = new Map<ServiceName, PublicService>();
  return callNames.map((name) => {
    const { service, method, isStream } = operations[name];
    const methods = services.get(service) ?? serviceDefinition(service);
    services.set(service, methods);
    const definition = methods[method];
    assert(definition !== undefined, "every row has an RPC");
    const details = { service, definition, request: `${name}Request`, reply: `${name}Response` };
    return { kind: isStream ? "stream" : "call", name, ...details } as ApiMethod;
  });
}

function serviceDefinition(name: ServiceName): PublicService {
  const definition = strict(publicService(name));
  if (name === "SecretsManager") return encodingDirectly(definition);
  if (name !== "Watch") return definition;
  // A change goes to every watcher, and is serialized once.
  const methods = Object.entries(definition).map(([method, each]) => {
    const responseSerialize = memoized(each.responseSerialize) as typeof each.responseSerialize;
    return [method, { ...each, responseSerialize }] as const;
  });
  return Object.fromEntries(methods);
}

export function memoized<Result>(make: (message: object) => Result): (message: object) => Result {
  const results = new WeakMap<object, Result>();
  return (message) => {
    const result = results.get(message) ?? make(message);
    results.set(message, result);
    return result;
  };
}

/** The same as the token limit of an AWS JSON request (contract/guarded-json.ts). */
const fieldLimit = 10_000;
/** Twice what 500 secrets with 50 tags each need. */
const batchFieldLimit = 150_000;

/** Replaces a message that failed validation, and carries the error to the call's listener. */
export class RefusedMessage {
  readonly refused: RefusedError;

  constructor(refused: RefusedError) {
    this.refused = refused;
  }
}

/**
 * Wraps a service so that a request that is malformed or has too many fields decodes to a
 * `RefusedMessage`. Throwing instead would fail the call with INTERNAL and no reason.
 */
export function strict(service: PublicService): PublicService {
  const methods = Object.entries(service).map(([name, method]) => [name, strictMethod(method)]);
  return Object.fromEntries(methods) as PublicService;
}

function strictMethod(method: PublicMethod): PublicMethod {
  const request = fieldsOf(method.requestName);
  const left = hasBatch(method.requestName.slice(0, -"Request".length))
    ? batchFieldLimit
    : fieldLimit;
  return {
    ...method,
    requestDeserialize: (bytes) => {
      try {
        checkMessage(bytes, request, { left });
      } catch (error) {
        if (error instanceof RefusedError) return new RefusedMessage(error);
        throw error;
      }
      return method.requestDeserialize(bytes);
    },
  };
}

function malformed(reason: string): RefusedError {
  return refuseCall("malformed_request", { reason });
}

/** The field descriptors of a message type, by field number. */
type Fields = ReadonlyMap<number, FieldDescriptor>;

const knownFields = new Map<string, Fields>();

/** Cached per message type: one request may contain thousands of messages of a type. */
function fieldsOf(name: string): Fields {
  const known = knownFields.get(name);
  if (known !== undefined) return known;
  const fields = new Map(fieldsOfMessage(name).map((field) => [field.id, field]));
  knownFields.set(name, fields);
  return fields;
}

/** How many more fields a request may have, including those of nested messages. */
interface Budget {
  left: number;
}

/** Throws `RefusedError` if the fields do not fill `bytes` exactly, or a string is not UTF-8. */
function checkMessage(bytes: Uint8Array, fields: Fields, budget: Budget): void {
  for (let at = 0; at < bytes.length;) {
    budget.left -= 1;
    if (budget.left < 0) {
      throw malformed("The message has too many fields.");
    }
    const tag = tagAt(bytes, at);
    const field = fields.get(Math.floor(tag.value / 8));
    const wireType = tag.value % 8;
    if (field !== undefined && !isWrittenAs(field, wireType)) {
      throw malformed("A field of the message has the wrong wire type.");
    }
    const start = wireType === 2 ? narrowVarint(bytes, tag.end) : tag;
    const end = endOfField(bytes, wireType, start);
    if (end > bytes.length) throw malformed("The message is truncated.");
    if (field !== undefined) checkField(bytes.subarray(start.end, end), field, budget);
    at = end;
  }
}

/** The wire types of the numeric types. Every other type has a length. */
const wireTypes: Readonly<Record<string, number>> = protobuf.types.packed;
/** The types that the decoder reads as 32 bits. */
const narrowTypes: ReadonlySet<string> = new Set(["int32", "uint32", "bool"]);

/**
 * The decoder reads a known field by its declared type, and ignores the tag's wire type. On a
 * mismatch it would read the field's content as further fields, which were never validated.
 */
function isWrittenAs({ type, keyType, rule }: FieldDescriptor, wireType: number): boolean {
  const own = keyType === undefined ? (wireTypes[type] ?? 2) : 2;
  return wireType === own || (wireType === 2 && rule === "repeated");
}

/** The decoder reads only 32 bits of a tag, so it would take a longer one for another field. */
function tagAt(bytes: Uint8Array, at: number): Varint {
  const { value } = varint(bytes, at);
  if (value >= 8 && value < 2 ** 32) return narrowVarint(bytes, at);
  throw malformed("The message has an invalid field number.");
}

function checkField(content: Uint8Array, field: FieldDescriptor, budget: Budget): void {
  const { type, keyType } = field;
  if (keyType !== undefined) {
    const entry = [keyType, type].map((each, at) => [at + 1, { id: at + 1, type: each }] as const);
    checkMessage(content, new Map(entry), budget);
  } else if (type === "string") {
    if (!isUtf8(content)) throw malformed("A string in the message is not UTF-8.");
  } else if (narrowTypes.has(type)) {
    narrowVarint(content, 0);
  } else if (type !== "bytes" && !(type in wireTypes)) {
    checkMessage(content, fieldsOf(type), budget);
  }
}

interface Varint {
  readonly value: number;
  /** The position after it. */
  readonly end: number;
}

/** `before` is the length of a field that has one, else its tag. */
function endOfField(bytes: Uint8Array, wireType: number, before: Varint): number {
  switch (wireType) {
    case 0:
      return varint(bytes, before.end).end;
    case 1:
      return before.end + 8;
    case 2:
      return before.end + before.value;
    case 5:
      return before.end + 4;
    default:
      // Groups: proto3 has none.
      throw malformed("The message has a field of an unknown wire type.");
  }
}

/**
 * A varint that the decoder reads as 32 bits. The decoder assumes that one longer than five bytes
 * has ten, as negative numbers do; with any other length it would resume inside another field.
 */
function narrowVarint(bytes: Uint8Array, start: number): Varint {
  const number = varint(bytes, start);
  const length = number.end - start;
  if (length <= 5 || length === 10) return number;
  throw malformed("The message has a number that is too long for its field.");
}

/** At most ten bytes of seven bits. Inexact above 2^53, which exceeds any message's length. */
function varint(bytes: Uint8Array, start: number): Varint {
  let value = 0;
  for (let at = start; at < start + 10; at += 1) {
    const byte = bytes[at];
    if (byte === undefined) throw malformed("The message is truncated.");
    value += (byte & 0x7f) * 2 ** (7 * (at - start));
    if (byte < 0x80) return { value, end: at + 1 };
  }
  throw malformed("The message has an unterminated varint.");
}

// Encodes the responses of the busiest service directly. `fromObject` first copies each one into a
// message object, which takes longer than decrypting the secret value in it.

/**
 * A faster encoder for `SecretsManager`, with the same output. It requires that all scalars of a
 * response are `optional` and none is an enum: others rely on the conversion of `fromObject`.
 */
export function encodingDirectly(service: PublicService): PublicService {
  const methods = Object.entries(service).map(([name, method]) => {
    const reply = once(() => messageType(method.responseName));
    const responseSerialize = (message: unknown): Buffer => encodeAs(reply(), message as object);
    return [name, { ...method, responseSerialize }] as const;
  });
  return Object.fromEntries(methods);
}
