// Replies of the service that is called most, encoded as they are. proto-loader copies each into a
// message of its own first, which takes longer than to open the value in it.
import { join } from "node:path";
import type { ServiceDefinition } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { packageFolder } from "../../base/package-folder.ts";
import { encodeAs } from "../../storage/codecs/internal-codec.ts";

/**
 * `SecretsManager`, saying the same in less time. That takes replies whose scalars all are
 * `optional`, and none an enum: others rely on what proto-loader makes of them.
 */
export function encodingDirectly(service: ServiceDefinition): ServiceDefinition {
  const root = new protobuf.Root();
  root.resolvePath = (_origin, file) => join(packageFolder(), "proto", file);
  root.loadSync("holdfast/v1/secrets_manager.proto").resolveAll();
  const methods = Object.entries(service).map(([name, method]) => {
    const reply = root.lookupType(`holdfast.v1.${name}Response`);
    const responseSerialize = (message: object): Buffer => encodeAs(reply, message);
    return [name, { ...method, responseSerialize }] as const;
  });
  return Object.fromEntries(methods);
}
