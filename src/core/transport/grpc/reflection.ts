// gRPC server reflection over the public services and the health service.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { Server, UntypedHandleCall, MethodDefinition } from "@grpc/grpc-js";
import { loadSync, type PackageDefinition } from "@grpc/proto-loader";
import { ReflectionService } from "@grpc/reflection";
import { protoPath as healthProtoPath } from "grpc-health-check";
import descriptor from "protobufjs/ext/descriptor.js";
import { assert } from "../../../base/assert.ts";
import { once } from "../../../base/once.ts";
import { packageFolder, runningExecutable } from "../../../base/package-folder.ts";
import { decodingOptions } from "../../../contract/public-services.ts";

interface FileDescriptor {
  readonly name: string;
  readonly package: string;
  dependency: string[];
  readonly messageType: readonly MessageDescriptor[];
}

interface MessageDescriptor {
  name: string;
  readonly field: readonly { name: string; jsonName: string; typeName: string }[];
  readonly nestedType: readonly MessageDescriptor[];
  readonly options: { readonly mapEntry: boolean } | null;
}

const { FileDescriptorProto } = descriptor;

type Codecs = MethodDefinition<unknown, unknown>;
type Methods = ReadonlyMap<string, readonly [Codecs, UntypedHandleCall | undefined]>;

/** Every served service and message with its full descriptors, parsed from proto/. */
export const publicPackage = once((): PackageDefinition => {
  const folder = join(packageFolder(), "proto");
  const files = readdirSync(join(folder, "holdfast/v1"))
    .filter((file) => file.endsWith(".proto") && file !== "rotation_function.proto")
    .map((file) => `holdfast/v1/${file}`);
  return loadSync(files, { includeDirs: [folder], ...decodingOptions });
});

/**
 * The descriptors are built at the first call: they would add a quarter to the start-up time. The
 * executable cannot wait, because the libraries read .proto files from its unpacked folder.
 */
export function addReflection(server: Pick<Server, "addService">): void {
  let methods = runningExecutable() === undefined ? undefined : buildMethods();
  for (const version of ["v1", "v1alpha"]) {
    const path = `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`;
    const built = (): readonly [Codecs, UntypedHandleCall | undefined] => {
      const found = (methods ??= buildMethods()).get(path);
      assert(found !== undefined, "the library serves both versions");
      return found;
    };
    const method: Codecs = {
      path,
      requestStream: true,
      responseStream: true,
      requestSerialize: (message) => built()[0].requestSerialize(message),
      requestDeserialize: (bytes) => built()[0].requestDeserialize(bytes),
      responseSerialize: (message) => built()[0].responseSerialize(message),
      responseDeserialize: (bytes) => built()[0].responseDeserialize(bytes),
    };
    const handle = (call: unknown): void => {
      (built()[1] as (call: unknown) => void)(call);
    };
    server.addService({ method }, { method: handle });
  }
}

function buildMethods(): Methods {
  const methods = new Map<string, readonly [Codecs, UntypedHandleCall | undefined]>();
  reflectionService().addToServer({
    addService(service, handlers) {
      for (const [name, method] of Object.entries(service)) {
        methods.set(method.path, [method, handlers[name]]);
      }
    },
  });
  return methods;
}

function reflectionService(): ReflectionService {
  const files = [publicPackage(), loadSync(healthProtoPath)].flatMap(filesOf);
  const wellKnown = files.filter((file) => file.package.startsWith("google."));
  for (const file of files.filter((each) => !wellKnown.includes(each))) {
    // proto-loader merges each package into one file and drops its imports.
    file.dependency = wellKnown.map(({ name }) => name);
    file.messageType.forEach(restoreNames);
  }
  const fileDescriptorProtos = files.map((file) => FileDescriptorProto.encode(file).finish());
  return new ReflectionService({ all: { fileDescriptorProtos } } as unknown as PackageDefinition);
}

/** Every type of a package carries the descriptors of all its files. */
function filesOf(definition: PackageDefinition): FileDescriptor[] {
  const type = Object.values(definition).find((each) => "fileDescriptorProtos" in each);
  const encoded = (type?.fileDescriptorProtos ?? []) as readonly Buffer[];
  return encoded.map((bytes) => FileDescriptorProto.decode(bytes) as unknown as FileDescriptor);
}

/** Undoes proto-loader's renaming, so that tools see the names of the .proto files. */
function restoreNames(message: MessageDescriptor): void {
  for (const field of message.field) {
    field.jsonName = field.name;
    field.name = field.name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  }
  for (const nested of message.nestedType) {
    restoreNames(nested);
    if (nested.options?.mapEntry !== true) continue;
    // protoc names the entry type of a map field `FieldEntry`, and strict clients insist on it.
    const field = message.field.find(({ typeName }) => typeName === nested.name);
    nested.name += "Entry";
    if (field !== undefined) field.typeName = nested.name;
  }
}
