// The passes of `holdfast run --watch`, each against the region that a play chooses.
import { buildEnvironment, type Variables } from "../../../src/cli/run/environment.ts";
import { Listing } from "../../../src/cli/run/listing.ts";
import type { Environment } from "../../../src/cli/run/project.ts";
import { HoldfastError } from "../../../src/client/call-errors.ts";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { Resolver, type ReferenceSource } from "../../../src/client/resolver.ts";
import { SeenVersions } from "../../../src/client/steady-source.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import { ResolveError } from "../../../src/contract/references.ts";
import type { RegionInProcess } from "./region-in-process.ts";

const warn = () => undefined;
const noFlags = { local: [], files: [], from: [], prefixes: [], explicit: [], upcase: false };
const noOverrides = { inherited: {}, project: undefined, overrides: [], values: [], tokens: [] };

/** A pass resolves with undefined if it fails, which leaves the program as it is. */
export function watcherOf(folder: string) {
  let current: RegionInProcess;
  const send = (operation: "GetEnvironment" | "GetSecretValue") => (request: object) =>
    current.call(operation, request).catch((error: unknown) => {
      if (!(error instanceof RefusedError)) throw error;
      const { code } = error.refusal;
      throw new HoldfastError(error.message, { code, awsType: "", requestId: undefined });
    });
  const client = {
    getEnvironment: send("GetEnvironment"),
    getSecretValue: send("GetSecretValue"),
  } as unknown as HoldfastClient;
  const environment: Environment = { name: folder, folders: [folder], definition: "optional" };
  const sources = { ...noFlags, ...noOverrides, environment, warn };
  const versions = new SeenVersions(warn);
  const listing = new Listing(client, async (request) =>
    versions.environment(await client.getEnvironment(request)),
  );
  const steady = versions.steady(client);
  const source: ReferenceSource = {
    getEnvironment: (request) => client.getEnvironment(request),
    getSecretValue: async (request) => listing.loaded(request) ?? steady.getSecretValue(request),
  };
  return async (region: RegionInProcess): Promise<Variables | undefined> => {
    current = region;
    try {
      return await buildEnvironment(sources, listing, new Resolver(source, "environment"));
    } catch (error) {
      if (error instanceof HoldfastError || error instanceof ResolveError) return undefined;
      throw error;
    }
  };
}
