// How a command reaches a region. The client, and grpc-js with it, loads on first use.
import type { Command } from "commander";
import { maxFileBytes } from "../../base/text-file.ts";
import type { ClientOptions, HoldfastClient } from "../../client/client.ts";
import { optionsFromEnvironment, readSetting } from "../../client/environment.ts";

export async function connect(options: ClientOptions): Promise<HoldfastClient> {
  const client = await import("../../client/client.ts");
  return new client.HoldfastClient(options);
}

/** The settings in `environment`, overridden by the global options. */
export function clientOptionsOf(
  command: Command,
  environment: NodeJS.ProcessEnv = process.env,
): ClientOptions {
  const { endpoint, tokenFile, caFile } =
    command.optsWithGlobals<Partial<Record<string, string>>>();
  return optionsFromEnvironment({
    ...environment,
    // An explicit endpoint means that region only.
    ...(endpoint !== undefined && { HOLDFAST_ENDPOINT: endpoint, HOLDFAST_OTHER_REGIONS: "" }),
    ...(tokenFile !== undefined && {
      HOLDFAST_TOKEN: readSetting("--token-file", tokenFile, maxFileBytes.token),
    }),
    ...(caFile !== undefined && { HOLDFAST_CA_FILE: caFile }),
  });
}

type Page<Items extends string> = Readonly<
  Record<Items, readonly unknown[]> & Partial<Record<TokenField, string>>
>;
type TokenField = "next" | "nextMarker" | "nextToken";

/** One response with the `items` of all pages. `next` is the field with the next page's token. */
export async function allPages<Items extends string, Response extends Page<Items>>(
  items: Items,
  fetchPage: (token: string | undefined) => Promise<Response>,
  next: TokenField = "nextToken",
): Promise<Response> {
  const all: unknown[] = [];
  for (let token: string | undefined; ;) {
    const page = await fetchPage(token);
    all.push(...page[items]);
    token = page[next];
    if (token === undefined) return { ...page, [items]: all };
  }
}
