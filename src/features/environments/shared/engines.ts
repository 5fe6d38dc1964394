// How variables name databases and their logins.

/** By the prefix of a built-in function's name: what URLs and frameworks call it, and its port. */
const engines = {
  postgres: [/^(?:postgres|postgis|pg|psql)/, 5432],
  mysql: [/^(?:mysql|trilogy)/, 3306],
  mariadb: [/^maria/, 3306],
  redis: [/^(?:redis|valkey)/, 6379],
  mongodb: [/^mongo/, 27_017],
  sqlserver: [/^(?:sqlserver|mssql|sqlsrv)/, 1433],
  oracle: [/^oracle/, 1521],
  redshift: [/^redshift/, 5439],
} as const;

export type Engine = keyof typeof engines;
export const engineNames = Object.keys(engines) as readonly Engine[];

export function engineOf(word: string | undefined): Engine | undefined {
  return engineNames.find((name) => engines[name][0].test(word?.toLowerCase() ?? ""));
}

export function engineAt(port: number | undefined): Engine | undefined {
  return engineNames.find((name) => engines[name][1] === port);
}

export function portOf(engine: Engine | undefined): number | undefined {
  return engine && engines[engine][1];
}

const passwordEnding = /(?:PASSWORD|PASSWD|PASS|PWD)$/;
const urlEnding = /(?:URL|URI|DSN|CONNECTION_STRING)$/;

export function namesPassword(name: string): boolean {
  return passwordEnding.test(name);
}

/** Whether the name is worth an offer to rotate it. */
export function mayNameLogin(name: string): boolean {
  return passwordEnding.test(name) || urlEnding.test(name);
}

/** `DB_` of DB_PASSWORD and DB_URL, and `PG` of PGPASSWORD. */
export function stemOf(name: string): string {
  return name.replace(passwordEnding, "").replace(urlEnding, "");
}
