// What the fixture of a release holds, as its API and its offline commands report it. The release
// that wrote the fixture recorded these observations; later releases must make the same ones.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createPrivateKey, type webcrypto } from "node:crypto";
import { join } from "node:path";
import { promisify } from "node:util";
import { SignJWT } from "jose";
import { nodePlaces, regionPlaces } from "../../cluster/local/places.ts";
import type { HoldfastError } from "../../src/client/call-errors.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { commandLine } from "../support/built-executable.ts";

/** Listed with the stored rotation functions, but part of a later release. */
const laterBuiltIns = ["oauth-refresh-token"];

export const primaryRegion = "us-east-1";
export const replicaRegion = "eu-west-1";

const scheduledSecret = "app/scheduled";
export const dueSecret = "app/due";

/** They rotate on a schedule, so their versions change once the fixture is old enough. */
const changingSecrets = [scheduledSecret, dueSecret, "db/app"];

const issuer = "https://jobs.example.com";

/** The credentials of the principals in the fixture of 0.2.0. */
export interface Credentials {
  /** By principal. */
  readonly tokens: Readonly<Record<string, string>>;
  /** Of user/guest. */
  readonly accessKey: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** The private key of `issuer`. */
  readonly issuerKey: webcrypto.JsonWebKey;
}

type Environment = Readonly<Record<string, string>>;

/** `server restore` adds a user and its policies, named after the new cluster. */
const addedByRestore = /^(user\/admin|administer|read-values)-[0-9a-f]{8}$/;

/** Fields that change with time, or by the observation itself. */
const volatileField = /^(lastAccessedDate|lastUsed.*|nextRotationDate|rewrapping)$/;

/** Runs a `holdfast` executable and returns its JSON output. */
export async function runCli(
  cli: string,
  args: readonly string[],
  env: Environment = {},
): Promise<Record<string, unknown>> {
  const all = ["--output", "json", ...args];
  const { stdout } = await promisify(execFile)(...commandLine(cli, all), { env });
  return JSON.parse(stdout || "{}") as Record<string, unknown>;
}

export async function observeRegion(client: HoldfastClient): Promise<unknown> {
  const { secretList } = await client.listSecrets({ includePlannedDeletion: true });
  const secrets: Record<string, unknown> = {};
  for (const { name = "" } of secretList) secrets[name] = await observeSecret(client, name);
  const { keys } = await client.listKeys();
  const { principals } = await client.listPrincipals({});
  const { policies } = await client.listPolicies({});
  const { regions } = await client.listRegions({});
  return asJson({
    secrets,
    // The default key gets a new version every year.
    keys: keys.map((key) => (key.keyManager === "AWS" ? { ...key, versions: undefined } : key)),
    keyPolicies: await Promise.all(keys.map(({ keyId = "" }) => client.getKeyPolicy({ keyId }))),
    principals: await Promise.all(
      principals
        .filter(({ principal = "" }) => !addedByRestore.test(principal))
        .map(async ({ principal = "" }) => [
          await client.describePrincipal({ principal }),
          await client.listCredentials({ principal }),
        ]),
    ),
    policies: await Promise.all(
      policies
        .filter(({ policyName = "" }) => !addedByRestore.test(policyName))
        .map(({ policyName = "" }) => client.describePolicy({ policyName })),
    ),
    groups: await client.listGroups({}),
    providers: await client.listIdentityProviders({}),
    functions: {
      functions: (await client.listRotationFunctions()).functions.filter(
        ({ name = "" }) => !laterBuiltIns.includes(name),
      ),
    },
    regions: regions.map(({ region, clusterId }) => ({ region, clusterId })),
  });
}

async function observeSecret(client: HoldfastClient, secretId: string): Promise<unknown> {
  const description = await client.describeSecret({ secretId });
  if (changingSecrets.includes(secretId)) {
    const { rotationEnabled, rotationRules, rotationLambdaArn } = description;
    return { rotationEnabled, rotationRules, rotationLambdaArn };
  }
  const { versions } = await client.listSecretVersionIds({ secretId, includeDeprecated: true });
  const values = await Promise.all(
    versions.map(({ versionId = "" }) => client.getSecretValue({ secretId, versionId })),
  );
  const policy = await client.getResourcePolicy({ secretId });
  return { description, versions, values, policy };
}

/** `observeRegion`, with what 0.2.0 added, and with what each stored credential may read. */
export async function observeNode(
  environment: Environment,
  { tokens, issuerKey }: Credentials,
  clientOf: (environment: Environment) => HoldfastClient,
): Promise<unknown> {
  using admin = clientOf(environment);
  const { secretList } = await admin.listSecrets({});
  const names = secretList
    .map(({ name = "" }) => name)
    .filter((name) => !changingSecrets.includes(name));
  const histories: Record<string, unknown> = {};
  for (const secretId of names) histories[secretId] = await admin.getSecretHistory({ secretId });

  const jwt = await new SignJWT({ iss: issuer, aud: "holdfast", sub: "main" })
    .setProtectedHeader({ alg: "ES256" })
    .setIssuedAt()
    .setExpirationTime("10m")
    .sign(createPrivateKey({ key: issuerKey, format: "jwk" }));
  using alice = clientOf({ ...environment, HOLDFAST_TOKEN: tokens["user/alice"] ?? "" });
  const tags = [{ key: "team", value: "payments" }];
  const { token: session = "" } = await alice.assumeRole({
    role: "role/operator",
    sessionName: "new",
    tags,
  });
  const reads: Record<string, Record<string, string>> = {};
  for (const [caller, token] of Object.entries({ ...tokens, jwt, session })) {
    using client = clientOf({ ...environment, HOLDFAST_TOKEN: token });
    const outcomes: Record<string, string> = (reads[caller] = {});
    // One call suffices for a disabled user, and more would be throttled.
    for (const secretId of caller === "user/former" ? ["team/a"] : names) {
      outcomes[secretId] = await client.getSecretValue({ secretId }).then(
        () => "allowed",
        (error: unknown) => (error as HoldfastError).awsType,
      );
    }
  }
  return asJson({
    region: await observeRegion(admin),
    histories,
    reads,
    group: await admin.describeGroup({ group: "group/team" }),
    aliases: await admin.listAliases({}),
    // A restore changes `state`. `lastFailure` appears if the creator has lost its permission.
    webhooks: (await admin.listWebhooks({})).webhooks.map((webhook) => ({
      ...webhook,
      state: undefined,
      lastFailure: webhook.lastFailure ?? null,
    })),
  });
}

/** Without a region to compare with, a log without findings is incomplete and exits with 1. */
export async function verifyOffline(cli: string, path: string): Promise<unknown> {
  return runCli(cli, ["audit", "verify", path]).catch((error: unknown) => {
    const report = JSON.parse((error as { stdout: string }).stdout) as Record<string, unknown>;
    assert.equal(report["verdict"], "incomplete");
    assert.match(String(report["gaps"]), /^Without the region's heads/);
    return report;
  });
}

/** The stopped node's data directory and audit files, and the backup. */
export async function observeNodeFiles(cli: string, home: string): Promise<unknown> {
  const node = (name: string): string => join(home, "node", name);
  const search = (...filter: readonly string[]): Promise<unknown> =>
    runCli(cli, ["audit", "search", node("audit"), ...filter]);
  const key = ["--unseal-file", node("unseal.key")];
  return {
    inspection: await runCli(cli, ["cluster", "inspect", "--data-dir", node("data")]),
    audit: await verifyOffline(cli, node("audit")),
    bySession: await search("--principal", "operator/night-shift"),
    byAction: await search("--action", "AssumeRole"),
    bySecret: await search("--secret-name", "team/a"),
    backup: await runCli(cli, ["backup", "verify", join(home, "backup.hfb"), ...key]),
  };
}

/** The stopped nodes' data directories and audit files, and the backup. */
export async function observeFiles(cli: string, home: string): Promise<unknown> {
  const observed: Record<string, unknown> = {};
  for (const region of [primaryRegion, replicaRegion]) {
    const { dataDir } = nodePlaces(home, region, `${region}-n1`);
    observed[region] = {
      inspection: await runCli(cli, ["cluster", "inspect", "--data-dir", dataDir]),
      audit: await verifyOffline(cli, `${dataDir}-audit`),
    };
  }
  const audit = `${nodePlaces(home, primaryRegion, `${primaryRegion}-n1`).dataDir}-audit`;
  observed["search"] = await runCli(cli, ["audit", "search", audit, "--action", "CreateSecret"]);
  const key = ["--unseal-file", regionPlaces(home, primaryRegion).rootKey];
  observed["backup"] = await runCli(cli, ["backup", "verify", join(home, "backup.hfb"), ...key]);
  return observed;
}

export function asJson(value: unknown): unknown {
  const text = JSON.stringify(
    value,
    function (this: Record<string, unknown>, name, field: unknown) {
      const original = this[name];
      if (original instanceof Uint8Array) return Buffer.from(original).toString("base64");
      return volatileField.test(name) ? undefined : field;
    },
  );
  return JSON.parse(text);
}

/** Deep equality, except that objects in `actual` may have further fields. */
export function assertIncludes(actual: unknown, expected: unknown): void {
  assert.deepEqual(restrictedTo(expected, actual), expected);
}

function restrictedTo(shape: unknown, value: unknown): unknown {
  if (Array.isArray(shape) && Array.isArray(value)) {
    return value.map((each: unknown, index) => restrictedTo(shape[index], each));
  }
  if (!isObject(shape) || !isObject(value)) return value;
  return Object.fromEntries(
    Object.keys(shape).map((key) => [key, restrictedTo(shape[key], value[key])]),
  );
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
