// Recognizes database engines from names and ports, and recognizes the variables that may hold a
// database login. For example, both `postgresql` and the port 5432 suggest the engine `postgres`.
//
// There is no default engine: an unknown name or port gives undefined, and the caller must handle
// that.

/**
 * Each key names an engine as its built-in rotation functions do: `postgres` is the prefix of
 * `postgres-single-user`. `aliases` matches what URLs and frameworks call the engine, and `port` is
 * its default port.
 */
const engines = {
  postgres: { aliases: /^(?:postgres|postgis|pg|psql)/, port: 5432 },
  mysql: { aliases: /^(?:mysql|trilogy)/, port: 3306 },
  mariadb: { aliases: /^maria/, port: 3306 },
  redis: { aliases: /^(?:redis|valkey)/, port: 6379 },
  mongodb: { aliases: /^mongo/, port: 27_017 },
  sqlserver: { aliases: /^(?:sqlserver|mssql|sqlsrv)/, port: 1433 },
  oracle: { aliases: /^oracle/, port: 1521 },
  redshift: { aliases: /^redshift/, port: 5439 },
} as const;

export type Engine = keyof typeof engines;
export const engineNames = Object.keys(engines) as readonly Engine[];

/**
 * Returns the engine that a URL scheme or a driver's name suggests, such as `mysql` for `mysql2`.
 */
export function engineOf(word: string | undefined): Engine | undefined {
  if (word === undefined) return undefined;
  return engineNames.find((name) => engines[name].aliases.test(word.toLowerCase()));
}

/**
 * Returns the first engine that has this default port, so 3306 gives `mysql` and never `mariadb`.
 */
export function engineAtPort(port: number | undefined): Engine | undefined {
  return engineNames.find((name) => engines[name].port === port);
}

export function portOf(engine: Engine | undefined): number | undefined {
  return engine && engines[engine].port;
}

const passwordEnding = /(?:PASSWORD|PASSWD|PASS|PWD)$/;
const urlEnding = /(?:URL|URI|DSN|CONNECTION_STRING)$/;

export function namesPassword(name: string): boolean {
  return passwordEnding.test(name);
}

/**
 * Returns whether a variable's name suggests a login, so that the console can offer to rotate it.
 */
export function mayNameLogin(name: string): boolean {
  return passwordEnding.test(name) || urlEnding.test(name);
}

/**
 * Returns the prefix that the variables of one login have in common: `DB_` for DB_PASSWORD or
 * DB_URL, and `PG` for PGPASSWORD.
 */
export function stemOf(name: string): string {
  return name.replace(passwordEnding, "").replace(urlEnding, "");
}
