// A real PostgreSQL for one file of tests, and users of it with their secrets.
import { after, before } from "mocha";
import { Client } from "pg";
import {
  postgresServer,
  type PostgresRelease,
  type PostgresServer,
} from "../../../support/postgres-server.ts";
import { RotatedSecret, type Credential } from "./rotated-secret.ts";

/** There from the first test of a file to its last. */
export let server: PostgresServer;

/** Gives the tests of the file that calls it a server of their own. */
export function servePostgres(release?: PostgresRelease): void {
  before(async function () {
    server = await postgresServer(this, release);
  });
  // There is none where the tests were skipped.
  after(() => (server as PostgresServer | undefined)?.[Symbol.asyncDispose]());
}

/** Logs in, and answers the rows of the last statement. */
export async function as(
  { username, password }: Credential,
  ...statements: readonly string[]
): Promise<unknown> {
  const { host, port, sslrootcert: ca } = server.place;
  const login = { user: username, password, host, port, database: "postgres", ssl: { ca } };
  const client = new Client(login);
  await client.connect();
  try {
    let answer: unknown;
    for (const statement of statements) {
      answer = (await client.query<Record<string, unknown>>(statement)).rows;
    }
    return answer;
  } finally {
    await client.end();
  }
}

/** What the superuser's own secret says. */
export function superuser(): Credential {
  return { ...server.place, ...server.superuser };
}

/** A user that nobody else has, with the secret that lets it in. */
export async function userSecret(
  strategy: "single-user" | "alternating-users",
  { username, password }: Credential,
  engine = "postgres",
): Promise<RotatedSecret> {
  const name = Client.prototype.escapeIdentifier(username);
  const word = Client.prototype.escapeLiteral(password);
  await as(server.superuser, `CREATE ROLE ${name} LOGIN PASSWORD ${word}`);
  const secret = new RotatedSecret(`${engine}-${strategy}`, {
    ...server.place,
    engine,
    dbname: "postgres",
    username,
    password,
    ...(strategy === "alternating-users" && { masterarn: "superuser" }),
  });
  secret.secrets.others.set("superuser", JSON.stringify({ ...superuser(), engine }));
  return secret;
}
