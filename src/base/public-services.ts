// The public services as the servers and the clients of grpc-js want them, loaded from proto/.
// The files ship with the package; never load one that somebody sent.
import { join } from "node:path";
import { loadSync, type PackageDefinition, type ServiceDefinition } from "@grpc/proto-loader";
import { assert } from "./assert.ts";
import { packageFolder } from "./package-folder.ts";

export type PublicService =
  | "Access"
  | "Backup"
  | "Cluster"
  | "Keys"
  | "Regions"
  | "Rotation"
  | "SecretsManager"
  | "Watch";

let loaded: PackageDefinition | undefined;

/** Everything in proto/holdfast/v1, read once a process. */
export function publicPackage(): PackageDefinition {
  loaded ??= loadContract([
    "access",
    "backup",
    "cluster",
    "fleet",
    "keys",
    "rotations",
    "secrets_manager",
    "watch",
  ]);
  return loaded;
}

/** The options are those of scripts/generate-types.mjs: what it says of a message is then so. */
function loadContract(names: readonly string[]): PackageDefinition {
  return loadSync(
    names.map((name) => `holdfast/v1/${name}.proto`),
    {
      includeDirs: [join(packageFolder(), "proto")],
      longs: String,
      enums: String,
      bytes: Buffer,
      oneofs: true,
    },
  );
}

/** What teams serve, and holdfast calls: no service of ours. */
export function rotationFunctionService(): ServiceDefinition {
  const service = loadContract(["rotation_function"])["holdfast.v1.RotationFunction"];
  assert(service !== undefined, "proto/ has the service of rotation functions");
  return service as ServiceDefinition;
}

export function publicService(name: PublicService): ServiceDefinition {
  const service = publicPackage()[`holdfast.v1.${name}`];
  assert(service !== undefined, "proto/ has every public service");
  return service as ServiceDefinition;
}
