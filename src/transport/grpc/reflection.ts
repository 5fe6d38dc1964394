// gRPC server reflection over the public services and the health service.
import { loadSync, type PackageDefinition } from "@grpc/proto-loader";
import { ReflectionService } from "@grpc/reflection";
import { protoPath as healthProtoPath } from "grpc-health-check";
import descriptor from "protobufjs/ext/descriptor.js";
import { publicPackage } from "../../contract/public-services.ts";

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

export function reflectionService(): ReflectionService {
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
