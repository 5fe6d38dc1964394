// The engines of rotation that also create leased users.
import {
  type Session,
  type DatabaseEngine,
  type Login,
  postgres,
  openPostgresSession,
  openMysql,
  requireWritable,
  mysqlSession,
  mariadb,
  mysql,
  misconfigured,
  openInProcess,
  type RemoteSession,
} from "../../rotation/api.ts";
import type { LeasedUsers } from "./leased-users.ts";
import { PostgresLeasedUsers } from "./postgres-leased-users.ts";
import { MysqlLeasedUsers } from "./mysql-leased-users.ts";
import { compiledProgram } from "../../../base/package-folder.ts";

export interface LeasingSession extends Session {
  readonly leased: LeasedUsers;
}

export interface LeasingEngine extends DatabaseEngine {
  open(login: Login, signal: AbortSignal): Promise<LeasingSession>;
}

export const postgresWithLeases: LeasingEngine = {
  ...postgres,
  async open(login, signal) {
    const session = await openPostgresSession(login, signal);
    const connect = (dbname: string) => session.connect({ dbname });
    return Object.assign(session, {
      leased: new PostgresLeasedUsers(session.client, login, connect),
    });
  },
};

async function openMysqlWithLeases(login: Login, signal: AbortSignal): Promise<LeasingSession> {
  const client = await openMysql(login, signal);
  const leased = new MysqlLeasedUsers(client, () => requireWritable(client, login));
  return { ...mysqlSession(client, login, signal), leased };
}

/** An `engine` field is matched against these names in order. */
export const leasingEngines: ReadonlyMap<string, LeasingEngine> = new Map([
  ["postgres", postgresWithLeases],
  ["mariadb", { ...mariadb, open: openMysqlWithLeases }],
  ["mysql", { ...mysql, open: openMysqlWithLeases }],
]);

const program = compiledProgram("features/leases/engines/driver-main");

/** The engine that a superuser's secret names, with its sessions in a driver process. */
export function leaseEngine(named: string): LeasingEngine {
  const [name = "", engine] =
    [...leasingEngines].find(([each]) => named.toLowerCase().includes(each)) ?? [];
  if (engine === undefined) {
    throw misconfigured("Leases need a superuser's secret for PostgreSQL, MySQL or MariaDB.");
  }
  return {
    ...engine,
    async open(login, signal) {
      const session = await openInProcess(program, name, login, signal);
      return { ...session, leased: leasedUsersIn(session) };
    },
  };
}

function leasedUsersIn(session: RemoteSession): LeasedUsers {
  const remote =
    (method: keyof LeasedUsers) =>
    <Result>(...args: unknown[]): Promise<Result> =>
      session.callExtension(method, args);
  return {
    now: remote("now"),
    list: remote("list"),
    foreign: remote("foreign"),
    survey: remote("survey"),
    isControlledBy: remote("isControlledBy"),
    checkRole: remote("checkRole"),
    create: remote("create"),
    align: remote("align"),
    withoutRole: remote("withoutRole"),
    tryAsUser: remote("tryAsUser"),
    drop: remote("drop"),
  };
}
