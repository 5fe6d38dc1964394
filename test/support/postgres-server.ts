// A PostgreSQL server, with TLS and every statement in its log.
import { execFileSync } from "node:child_process";
import { chownSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Context } from "mocha";
import {
  accountFor,
  copyEmptyDatabase,
  freePort,
  requireCondaProgram,
  requireProgram,
  startServer,
  type RunningServer,
} from "./private-server.ts";
import { sharedServer } from "./shared-server.ts";
import { folderInMemory } from "./temporary-folder.ts";
import { loopbackCertificate } from "./test-certificates.ts";

export interface PostgresServer extends RunningServer {
  /** What a secret says of it, beside the user. */
  readonly place: { engine: string; host: string; port: number; sslrootcert: string };
  readonly superuser: { username: string; password: string };
  /** Kills the postmaster and all its children, and resolves when a new one has recovered. */
  crash(): Promise<void>;
  /** Restarts it as a read-only standby, until `pg_promote()`. */
  demote(): Promise<void>;
  /** Restarts it with these lines at the top of pg_hba.conf, in place of earlier ones. */
  useRules(...lines: readonly string[]): Promise<void>;
}

const debianFolder = "/usr/lib/postgresql";
const debianVersions = existsSync(debianFolder) ? readdirSync(debianFolder) : ["15"];

export const postgresProgram = {
  places: debianVersions.map((version) => join(debianFolder, version, "bin/postgres")),
  install: "apt-get install postgresql",
};

/** Debian's is release 15. `.ci/run` installs the newest from conda-forge. */
export type PostgresRelease = "Debian's" | "the newest";

function programOf(test: Pick<Context, "skip">, release: PostgresRelease): string {
  if (release === "the newest") return requireCondaProgram(test, "postgresql", "postgres");
  return requireProgram(test, postgresProgram);
}

/** The worker's server, for tests that change only roles whose names are their own. */
export function sharedPostgres(test: Pick<Context, "skip">): Promise<PostgresServer> {
  return sharedServer("PostgreSQL", async () => {
    const server = await postgresServer(test);
    server.unref();
    return server;
  });
}

/** A test's own server, which it may configure, crash or stop. */
export async function postgresServer(
  test: Pick<Context, "skip">,
  release: PostgresRelease = "Debian's",
  fixedPort?: number,
): Promise<PostgresServer & { unref(): void }> {
  const program = programOf(test, release);
  const account = accountFor("postgres");
  const folder = await folderInMemory();
  const { cert, key } = await loopbackCertificate();
  const place = (name: string): string => join(folder.path, name);
  writeFileSync(place("server.crt"), cert);
  writeFileSync(place("server.key"), key, { mode: 0o600 });
  for (const name of ["", "server.crt", "server.key"]) {
    if (account) chownSync(place(name), account.uid, account.gid);
  }
  await copyEmptyDatabase({ program, account }, place("data"), (directory) => {
    writeFileSync(place("password"), "root");
    const superuser = ["-U", "postgres", "--pwfile", place("password")];
    // The method `md5` takes users of both kinds, and asks for SCRAM where it can.
    const options = ["--no-sync", "-A", "md5", "--encoding", "UTF8", "--no-locale"];
    execFileSync(join(program, "../initdb"), ["-D", directory, ...superuser, ...options], {
      stdio: "pipe",
      ...account,
    });
  });
  const port = fixedPort ?? (await freePort());
  const settings = {
    listen_addresses: "127.0.0.1",
    port,
    unix_socket_directories: folder.path,
    fsync: "off",
    max_prepared_transactions: "2",
    log_statement: "all",
    password_encryption: "scram-sha-256",
    ssl: "on",
    ssl_cert_file: place("server.crt"),
    ssl_key_file: place("server.key"),
  };
  const start = () =>
    startServer(
      program,
      ["-D", place("data")].concat(
        Object.entries(settings).flatMap(([name, value]) => ["-c", `${name}=${value}`]),
      ),
      { ready: /ready to accept (read-only )?connections/, account, end: "SIGQUIT" },
    );
  let server = await start();
  const rules = readFileSync(place("data/pg_hba.conf"), "utf8");
  const restart = async (): Promise<void> => {
    await server[Symbol.asyncDispose]();
    server = await start();
  };
  return {
    demote: () => {
      writeFileSync(place("data/standby.signal"), "");
      return restart();
    },
    useRules: (...lines) => {
      writeFileSync(place("data/pg_hba.conf"), [...lines, rules].join("\n"));
      return restart();
    },
    said: () => server.said(),
    unref: () => {
      server.unref();
      process.once("exit", () => {
        rmSync(folder.path, { recursive: true, force: true, maxRetries: 5 });
      });
    },
    crash: async () => {
      await killWithChildren(Number.parseInt(readFileSync(place("data/postmaster.pid"), "utf8")));
      await restart();
    },
    place: { engine: "postgres", host: "127.0.0.1", port, sslrootcert: cert },
    superuser: { username: "postgres", password: "root" },
    [Symbol.asyncDispose]: async () => {
      await server[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}

/** Each child is a process group of its own, and no new server starts while one of them lives. */
async function killWithChildren(postmaster: number): Promise<void> {
  // Stopped, it neither makes children nor clears away those that end.
  process.kill(postmaster, "SIGSTOP");
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  const all = [...pids.filter((pid) => parentOf(pid) === postmaster), postmaster];
  for (const pid of all) process.kill(pid, "SIGKILL");
  while (all.some((pid) => parentOf(pid) !== undefined)) await pause(10);
}

/** Nothing for a process that has ended (Linux: proc_pid_stat(5)). */
function parentOf(pid: number): number | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const [state, parent] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return state === "Z" ? undefined : Number(parent);
  } catch {
    return undefined;
  }
}
