// A primary region and its standby, with plain reads and writes of their secrets.
import { isDeepStrictEqual } from "node:util";
import type { HoldfastClient } from "../../../../src/client/client.ts";
import { startDevNode, type DevNode } from "../../../cli/dev-node.ts";
import { until } from "../../../support/waiting.ts";
import { Caller } from "./clients.ts";
import { allRights, type Rights, type Store, type Variables } from "./model.ts";

export interface Snapshot {
  readonly store: Store;
  readonly versions: ReadonlyMap<string, string>;
}

/** A secret without a value is deleted. */
export type Writes = Iterable<readonly [string, string | undefined]>;

export function changesOf(secrets: Writes) {
  return [...secrets].map(([name, secretString]) => {
    if (secretString === undefined) return { name, action: "delete" };
    const tags = name.endsWith("/.environment") ? [{ key: "holdfast:environment", value: "" }] : [];
    return { name, action: "put", restore: true, versions: [{ secretString }], tags };
  });
}

export async function write(client: HoldfastClient, secrets: Writes): Promise<void> {
  await client.changeSecrets({ changes: changesOf(secrets) });
}

/** Returns its credentials. The access key is created last. */
export async function createUser(
  grpc: HoldfastClient,
  holder: string,
  rights: Rights,
  deniedAction: string,
): Promise<Variables> {
  await grpc.createPrincipal({ principal: holder });
  for (const prefix of rights.granted) await grpc.putGrant({ holder, level: "read", prefix });
  if (rights.denied.length > 0) {
    const Resource = rights.denied.map(
      (name) => `arn:aws:secretsmanager:*:*:secret:${name}-??????`,
    );
    const Statement = { Effect: "Deny", Action: deniedAction, Resource };
    const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    await grpc.putPolicy({ holder, policyName: "denies", policyDocument });
  }
  const { token = "" } = await grpc.createToken({ principal: holder });
  const { accessKeyId = "", secretAccessKey = "" } = await grpc.createAccessKey({
    principal: holder,
  });
  return {
    HOLDFAST_TOKEN: token,
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
  };
}

export async function snapshotOf({ grpc }: Caller, app: string, folders: readonly string[]) {
  const filters = [{ key: "name", values: [app] }];
  const { secretList } = await grpc.listSecrets({ filters, maxResults: 100 });
  const listed = secretList.map(({ name = "" }) => name);
  const names = [...listed, ...folders.map((folder) => `${folder}.environment`)].sort();
  const found = [];
  while (names.length > 0) {
    const { secretValues } = await grpc.batchGetSecretValue({ secretIdList: names.splice(0, 20) });
    found.push(...secretValues);
  }
  return {
    store: new Map(found.map(({ name = "", secretString = "" }) => [name, secretString])),
    versions: new Map(found.map(({ name = "", versionId = "" }) => [name, versionId])),
  };
}

export class Regions {
  readonly administrators: readonly [primary: Caller, standby: Caller];
  readonly #nodes: readonly [DevNode, DevNode];
  readonly #callers: Caller[] = [];

  private constructor(primary: DevNode, standby: DevNode) {
    this.#nodes = [primary, standby];
    this.administrators = this.#connect(primary.environment, allRights);
  }

  static async start(): Promise<Regions> {
    const [primary, standby] = [await startDevNode(), await startDevNode({ region: "eu-west-1" })];
    const token = await primary.holdfast("region invite --standby");
    await standby.holdfast(`region join ${token.trim()} --yes`);
    return new Regions(primary, standby);
  }

  /** The application's secrets, once the standby has them too. */
  async settled(app: string, folders: readonly string[]): Promise<Snapshot> {
    const [primary, standby] = this.administrators;
    const snapshot = await snapshotOf(primary, app, folders);
    await until("the standby has caught up", async () =>
      isDeepStrictEqual(await snapshotOf(standby, app, folders), snapshot),
    );
    return snapshot;
  }

  /** A new user, in both regions. */
  async user(rights: Rights, deniedAction: string): Promise<readonly Caller[]> {
    const [{ grpc }, standby] = this.administrators;
    const holder = `user/reader${this.#callers.length}`;
    const credentials = await createUser(grpc, holder, rights, deniedAction);
    const accessKeyId = credentials["AWS_ACCESS_KEY_ID"] ?? "";
    await until("the standby knows the user", () =>
      standby.grpc.describeAccessKey({ accessKeyId }).then(Boolean, () => false),
    );
    return this.#connect(credentials, rights);
  }

  async close(): Promise<void> {
    for (const caller of this.#callers) caller.close();
    for (const node of this.#nodes) await node[Symbol.asyncDispose]();
  }

  #connect(credentials: Variables, rights: Rights): [Caller, Caller] {
    const callers = this.#nodes.map((node) => new Caller(node, credentials, rights));
    this.#callers.push(...callers);
    return callers as [Caller, Caller];
  }
}
