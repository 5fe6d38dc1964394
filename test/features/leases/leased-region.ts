// A region in this process, with a real PostgreSQL. Only the two clocks are set by the test.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setImmediate as turn } from "node:timers/promises";
import { Client } from "pg";
import type { Principal } from "../../../src/core/access/principal.ts";
import { postgres } from "../../../src/features/rotation/engines/postgres.ts";
import { RotationError } from "../../../src/features/rotation/functions/rotation-function.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { serviceNode, token, type ServiceNode } from "../../core/services/service-node.ts";
import type { PostgresServer } from "../../support/postgres-server.ts";
import { SetTimers } from "../../support/set-timers.ts";
import {
  type LeasingEngine,
  postgresWithLeases,
} from "../../../src/features/leases/engines/leasing-engines.ts";

export const secretId = "app/db";
export const periodMs = 3_600_000;

export interface LeasedLogin {
  readonly username: string;
  readonly password: string;
  readonly expiresAt: string;
}

export async function connect(
  { place: { host, port } }: PostgresServer,
  { username: user, password }: PostgresServer["superuser"],
): Promise<Client> {
  const client = new Client({ host, port, user, password, database: "postgres" });
  await client.on("error", () => undefined).connect();
  return client;
}

export async function query(
  server: PostgresServer,
  sql: string,
  login = server.superuser,
): Promise<string[]> {
  const client = await connect(server, login);
  const results = await client.query({ text: sql, rowMode: "array" }).finally(() => client.end());
  return [results].flat().flatMap(({ rows }) => rows.map(String));
}

export class LeasedRegion {
  node!: ServiceNode;
  isDown = false;
  /** The region's clock minus the database's. */
  skewMs = 0;
  /** Runs before and after each write to the log or the database. */
  atStep: (() => Promise<void> | undefined) | undefined;
  #timers = new SetTimers();
  readonly #server: PostgresServer;

  constructor(server: PostgresServer) {
    this.#server = server;
  }

  async open(): Promise<void> {
    await this.elect();
    const { node } = this;
    node.clock.leap(Math.ceil(Date.now() / periodMs) * periodMs - node.clock.now());
    const secretString = JSON.stringify({ ...this.#server.place, ...this.#server.superuser });
    await node.call("CreateSecret", { name: "root", secretString, clientRequestToken: token(1) });
    const times = { periodSeconds: periodMs / 1_000, graceSeconds: 600 };
    const terms = { superuser: "root", databaseRole: "app", ...times };
    await node.call("CreateLeasedSecret", { name: secretId, ...terms });
    await this.pass(0);
  }

  /** A new leader, which has nothing but the replicated state. */
  async elect(): Promise<void> {
    this.#timers = new SetTimers();
    const leases = { later: this.#timers.later, engineFor: () => this.#engine };
    this.node = await serviceNode({ peer: this.node, seed: randomUUID(), leases });
    const { group } = this.node;
    const propose = group.propose.bind(group);
    group.propose = (...args) => this.#step(() => propose(...args));
  }

  /** Lets time pass, and runs one round of both jobs. */
  async pass(ms: number): Promise<void> {
    this.node.clock.advance(ms);
    await this.#timers.run();
    while (this.#timers.waits.length < 2) await turn();
    await Promise.all(this.node.leases.workers.map(async ({ inProgress }) => inProgress));
  }

  async user(name: string, Action = ["secretsmanager:GetSecretValue"], scope = "app/*") {
    const principal = `user/${name}`;
    await this.node.call("CreatePrincipal", { principal });
    const Resource = `arn:aws:secretsmanager:*:*:secret:${scope}`;
    const policyDocument = policyText({ Effect: "Allow", Action, Resource });
    await this.node.call("PutPolicy", { holder: principal, policyName: "own", policyDocument });
    const userId = this.node.parts.access.known.principal(principal)?.record.uniqueId ?? "";
    const { account } = this.node.parts.identity;
    return { kind: "user", arn: `arn:aws:iam::${account}:${principal}`, account, userId } as const;
  }

  async read(holder: Principal, versionId?: string): Promise<LeasedLogin> {
    const read = await this.node.call("GetSecretValue", { secretId, versionId }, holder);
    return JSON.parse(read.secretString ?? "") as LeasedLogin;
  }

  /** The database has its own users, these logins, which work, and nothing else. */
  async assertLogins(...logins: readonly LeasedLogin[]): Promise<void> {
    assert.deepEqual(
      (await usersOf(this.#server)).sort(),
      ["postgres", "hf_own", ...logins.map(({ username }) => username)].sort(),
    );
    for (const login of logins) await query(this.#server, "SELECT 1", login);
  }

  async #step<Result>(work: () => Promise<Result>): Promise<Result> {
    await this.atStep?.();
    const result = await work();
    await this.atStep?.();
    return result;
  }

  async #ifUp<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.isDown) throw new RotationError("transport", "The database is down.");
    return work();
  }

  readonly #engine: LeasingEngine = {
    ...postgres,
    open: async (login, signal) => {
      const session = await this.#ifUp(() => postgresWithLeases.open(login, signal));
      const users = session.leased;
      const leased: typeof users = {
        foreign: (prefix) => users.foreign(prefix),
        survey: (...args) => users.survey(...args),
        isControlledBy: (role) => users.isControlledBy(role),
        align: (...args) => users.align(...args),
        withoutRole: (...args) => users.withoutRole(...args),
        tryAsUser: (role) => users.tryAsUser(role),
        now: async () => this.node.clock.now() - this.skewMs,
        list: (prefix) => this.#ifUp(() => users.list(prefix)),
        checkRole: (role) => users.checkRole(role),
        create: (...args) => this.#ifUp(() => this.#step(() => users.create(...args))),
        drop: (...args) => this.#ifUp(() => this.#step(() => users.drop(...args))),
      };
      return Object.assign(session, { leased });
    },
  };
}

/** Includes half-revoked users, which pg_user omits because they cannot log in. */
export const usersOf = (server: PostgresServer) =>
  query(server, "SELECT rolname FROM pg_roles WHERE rolcanlogin OR rolname LIKE 'hf%'");
