// Real database drivers. Those of other languages are long-lived processes that read lines of
// tab-separated words: a query, a connection string, a user and a password. They answer with an
// error, or with "ok" and the query's result. Without a query, the result is the parsed fields.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Context } from "mocha";
import { createConnection, type RowDataPacket } from "mysql2/promise";
import pg from "pg";
import { createClient } from "@redis/client";
import { packageFolder } from "../../../../src/base/package-folder.ts";
import { cachedFolder } from "../../../support/cached-folder.ts";
import { requireProgram } from "../../../support/private-server.ts";

export type Engine = "postgres" | "mariadb" | "redis";
const parts = ["host", "port", "user", "password", "database"] as const;
export type Part = (typeof parts)[number];
/** A missing part is empty. */
export type Fields = Readonly<Record<Part, string>>;

/** JDBC also takes a user and a password beside the text. */
export type Input = readonly [text: string, user?: string, password?: string];

interface Driver {
  /** Connects to nothing. */
  parse(engine: Engine, input: Input): Promise<Fields> | Fields;
  query(engine: Engine, input: Input, query: string): Promise<string>;
}

export type DriverName = "node" | "libpq" | "jdbc" | "go" | "dotnet";
export type Drivers = Readonly<Record<DriverName, Driver>> & Disposable;

export function fieldsOf(valueOf: (part: Part, at: number) => string | number | undefined): Fields {
  const entries = parts.map((part, at) => [part, String(valueOf(part, at) ?? "")]);
  return Object.fromEntries(entries) as Fields;
}

export function urlOf(engine: Engine, fields: Fields): string {
  const { host, port, user, password, database } = fieldsOf((part) =>
    encodeURIComponent(fields[part]),
  );
  return `${engine}://${user}:${password}@${host}:${port}/${database}`;
}

const { ConnectionConfig } = createRequire(import.meta.url)("mysql2") as {
  ConnectionConfig: new (url: string) => Fields;
};

/** `createClient` builds a large class on each call, which a duplicate reuses. */
const redis = createClient();

/** pg, mysql2 and redis. The words of a Redis command are separated by tabs. */
export const nodeDriver: Driver = {
  parse(engine, [url]) {
    if (engine !== "redis") {
      const parsed = engine === "postgres" ? new pg.Client(url) : new ConnectionConfig(url);
      return fieldsOf((part) => parsed[part]);
    }
    const { socket, username: user, password, database } = redis.duplicate({ url }).options;
    const { host, port } = socket as { host?: string; port?: number };
    return fieldsOf((part) => ({ host, port, user, password, database })[part]);
  },
  async query(engine, [url], query) {
    if (engine === "redis") {
      const client = redis.duplicate({ url, socket: { reconnectStrategy: false } });
      await client.on("error", () => undefined).connect();
      return client
        .sendCommand<string>(query.split("\t"))
        .then(String)
        .finally(() => {
          client.destroy();
        });
    }
    if (engine === "mariadb") {
      const client = await createConnection(url);
      const [rows] = await client.query<RowDataPacket[]>(query).finally(() => client.end());
      return Object.values(rows[0] ?? {}).join();
    }
    const client = new pg.Client(url);
    try {
      await client.connect();
      // Several statements have a result each.
      const [result] = [await client.query<object>(query)].flat();
      return Object.values(result?.rows[0] ?? {}).join();
    } finally {
      await client.end();
    }
  },
};

const sources = join(packageFolder(), "test/cli/environment/rotation-oracle/drivers");
const packages = {
  "python3-psycopg2": "/usr/lib/python3/dist-packages/psycopg2",
  "default-jdk-headless": "/usr/bin/javac",
  "libpostgresql-jdbc-java": "/usr/share/java/postgresql.jar",
  "libmariadb-java": "/usr/share/java/mariadb-java-client.jar",
  "golang-go": "/usr/bin/go",
  "golang-github-go-sql-driver-mysql-dev": "/usr/share/gocode/src/github.com/go-sql-driver/mysql",
  "mono-mcs": "/usr/bin/mcs",
  "libmono-system-data4.0-cil": "/usr/lib/mono/4.5/System.Data.dll",
};
const jars = `${packages["libpostgresql-jdbc-java"]}:${packages["libmariadb-java"]}`;
/** Without variables such as PGHOST, which would fill in a missing part. */
const env = { PATH: "/usr/bin:/bin", LC_ALL: "C.UTF-8" };

function compile(folder: string): void {
  const go = { GO111MODULE: "off", GOPATH: "/usr/share/gocode", GOCACHE: join(folder, "cache") };
  const options = { cwd: sources, env: { ...env, ...go } };
  execFileSync("javac", ["-cp", jars, "-d", folder, "Jdbc.java"], options);
  execFileSync("go", ["build", "-o", join(folder, "mysql"), "mysql.go"], options);
  execFileSync("mcs", ["-r:System.Data", `-out:${folder}/Dotnet.exe`, "Dotnet.cs"], options);
}

function processDriver(program: string, ...words: readonly string[]): Driver & Disposable {
  const child = spawn(program, words, { env, stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const ask = async (query: string, [text, user, password]: Input): Promise<string[]> => {
    child.stdin.write(`${[query, text, user, password].join("\t")}\n`);
    const line = await lines.next();
    assert.ok(line.done !== true, `${program} has ended`);
    const [status, ...answer] = line.value.split("\t");
    if (status !== "ok") throw new Error(line.value);
    return answer;
  };
  return {
    parse: (_, input) => ask("", input).then((answer) => fieldsOf((_part, at) => answer[at])),
    query: async (_, input, query) => (await ask(query, input)).join(),
    [Symbol.dispose]: () => void child.kill(),
  };
}

export async function startDrivers(test: Context): Promise<Drivers> {
  for (const [name, place] of Object.entries(packages)) {
    requireProgram(test, { places: [place], install: `apt-get install ${name}` });
  }
  const texts = readdirSync(sources).map((name) => readFileSync(join(sources, name), "utf8"));
  const folder = await cachedFolder("database-drivers", texts.join(), compile);
  const started = {
    libpq: processDriver("python3", join(sources, "libpq.py")),
    jdbc: processDriver("java", "-XX:TieredStopAtLevel=1", "-cp", `${jars}:${folder}`, "Jdbc"),
    go: processDriver(join(folder, "mysql")),
    dotnet: processDriver("mono", join(folder, "Dotnet.exe")),
  };
  return {
    ...started,
    node: nodeDriver,
    dotnet: {
      ...started.dotnet,
      query: async (engine, input, query) =>
        nodeDriver.query(engine, [urlOf(engine, await started.dotnet.parse(engine, input))], query),
    },
    [Symbol.dispose]() {
      for (const driver of Object.values(started)) driver[Symbol.dispose]();
    },
  };
}
