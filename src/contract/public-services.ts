// The public services as the servers and the clients of grpc-js want them, loaded from proto/.
// The files ship with the package; never load one that somebody sent.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { loadSync, type PackageDefinition, type ServiceDefinition } from "@grpc/proto-loader";
import { assert } from "../base/assert.ts";
import { packageFolder } from "../base/package-folder.ts";
import type { ServiceName } from "./operations.ts";

let loaded: PackageDefinition | undefined;

/** The services that Holdfast serves, with their messages. Loaded once. */
export function publicPackage(): PackageDefinition {
  loaded ??= loadContract(
    readdirSync(join(packageFolder(), "proto/holdfast/v1")).filter(
      (file) => file.endsWith(".proto") && file !== rotationFunctionFile,
    ),
  );
  return loaded;
}

const rotationFunctionFile = "rotation_function.proto";

/** The options must match those in scripts/generate-types.mjs. */
function loadContract(names: readonly string[]): PackageDefinition {
  return loadSync(
    names.map((name) => `holdfast/v1/${name}`),
    {
      includeDirs: [join(packageFolder(), "proto")],
      longs: String,
      enums: String,
      bytes: Buffer,
      oneofs: true,
    },
  );
}

/** The service that users implement and Holdfast calls. */
export function rotationFunctionService(): ServiceDefinition {
  const service = loadContract([rotationFunctionFile])["holdfast.v1.RotationFunction"];
  assert(service !== undefined, "proto/ has the service of rotation functions");
  return service as ServiceDefinition;
}

/** The `secret` commands need only these, and parsing every file would slow their start-up. */
const ownFiles: Partial<Record<ServiceName, string>> = {
  Cluster: "cluster.proto",
  SecretsManager: "secrets_manager.proto",
};
const loadedAlone: Partial<Record<ServiceName, PackageDefinition>> = {};

export function publicService(name: ServiceName): ServiceDefinition {
  const file = loaded === undefined ? ownFiles[name] : undefined;
  if (file !== undefined) loadedAlone[name] ??= loadContract([file]);
  const service = (loadedAlone[name] ?? publicPackage())[`holdfast.v1.${name}`];
  assert(service !== undefined, "proto/ has every public service");
  return service as ServiceDefinition;
}
