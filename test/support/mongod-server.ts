// A MongoDB of one's own, with TLS, and nobody let in without a password.
import { mkdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Context } from "mocha";
import { MongoClient, type Document } from "mongodb";
import { freePort, requireProgram, startServer } from "./private-server.ts";
import { temporaryFolder } from "./temporary-folder.ts";
import { loopbackCertificate } from "./test-certificates.ts";

export interface MongodServer extends AsyncDisposable {
  /** What a secret says of it, beside the user. */
  readonly place: { engine: string; host: string; port: number; sslrootcert: string };
  readonly superuser: { username: string; password: string };
  /** Runs a command in the database `admin`, as the superuser unless told otherwise. */
  as(user: { username: string; password: string }, command: Document): Promise<Document>;
}

function mongodProgram(test: Context): string {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return requireProgram(test, {
    places: folders.map((folder) => join(folder, "mongod")),
    install: "micromamba create -y -p FOLDER -c conda-forge mongodb, and have FOLDER/bin in PATH",
  });
}

/** A replica set of two members without TLS. `place` is the one that can never be primary. */
export async function mongodReplicaSet(
  test: Context,
): Promise<Omit<MongodServer, "place"> & { readonly place: object }> {
  const program = mongodProgram(test);
  const folder = await temporaryFolder();
  const keyFile = join(folder.path, "key");
  writeFileSync(keyFile, "sharedkey", { mode: 0o600 });
  const ports = [await freePort(), await freePort()];
  const servers = await Promise.all(
    ports.map((port) => {
      const dbpath = join(folder.path, `${port}`);
      mkdirSync(dbpath);
      const settings = {
        dbpath,
        port,
        keyFile,
        bind_ip: "127.0.0.1",
        replSet: "set",
        oplogSize: 16,
        wiredTigerCacheSizeGB: 0.25,
      };
      const words = Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
      return startServer(program, ["--nounixsocket", ...words], {
        ready: /Waiting for connections/,
      });
    }),
  );
  const [primary = 0, secondary = 0] = ports;
  const members = ports.map((port, _id) => ({ _id, host: `127.0.0.1:${port}`, priority: 1 - _id }));
  await runAt(
    primary,
    {},
    { replSetInitiate: { _id: "set", members, settings: { electionTimeoutMillis: 2_000 } } },
  );
  while ((await runAt(primary, {}, { hello: 1 }))["isWritablePrimary"] !== true) await pause(100);
  await runAt(
    primary,
    {},
    { createUser: "admin", pwd: "root", roles: ["root"], writeConcern: { w: 2 } },
  );
  while ((await runAt(secondary, {}, { hello: 1 }))["primary"] === undefined) await pause(100);
  return {
    place: { engine: "mongo", host: "127.0.0.1", port: secondary, ssl: false },
    superuser: { username: "admin", password: "root" },
    as: (auth, command) => runAt(primary, { auth }, command),
    [Symbol.asyncDispose]: async () => {
      for (const server of servers) await server[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}

async function runAt(port: number, options: object, command: Document): Promise<Document> {
  const client = new MongoClient(`mongodb://127.0.0.1:${port}`, {
    directConnection: true,
    ...options,
  });
  try {
    return await client.db("admin").command(command);
  } finally {
    await client.close();
  }
}

export async function mongodServer(test: Context): Promise<MongodServer> {
  const program = mongodProgram(test);
  const folder = await temporaryFolder();
  const { cert, key } = await loopbackCertificate();
  const place = (name: string): string => join(folder.path, name);
  writeFileSync(place("cert"), cert);
  writeFileSync(place("both"), `${key}\n${cert}`, { mode: 0o600 });
  mkdirSync(place("data"));
  const port = await freePort();
  const settings = {
    dbpath: place("data"),
    bind_ip: "127.0.0.1",
    port,
    tlsMode: "requireTLS",
    tlsCertificateKeyFile: place("both"),
    tlsCAFile: place("cert"),
    wiredTigerCacheSizeGB: 0.25,
    unixSocketPrefix: folder.path,
  };
  const words = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = await startServer(
    program,
    ["--auth", "--tlsAllowConnectionsWithoutCertificates", ...words],
    { ready: /Waiting for connections/ },
  );
  const run = (auth: object, command: Document) =>
    runAt(port, { tls: true, ca: cert, ...auth }, command);
  const superuser = { username: "admin", password: "root" };
  // Whoever comes first from this machine may make the first user.
  await run({}, { createUser: "admin", pwd: "root", roles: ["root"] });
  return {
    place: { engine: "mongo", host: "127.0.0.1", port, sslrootcert: cert },
    superuser,
    as: (user, command) => run({ auth: user }, command),
    [Symbol.asyncDispose]: async () => {
      await server[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}
