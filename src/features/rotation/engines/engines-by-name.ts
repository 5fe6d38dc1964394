// The database engines, keyed by the prefix of their rotation functions' names. Each driver is
// loaded on the first login that needs it.
import type { DatabaseEngine } from "../strategies/database-engine.ts";
import { mongodb } from "./mongodb.ts";
import { mariadb, mysql } from "./mysql.ts";
import { oracle } from "./oracle.ts";
import { postgres } from "./postgres.ts";
import { redis } from "./redis.ts";
import { redshift } from "./redshift.ts";
import { sqlServer } from "./sql-server.ts";

/** In display order. */
export const enginesByName: ReadonlyMap<string, DatabaseEngine> = new Map([
  ["postgres", postgres],
  ["mysql", mysql],
  ["mariadb", mariadb],
  ["redis", redis],
  ["mongodb", mongodb],
  ["sqlserver", sqlServer],
  ["oracle", oracle],
  ["redshift", redshift],
]);
