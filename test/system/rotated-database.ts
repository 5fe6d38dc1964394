// The databases whose users are rotated: real servers of one's own, their users, and their ends.
import { createConnection, type Connection } from "mysql2/promise";
import type { Context } from "mocha";
import { Client } from "pg";
import { mariadbServer } from "../support/mariadb-server.ts";
import { postgresServer } from "../support/postgres-server.ts";

export interface Credential {
  readonly username: string;
  readonly password: string;
}

/** What came of a login; `lost` where the database was gone. */
export type Login = "in" | "refused" | "lost";

export interface RotatedDatabase extends AsyncDisposable {
  readonly title: "PostgreSQL" | "MariaDB";
  /** What the names of its rotation functions begin with. */
  readonly functions: "postgres" | "mariadb";
  /** What a secret says of it, beside the user. */
  readonly place: Readonly<Record<string, string | number>>;
  readonly superuser: Credential;
  addUser(credential: Credential): Promise<void>;
  logIn(credential: Credential): Promise<Login>;
  /** Kills all its processes at once, and resolves when it serves again. */
  crash(): Promise<void>;
}

export async function postgresDatabase(test: Context): Promise<RotatedDatabase> {
  const server = await postgresServer(test);
  const { host, port, sslrootcert: ca } = server.place;
  const connect = async ({ username: user, password }: Credential): Promise<Client> => {
    const client = new Client({ user, password, host, port, database: "postgres", ssl: { ca } });
    // A server that crashes ends its connections.
    client.on("error", () => undefined);
    await client.connect();
    return client;
  };
  return {
    title: "PostgreSQL",
    functions: "postgres",
    place: { ...server.place, dbname: "postgres" },
    superuser: server.superuser,
    async addUser({ username, password }) {
      const client = await connect(server.superuser);
      await client.query(`CREATE ROLE ${username} LOGIN PASSWORD '${password}'`);
      await client.end();
    },
    // Class 28: invalid authorization.
    logIn: (credential) => loginBy(connect(credential), (code) => code.startsWith("28")),
    crash: () => server.crash(),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

export async function mariadbDatabase(test: Context): Promise<RotatedDatabase> {
  const server = await mariadbServer(test);
  const { host, port, sslrootcert: ca } = server.place;
  const connect = async ({ username: user, password }: Credential): Promise<Connection> =>
    await createConnection({ host, port, user, password, ssl: { ca } });
  return {
    title: "MariaDB",
    functions: "mariadb",
    place: server.place,
    superuser: server.superuser,
    async addUser({ username, password }) {
      const connection = await connect(server.superuser);
      await connection.query(`CREATE USER ${username} IDENTIFIED BY '${password}'`);
      await connection.end();
    },
    logIn: (credential) =>
      loginBy(connect(credential), (code) => code === "ER_ACCESS_DENIED_ERROR"),
    crash: () => server.crash(),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

async function loginBy(
  connecting: Promise<{ end(): Promise<void> }>,
  isRefusal: (code: string) => boolean,
): Promise<Login> {
  try {
    const connection = await connecting;
    await connection.end().catch(() => undefined);
    return "in";
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "";
    return isRefusal(code) ? "refused" : "lost";
  }
}
