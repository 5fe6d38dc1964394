// A random application with two protected environments, its keys, its readers and its writers.
import assert from "node:assert/strict";
import type { HoldfastClient } from "../../../../../src/client/client.ts";
import { policyText } from "../../../../core/access/example-policy.ts";
import type { Random } from "../../../../nemesis/random.ts";
import { allow } from "../../../replication/protected-fleet.ts";
import { define, put } from "../../shop.ts";
import type { Credentials, Stage } from "./stage.ts";

export const randomValueArn = "arn:aws:lambda:us-east-1:000000000000:function:random-value";
/** One reader may read only the secrets with this tag. */
export const teamTag = { key: "team", value: "app" };

const iam = "arn:aws:iam::000000000000";

export interface Application {
  readonly prefix: string;
  readonly environments: readonly string[];
  readonly keys: readonly [string, string, string, string];
  /** The first two exist at the start, and one reader may use the keys that have them. */
  readonly aliases: readonly [string, string, string];
  /** These callers read all, some or none of an environment. */
  readonly readers: ReadonlyMap<string, Credentials>;
  readonly writers: Readonly<Record<WriterName, Credentials>>;
}

export type WriterName = "manager" | "developer" | "sources" | "blind" | "platform";

interface Rights {
  /** The levels, by folder. */
  readonly grants?: Readonly<Record<string, string>>;
  readonly statements?: readonly object[];
}

export async function addPrincipal(
  client: HoldfastClient,
  principal: string,
  { grants = {}, statements = [] }: Rights,
): Promise<Credentials> {
  await client.createPrincipal({ principal });
  for (const [prefix, level] of Object.entries(grants)) {
    await client.putGrant({ holder: principal, level, prefix });
  }
  if (statements.length > 0) {
    const policyDocument = policyText(...statements);
    await client.putPolicy({ holder: principal, policyName: "own", policyDocument });
  }
  const { token } = await client.createToken({ principal });
  const { accessKeyId, secretAccessKey } = await client.createAccessKey({ principal });
  return { token: token ?? assert.fail(), accessKeyId, secretAccessKey };
}

export function secretsIn(prefix: string): string {
  return `arn:aws:secretsmanager:*:*:secret:${prefix}*`;
}

/** Identity policies keep working, and the principals may decrypt without one. */
export function keyPolicyFor(principals: readonly string[], ...more: object[]): string {
  return policyText(
    { ...allow("kms:*"), Principal: { AWS: `${iam}:root` } },
    ...principals.map((each) => ({
      ...allow("kms:Decrypt"),
      Principal: { AWS: `${iam}:${each}` },
    })),
    ...more,
  );
}

export async function createApplication(
  stage: Stage,
  random: Random,
  name: string,
): Promise<Application> {
  const client = stage.client();
  const prefix = `${name}/`;
  const aliases = [`alias/${name}-main`, `alias/${name}-second`, `alias/${name}-spare`] as const;
  const createKey = async (aliasName?: string): Promise<string> =>
    (await client.createKey({ aliasName })).keyMetadata?.keyId ?? assert.fail();
  const keys = [
    await createKey(aliases[0]),
    await createKey(aliases[1]),
    await createKey(),
    await createKey(),
  ] as const;
  const parts = { prefix, aliases, keys, environments: [`${prefix}prod/`, `${prefix}eu/`] };
  await storeSecrets(stage, random, parts);
  const readers = await addReaders(client, random, name, parts);
  const writers = await addWriters(client, name);
  for (const folder of parts.environments) {
    await client.setEnvironmentProtection({ name: folder, isProtected: true });
  }
  return { ...parts, readers, writers };
}

type Parts = Omit<Application, "readers" | "writers">;

async function storeSecrets(stage: Stage, random: Random, parts: Parts): Promise<void> {
  const { prefix, aliases, keys, environments } = parts;
  const client = stage.client();
  const hasLease = stage.hasLeases && random.isTrue(0.35);
  const values = {
    "shared/HOST": "shared host",
    "shared/db": '{"user":"shared user","password":"shared password"}',
    "shared/JSON": '{"user":"user in JSON"}',
    "keys/A": "key a",
    "keys/B": "key b",
    "keys/CLOSED": "closed key",
    "more/PORT": "more port",
    "prod/URL": "{{holdfast:./db#user}}@{{holdfast:./HOST}}",
    "prod/HOST": "own host",
    "prod/SESSION": "own session",
    "eu/USER": "{{holdfast:./JSON#user}}",
    ...(random.isTrue(0.4) && { "prod/db": '{"user":"own user","password":"own password"}' }),
    ...(random.isTrue(0.4) && { "prod/NEW": `{{holdfast:${prefix}keys/A}}` }),
    ...(hasLease && { "prod/LOGIN": "{{holdfast:./orders#username}}" }),
  };
  const keyShare = random.one([0, 0.15, 0.3]);
  const changes = Object.entries(values).map(([name, value]) => {
    const kmsKeyId = random.one([aliases[0], aliases[0], aliases[1], keys[0], keys[1]]);
    return put(prefix + name, value, {
      tags: [teamTag],
      ...(random.isTrue(keyShare) && { kmsKeyId }),
    });
  });
  await client.changeSecrets({ changes });
  if (hasLease) {
    const login = { engine: "postgres", host: "127.0.0.1", username: "root", password: "root" };
    const superuser = `${prefix}root`;
    await client.createSecret({ name: superuser, secretString: JSON.stringify(login) });
    const name = `${prefix}shared/orders`;
    await client.createLeasedSecret({ name, superuser, databaseRole: "app" });
  }
  for (const secretId of [`${prefix}prod/SESSION`, `${prefix}shared/db`]) {
    if (random.isTrue(0.7)) continue;
    const request = { secretId, rotationLambdaArn: randomValueArn };
    await stage.write({ api: "gRPC", operation: "RotateSecret", request });
    await stage.finishRotations();
  }
  for (const folder of environments) {
    const definition = define(folder, { include: [`${prefix}shared/`], uses: [`${prefix}keys/A`] });
    await client.changeSecrets({ changes: [definition] });
    await client.tagResource({ secretId: `${folder}.environment`, tags: [teamTag] });
    for (const source of ["shared/", "more/", "keys/A", "keys/B"]) {
      await client.putGrant({
        holder: `readers/${folder}`,
        level: "read",
        prefix: prefix + source,
      });
    }
  }
}

/** Each application has only some of the readers, so that no strict reader hides the others. */
async function addReaders(
  client: HoldfastClient,
  random: Random,
  name: string,
  { prefix, aliases, keys }: Parts,
): Promise<ReadonlyMap<string, Credentials>> {
  const read = (path: string, condition?: object) =>
    allow("secretsmanager:GetSecretValue", secretsIn(prefix + path), condition);
  const hasAlias = { "ForAnyValue:StringEquals": { "kms:ResourceAliases": aliases.slice(0, 2) } };
  const hasTag = { StringEquals: { [`aws:ResourceTag/${teamTag.key}`]: teamTag.value } };
  const kinds: Record<string, Rights> = {
    granted: { grants: { [`${prefix}prod/`]: "read", [`${prefix}eu/`]: "read" } },
    // No share helps this reader, and it may use no key but the default one.
    "by-policy": { statements: ["prod/", "eu/", "shared/", "keys/"].map((each) => read(each)) },
    "by-tag": { statements: [read("", hasTag), allow("kms:Decrypt")] },
    "by-alias": { statements: [read(""), allow("kms:Decrypt", "*", hasAlias)] },
    "by-key-policy": { statements: [read("")] },
    "by-key-grant": { statements: [read("")] },
    "of-one-secret": { grants: { [`${prefix}prod/HOST`]: "read" } },
  };
  const readers = new Map<string, Credentials>();
  for (const [kind, rights] of Object.entries(kinds)) {
    if (!random.isTrue(0.35)) continue;
    const principal = `role/${name}-${kind}`;
    readers.set(kind, await addPrincipal(client, principal, rights));
    for (const keyId of keys.slice(0, 2)) {
      if (kind === "by-key-policy") {
        await client.putKeyPolicy({ keyId, policy: keyPolicyFor([principal]) });
      } else if (kind === "by-key-grant") {
        await client.putKeyGrant({ keyId, holder: principal, level: "decrypt" });
      }
    }
  }
  if (random.isTrue(0.35)) {
    const { token } = await client.createServiceToken({ prefix: `${prefix}prod/`, name: "deploy" });
    readers.set("service-token", { token: token ?? assert.fail() });
  }
  return readers;
}

/** No writer can be locked out: each reads either all of the application, or no environment. */
async function addWriters(client: HoldfastClient, name: string): Promise<Application["writers"]> {
  const add = (kind: WriterName, rights: Rights) =>
    addPrincipal(client, `user/${name}-${kind}`, rights);
  const sources = ["shared", "keys", "more"].map((each) => [`${name}/${each}/`, "manage"] as const);
  const blind = { Effect: "Allow", NotAction: "secretsmanager:GetSecretValue", Resource: "*" };
  return {
    manager: await add("manager", { grants: { [`${name}/`]: "manage" } }),
    developer: await add("developer", { grants: { [`${name}/`]: "write" } }),
    sources: await add("sources", { grants: Object.fromEntries(sources) }),
    blind: await add("blind", { statements: [blind] }),
    platform: await add("platform", { statements: [allow("kms:*")] }),
  };
}
