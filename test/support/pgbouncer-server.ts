// A PgBouncer in front of a test's PostgreSQL, without TLS.
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "mocha";
import type { PostgresServer } from "./postgres-server.ts";
import { accountFor, freePort, requireProgram, startServer } from "./private-server.ts";
import { folderInMemory } from "./temporary-folder.ts";

export interface Pooler extends AsyncDisposable {
  readonly place: { engine: string; host: string; port: number; ssl: false };
}

interface Backend {
  readonly place: Pick<PostgresServer["place"], "host" | "port">;
  readonly superuser: Pick<PostgresServer["superuser"], "username" | "password">;
}

interface PoolerOptions {
  readonly mode: "session" | "transaction" | "statement";
  /** Passwords or verifiers for its `auth_file`. It looks up other users with `auth_query`. */
  readonly listed?: Readonly<Record<string, string>>;
  /** The databases to which it has a route. */
  readonly databases?: "postgres" | "*";
}

export async function pgbouncerServer(
  test: Context,
  { place: { host, port: serverPort }, superuser }: Backend,
  { mode, listed, databases = "postgres" }: PoolerOptions,
): Promise<Pooler> {
  const install = "apt-get install pgbouncer";
  const program = requireProgram(test, { places: ["/usr/sbin/pgbouncer"], install });
  const folder = await folderInMemory();
  chmodSync(folder.path, 0o755);
  const [usersFile, settingsFile] = [join(folder.path, "users"), join(folder.path, "settings")];
  const users = Object.entries({ [superuser.username]: superuser.password, ...listed });
  writeFileSync(usersFile, users.map(([name, password]) => `"${name}" "${password}"\n`).join(""));
  const port = await freePort();
  const settings = [
    "[databases]",
    `${databases} = host=${host} port=${serverPort} auth_user=${superuser.username}`,
    "[pgbouncer]",
    `listen_addr = ${host}`,
    `listen_port = ${port}`,
    "unix_socket_dir =",
    "auth_type = scram-sha-256",
    `auth_file = ${usersFile}`,
    `pool_mode = ${mode}`,
  ];
  writeFileSync(settingsFile, `${settings.join("\n")}\n`);
  const account = accountFor("postgres");
  const server = await startServer(program, [settingsFile], { ready: /process up/, account });
  return {
    place: { engine: "postgres", host, port, ssl: false },
    [Symbol.asyncDispose]: async () => {
      await server[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}
