// A Redis of one's own, with TLS, users in a file, and nobody let in without a password.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "mocha";
import { freePort, requireProgram, startServer } from "./private-server.ts";
import { folderInMemory } from "./temporary-folder.ts";
import { loopbackCertificate } from "./test-certificates.ts";

export interface RedisServer extends AsyncDisposable {
  /** What a secret says of it, beside the user. */
  readonly place: { engine: string; host: string; port: number; sslrootcert: string };
  readonly superuser: { username: string; password: string };
  /** Where it keeps its users. */
  readonly userFile: string;
  readonly configFile: string;
}

/** One for all servers, so that they trust each other. */
let certificate: ReturnType<typeof loopbackCertificate> | undefined;

/** `more`: further settings. Relative paths are in a folder of its own. */
export async function redisServer(
  test: Context,
  more: Readonly<Record<string, string | number>> = {},
): Promise<RedisServer> {
  const program = requireProgram(test, {
    places: ["/usr/bin/redis-server"],
    install: "apt-get install redis-server",
  });
  const folder = await folderInMemory();
  const { cert, key } = await (certificate ??= loopbackCertificate());
  const place = (name: string): string => join(folder.path, name);
  writeFileSync(place("cert"), cert);
  writeFileSync(place("key"), key);
  writeFileSync(place("users"), "user default on >root ~* &* +@all\n");
  const port = await freePort();
  const settings = {
    bind: "127.0.0.1",
    port: 0,
    "tls-port": port,
    "tls-cert-file": place("cert"),
    "tls-key-file": place("key"),
    "tls-auth-clients": "no",
    aclfile: place("users"),
    dir: folder.path,
    save: "",
    "tls-ca-cert-file": place("cert"),
    "tls-replication": "yes",
    "tls-cluster": "yes",
    "repl-diskless-sync-delay": 0,
    ...more,
  };
  const lines = Object.entries(settings).map(
    ([name, value]) => `${name} ${String(value) || '""'}\n`,
  );
  writeFileSync(place("redis.conf"), lines.join(""));
  const server = await startServer(program, [place("redis.conf")], {
    ready: /Ready to accept connections/,
  });
  return {
    place: { engine: "redis", host: "127.0.0.1", port, sslrootcert: cert },
    superuser: { username: "default", password: "root" },
    userFile: place("users"),
    configFile: place("redis.conf"),
    [Symbol.asyncDispose]: async () => {
      await server[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}
