// Finds and ends the sessions of users in MySQL and MariaDB. While a session runs a routine or a
// trigger, the process list shows it as the definer's. Only the Performance Schema knows better.
import { isLasting, type MysqlClient } from "../../rotation/api.ts";
import { schemaTest } from "./mysql-leased-role.ts";
import { problemOf, untilNone, type UserRemoval } from "./user-removal.ts";

/** The administrators of Amazon RDS and of Azure can end a session only through a procedure. */
const killProcedures = ["rds_kill", "az_kill"];

async function hasPerformanceSchema({ run }: MysqlClient): Promise<boolean> {
  return (await run("SELECT @@GLOBAL.performance_schema")).join() === "1";
}

export async function endSessions(
  client: MysqlClient,
  removal: UserRemoval,
  users: readonly string[],
): Promise<void> {
  const { run, text } = client;
  // Without PROCESS, the list silently omits other users' sessions. This statement fails instead.
  const unseen = await problemOf(run("SHOW ENGINE INNODB STATUS"));
  if (unseen !== undefined) removal.fail(users, `Cannot see the user's sessions: ${unseen}`);
  // A session with the account's own host, `%`, is another user's, in a routine of this one.
  const listed =
    "SELECT ID, CAST(USER AS BINARY) AS name FROM information_schema.PROCESSLIST " +
    "WHERE LEFT(HOST, 2) <> '%:'";
  const threads = (await hasPerformanceSchema(client))
    ? "UNION SELECT PROCESSLIST_ID, CAST(PROCESSLIST_USER AS BINARY) FROM performance_schema.threads"
    : "";
  const table = `(${listed} ${threads}) found`;
  const sessions = async (column: string, batch: readonly string[]): Promise<readonly string[]> => {
    const among = `name IN (${batch.map(text).join(", ")})`;
    return (await run(`SELECT DISTINCT ${column} FROM ${table} WHERE ${among}`)).map(String);
  };
  await removal.endSessions(
    () => sessions("name", users),
    async (batch) => {
      for (const id of await sessions("ID", batch)) {
        await kill(client, Number(id)).catch(async (error: unknown) => {
          if ((await sessions("ID", batch)).includes(id)) throw error;
        });
      }
    },
  );
}

async function kill({ run }: MysqlClient, id: number): Promise<void> {
  await run(`KILL CONNECTION ${id}`).catch(async (error: unknown) => {
    for (const procedure of isLasting(error) ? killProcedures : []) {
      if ((await problemOf(run(`CALL mysql.${procedure}(${id})`))) === undefined) return;
    }
    throw error;
  });
}

/**
 * Waits until each session that runs a routine or an event in a schema of `role` has left it, and
 * calls `onPoll` meanwhile. Returns a message if one has not, because it may be anyone's.
 */
export async function disguisedSession(
  client: MysqlClient,
  role: string,
  onPoll: () => Promise<void>,
): Promise<string | undefined> {
  // An event has no client, and goes on when it is dropped. A client has the definer's host.
  const events = "COMMAND = 'Connect' OR HOST IN ('%', '')";
  const clients = (await hasPerformanceSchema(client))
    ? "FALSE"
    : "COMMAND <> 'Sleep' AND HOST REGEXP '(%.*|^|^localhost):[0-9]+$'";
  const inRoutines = async (): Promise<readonly string[]> => {
    const rows = await client.run(
      "SELECT CONCAT(ID, ' ', DB) FROM information_schema.PROCESSLIST WHERE DB IS NOT NULL " +
        `AND ID <> CONNECTION_ID() AND USER <> 'system user' AND (${events} OR ${clients})`,
    );
    return rows.map(String);
  };
  const idOf = (row: string): string => row.slice(0, row.indexOf(" "));
  const all = await inRoutines();
  if (all.length === 0) return undefined;
  const isOwn = await schemaTest(client, role);
  let left = all.filter((row) => isOwn(row.slice(row.indexOf(" ") + 1))).map(idOf);
  const [id] = await untilNone(async () => {
    await onPoll();
    const running = (await inRoutines()).map(idOf);
    return (left = left.filter((each) => running.includes(each)));
  });
  return (
    id &&
    `The user is locked out, but session ${id} runs a routine or an event, and may be the user's. Wait for it, or end it with KILL ${id}.`
  );
}
