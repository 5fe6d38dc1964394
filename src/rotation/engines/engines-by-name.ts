// The kinds of databases, by what the names of their rotation functions begin with. A driver is
// loaded when somebody first logs in with it.
import type { DatabaseEngine } from "../strategies/database-engine.ts";
import { mongodb } from "./mongodb.ts";
import { mariadb, mysql } from "./mysql.ts";
import { oracle } from "./oracle.ts";
import { postgres } from "./postgres.ts";
import { redis } from "./redis.ts";
import { redshift } from "./redshift.ts";
import { sqlServer } from "./sql-server.ts";

/** In the order in which a person should read them. */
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
