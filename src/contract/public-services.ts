// The public services in the form that grpc-js uses. A method's codecs are built at its first use:
// building all of them would take a third of a command's run time.
import protobuf from "protobufjs/light.js";
import { assert } from "../base/assert.ts";
import { once } from "../base/once.ts";
import { google, members } from "../generated/public-descriptor.ts";
import type { ServiceName } from "./operations.ts";

/** A field, in protobufjs's JSON form. */
export interface FieldDescriptor {
  readonly id: number;
  /** A scalar type or a message name. For a map, the type of its values. */
  readonly type: string;
  readonly keyType?: string;
  readonly rule?: "repeated";
}

interface Rpc {
  readonly requestType: string;
  readonly responseType: string;
  readonly responseStream?: boolean;
}

/** A message has fields, and a service has methods. */
interface Member {
  readonly fields?: Readonly<Record<string, FieldDescriptor>>;
  readonly methods?: Readonly<Record<string, Rpc>>;
}

/** A `MethodDefinition` of grpc-js, with the names of its messages. */
export interface PublicMethod {
  readonly path: string;
  readonly requestName: string;
  readonly responseName: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestSerialize: (message: unknown) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => object;
  readonly responseSerialize: (message: unknown) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => object;
}

export type PublicService = Readonly<Record<string, PublicMethod>>;

const parsed = new Map<string, Member>();

function memberNamed(name: string): Member {
  const text = members.get(name);
  return text ? parsed.getOrInsertComputed(name, () => JSON.parse(text) as Member) : {};
}

/** The form of decoded messages that base/message-shape.ts expects. */
export const decodingOptions = { longs: String, enums: String, bytes: Buffer, oneofs: true };

const services = new Map<string, PublicService>();

/** `RotationFunction` is the service that users implement and Holdfast calls. */
export function publicService(name: ServiceName | "RotationFunction"): PublicService {
  const known = services.get(name);
  if (known !== undefined) return known;
  const rpcs = memberNamed(name).methods;
  assert(rpcs !== undefined, "proto/ has every public service");
  const service = Object.fromEntries(
    Object.entries(rpcs).map(([method, rpc]) => [method, lazyMethod(name, method, rpc)]),
  );
  services.set(name, service);
  return service;
}

function lazyMethod(service: string, method: string, rpc: Rpc): PublicMethod {
  const [request, response] = [lazyCodec(rpc.requestType), lazyCodec(rpc.responseType)];
  return {
    path: `/holdfast.v1.${service}/${method}`,
    requestName: rpc.requestType,
    responseName: rpc.responseType,
    requestStream: false,
    responseStream: rpc.responseStream === true,
    requestSerialize: request.serialize,
    requestDeserialize: request.deserialize,
    responseSerialize: response.serialize,
    responseDeserialize: response.deserialize,
  };
}

interface Codec {
  readonly serialize: (message: unknown) => Buffer;
  readonly deserialize: (bytes: Buffer) => object;
}

function lazyCodec(name: string): Codec {
  const type = once(() => messageType(name));
  return {
    serialize: (message) =>
      type()
        .encode(type().fromObject(message as object))
        .finish() as Buffer,
    deserialize: (bytes) => type().toObject(type().decode(bytes), decodingOptions),
  };
}

/** Empty for a name that is not a public message. */
export function fieldsOfMessage(name: string): readonly FieldDescriptor[] {
  return Object.values(memberNamed(name).fields ?? {});
}

/** Builds a message's type, in a root that has only the messages that it contains. */
export function messageType(message: string): protobuf.Type {
  const names = new Set([message]);
  for (const name of names) {
    for (const { type } of fieldsOfMessage(name)) if (members.has(type)) names.add(type);
  }
  const nested = Object.fromEntries([...names].map((name) => [name, memberNamed(name)]));
  const root = { nested: { google, holdfast: { nested: { v1: { nested } } } } };
  const built = protobuf.Root.fromJSON(root as object);
  for (const name of names) generateOnUse(built.lookupType(`holdfast.v1.${name}`));
  return built.lookupType(`holdfast.v1.${message}`);
}

const generators = {
  encode: protobuf.encoder,
  decode: protobuf.decoder,
  fromObject: protobuf.converter.fromObject,
  toObject: protobuf.converter.toObject,
};

/** `Type.setup` would generate five functions, of which a client or a server calls two. */
function generateOnUse(type: protobuf.Type): void {
  const { Reader, Writer, util } = protobuf;
  for (const [name, generate] of Object.entries(generators)) {
    Reflect.set(type, name, (...args: unknown[]): unknown => {
      const types = type.fieldsArray.map(({ resolvedType }) => resolvedType);
      const generated = generate(type)({
        Reader,
        Writer,
        util,
        types,
        C: type.ctor,
      }) as (...all: unknown[]) => unknown;
      Reflect.set(type, name, generated);
      return generated.apply(type, args);
    });
  }
}
