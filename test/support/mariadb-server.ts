// A MariaDB or a MySQL of one's own, with TLS and every statement in its log.
import { execFileSync } from "node:child_process";
import { chownSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "mocha";
import {
  accountFor,
  copyEmptyDatabase,
  freePort,
  requireCondaProgram,
  requireProgram,
  startServer,
} from "./private-server.ts";
import { folderInMemory } from "./temporary-folder.ts";
import { loopbackCertificate } from "./test-certificates.ts";

export interface MariadbServer extends AsyncDisposable {
  /** What a secret says of it, beside the user. */
  readonly place: { engine: string; host: string; port: number; sslrootcert: string };
  readonly superuser: { username: string; password: string };
  /** Who connects here comes from `localhost`. */
  readonly socketPath: string;
  /** Its log of statements. */
  said(): string;
  /** Kills it, and resolves when it has recovered. */
  crash(): Promise<void>;
}

const superuser = { username: "admin", password: "root" };

export const mariadbProgram = {
  places: ["/usr/sbin/mariadbd"],
  install: "apt-get install mariadb-server",
};

export function mariadbServer(test: Context, ...flags: string[]): Promise<MariadbServer> {
  return serverOf("mariadb", requireProgram(test, mariadbProgram), flags);
}

export function mysqlServer(test: Context, ...flags: string[]): Promise<MariadbServer> {
  return serverOf("mysql", requireCondaProgram(test, "mysql-server", "mysqld"), flags);
}

async function serverOf(
  engine: "mariadb" | "mysql",
  program: string,
  flags: readonly string[],
): Promise<MariadbServer> {
  const account = accountFor("mysql");
  const folder = await folderInMemory();
  const { cert, key } = await loopbackCertificate();
  const place = (name: string): string => join(folder.path, name);
  writeFileSync(place("cert"), cert);
  writeFileSync(place("key"), key);
  writeFileSync(
    place("begin"),
    `CREATE USER IF NOT EXISTS ${superuser.username} IDENTIFIED BY '${superuser.password}';\n` +
      `GRANT ALL ON *.* TO ${superuser.username} WITH GRANT OPTION;\n`,
  );
  if (account) chownSync(folder.path, account.uid, account.gid);
  const home = `--datadir=${place("data")}`;
  // A server that starts deletes every temporary table in this folder, also another server's.
  const temporary = `--tmpdir=${folder.path}`;
  const user = account ? ["--user=mysql"] : [];
  const small = ["--innodb-redo-log-capacity=8M", "--performance-schema=OFF", "--mysqlx=OFF"];
  const own = engine === "mysql" ? [...small, "--log-error-verbosity=1", "--skip-log-bin"] : [];
  await copyEmptyDatabase({ program, account }, place("data"), (directory) => {
    const [initializer = "", ...options] =
      engine === "mysql"
        ? [program, "--initialize-insecure", "--auto-generate-certs=OFF", ...own]
        : ["mariadb-install-db", "--skip-test-db"];
    const args = ["--no-defaults", `--datadir=${directory}`, temporary, ...options, ...user];
    execFileSync(initializer, args, { stdio: "pipe" });
  });
  const port = await freePort();
  const words = ["--no-defaults", home, `--port=${port}`, "--bind-address=127.0.0.1", ...own]
    .concat(["--skip-name-resolve", temporary, `--socket=${place("socket")}`])
    .concat([`--init-file=${place("begin")}`])
    .concat([`--ssl-cert=${place("cert")}`, `--ssl-key=${place("key")}`])
    .concat(["--general-log", `--general-log-file=${place("log")}`], flags);
  const start = () => startServer(program, words, { ready: /ready for connections/, account });
  let server = await start();
  return {
    place: { engine, host: "127.0.0.1", port, sslrootcert: cert },
    superuser,
    socketPath: place("socket"),
    said: () => (existsSync(place("log")) ? readFileSync(place("log"), "utf8") : ""),
    crash: async () => {
      await server[Symbol.asyncDispose]();
      server = await start();
    },
    [Symbol.asyncDispose]: async () => {
      await server[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}
