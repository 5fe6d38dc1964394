// What a company has stored, and what each of its readers really gets.
import { isDeepStrictEqual } from "node:util";
import { Client } from "pg";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { until } from "../../support/waiting.ts";
import type { Company } from "./company.ts";

export const folders = [
  "common/base/",
  "shop/dev/",
  "shop/staging/",
  "shop/previews/1/",
  "shop/prod/",
  "shop/prod-eu/",
  "blog/dev/",
] as const;

/** A successful read of an environment. The reader `sync` has what the destination holds. */
export interface Read {
  readonly reader: string;
  readonly folder: string;
  readonly variables: Readonly<Record<string, string>>;
  /** The reader has a grant on this environment, and does not merely get it as a source. */
  readonly isProgram: boolean;
  /** This is undefined without a DATABASE_URL. */
  readonly logsIn: boolean | undefined;
}

export type Stored = Awaited<ReturnType<typeof readStored>>;

export interface State {
  readonly stored: Stored;
  readonly reads: readonly Read[];
  readonly isSyncFailing: boolean;
}

/** Waits for rotations and the sync. Returns `last` itself if nothing has been stored since. */
export async function observe(company: Company, last?: State): Promise<State> {
  const { client } = company.node;
  await until("the rotations end", async () => {
    const { rotations } = await client.listRotations({});
    return rotations.every(({ state, attempts = 0 }) => state !== "running" || attempts > 1);
  });
  const stored = await readStored(company);
  if (last && isDeepStrictEqual(stored, last.stored)) return last;
  const attempts = [...company.readers.keys()].flatMap((reader) =>
    listFoldersToTry(stored, reader).map((folder) => tryRead(company, stored, reader, folder)),
  );
  const found = (await Promise.all(attempts)).flat();
  const isSyncFailing = (await settleSync(company, stored)) === "failing";
  const variables = Object.fromEntries(company.destination.values());
  const copies = stored.syncs.map(({ folder }) => ({ reader: "sync", folder, variables }));
  const logins = new Map<string, Promise<boolean>>();
  const reads = [...found, ...copies].map(async (read) => {
    const url = read.variables["DATABASE_URL"];
    const logsIn = url === undefined ? undefined : await logins.getOrInsertComputed(url, tryLogin);
    return { isProgram: true, ...read, logsIn };
  });
  return { stored, reads: await Promise.all(reads), isSyncFailing };
}

export function findRead({ reads }: State, reader: string, folder: string): Read | undefined {
  return reads.find((each) => each.reader === reader && each.folder === folder);
}

/** Returns the levels that a holder has on a folder through its own grants. */
export function listLevels({ grants }: Stored, holder: string, folder: string): string[] {
  const own = grants.filter((each) => each.holder === holder && folder.startsWith(each.prefix));
  return holder === "user/admin" ? ["own"] : own.map(({ level }) => level);
}

async function readStored({ node: { client }, valuesByVersion }: Company) {
  const [{ secretList }, { environments }, { grants }, { serviceTokens }, { syncs }] =
    await Promise.all([
      client.listSecrets({ includeDefinitions: true }),
      client.listEnvironments({}),
      client.listGrants({}),
      client.listServiceTokens({}),
      client.listSyncs({}),
    ]);
  const secrets = secretList.map(async (secret) => {
    const { name = "", tags = [], secretVersionsToStages: versions } = secret;
    const key = JSON.stringify([name, versions]);
    const value = await valuesByVersion.getOrInsertComputed(key, () => readValue(client, name));
    const isSetting = tags.some((tag) => tag.key === "holdfast:plain");
    const isRotated = secret.rotationEnabled === true;
    return [name, { value, versions, tags, isSetting, isRotated }] as const;
  });
  return {
    secrets: new Map(await Promise.all(secrets)),
    environments: new Map(
      environments.map(({ prefix = "", definition, isProtected = false }) => [
        prefix,
        { includes: definition?.include ?? [], uses: definition?.uses ?? [], isProtected },
      ]),
    ),
    grants: grants.map(({ holder = "", level = "", prefix = "" }) => ({ holder, level, prefix })),
    tokens: serviceTokens.map(({ prefix = "", name = "", credentials }) => ({
      folder: prefix,
      name,
      credentials: credentials.map(({ id }) => id),
    })),
    syncs: syncs.map(({ prefix = "", state }) => ({
      folder: prefix,
      isPaused: state === "paused",
    })),
  };
}

async function readValue(client: HoldfastClient, secretId: string): Promise<string> {
  return String((await client.getSecretValue({ secretId })).secretString);
}

/** Reads are most of this test's cost, so it leaves out those that no command could affect. */
function listFoldersToTry({ secrets }: Stored, reader: string): string[] {
  const existing = folders.filter((folder) => secrets.keys().some((it) => it.startsWith(folder)));
  if (reader === "lead") return existing.filter((folder) => folder.startsWith("shop/"));
  if (!reader.startsWith("token ")) return existing;
  return existing.filter((folder) => reader.includes(folder) || folder === "common/base/");
}

async function tryRead(company: Company, stored: Stored, reader: string, folder: string) {
  const { client, principal } = company.reader(reader);
  const response = await client.getEnvironment({ name: folder }).catch(() => undefined);
  const entries = response?.variables.map(({ name = "", value = "" }) => [name, value] as const);
  if (!entries?.length) return [];
  const isProgram = listLevels(stored, principal, folder).length > 0;
  return [{ reader, folder, variables: Object.fromEntries(entries), isProgram }];
}

async function settleSync({ node: { client }, clock }: Company, { syncs: [sync] }: Stored) {
  if (sync === undefined || sync.isPaused) return undefined;
  await client.runSync({ prefix: sync.folder, name: "copy" });
  // A sync makes at most one pass a second.
  clock.advance(1_000);
  let state: string | undefined;
  await until("the sync's pass ends", async () => {
    state = (await client.listSyncs({})).syncs[0]?.state;
    return state !== "pending";
  });
  return state;
}

async function tryLogin(url: string): Promise<boolean> {
  if (!/^postgres:\/\/[^/]+@127\.0\.0\.1:\d+\/postgres$/.test(url)) return false;
  const client = new Client(url);
  return await client.connect().then(
    () => client.end().then(() => true),
    () => false,
  );
}
