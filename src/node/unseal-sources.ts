// The sources of the unseal key that a configuration names.
import { systemEntropy } from "../base/entropy.ts";
import {
  commandSource,
  keyFileSource,
  type UnsealKeySource,
} from "../core/services/unsealing/unseal-key-sources.ts";
import type { Configuration } from "./config/config.ts";

export function sourcesOf({
  unseal,
  clusterId,
  region,
}: Configuration): readonly UnsealKeySource[] {
  const home = { clusterId, region };
  return unseal.flatMap((source) => {
    if (source.kind === "by_hand") return [];
    if (source.kind === "key_file") return [keyFileSource(source.file)];
    return [commandSource(source, { home, entropy: systemEntropy })];
  });
}
