// Pairs the secrets of two locations by name, for `holdfast diff` and `holdfast copy`.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { isLeased, leasedReason } from "../../contract/skip-leased.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { printWarning } from "../core/output.ts";
import type { Location } from "./locations.ts";
import { leasedFailure, readValue, secretsUnder, type ListedSecret } from "./read-secrets.ts";
import type { Value } from "../../contract/secret-value.ts";
import { labelsOf } from "../../contract/version-labels.ts";
import { warnIfPartial } from "../core/partial-list.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** Keys each secret by the rest of its name: `shop/dev/db` is `db` in the location `shop/dev/`. */
async function secretsAt({ client, name, isPrefix }: Location): Promise<Map<string, ListedSecret>> {
  const secrets = isPrefix ? await secretsUnder(client, name) : await described(client, name);
  return new Map(secrets.map((secret) => [secret.name.slice(name.length), secret]));
}

async function described(client: HoldfastClient, name: string): Promise<ListedSecret[]> {
  try {
    const secret = await client.describeSecret({ secretId: name });
    return [{ ...secret, name, secretVersionsToStages: secret.versionIdsToStages }];
  } catch (error) {
    if ((error as { code?: unknown }).code === "secret_not_found") return [];
    throw error;
  }
}

export interface Pair {
  /** The common end of the two names. */
  readonly suffix: string;
  readonly left: ListedSecret | undefined;
  readonly right: ListedSecret | undefined;
}

export async function pairsOf(
  left: Location,
  right: Location,
  self: Command,
): Promise<{ readonly pairs: readonly Pair[]; readonly partial: readonly Location[] }> {
  if (left.isPrefix !== right.isPrefix) {
    throw new UsageError(
      "One location is a prefix and the other is a name: end both with / or *, or neither",
    );
  }
  const [lefts, rights] = await Promise.all([secretsAt(left), secretsAt(right)]);
  const partial: Location[] = [];
  for (const side of left.isPrefix ? [left, right] : []) {
    if (await warnIfPartial(side.client, side.name, self)) partial.push(side);
  }

  const pairs = [...new Set([...lefts.keys(), ...rights.keys()])]
    .sort()
    .map((suffix) => ({ suffix, left: lefts.get(suffix), right: rights.get(suffix) }));
  return { pairs, partial };
}

export function live(secret: ListedSecret | undefined): ListedSecret | undefined {
  return secret?.deletedDate === undefined ? secret : undefined;
}

/** Skips each pair that has a leased secret on either side, with a warning. */
export function withoutLeased<Each extends Pair>(pairs: readonly Each[], self: Command): Each[] {
  return pairs.filter(({ suffix, left, right }) => {
    const leased = [live(left), live(right)].find(isLeased);
    if (leased === undefined) return true;
    // Skipping the only secret that the command names would look like a success.
    if (suffix === "" && pairs.length === 1) throw leasedFailure(leased.name);
    printWarning(`Skipped ${leased.name}: ${leasedReason}.`, self);
    return false;
  });
}

export function currentOf(secret: ListedSecret | undefined): string | undefined {
  return labelsOf(secret?.secretVersionsToStages).get("AWSCURRENT");
}

/** Reads the version that was current in the listing. A secret without a value gives `{}`. */
export async function valueOf(
  { client }: Location,
  secret: ListedSecret | undefined,
): Promise<Value> {
  const versionId = currentOf(secret);
  return versionId === undefined ? {} : await readValue(client, secret?.arn ?? "", versionId);
}

export function nothingAt(text: string): CommandFailure {
  return new CommandFailure(
    "secret_not_found",
    `There is no secret at ${text}`,
    /[/*]$/.test(text)
      ? `Run ${quotedCommand("secret list")} to see the secrets.`
      : "End a location with / or * to make it a prefix.",
  );
}
