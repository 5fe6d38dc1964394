// The sources of the unseal key that a configuration names.
import { systemEntropy } from "../base/entropy.ts";
import {
  commandSource,
  keyFileSource,
  type UnsealKeySource,
} from "../core/services/unsealing/unseal-key-sources.ts";
import type { Configuration } from "./config/config.ts";
import { locateKeyFile } from "./config/named-files.ts";

export function sourcesOf(configuration: Configuration): readonly UnsealKeySource[] {
  const { unseal, clusterId, region } = configuration;
  const home = { clusterId, region };
  return unseal.flatMap((source) => {
    if (source.kind === "by_hand") return [];
    if (source.kind === "command") return commandSource(source, { home, entropy: systemEntropy });
    const fetch = () => keyFileSource(locateKeyFile(configuration, source.file)).fetch(undefined);
    return { ...keyFileSource(source.file), fetch };
  });
}
