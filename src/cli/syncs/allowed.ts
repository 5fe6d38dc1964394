// `holdfast sync allow` and `disallow`.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import type { AllowedDestination } from "../../generated/public-contract.ts";
import { readText } from "../core/input.ts";
import { printWarning, reply, type Output } from "../core/output.ts";

interface Options {
  readonly url?: string;
  readonly trust?: string;
}

export function describeAllowed(allowed: readonly AllowedDestination[]): string {
  const names = allowed.map(({ destination, url }) => `${destination}${url ? ` at ${url}` : ""}`);
  return `Allowed destinations: ${names.join(", ") || "none"}.`;
}

export async function allow(
  client: HoldfastClient,
  destination: string,
  { url, trust }: Options,
): Promise<Output> {
  const input = { what: "the CA certificates", limitBytes: 32_768 };
  const caCertificates = trust === undefined ? undefined : await readText(trust, input);
  const response = await client.allowSyncDestination({ destination, url, caCertificates });
  return reply("AllowSyncDestinationResponse", response, describeAllowed(response.allowed));
}

export async function disallow(
  client: HoldfastClient,
  destination: string,
  { url }: Options,
  self: Command,
): Promise<Output> {
  const response = await client.disallowSyncDestination({ destination, url });
  for (const warning of response.warnings) printWarning(warning, self);
  const stopped = `Syncs that have stopped: ${response.stopped ?? 0}. Their copies stay where they are.`;
  const text = `${stopped}\n${describeAllowed(response.allowed)}`;
  const isFailure = response.warnings.length > 0;
  return { ...reply("DisallowSyncDestinationResponse", response, text), isFailure };
}
