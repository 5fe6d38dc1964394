// What `key create`, `key show` and `key delete` say about a key's use by applications.
import type { Command } from "commander";
import { someOf } from "../../base/text.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { lastingArn } from "../../contract/lasting-arn.ts";
import { pagesOf } from "../../contract/pages.ts";
import type { DescribeKeyUseResponse, KeyMetadata } from "../../generated/public-contract.ts";
import { isCallError } from "../core/errors.ts";
import { formatOf, printEachWarning, printWarning, reply, type Output } from "../core/output.ts";

/** These calls only add to a command's output, so a denial or an outage must not fail it. */
async function ifAvailable<Result>(call: Promise<Result>): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (!isCallError(error)) throw error;
    return undefined;
  }
}

function fetchUse(client: HoldfastClient, { keyId = "" }: Pick<KeyMetadata, "keyId">) {
  return ifAvailable(client.describeKeyUse({ keyId }));
}

/** Scripts read the formats other than `table`, so only that one gets the further sections. */
function withSections(output: Output, self: Command, further: readonly Output[]): Output {
  return formatOf(self) === "table" ? { ...output, sections: [output, ...further] } : output;
}

async function findLastingArn(client: HoldfastClient, { arn = "" }: KeyMetadata): Promise<string> {
  return lastingArn(arn, (await ifAvailable(client.status())) ?? {});
}

export async function showCreatedKey(
  client: HoldfastClient,
  key: KeyMetadata,
  self: Command,
): Promise<Output> {
  const { keyId = "", aliases } = key;
  const output = reply("KeyMetadata", { ...key, arn: await findLastingArn(client, key) });
  if (formatOf(self) !== "table") return output;
  const use = await fetchUse(client, key);
  if (use === undefined) return output;
  if (use.obstacle !== undefined) {
    const text = `Applications cannot encrypt with it. ${use.obstacle}`;
    return withSections(output, self, [{ text }]);
  }
  const decrypting = await ifAvailable(listDecrypting(client, keyId));
  const grant = quotedCommand("key grant", aliases[0] ?? keyId, "WHO", "decrypt");
  const lines = [
    decrypting && `These can decrypt with it: ${someOf(decrypting, 10) || "nobody"}.`,
    `To let others encrypt and decrypt their own data with it, run ${grant}.`,
  ];
  return withSections(output, self, [{ text: lines.filter(Boolean).join("\n") }]);
}

async function listDecrypting(client: HoldfastClient, keyId: string): Promise<string[]> {
  const names = new Set<string>();
  const pages = pagesOf((nextToken) =>
    client.listSecretAccess({ secretId: keyId, action: "kms:Decrypt", nextToken }),
  );
  for await (const { entries } of pages) {
    for (const { principal } of entries) if (principal) names.add(principal);
  }
  return [...names];
}

export async function showKey(
  client: HoldfastClient,
  keyId: string,
  self: Command,
): Promise<Output> {
  const { keyMetadata: key = { aliases: [], versions: [], tags: [] } } = await client.describeKey({
    keyId,
  });
  const use = key.keyManager === "CUSTOMER" ? await fetchUse(client, key) : undefined;
  const output = reply("KeyMetadata", {
    ...key,
    lastUsedDate: use?.lastUsedDate ?? key.lastUsedDate,
  });
  if (use === undefined || formatOf(self) === "text") return output;
  const ARN = await findLastingArn(client, key);
  if (ARN !== key.arn) {
    const warning = `Give sops and other applications ${ARN}, which works whichever region is active.`;
    printWarning(warning, self);
  }
  const Applications = { ARN, ...reply("DescribeKeyUseResponse", use).json };
  const shown = withSections(output, self, sectionsOf(use, Applications));
  return { ...shown, json: { ...output.json, Applications } };
}

function sectionsOf(use: DescribeKeyUseResponse, json: NonNullable<Output["json"]>): Output[] {
  const table = (title: string, ...columns: [list: string, ...fields: string[]]): Output[] => [
    { text: title },
    { json: { [columns[0]]: json[columns[0]] }, columns },
  ];
  const { versions, grants, regions, lastUsedDate, obstacle } = use;
  const lastUse =
    lastUsedDate === undefined
      ? "No use by an application is recorded."
      : `An application last used it on ${new Date(lastUsedDate).toISOString().slice(0, 10)}.`;
  const regionRows = regions.map(({ region, keyState = "No response", hasNewestVersion }) => ({
    Region: region,
    State: keyState,
    HasNewestVersion: hasNewestVersion,
  }));
  return [
    ...(versions.length === 0
      ? []
      : table(
          "Versions for applications",
          "Versions",
          "Generation",
          "VersionId",
          "State",
          "CreationDate",
        )),
    ...(grants.length === 0 ? [] : table("Grants", "Grants", "Holder", "Level", "GrantedBy")),
    ...(regions.length === 0
      ? []
      : [
          { text: "Other regions" },
          {
            json: { regionRows },
            columns: ["regionRows", "Region", "State", "HasNewestVersion"],
          } as const,
        ]),
    { text: [lastUse, obstacle].filter(Boolean).join(" ") },
  ];
}

export async function warnOfSilentRegions(
  client: HoldfastClient,
  keyId: string,
  self: Command,
): Promise<void> {
  const use = await fetchUse(client, { keyId });
  const warnings = (use?.regions ?? [])
    .filter(({ keyState }) => keyState === undefined)
    .map(
      ({ region }) =>
        `${region} does not respond, and can use the key until it is in contact again. If it still serves clients, run there: ${commandLine("key disable", keyId)}`,
    );
  printEachWarning(warnings, self);
}

/** A key is destroyed in each region separately, so that one mistake cannot lose it everywhere. */
export async function warnOfDeletion(
  client: HoldfastClient,
  arn: string,
  self: Command,
): Promise<void> {
  const keyId = keyIdIn(arn);
  const use = await fetchUse(client, { keyId });
  if (use === undefined) return;
  const others = use.regions.filter(({ keyState = "" }) =>
    ["", "Enabled", "Disabled"].includes(keyState),
  );
  const deletion = commandLine("key delete", keyId, { force: true });
  printEachWarning(
    [
      "The key no longer encrypts or decrypts. Once it is destroyed, all data that it has encrypted outside Holdfast is unreadable.",
      ...others.map(
        ({ region }) => `${region} keeps the key's material. To delete it, run there: ${deletion}`,
      ),
    ],
    self,
  );
}

/** Each region also cancels its own deletion. A region that does not respond may have one. */
export async function warnOfRemainingDeletions(
  client: HoldfastClient,
  arn: string,
  self: Command,
): Promise<void> {
  const keyId = keyIdIn(arn);
  const restore = commandLine("key restore", keyId);
  const use = await fetchUse(client, { keyId });
  const warnings = (use?.regions ?? []).flatMap(({ region, keyState }) => {
    if (keyState === "PendingDeletion") {
      return `${region} will still destroy the key. To keep it, run there: ${restore}`;
    }
    if (keyState === "Destroyed") return `${region} has already destroyed its copy of the key.`;
    return keyState === undefined
      ? `${region} does not respond. If the key was deleted there too, run there: ${restore}`
      : [];
  });
  printEachWarning(warnings, self);
}

function keyIdIn(arn: string): string {
  return arn.replace(/^.*\//, "");
}
